/**
 * Holds a request while this broker is about to coordinate its group. FindCoordinator names a broker as soon as any
 * image does. That can be before the broker itself knows `__consumer_offsets`, or has loaded the group's partition.
 * KafkaJS does not retry the coordinator errors of TxnOffsetCommit, or those of its admin client's OffsetFetch.
 *
 * Invariant: the held requests of a group resume in arrival order, because they share one promise.
 */
import { offsetsTopic } from '../../protocol/core/api/internal-topics.ts'
import { coordinatorPartition } from './core/coordinator-partition.ts'
import { type GroupStateMachine } from './core/group/group-state-machine.ts'
import { type GroupRecord } from './core/group/records.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { type PartitionId } from '../partitions/core/fetch-session.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type CoordinatorRuntime } from '../state-machine/coordinator-runtime.ts'

export interface ShardWaitsDeps {
  readonly ports: Pick<Ports, 'clock'>
  readonly background: Lifecycle
  readonly coordinator: CoordinatorRuntime<GroupStateMachine, GroupRecord>
  readonly image: () => MetadataImage
  /** Whether the image names this broker as a partition's leader, and its replica is not ready yet. */
  readonly isAboutToLead: (id: PartitionId) => boolean
}

/** After this time the request gets the retriable error that it would have got without waiting. */
const waitMsMax = 5000
/** A new image and the loss of a leadership send no notification. */
const pollMs = 20

export class ShardWaits {
  readonly #deps: ShardWaitsDeps
  /** By group ID. Their number is limited by the memory of their requests. */
  readonly #waits = new Map<string, Promise<void>>()

  constructor(deps: ShardWaitsDeps) {
    this.#deps = deps
  }

  /** Returns undefined if the request need not wait. */
  hold(groupId: string, deadlineAtMs: number): Promise<void> | undefined {
    if (!this.#waits.has(groupId) && this.#isPending(groupId)) {
      const wait = this.#wait(groupId, deadlineAtMs).finally(() => this.#waits.delete(groupId))
      this.#waits.set(groupId, wait)
    }
    return this.#waits.get(groupId)
  }

  async #wait(groupId: string, deadlineAtMs: number): Promise<void> {
    const { ports, background, coordinator } = this.#deps
    const { clock } = ports
    const { signal } = background
    // Half of the time is left for the handler, so that the caller gets a response instead of a timeout.
    const untilMs = clock.nowMs() + Math.min(waitMsMax, (deadlineAtMs - clock.nowMs()) / 2)
    while (this.#isPending(groupId) && !signal.aborted && clock.nowMs() < untilMs)
      await coordinator.changed.wait({ signal, timeout: { clock, ms: pollMs } })
  }

  #isPending(groupId: string): boolean {
    const { coordinator, image, isAboutToLead } = this.#deps
    const { topicIds, topics } = image()
    const topicId = topicIds.get(offsetsTopic)
    const topic = topicId === undefined ? undefined : topics.get(topicId)
    if (topic === undefined) return true
    const partition = coordinatorPartition(groupId, topic.partitions.length)
    const shard = coordinator.shardFor(partition)
    if (shard.ok) return false
    const isLoading = shard.code === 'COORDINATOR_LOAD_IN_PROGRESS'
    return isLoading || isAboutToLead({ topicId: topic.id, partition })
  }
}
