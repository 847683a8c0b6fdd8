/** The facts from which each of the ways to elect a leader decides. */
import { type NodeId } from '../../../base/id.ts'
import { topicConfig } from '../../config/effective-config.ts'
import { type PartitionRegistration, type UncleanReplica } from '../../metadata/image/image.ts'
import { isRecovering } from '../cluster/recovery.ts'
import { type ClusterView } from '../decision.ts'
import { isEligible, type PartitionPlace } from '../replication/eligibility.ts'
import { type LogEnd } from './log-reports.ts'

/** The state of one partition that is to get a leader. */
export interface Ballot {
  readonly replicas: readonly NodeId[]
  /** The present leader; absent when it may not stay or there is none. */
  readonly leader?: NodeId | undefined
  /** The members of the ISR and of the ELR that stay after the change under way. */
  readonly isr: readonly NodeId[]
  readonly elr: readonly NodeId[]
  readonly lastKnownElr: readonly NodeId[]
  readonly wantsPreferred: boolean
  readonly allowsUnclean: () => boolean
  /** An administrator wants a leader now, whatever replicas that are offline or have not reported may hold. */
  readonly isForced: boolean
  /** The partition has had no leader since `sluice quorum recover`. */
  readonly isRecovering: boolean
  readonly isEligible: (replica: NodeId) => boolean
  /** The broker's report on this log when it registered as unclean; undefined when it did not. */
  readonly uncleanLogOf: (replica: NodeId) => UncleanReplica | undefined
  /** Where the log of a live replica ends in this leader epoch; see `LogReports`. */
  readonly reportOf: (replica: NodeId) => LogEnd | 'offline' | 'pending' | 'unsupported'
  /** Whether a reassignment adds the replica, and it is not known to have every committed record. */
  readonly isBeingAdded: (replica: NodeId) => boolean
  /** Whether the replica's broker has no directory at all, as `recoveredImage` leaves a lost one. An offline directory may return. */
  readonly isDeclaredLost: (replica: NodeId) => boolean
  readonly isActiveFor: (replica: NodeId, ms: number) => boolean
}

/** The ballot of a partition as it is. A change that is under way replaces ISR and ELR in it. */
export function ballotOf(
  view: ClusterView,
  {
    place,
    partition,
  }: { readonly place: PartitionPlace; readonly partition: PartitionRegistration },
  intent: {
    readonly leaving?: NodeId
    readonly wantsPreferred?: boolean
    readonly mayBeUnclean?: boolean
    readonly isForced?: boolean
  },
): Ballot {
  const { image, viewer, logReports } = view
  const { replicas, leader, isr, elr, lastKnownElr } = partition
  const isLive = (id: NodeId): boolean => id !== intent.leaving && isEligible(image, partition, id)
  // After a recovery the brokers start one by one, and the setting would hand the partition to the first of them.
  const isAllowedBySetting = (): boolean =>
    topicConfig(image, viewer, place.topic.name)['unclean.leader.election.enable'] &&
    (!isRecovering(partition) || replicas.every(isLive))
  return {
    replicas,
    leader,
    isr,
    elr,
    lastKnownElr,
    wantsPreferred: intent.wantsPreferred === true,
    allowsUnclean: () => intent.mayBeUnclean === true || isAllowedBySetting(),
    isForced: intent.isForced === true,
    isRecovering: isRecovering(partition),
    isEligible: isLive,
    uncleanLogOf: (id) => uncleanLogOf(view, place, id),
    reportOf: (id) => {
      const broker = image.brokers.get(id)
      if (broker === undefined || logReports === undefined) return 'unsupported'
      const report = logReports.of(broker, { topicId: place.topic.id, partition: place.partition })
      if (typeof report === 'string') return report
      if (report.leaderEpoch !== partition.leaderEpoch) return 'pending'
      return report.isOffline === true ? 'offline' : report
    },
    isBeingAdded: (id) =>
      partition.addingReplicas.includes(id) && !isr.includes(id) && !elr.includes(id),
    isDeclaredLost: (id) => (image.brokers.get(id)?.directoryIds.length ?? 0) === 0,
    isActiveFor: (id, ms) => logReports?.isActiveFor(id, ms) === true,
  }
}

/** The unclean logs of a registration by partition. After a power loss there are as many as the broker has replicas. */
const uncleanByPlace = new WeakMap<readonly UncleanReplica[], ReadonlyMap<string, UncleanReplica>>()

function uncleanLogOf(
  view: ClusterView,
  place: PartitionPlace,
  replica: NodeId,
): UncleanReplica | undefined {
  const logs = view.image.brokers.get(replica)?.uncleanLogs ?? []
  if (logs.length === 0) return undefined
  const byPlace =
    uncleanByPlace.get(logs) ??
    new Map(logs.toReversed().map((log) => [`${log.topicId}/${log.partition}`, log]))
  uncleanByPlace.set(logs, byPlace)
  return byPlace.get(`${place.topic.id}/${place.partition}`)
}
