/**
 * The prospective role: requests pre-votes without incrementing the epoch (KIP-996), so that a node returning from a
 * network partition does not disrupt the quorum. If the round is lost or times out, the node follows its former leader
 * again, unless that leader is known to be gone.
 */
import { type NodeId } from '../../../../base/id.ts'
import { type ReplicaKey } from '../../../../protocol/core/api/quorum.ts'
import { type RaftResponse } from '../event.ts'
import { type KnownLeader, type QuorumState } from '../quorum-state.ts'
import { VoteRound } from '../vote-round.ts'
import { type Transition, type Role } from './role.ts'

export class Prospective implements Role {
  readonly name = 'prospective'
  readonly #state: QuorumState
  readonly #round: VoteRound
  readonly #endsAtMs: number
  readonly #formerLeader: KnownLeader | undefined

  /** `formerLeader` is the leader to follow again if the round is lost. */
  constructor(state: QuorumState, nowMs: number, formerLeader: KnownLeader | undefined) {
    this.#state = state
    this.#round = new VoteRound(state, true)
    this.#endsAtMs = nowMs + state.electionMs()
    this.#formerLeader = formerLeader
    state.clearLeader()
  }

  nextDeadlineMs(): number {
    return Math.min(this.#endsAtMs, this.#round.nextDeadlineMs())
  }

  poll(nowMs: number): Transition {
    const outcome = this.#round.outcome()
    if (outcome === 'won') {
      const verdict = this.#state.guard?.decide(this.#round.summary(), nowMs)
      if (verdict !== 'wait') return { to: 'candidate', skipsEpochs: verdict === 'unconfirmed' }
    }
    if (outcome === 'lost' || nowMs >= this.#endsAtMs) return this.#abandonRound(nowMs)
    this.#round.sendRequests(nowMs)
    return undefined
  }

  onResponse(requestId: number, response: RaftResponse): Transition {
    if (response.api === 'vote') this.#round.onResponse(requestId, response)
    return undefined
  }

  onNoResponse(requestId: number, _isRejected: boolean, nowMs: number): Transition {
    this.#round.onNoResponse(requestId, nowMs)
    return undefined
  }

  grantsPreVote(): boolean {
    return true
  }

  /**
   * Called when a voter with an older log requests a pre-vote. That voter cannot win this node's vote. But it has
   * evidently lost its leader too, so if it rejected this node's pre-vote earlier, it may grant it now.
   */
  retryVoter(voter: ReplicaKey): void {
    this.#round.reopen(voter)
  }

  /**
   * Whether this is the leader that the node timed out on. Reports that others still follow it are ignored; only their
   * votes matter.
   */
  isFormerLeader(leaderId: NodeId): boolean {
    return this.#formerLeader?.leaderId === leaderId
  }

  #abandonRound(nowMs: number): Transition {
    if (this.#formerLeader !== undefined) {
      this.#state.timeouts.backOff()
      return { to: 'follower', leader: this.#formerLeader }
    }
    const electionMs = this.#state.times().electionTimeoutMs
    return {
      to: 'unattached',
      electionAtMs: nowMs + this.#state.jitterMs(electionMs / 10, electionMs / 2),
    }
  }
}
