/** The replication factor that a topic grows to as brokers join, and how an operator's reassignment changes it. */
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { offsetsTopic, transactionsTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { requireLevel, safeDefaultsLevel } from '../../../metadata/core/features.ts'
import { countHosts } from '../../../metadata/core/hosts.ts'
import { type TopicImage } from '../../../metadata/core/image/image.ts'
import { type TopicTargetFactorRecord } from '../../../metadata/core/records/topic.ts'
import { type ClusterView } from '../decision.ts'
import { brokersToPlaceOn } from './assignment.ts'
import { type FactorKey, firstOf } from '../feature-rules.ts'

const factorKeys = new Map<string, FactorKey>([
  [offsetsTopic, 'offsets.topic.replication.factor'],
  [transactionsTopic, 'transaction.state.log.replication.factor'],
])

/** Undefined for a topic that stays as it is. */
export function targetFactorOf(view: ClusterView, topic: TopicImage): number | undefined {
  return topic.targetFactor ?? configuredFactorOf(view, topic)
}

/** The setting for an internal topic. */
export function configuredFactorOf(view: ClusterView, topic: TopicImage): number | undefined {
  const key = factorKeyOf(view, topic)
  return key === undefined ? undefined : view.nodeConfig.settings[key]
}

function factorKeyOf(
  { image, features }: ClusterView,
  { name }: TopicImage,
): FactorKey | undefined {
  return factorKeys.get(name) ?? firstOf(features, (rules) => rules.factorKeyOf?.(image, name))
}

/**
 * Keeps the growth of a topic from undoing a reassignment of one partition from `before` to `after` replicas. If the
 * replicas go only because their brokers leave, the topic gets them back when brokers join again.
 */
export function planTargetFactor(
  view: ClusterView,
  topic: TopicImage,
  { before, after }: { readonly before: number; readonly after: number },
): TopicTargetFactorRecord | Rejection | undefined {
  const target = targetFactorOf(view, topic)
  const isInternal = configuredFactorOf(view, topic) !== undefined
  const tooOld = requireLevel(view.image, safeDefaultsLevel, 'A target factor')
  const record = { type: 'topic-target-factor', topicId: topic.id } as const
  if (after >= before)
    return isInternal && after > (topic.targetFactor ?? after)
      ? { ...record, replicationFactor: after }
      : undefined
  if (after >= countHosts(brokersToPlaceOn(view.image)))
    return target === undefined && tooOld === undefined
      ? { ...record, replicationFactor: before }
      : undefined
  if (target === undefined || (isInternal && after >= target)) return undefined
  if (tooOld === undefined) return isInternal ? { ...record, replicationFactor: after } : record
  return reject(
    'INVALID_REPLICATION_FACTOR',
    `${topic.name} would grow to ${target} replicas again. Lower ${factorKeyOf(view, topic) ?? ''} on the controllers, or run: sluice features upgrade`,
  )
}
