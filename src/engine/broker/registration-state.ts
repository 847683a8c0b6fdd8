/**
 * The state of this broker's registration with the controller. `broker-lifecycle.ts` maintains it. Other components
 * read it to send the broker epoch, or to stop serving when the broker is fenced.
 */
import { assert } from '../../base/assert.ts'
import { type BrokerEpoch } from '../../base/id.ts'
import { Notifier } from '../runtime/notifier.ts'

/** `starting` means not registered yet, and `stopped` means no longer serving. */
export type BrokerState = 'starting' | 'fenced' | 'running' | 'stopping' | 'stopped'

export class RegistrationState {
  /** Notified after each state change. */
  readonly changed = new Notifier()
  #state: BrokerState = 'starting'
  #epoch: BrokerEpoch | undefined
  #sessionEndsAtMs = -Infinity
  #hasStarted = false
  /** A peer's image at this offset has demoted or fenced this broker. Until its own gets there, it may have left any ISR. */
  replacedAtOffset = 0

  state(): BrokerState {
    return this.#state
  }

  /** Whether the broker has been `running`. It stays true if the broker is fenced later. */
  hasStarted(): boolean {
    return this.#hasStarted
  }

  /** Undefined until the broker is registered. */
  brokerEpoch(): BrokerEpoch | undefined {
    return this.#epoch
  }

  /**
   * Whether produces and fetches may be served. A fenced broker is no longer a leader, even if its image does not show
   * that yet.
   */
  isServing(): boolean {
    return this.#state === 'running' || this.#state === 'stopping'
  }

  /**
   * Whether the broker is certainly unfenced: it is not shutting down and its session has not expired, even if the
   * process was paused. In that case only an ISR member can have replaced it as a leader.
   */
  isCertain(nowMs: number): boolean {
    return this.#state === 'running' && this.hasSession(nowMs)
  }

  /** Becomes false before the controller lets the session expire. The state changes only when a heartbeat has failed. */
  hasSession(nowMs: number): boolean {
    return nowMs < this.#sessionEndsAtMs
  }

  /** Records that a heartbeat extended the session until at least `sessionEndsAtMs`. */
  extendSession(sessionEndsAtMs: number): void {
    this.#sessionEndsAtMs = sessionEndsAtMs
  }

  /** Records an accepted registration. The broker stays fenced until the controller unfences it. */
  registered(epoch: BrokerEpoch): void {
    this.#epoch = epoch
    this.transitionTo('fenced')
  }

  transitionTo(state: BrokerState): void {
    if (this.#state === state) return
    this.#state = state
    assert(
      this.#epoch !== undefined || !this.isServing(),
      'a broker serves before it is registered',
    )
    if (state === 'running') this.#hasStarted = true
    this.changed.notify()
  }
}
