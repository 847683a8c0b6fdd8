/** Interprets the configs of a share group. */
import { type KeySettings } from './partition/availability.ts'
import { type ConfigLayers, topicResource } from '../../../config/effective-config.ts'
import { type GroupConfig } from '../../../config/settings/group-settings.ts'

/**
 * The backoff before a record is redelivered, after a Kafka share consumer released it on delivery number
 * `deliveryCount`.
 */
export function releaseBackoffMs(config: GroupConfig, deliveryCount: number): number {
  const mode = config['share.release.backoff.mode']
  if (mode === 'none') return 0
  const factor = mode === 'fixed' ? 1 : 2 ** Math.min(deliveryCount - 1, 20)
  return Math.min(
    config['share.release.backoff.ms'] * factor,
    config['share.release.backoff.max.ms'],
  )
}

/**
 * Returns an error message if brokers may not write a share group's dead-letter records to `topic`, otherwise
 * undefined.
 */
export function validateDeadLetterTopic(layers: ConfigLayers, topic: string): string | undefined {
  const key = 'errors.deadletterqueue.group.enable'
  // Brokers write these records regardless of the group members' ACLs, so the topic's owner must opt in.
  if (layers.configs.get(topicResource(topic))?.[key] === 'true') return undefined
  return `There is no topic ${topic} that has ${key}=true.`
}

/** Undefined if the group has no limit per key. */
export function keySettingsOf(config: GroupConfig): KeySettings | undefined {
  const concurrency = config['sluice.share.key.concurrency']
  const max = config['sluice.share.key.rate.max']
  if (concurrency + max === 0) return undefined
  return {
    concurrency,
    isOrdered: concurrency > 0 && config['sluice.share.key.ordered'],
    rate: max === 0 ? undefined : { max, intervalMs: config['sluice.share.key.rate.interval.ms'] },
    lookaheadCount: config['sluice.share.key.lookahead'],
  }
}
