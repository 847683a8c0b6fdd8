/**
 * A worker's place in its share group. Records come from the leaders of partitions, whatever the coordinator says: being a
 * member only shows the worker to operators, and keeps them from setting the group's offsets under it.
 */
import { joiningEpoch, leavingEpoch } from '../../../core/api/consumer-groups.ts'
import { type ClusterView } from '../cluster-view.ts'
import { CoordinatorCalls } from '../coordinator-calls.ts'
import { errorOfRefusal, SluiceError } from '../errors.ts'
import { sleep } from '../../runtime/sleep.ts'

/** A heartbeat waits so long at the coordinator, which meanwhile sees at once when the process dies. */
const waitMsMax = 3000
const leaveMs = 2000

export class ShareMember {
  readonly memberId: string
  readonly #cluster: ClusterView
  readonly #calls: CoordinatorCalls
  readonly #topicNames: readonly string[]
  #epoch = joiningEpoch

  constructor(cluster: ClusterView, groupId: string, topicNames: readonly string[]) {
    this.memberId = cluster.ports.entropy.uuid()
    this.#cluster = cluster
    this.#calls = new CoordinatorCalls(cluster, { type: 'group', key: groupId })
    this.#topicNames = topicNames
  }

  /** Sends one heartbeat, and returns the pause before the next. Rejects when the group refuses the worker for good. */
  async report(signal: AbortSignal): Promise<number> {
    const isJoining = this.#epoch === joiningEpoch
    const request = {
      ...this.#claim(this.#epoch),
      ...(isJoining && { topicNames: this.#topicNames }),
      waitMsMax,
    }
    const outcome = await this.#calls.ask('share-group-heartbeat', request, {
      atMs: Infinity,
      signal,
    })
    if (outcome.ok) {
      this.#epoch = outcome.value.memberEpoch
      return outcome.value.heartbeatIntervalMs
    }
    const isOut = outcome.code === 'UNKNOWN_MEMBER_ID' || outcome.code === 'FENCED_MEMBER_EPOCH'
    if (isJoining || !isOut) throw errorOfRefusal(outcome)
    this.#epoch = joiningEpoch
    return 0
  }

  /** Reports until `signal` aborts. */
  async stay(signal: AbortSignal): Promise<void> {
    while (!signal.aborted)
      await sleep(this.#cluster.ports.clock, await this.report(signal), signal)
  }

  /** Leaves if the coordinator can be reached. Else the session ends by itself. */
  async leave(): Promise<void> {
    const atMs = this.#cluster.ports.clock.nowMs() + leaveMs
    try {
      await this.#calls.ask('share-group-heartbeat', this.#claim(leavingEpoch), { atMs })
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
    }
  }

  #claim(memberEpoch: number): { groupId: string; memberId: string; memberEpoch: number } {
    return { groupId: this.#calls.key, memberId: this.memberId, memberEpoch }
  }
}
