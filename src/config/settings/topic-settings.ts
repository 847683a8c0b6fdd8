/**
 * The configs that a topic can override. Each key is Kafka's topic key where Kafka has one. The type, limits and
 * description come from the corresponding node setting.
 */
import { boolean, int, type Setting, text, type ValueOf, ignoredDoc } from '../define.ts'
import { settings, type SettingKey } from '../settings.ts'
import { protectionKey, protectionSetting } from '../deletion-protection.ts'
import { featureTopicDefaults, featureTopicSettings } from '../../features/settings.ts'

/** Maps each topic key to the node setting that provides its default. */
export const topicSettings = {
  'max.message.bytes': 'message.max.bytes',
  'segment.bytes': 'log.segment.bytes',
  'segment.ms': 'log.roll.ms',
  flush: 'log.flush',
  'message.timestamp.type': 'log.message.timestamp.type',
  'message.timestamp.after.max.ms': 'log.message.timestamp.after.max.ms',
  'message.timestamp.before.max.ms': 'log.message.timestamp.before.max.ms',
  'compression.type': 'compression.type',
  'min.insync.replicas': 'min.insync.replicas',
  'unclean.leader.election.enable': 'unclean.leader.election.enable',
  'file.delete.delay.ms': 'file.delete.delay.ms',
  'retention.ms': 'log.retention.ms',
  'retention.bytes': 'log.retention.bytes',
  'cleanup.policy': 'log.cleanup.policy',
  'min.cleanable.dirty.ratio': 'log.cleaner.min.cleanable.ratio',
  'min.compaction.lag.ms': 'log.cleaner.min.compaction.lag.ms',
  'max.compaction.lag.ms': 'log.cleaner.max.compaction.lag.ms',
  'delete.retention.ms': 'log.cleaner.delete.retention.ms',
  'sluice.record.validation': 'sluice.record.validation',
  ...featureTopicDefaults,
  'leader.replication.throttled.replicas': 'leader.replication.throttled.replicas',
  'follower.replication.throttled.replicas': 'follower.replication.throttled.replicas',
} as const satisfies Readonly<Record<string, SettingKey>>

export const retainDeadLettersKey = 'sluice.dead.letters.retain'

/**
 * Kafka's other topic configs, including those of older releases, with Kafka's defaults. They have no effect, but are
 * accepted and stored because tools copy topics with all their configs. The tiered storage, Iceberg, protection and dead-letter configs
 * do have an effect. They are listed here because they have no entry in `topicSettings`, and are described only if a topic
 * sets them.
 */
export const ignoredTopicSettings: Readonly<Record<string, Setting>> = {
  'compression.gzip.level': int('topic', -1, ignoredDoc, { min: 1, max: 9, also: -1 }),
  'compression.lz4.level': int('topic', 9, ignoredDoc, { min: 1, max: 17 }),
  'compression.zstd.level': int('topic', 3, ignoredDoc, { min: -131_072, max: 22 }),
  'errors.deadletterqueue.group.enable': boolean(
    'topic',
    false,
    'Whether brokers may write the dead-letter records of share groups to this topic.',
  ),
  'flush.ms': int('topic', Number.MAX_SAFE_INTEGER, ignoredDoc),
  'index.interval.bytes': int('topic', 4096, ignoredDoc, { max: 2_147_483_647 }),
  'max.decompressed.message.bytes': int('topic', 2_147_483_639, ignoredDoc, {
    min: 1,
    max: 2_147_483_639,
  }),
  'message.downconversion.enable': boolean('topic', true, ignoredDoc),
  'message.format.version': text('topic', '3.0-IV1', ignoredDoc),
  'message.timestamp.difference.max.ms': int('topic', Number.MAX_SAFE_INTEGER, ignoredDoc),
  preallocate: boolean('topic', false, ignoredDoc),
  'remote.copy.lag.bytes': int('topic', -1, ignoredDoc, { min: -1 }),
  'remote.copy.lag.ms': int('topic', 0, ignoredDoc, { min: -1 }),
  'segment.index.bytes': int('topic', 10_485_760, ignoredDoc, { min: 4, max: 2_147_483_647 }),
  'segment.jitter.ms': int('topic', 0, ignoredDoc),
  [protectionKey]: protectionSetting,
  [retainDeadLettersKey]: boolean(
    'topic',
    true,
    'Whether retention.ms and retention.bytes spare the dead-letter records in this topic until they are retried or deleted.',
  ),
  ...featureTopicSettings,
}

/** The declaration used for any Kafka broker setting that has no effect. */
export const ignoredNodeSetting = text('dynamic', '', ignoredDoc)

export type TopicSettingKey = keyof typeof topicSettings

export const topicSettingKeys = Object.keys(topicSettings) as readonly TopicSettingKey[]

/** The typed effective config of a topic. */
export type TopicConfig = {
  readonly [K in TopicSettingKey]: ValueOf<(typeof settings)[(typeof topicSettings)[K]]>
}

export function isCompacted(config: Pick<TopicConfig, 'cleanup.policy'>): boolean {
  return config['cleanup.policy'].includes('compact')
}

export function isTopicSettingKey(key: string): key is TopicSettingKey {
  return Object.hasOwn(topicSettings, key)
}

export function isSettingKey(key: string): key is SettingKey {
  return Object.hasOwn(settings, key)
}
