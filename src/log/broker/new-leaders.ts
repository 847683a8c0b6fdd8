/**
 * Holds requests for a partition that this broker is about to lead. Metadata responses name the leader as soon as the
 * image does, which is before its log is open and its producer state is loaded. Some clients do not retry
 * `NOT_LEADER_OR_FOLLOWER`, and a producer with `acks=0` cannot.
 *
 * Invariant: the writes to a partition resume in arrival order, all in one turn, so none overtakes another.
 */
import { partitionKey } from '../../base/id.ts'
import { type PartitionId } from '../partitions/core/fetch-session.ts'
import { type Partitions } from '../partitions/partitions.ts'
import { type ProducerMaintenance } from '../partitions/producer-maintenance.ts'
import { type Ports } from '../../ports/ports.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type BrokerIdentity, isUpToDateImage } from './broker-identity.ts'
import { type ReplicaManager } from './replicas/replica-manager.ts'

export interface NewLeadersDeps {
  readonly ports: Pick<Ports, 'clock'>
  readonly identity: BrokerIdentity
  readonly metadata: MetadataPublisher
  readonly background: Lifecycle
  readonly partitions: Partitions
  readonly replicas: ReplicaManager
  readonly producerMaintenance: ProducerMaintenance
}

/** After this time the request gets the retriable error that it would have got without waiting. */
const waitMsMax = 3000
/** The end of a truncation or of loading the producer state sends no notification. */
const pollMs = 20

export class NewLeaders {
  readonly #deps: NewLeadersDeps
  /** The waiting writes of each partition. Their number is limited by the memory of their requests. */
  readonly #writes = new Map<string, (() => void)[]>()

  constructor(deps: NewLeadersDeps) {
    this.#deps = deps
  }

  /** Whether the latest image names this broker as the leader, and its replica cannot serve the partition yet. */
  isPending(id: PartitionId): boolean {
    const { metadata, identity, partitions, replicas, producerMaintenance } = this.#deps
    const hosted = partitions.find(id)
    if (hosted?.state.leader() !== undefined) return producerMaintenance.isLoading(hosted)
    const image = metadata.current()
    const leader = image.topics.get(id.topicId)?.partitions[id.partition]?.leader
    if (leader !== identity.nodeId || !isUpToDateImage(image, identity)) return false
    return replicas.appliedOffset() < image.offset || (hosted?.isBusy() ?? replicas.isOpening(id))
  }

  /** Waits until none of the partitions is pending, for a limited time. */
  async awaitAll(ids: readonly PartitionId[], deadlineAtMs: number): Promise<void> {
    const { ports, replicas, background } = this.#deps
    const { clock } = ports
    const { signal } = background
    const untilMs = Math.min(deadlineAtMs, clock.nowMs() + waitMsMax)
    for (const id of ids)
      while (this.isPending(id) && !signal.aborted && clock.nowMs() < untilMs) {
        const ms = Math.min(pollMs, untilMs - clock.nowMs())
        await replicas.logsChanged.wait({ signal, timeout: { clock, ms } })
      }
  }

  /** Whether a write must go through `delayWrite`, because the partition is pending or earlier writes still wait. */
  mustDelayWrite(id: PartitionId): boolean {
    return (this.#writes.size > 0 && this.#writes.has(partitionKey(id))) || this.isPending(id)
  }

  /** Calls `resume` once the partition is no longer pending, or the first of its writes has waited long enough. */
  delayWrite(id: PartitionId, deadlineAtMs: number, resume: () => void): void {
    const key = partitionKey(id)
    const waiting = this.#writes.get(key)
    if (waiting !== undefined) {
      waiting.push(resume)
      return
    }
    const writes = [resume]
    this.#writes.set(key, writes)
    this.#deps.background.spawn('await-leadership', async () => {
      await this.awaitAll([id], deadlineAtMs)
      this.#writes.delete(key)
      for (const write of writes) write()
    })
  }
}
