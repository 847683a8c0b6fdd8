/**
 * Tracks this broker's replicas of leaderless partitions. Heartbeats report their log end offsets, so that the
 * controller can elect the most complete log. Nothing is appended without a leader, so a report stays valid for its
 * leader epoch.
 */
import { offset, type Epoch, type NodeId } from '../../base/id.ts'
import { type LeaderlessLog } from '../../core/api/broker-heartbeat.ts'
import { type PartitionRegistration } from '../../core/metadata/image/image.ts'
import { type PartitionId } from '../../core/replica/fetch-session.ts'
import { PartitionMap } from '../../core/replica/partition-map.ts'
import { type PartitionLog } from '../storage/partition-log.ts'

/** Keeps a heartbeat far below the frame limit of the controller listener. */
const reportedCountMax = 4000

type LeaderlessReplica = PartitionId & { readonly leaderEpoch: Epoch }

export class LeaderlessLogs {
  readonly #nodeId: NodeId
  readonly #logOf: (id: PartitionId) => PartitionLog | 'creating' | undefined
  readonly #replicas = new PartitionMap<LeaderlessReplica>()
  /** The values of `#replicas`, in the order of their next report. */
  readonly #queue = new Set<LeaderlessReplica>()

  constructor(nodeId: NodeId, logOf: (id: PartitionId) => PartitionLog | 'creating' | undefined) {
    this.#nodeId = nodeId
    this.#logOf = logOf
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
      const log = this.#logOf(replica)
      if (log === undefined) return { ...replica, endOffset: offset(0), isOffline: true }
      if (log === 'creating') return { ...replica, endOffset: offset(0) }
      const lastEpoch = log.lastEpoch()
      return {
        ...replica,
        endOffset: log.endOffset(),
        ...(lastEpoch !== undefined && { lastEpoch }),
      }
    })
  }
}
