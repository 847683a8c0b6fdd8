/**
 * Tracks this broker's replicas of leaderless partitions. Heartbeats report their log end offsets, so that the
 * controller can elect the most complete log. Nothing is appended without a leader, so a report stays valid for its
 * leader epoch.
 */
import { offset, type Epoch, type NodeId } from '../../base/id.ts'
import { type LeaderlessLog } from '../../core/api/broker-heartbeat.ts'
import { type PartitionRegistration } from '../../core/metadata/image/image.ts'
import { partitionKey, type PartitionId } from '../../core/replica/fetch-session.ts'
import { type PartitionLog } from '../storage/partition-log.ts'

/** Keeps a heartbeat far below the frame limit of the controller listener. */
const reportedCountMax = 4000

type LeaderlessReplica = PartitionId & { readonly leaderEpoch: Epoch }

export class LeaderlessLogs {
  readonly #nodeId: NodeId
  readonly #logOf: (id: PartitionId) => PartitionLog | 'creating' | undefined
  readonly #replicas = new Map<string, LeaderlessReplica>()

  constructor(nodeId: NodeId, logOf: (id: PartitionId) => PartitionLog | 'creating' | undefined) {
    this.#nodeId = nodeId
    this.#logOf = logOf
  }

  /** Applies a partition's new state, which is undefined if its topic was deleted. */
  update(id: PartitionId, registration: PartitionRegistration | undefined): void {
    if (
      registration?.leader === undefined &&
      registration?.replicas.includes(this.#nodeId) === true
    )
      this.#replicas.set(partitionKey(id), {
        topicId: id.topicId,
        partition: id.partition,
        leaderEpoch: registration.leaderEpoch,
      })
    else if (this.#replicas.size > 0) this.#replicas.delete(partitionKey(id))
  }

  /** Returns the reports for the next heartbeat, in round-robin order if they do not all fit. */
  next(): readonly LeaderlessLog[] {
    const due: [string, LeaderlessReplica][] = []
    for (const entry of this.#replicas) {
      if (due.length === reportedCountMax) break
      due.push(entry)
    }
    return due.map(([key, replica]) => {
      this.#replicas.delete(key)
      this.#replicas.set(key, replica)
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
