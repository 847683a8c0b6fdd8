/**
 * Tracks this broker's replicas of leaderless partitions. Heartbeats report their log end offsets, so that the
 * controller can elect the most complete log. Nothing is appended without a leader, so a report stays valid for its
 * leader epoch.
 */
import { offset, type Epoch, type NodeId } from '../../../base/id.ts'
import { type LeaderlessLog } from '../../../protocol/core/api/broker-heartbeat.ts'
import { type PartitionRegistration } from '../../../cluster/metadata/core/image/image.ts'
import { type PartitionId } from '../../partitions/core/fetch-session.ts'
import { PartitionMap } from '../../../base/partition-map.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type ReplicaCheckpoints } from './replica-checkpoints.ts'

/** Keeps a heartbeat far below the frame limit of the controller listener. */
const reportedCountMax = 4000

type LeaderlessReplica = PartitionId & { readonly leaderEpoch: Epoch }
type FindReplica = (id: PartitionId) => HostedPartition | 'creating' | undefined

export class LeaderlessLogs {
  readonly #nodeId: NodeId
  readonly #checkpoints: ReplicaCheckpoints
  readonly #find: FindReplica
  readonly #replicas = new PartitionMap<LeaderlessReplica>()
  /** The values of `#replicas`, in the order of their next report. */
  readonly #queue = new Set<LeaderlessReplica>()

  constructor(nodeId: NodeId, checkpoints: ReplicaCheckpoints, find: FindReplica) {
    this.#nodeId = nodeId
    this.#checkpoints = checkpoints
    this.#find = find
  }

  /** Applies a partition's new state, which is undefined if its topic was deleted. */
  update(id: PartitionId, registration: PartitionRegistration | undefined): void {
    const before = this.#replicas.delete(id)
    if (before !== undefined) this.#queue.delete(before)
    if (registration === undefined || registration.leader !== undefined) return
    if (!registration.replicas.includes(this.#nodeId)) return
    const { topicId, partition } = id
    const replica = { topicId, partition, leaderEpoch: registration.leaderEpoch }
    this.#replicas.set(replica, replica)
    this.#queue.add(replica)
  }

  /** Returns the reports for the next heartbeat, in round-robin order if they do not all fit. */
  next(): readonly LeaderlessLog[] {
    const due: LeaderlessReplica[] = []
    for (const replica of this.#queue) {
      if (due.length === reportedCountMax) break
      due.push(replica)
    }
    return due.map((replica) => {
      this.#queue.delete(replica)
      this.#queue.add(replica)
      const hosted = this.#find(replica)
      if (hosted === undefined) return { ...replica, endOffset: offset(0), isOffline: true }
      const doubt = this.#checkpoints.doubtOf(replica)
      const log = hosted === 'creating' ? { endOffset: offset(0) } : describeLog(hosted)
      return { ...replica, ...log, ...(doubt !== undefined && { doubt }) }
    })
  }
}

function describeLog({
  log,
  state,
}: HostedPartition): Omit<LeaderlessLog, keyof LeaderlessReplica> {
  const last = log.epochs().entries().at(-1)
  const previous = log.epochs().entries().at(-2)
  const committedOffset = offset(state.committed().endOffset)
  const committedEpoch =
    committedOffset > log.startOffset()
      ? log.epochs().epochAt(offset(committedOffset - 1))
      : undefined
  return {
    startOffset: log.startOffset(),
    endOffset: log.endOffset(),
    committedOffset,
    ...(committedEpoch !== undefined && { committedEpoch }),
    ...(log.endOffset() < log.supersededBy() && { isPartial: true }),
    ...(previous && { previousEpoch: previous.epoch }),
    ...(last && { lastEpoch: last.epoch, lastEpochStartOffset: last.startOffset }),
  }
}
