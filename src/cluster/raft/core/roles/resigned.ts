/**
 * The resigned role: the node led this epoch and stepped down, because check quorum failed or on request. It sends
 * EndQuorumEpoch with the most up-to-date voters as preferred successors, so that the best one starts an election
 * immediately. It never leads this epoch again.
 */
import { type ReplicaKey } from '../../../../protocol/core/api/quorum.ts'
import { type QuorumState } from '../quorum-state.ts'
import { type Transition, type Role } from './role.ts'

export class Resigned implements Role {
  readonly name = 'resigned'
  readonly #state: QuorumState
  readonly #electionAtMs: number
  readonly #inFlight = new Set<number>()

  constructor(state: QuorumState, nowMs: number, successors: readonly ReplicaKey[]) {
    this.#state = state
    // Wait one extra election timeout, so that the preferred successors go first.
    this.#electionAtMs = nowMs + state.times().electionTimeoutMs + state.electionMs()
    state.clearLeader()
    for (const voter of state.voters().others(state.local))
      this.#sendEndQuorumEpoch(voter.nodeId, successors)
  }

  nextDeadlineMs(): number {
    return this.#state.isHalted() ? Infinity : this.#electionAtMs
  }

  poll(nowMs: number): Transition {
    if (this.#state.isHalted()) return undefined
    // A removed voter will not run again, so it looks for the next leader as soon as the others have been notified.
    const isDone = !this.#state.mayBeVoter() && !this.isNotifying()
    return isDone || nowMs >= this.#electionAtMs
      ? { to: 'unattached', electionAtMs: nowMs }
      : undefined
  }

  onResponse(requestId: number): Transition {
    this.#inFlight.delete(requestId)
    return undefined
  }

  onNoResponse(requestId: number): Transition {
    this.#inFlight.delete(requestId)
    return undefined
  }

  grantsPreVote(): boolean {
    return true
  }

  /** Whether any EndQuorumEpoch request is still in flight. */
  isNotifying(): boolean {
    return this.#inFlight.size > 0
  }

  #sendEndQuorumEpoch(nodeId: ReplicaKey['nodeId'], successors: readonly ReplicaKey[]): void {
    const endpoint = this.#state.voters().endpointOf(nodeId)
    if (endpoint === undefined) return
    const requestId = this.#state.send(
      { type: 'node', nodeId, endpoint },
      {
        api: 'end-quorum-epoch',
        clusterId: this.#state.clusterId,
        leaderId: this.#state.local.nodeId,
        leaderEpoch: this.#state.epoch(),
        preferredSuccessors: successors,
      },
    )
    this.#inFlight.add(requestId)
  }
}
