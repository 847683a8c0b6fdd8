/**
 * Raises the replication factor of internal topics, and of topics that took the default, as brokers join. Such a topic is
 * created with the brokers available at the time, so a cluster that starts node by node would otherwise lose it when the
 * first broker fails.
 *
 * A partition gains one replica at a time, and only while all its replicas are in sync and it is not being reassigned.
 */
import { type DirectoryId, type NodeId, partitionIndex } from '../../../../base/id.ts'
import { canCommit, isStandby, severityOf } from '../../../../protocol/core/api/demotion.ts'
import {
  type BrokerRegistration,
  type MetadataImage,
  type TopicImage,
} from '../../../metadata/core/image/image.ts'
import { isReassigning } from '../../../metadata/core/image/reassignment.ts'
import { hostIdOf, countHosts } from '../../../metadata/core/hosts.ts'
import { type PartitionChangeRecord } from '../../../metadata/core/records/partition.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { type ClusterView, type Decision } from '../decision.ts'
import { DirectoryPlacement } from '../placement/directories.ts'
import { isActive } from '../replication/eligibility.ts'
import { type SoftState } from '../soft-state.ts'
import { brokersToPlaceOn } from './assignment.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { offsetsTopic, transactionsTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { requireLevel, safeDefaultsLevel } from '../../../metadata/core/features.ts'
import { type TopicTargetFactorRecord } from '../../../metadata/core/records/topic.ts'
import { type FactorKey, firstOf } from '../feature-rules.ts'

/** Limits one batch of the metadata log. Later checks continue with the other topics. */
const recordCountMax = 1000

const factorKeys = new Map<string, FactorKey>([
  [offsetsTopic, 'offsets.topic.replication.factor'],
  [transactionsTopic, 'transaction.state.log.replication.factor'],
])

/** Adds missing replicas. `isWaiting` means that a broker has only just joined and may receive replicas soon. */
export function decideAddReplicas(
  view: ClusterView,
  { isStable }: Pick<SoftState, 'isStable'>,
): Decision<{ readonly addedCount: number; readonly isWaiting: boolean }> {
  const { image } = view
  const directories = new DirectoryPlacement(view)
  const active = brokersToPlaceOn(image).filter(isActive)
  const brokers = active
    .filter(({ id, demotion }) => isStable(id) && canCommit(severityOf(demotion?.cause)))
    .toSorted((left, right) => left.id - right.id)
  const topics = [...image.topics.values()]
  const isInternal = (topic: TopicImage): boolean => configuredFactorOf(view, topic) !== undefined
  const by = { image, brokers, directories }
  const records: PartitionChangeRecord[] = []
  for (const topic of [...topics.filter(isInternal), ...topics.filter((one) => !isInternal(one))]) {
    const replicationFactor = targetFactorOf(view, topic) ?? 0
    if (topic.partitions.some(({ replicas }) => replicas.length < replicationFactor))
      records.push(...grow(topic, { ...by, replicationFactor }))
    if (records.length >= recordCountMax) break
  }
  const isWaiting = active.some(({ id }) => !isStable(id))
  return decided(records, { addedCount: records.length, isWaiting })
}

function grow(
  topic: TopicImage,
  by: {
    readonly image: MetadataImage
    readonly brokers: readonly BrokerRegistration[]
    readonly directories: DirectoryPlacement
    readonly replicationFactor: number
  },
): readonly PartitionChangeRecord[] {
  const { image, brokers, directories, replicationFactor } = by
  const load = new Load(topic)
  const records: PartitionChangeRecord[] = []
  for (const [index, partition] of topic.partitions.entries()) {
    const { replicas, isr } = partition
    const isPresent = (id: NodeId): boolean =>
      isr.includes(id) || isStandby(image.brokers.get(id) ?? {})
    if (replicas.length >= replicationFactor || !replicas.every(isPresent)) continue
    if (isReassigning(partition)) continue
    const hosts = new Set(replicas.map((id) => hostIdOf(image.brokers.get(id) ?? { id })))
    const isHostAvailable = (broker: BrokerRegistration): boolean =>
      replicas.includes(broker.id) || !hosts.has(hostIdOf(broker))
    const added = load.leastUsed(brokers.filter(isHostAvailable), replicas)
    const directoryId = added && directories.take(added.id)
    if (added === undefined || directoryId === undefined) continue
    const isFirst = load.shouldLead(added.id, replicas[0])
    const put = <T extends NodeId | DirectoryId>(list: readonly T[], one: T): readonly T[] =>
      isFirst ? [one, ...list] : [...list, one]
    load.add(added.id, isFirst ? replicas[0] : undefined)
    records.push({
      type: 'partition-change',
      topicId: topic.id,
      partition: partitionIndex(index),
      replicas: put(replicas, added.id),
      directories: put(partition.directories, directoryId),
      addingReplicas: [added.id],
    })
  }
  return records
}

/** Counts each broker's replicas and preferred leaderships in one topic. */
class Load {
  readonly #replicaCounts = new Map<NodeId, number>()
  readonly #leaderCounts = new Map<NodeId, number>()

  constructor({ partitions }: TopicImage) {
    for (const { replicas } of partitions) {
      for (const id of replicas) count(this.#replicaCounts, id, 1)
      const [preferred] = replicas
      if (preferred !== undefined) count(this.#leaderCounts, preferred, 1)
    }
  }

  /** Picks the broker for one more replica, preferring an unused rack and then the fewest replicas. */
  leastUsed(
    brokers: readonly BrokerRegistration[],
    replicas: readonly NodeId[],
  ): BrokerRegistration | undefined {
    const racks = new Set(brokers.filter(({ id }) => replicas.includes(id)).map(({ rack }) => rack))
    const costOf = ({ id, rack }: BrokerRegistration): number =>
      (rack !== undefined && racks.has(rack) ? 1_000_000 : 0) + (this.#replicaCounts.get(id) ?? 0)
    const others = brokers.filter(({ id }) => !replicas.includes(id))
    return others.toSorted((left, right) => costOf(left) - costOf(right))[0]
  }

  /** Whether leaders are better balanced if this broker replaces the current preferred leader. */
  shouldLead(id: NodeId, preferred: NodeId | undefined): boolean {
    return (
      (this.#leaderCounts.get(id) ?? 0) + 1 <
      (preferred === undefined ? 0 : (this.#leaderCounts.get(preferred) ?? 0))
    )
  }

  /** Counts one more replica on a broker, and its leadership if it replaces `before` as preferred leader. */
  add(id: NodeId, before: NodeId | undefined): void {
    count(this.#replicaCounts, id, 1)
    if (before === undefined) return
    count(this.#leaderCounts, id, 1)
    count(this.#leaderCounts, before, -1)
  }
}

function count(counts: Map<NodeId, number>, id: NodeId, by: number): void {
  counts.set(id, (counts.get(id) ?? 0) + by)
}

/** Undefined for a topic that stays as it is. */
function targetFactorOf(view: ClusterView, topic: TopicImage): number | undefined {
  return topic.targetFactor ?? configuredFactorOf(view, topic)
}

/** The setting for an internal topic. */
function configuredFactorOf(view: ClusterView, topic: TopicImage): number | undefined {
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
