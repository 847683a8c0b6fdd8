/** Collects the inputs that every leader election strategy reads for one partition. */
import { type NodeId, partitionKey } from '../../../../base/id.ts'
import { type LeaderlessLog } from '../../../../protocol/core/api/broker-heartbeat.ts'
import { topicSetting } from '../../../../config/effective-config.ts'
import { isCompacted } from '../../../../config/settings/topic-settings.ts'
import { requireLevel, safeDefaultsLevel } from '../../../metadata/core/features.ts'
import {
  type PartitionRegistration,
  type UncleanReplica,
} from '../../../metadata/core/image/image.ts'
import { isRecovering } from '../cluster/recovery.ts'
import { type ClusterView } from '../decision.ts'
import {
  isEligible,
  registrationAt,
  type ImagePartition,
  brokerSeverity,
} from '../replication/eligibility.ts'

/** The new leader, and whether electing it may lose committed records. */
export interface ElectionResult {
  readonly leader: NodeId
  readonly isUnclean: boolean
}

/** The state of a partition that needs a leader election. */
export interface ElectionContext {
  readonly replicas: readonly NodeId[]
  /** The current leader. Absent if there is none or it must step down. */
  readonly leader?: NodeId | undefined
  /** The ISR and ELR members that remain after the change being planned. */
  readonly isr: readonly NodeId[]
  readonly elr: readonly NodeId[]
  readonly lastKnownElr: readonly NodeId[]
  readonly wantsPreferred: boolean
  readonly allowsUnclean: () => boolean
  readonly isCompacted: () => boolean
  /** Whether every follower verifies its leader's log before it resets its own. */
  readonly verifiesResets: () => boolean
  /** The live replica that the administrator has chosen. */
  readonly designated: NodeId | undefined
  /** An administrator wants a leader now, even if offline or unreported replicas may have more records. */
  readonly isForced: boolean
  /** The partition has had no leader since `sluice quorum recover`. */
  readonly isRecovering: boolean
  readonly isEligible: (replica: NodeId) => boolean
  readonly severityOf: (replica: NodeId) => number
  /** The broker's report on this log, if it registered the log as unclean. */
  readonly uncleanLogOf: (replica: NodeId) => UncleanReplica | undefined
  /** The log end of a live replica, as reported in this leader epoch. `unknown`: the view has no `LogReports`. */
  readonly reportOf: (replica: NodeId) => LeaderlessLog | 'offline' | 'pending' | 'unknown'
  /** Whether the replica's log certainly was not rolled back. */
  readonly isVerified: (replica: NodeId) => boolean
  /** Whether a reassignment is adding the replica and it is not known to have every committed record. */
  readonly isBeingAdded: (replica: NodeId) => boolean
  /**
   * Whether the replica's broker has no directories, which is how `recoveredImage` marks a lost broker. A directory
   * that is merely offline may return.
   */
  readonly isDeclaredLost: (replica: NodeId) => boolean
  readonly isActiveFor: (replica: NodeId, ms: number) => boolean
}

/** Builds the context from the partition's current state, with the `planned` members if a change is being planned. */
export function electionContextOf(
  view: ClusterView,
  {
    target,
    partition,
    planned = partition,
  }: {
    readonly target: ImagePartition
    readonly partition: PartitionRegistration
    readonly planned?: Pick<PartitionRegistration, 'isr' | 'elr' | 'lastKnownElr'>
  },
  intent: {
    readonly leaving?: NodeId
    readonly replacesLeader?: boolean
    readonly severityOf?: (id: NodeId) => number
    readonly wantsPreferred?: boolean
    readonly mayBeUnclean?: boolean
    readonly isForced?: boolean
    readonly designated?: NodeId | undefined
  },
): ElectionContext {
  const { image, nodeConfig, logReports } = view
  const { replicas, leader, isr, elr } = partition
  const isLive = (id: NodeId): boolean => id !== intent.leaving && isEligible(image, partition, id)
  // After a recovery the brokers start one by one, and the setting alone would elect whichever starts first.
  const isAllowedBySetting = (): boolean =>
    replicas.some(isLive) &&
    topicSetting(image, nodeConfig, {
      name: target.topic.name,
      key: 'unclean.leader.election.enable',
    }) &&
    (!isRecovering(partition) || replicas.every(isLive))
  return {
    replicas,
    leader: intent.replacesLeader === true ? undefined : leader,
    isr: planned.isr,
    elr: planned.elr,
    lastKnownElr: planned.lastKnownElr,
    wantsPreferred: intent.wantsPreferred === true,
    allowsUnclean: () => intent.mayBeUnclean === true || isAllowedBySetting(),
    isCompacted: () => {
      const key = 'cleanup.policy'
      return isCompacted({
        [key]: topicSetting(image, nodeConfig, { name: target.topic.name, key }),
      })
    },
    verifiesResets: () => requireLevel(image, safeDefaultsLevel, 'A verified reset') === undefined,
    designated: intent.designated,
    isForced: intent.isForced === true,
    isRecovering: isRecovering(partition),
    isEligible: isLive,
    severityOf: intent.severityOf ?? ((id) => brokerSeverity(image, id)),
    uncleanLogOf: (id) => uncleanLogOf(view, target, id),
    reportOf: (id) => reportOf(view, target, id),
    isVerified: (id) => {
      const broker = image.brokers.get(id)
      if (broker !== undefined && logReports?.hasLogsInDoubt(broker) !== true) return true
      const report = reportOf(view, target, id)
      return typeof report === 'string' ? report === 'unknown' : report.doubt === undefined
    },
    isBeingAdded: (id) =>
      partition.addingReplicas.includes(id) && !isr.includes(id) && !elr.includes(id),
    isDeclaredLost: (id) => (image.brokers.get(id)?.directoryIds.length ?? 0) === 0,
    isActiveFor: (id, ms) => logReports?.isActiveFor(id, ms) === true,
  }
}

function reportOf(
  { image, logReports }: ClusterView,
  target: ImagePartition,
  replica: NodeId,
): ReturnType<ElectionContext['reportOf']> {
  const broker = image.brokers.get(replica)
  if (broker === undefined || logReports === undefined) return 'unknown'
  const report = logReports.of(broker, { topicId: target.topic.id, partition: target.partition })
  if (typeof report === 'string') return report
  if (report.leaderEpoch !== registrationAt(target).leaderEpoch) return 'pending'
  return report.isOffline === true ? 'offline' : report
}

/**
 * Indexes a registration's unclean logs by partition. After a power loss, the list has an entry for every replica of
 * the broker.
 */
const uncleanByPartition = new WeakMap<
  readonly UncleanReplica[],
  ReadonlyMap<string, UncleanReplica>
>()

function uncleanLogOf(
  view: ClusterView,
  target: ImagePartition,
  replica: NodeId,
): UncleanReplica | undefined {
  const logs = view.image.brokers.get(replica)?.uncleanLogs ?? []
  if (logs.length === 0) return undefined
  const byPartition = uncleanByPartition.getOrInsertComputed(
    logs,
    () => new Map(logs.toReversed().map((log) => [partitionKey(log), log])),
  )
  return byPartition.get(partitionKey({ topicId: target.topic.id, partition: target.partition }))
}
