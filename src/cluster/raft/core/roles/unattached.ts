/**
 * The unattached role: no leader is known. A voter waits for its election timeout. An observer, or a voter that is
 * below its commit mark, polls the quorum nodes to discover the leader.
 */
import { offset } from '../../../../base/id.ts'
import { type QuorumState } from '../quorum-state.ts'
import { type Transition, type Role } from './role.ts'

export class Unattached implements Role {
  readonly name = 'unattached'
  readonly electionAtMs: number
  readonly #state: QuorumState
  #requestId: number | undefined
  #discoverAtMs = -Infinity

  constructor(state: QuorumState, electionAtMs: number) {
    this.#state = state
    this.electionAtMs = electionAtMs
    state.clearLeader()
  }

  nextDeadlineMs(): number {
    if (this.#state.isHalted()) return Infinity
    if (this.#state.mayCampaign()) return this.electionAtMs
    return this.#requestId === undefined ? this.#discoverAtMs : Infinity
  }

  poll(nowMs: number): Transition {
    if (this.#state.isHalted()) return undefined
    if (this.#state.mayCampaign()) {
      return nowMs >= this.electionAtMs ? { to: 'prospective' } : undefined
    }
    if (this.#requestId === undefined && nowMs >= this.#discoverAtMs) this.#discover(nowMs)
    return undefined
  }

  /** `raft.ts` reads the leader from every response, so this only allows the next attempt. */
  onResponse(requestId: number): Transition {
    if (requestId === this.#requestId) this.#requestId = undefined
    return undefined
  }

  onNoResponse(requestId: number): Transition {
    if (requestId === this.#requestId) this.#requestId = undefined
    return undefined
  }

  grantsPreVote(): boolean {
    return true
  }

  /** Sends a fetch from offset 0 without a wait, which cannot diverge and returns immediately. */
  #discover(nowMs: number): void {
    this.#discoverAtMs = nowMs + this.#state.times().retryMs
    this.#requestId = this.#state.send(
      { type: 'bootstrap' },
      {
        api: 'quorum-fetch',
        clusterId: this.#state.clusterId,
        replica: this.#state.local,
        currentEpoch: this.#state.epoch(),
        fetchOffset: offset(0),
        lastFetchedEpoch: this.#state.lastEpoch(),
        highWatermark: offset(0),
        waitMsMax: 0,
        bytesMax: 1,
      },
    )
  }
}
