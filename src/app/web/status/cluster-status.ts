/** The result types of a cluster status poll. */
import { type NodeId, type TopicId } from '../../../base/id.ts'
import { type DescribedGroup } from '../../../protocol/core/api/consumer-groups.ts'
import { type DescribedLogDir } from '../../../protocol/core/api/log-directories.ts'
import { type SharedProgress } from '../../../client/admin/group-admin.ts'
import { type ScheduledBacklog } from '../../../client/client-hooks.ts'

/** Offsets are undefined if there is no leader, or if it has not responded for a while. */
export interface PolledPartition {
  readonly start: number | undefined
  readonly end: number | undefined
  readonly stable: number | undefined
  /** When the leader last reported the offsets. */
  readonly seenAtMs: number
  /** The size of the largest replica. */
  bytes: number | undefined
}

export interface PolledTopic {
  readonly name: string
  readonly partitions: readonly PolledPartition[]
  /** Records per second since the previous poll. Undefined in the first poll, and while a leader does not respond. */
  readonly rate: number | undefined
}

/** A group's progress in a partition that has a committed offset or is assigned to a member. */
export interface GroupPosition {
  readonly topicId: TopicId
  readonly partition: number
  readonly committed: number | undefined
  /** The metadata of the committed offset. Set only if a Sluice Streams application committed it. */
  readonly metadata?: string | undefined
  /** The next offset that the group has to process. */
  readonly offset: number
  /** Undefined if the leader did not report both ends of the log. */
  readonly lag: number | undefined
  /** The lag of the last poll that knew it. */
  readonly lastKnownLag: number | undefined
  /** The lag contains no record to consume, so the group is not stuck. */
  readonly hasOnlyMarkers?: true
  readonly memberId: string | undefined
  /** How long the group has been at this offset with records waiting. */
  readonly stuckMs: number
  /** Set only for share groups, whose `committed` is the share-partition start offset. */
  readonly shared?: SharedProgress | undefined
}

export interface PolledGroup {
  readonly described: DescribedGroup
  readonly positions: readonly GroupPosition[]
  /** When its coordinator last reported the group, and the leader epoch of its `__consumer_offsets` partition then. */
  readonly seen: { readonly atMs: number; readonly coordinatorEpoch: number | undefined }
  /** Set if the entry was carried over from an earlier poll, because its coordinator may be unavailable. */
  readonly isStale?: true
}

export interface ClusterStatus {
  /** When the poll started, on the monotonic clock. */
  readonly atMs: number
  readonly topics: ReadonlyMap<TopicId, PolledTopic>
  readonly groups: ReadonlyMap<string, PolledGroup>
  /** The scheduled records for a share group's topics. Undefined if they could not be counted. */
  readonly backlogOf: ((topics: readonly string[]) => readonly ScheduledBacklog[]) | undefined
  /** Brokers whose groups are missing or stale: they did not respond, or are down and cannot be failed over. */
  readonly unresponsiveBrokers: readonly NodeId[]
  /** Other brokers that are not fenced, and did not respond. One that only lacks its groups is not among them. */
  readonly unreachableBrokers: readonly NodeId[]
  /** The cache of `findTrailingMarkers`: whether a group's lag in a partition contains no records. */
  readonly markers: ReadonlyMap<string, boolean>
  /** The HTTP address of each node's first broker, if it has one. It is requested once per broker epoch. */
  readonly consoles: ReadonlyMap<NodeId, { readonly epoch: number; readonly address?: string }>
  /** The log directories of the brokers that responded. */
  readonly directories: ReadonlyMap<
    NodeId,
    readonly (Omit<DescribedLogDir, 'logs'> & { readonly bytes: number })[]
  >
}
