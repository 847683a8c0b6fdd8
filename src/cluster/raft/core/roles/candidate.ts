/**
 * The candidate role: increments the epoch, votes for itself, and requests votes from the other voters. Its own vote is
 * persisted before any request is sent.
 */
import { epoch as epochOf } from '../../../../base/id.ts'
import { type RaftResponse } from '../event.ts'
import { type QuorumState } from '../quorum-state.ts'
import { VoteRound } from '../vote-round.ts'
import { type Transition, type Role } from './role.ts'

/**
 * An absent voter may have entries of epochs that a rolled-back voter has forgotten. Reusing such an epoch would hide
 * that the logs differ.
 */
const skippedEpochCount = 100

export class Candidate implements Role {
  readonly name = 'candidate'
  readonly #state: QuorumState
  readonly #round: VoteRound
  #endsAtMs: number
  #isLost = false

  constructor(state: QuorumState, nowMs: number, skipsEpochs: boolean) {
    this.#state = state
    state.enterEpoch(epochOf(state.epoch() + 1 + (skipsEpochs ? skippedEpochCount : 0)))
    state.voteFor(state.local)
    this.#round = new VoteRound(state, false)
    this.#endsAtMs = nowMs + state.electionMs()
  }

  nextDeadlineMs(): number {
    return this.#isLost ? this.#endsAtMs : Math.min(this.#endsAtMs, this.#round.nextDeadlineMs())
  }

  poll(nowMs: number): Transition {
    const outcome = this.#round.outcome()
    if (outcome === 'won') return { to: 'leader', grantingVoters: this.#round.grantingVoters() }
    if (outcome === 'lost' && !this.#isLost) {
      // The vote was split. A short random backoff decides which node goes first next time.
      this.#isLost = true
      const pauseMs = this.#state.jitterMs(0, this.#state.times().electionTimeoutMs / 2)
      this.#endsAtMs = Math.min(this.#endsAtMs, nowMs + pauseMs)
    }
    if (nowMs >= this.#endsAtMs) {
      this.#state.timeouts.backOff()
      return { to: 'prospective' }
    }
    if (!this.#isLost) this.#round.sendRequests(nowMs)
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
}
