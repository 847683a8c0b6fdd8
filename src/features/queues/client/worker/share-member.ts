/**
 * A worker's membership in its share group. Records come from the partition leaders regardless of the coordinator.
 * Membership only makes the worker visible to operators, and prevents offset resets while it runs.
 */
import { joiningEpoch, leavingEpoch } from '../../../../protocol/core/api/consumer-groups.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'
import { errorOfRejection, SluiceError } from '../../../../client/errors.ts'
import { sleep } from '../../../../runtime/sleep.ts'

/** A heartbeat long-polls for this long, so that the coordinator notices immediately if the process dies. */
const waitMsMax = 3000
const leaveMs = 2000

export class ShareMember {
  readonly memberId: string
  readonly #cluster: ClusterView
  readonly #coordinator: CoordinatorClient
  #topicNames: readonly string[]
  /** The subscription that the coordinator last confirmed. */
  #confirmedNames: readonly string[] | undefined
  #epoch = joiningEpoch

  constructor(cluster: ClusterView, groupId: string, topicNames: readonly string[]) {
    this.memberId = cluster.ports.entropy.uuid()
    this.#cluster = cluster
    this.#coordinator = new CoordinatorClient(cluster, { type: 'group', key: groupId })
    this.#topicNames = topicNames
  }

  /** Adds a topic to the subscription, from the next heartbeat on. */
  subscribe(topicName: string): void {
    this.#topicNames = [...this.#topicNames, topicName]
  }

  /**
   * Sends one heartbeat and returns the delay until the next. Rejects if the coordinator rejects the worker
   * permanently.
   */
  async heartbeat(signal: AbortSignal | undefined, atMs = Infinity): Promise<number> {
    const isJoining = this.#epoch === joiningEpoch
    const topicNames = this.#topicNames
    const request = {
      ...this.#identity(this.#epoch),
      ...((isJoining || topicNames !== this.#confirmedNames) && { topicNames }),
      waitMsMax,
    }
    const outcome = await this.#coordinator.request('share-group-heartbeat', request, {
      atMs,
      ...(signal && { signal }),
    })
    if (outcome.ok) {
      this.#epoch = outcome.value.memberEpoch
      this.#confirmedNames = topicNames
      return outcome.value.heartbeatIntervalMs
    }
    const isRemoved = outcome.code === 'UNKNOWN_MEMBER_ID' || outcome.code === 'FENCED_MEMBER_EPOCH'
    if (isJoining || !isRemoved) throw errorOfRejection(outcome)
    this.#epoch = joiningEpoch
    return 0
  }

  /** Sends heartbeats until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted)
      await sleep(this.#cluster.ports.clock, await this.heartbeat(signal), signal)
  }

  /** Leaves the group if the coordinator is reachable. Otherwise the session expires. */
  async leave(): Promise<void> {
    const atMs = this.#cluster.ports.clock.nowMs() + leaveMs
    try {
      await this.#coordinator.request('share-group-heartbeat', this.#identity(leavingEpoch), {
        atMs,
      })
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
    }
  }

  #identity(memberEpoch: number): { groupId: string; memberId: string; memberEpoch: number } {
    return { groupId: this.#coordinator.key, memberId: this.memberId, memberEpoch }
  }
}
