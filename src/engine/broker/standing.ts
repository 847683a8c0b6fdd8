/**
 * The state of this broker's registration with the controller. `broker-lifecycle.ts` alone writes it; parts
 * read it that send the broker epoch, or that stop when the broker is fenced.
 */
import { type BrokerEpoch } from '../../base/id.ts'
import { Bell } from '../runtime/bell.ts'

/** `starting`: not registered yet; `stopped`: serves nothing any more. */
export type BrokerState = 'starting' | 'fenced' | 'running' | 'stopping' | 'stopped'

export class Standing {
  /** Rings after each change. */
  readonly changed = new Bell()
  #state: BrokerState = 'starting'
  #epoch: BrokerEpoch | undefined
  #sessionEndsAtMs = -Infinity

  state(): BrokerState {
    return this.#state
  }

  /** The epoch of the present registration. */
  brokerEpoch(): BrokerEpoch | undefined {
    return this.#epoch
  }

  /**
   * Whether produces and fetches may be served. A fenced broker's leadership is over, even if its image does
   * not say so yet.
   */
  isServing(): boolean {
    return this.#state === 'running' || this.#state === 'stopping'
  }

  /**
   * Whether this broker is surely not fenced: it is not shutting down and its session has not ended, not even
   * if this process was held up. Then only a member of the ISR can have taken its place as a leader.
   */
  isCertain(nowMs: number): boolean {
    return this.#state === 'running' && nowMs < this.#sessionEndsAtMs
  }

  /** The controller answered a heartbeat: the session lasts at least until `sessionEndsAtMs`. */
  extend(sessionEndsAtMs: number): void {
    this.#sessionEndsAtMs = sessionEndsAtMs
  }

  /** The controller accepted a registration: the broker is fenced until the controller says otherwise. */
  registered(epoch: BrokerEpoch): void {
    this.#epoch = epoch
    this.become('fenced')
  }

  become(state: BrokerState): void {
    if (this.#state === state) return
    this.#state = state
    this.changed.ring()
  }
}
