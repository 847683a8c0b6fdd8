/**
 * The state of this broker's registration with the controller. `broker-lifecycle.ts` maintains it. Other components
 * read it to send the broker epoch, or to stop serving when the broker is fenced.
 */
import { assert } from '../../base/assert.ts'
import { type BrokerEpoch } from '../../base/id.ts'
import { Notifier } from '../../runtime/notifier.ts'

/** `starting` means not registered yet, and `stopped` means no longer serving. */
export type BrokerState = 'starting' | 'fenced' | 'running' | 'stopping' | 'stopped'

export class RegistrationState {
  /** Notified after each state change. */
  readonly changed = new Notifier()
  #state: BrokerState = 'starting'
  #epoch: BrokerEpoch | undefined
  #sessionEndsAtMs = -Infinity
  #silentAtMs = -Infinity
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
    return this.#state === 'running' && nowMs < this.#sessionEndsAtMs
  }

  /**
   * False once the controller has been silent for a session timeout. The state changes only when a heartbeat has failed.
   * Unlike `isCertain`, it holds on a slow link, and may outlast the session by the duration of one heartbeat.
   */
  hasSession(nowMs: number): boolean {
    return nowMs < this.#silentAtMs
  }

  /** Records a heartbeat's response. */
  extendSession(sentAtMs: number, nowMs: number, sessionMs: number): void {
    this.#sessionEndsAtMs = sentAtMs + sessionMs
    this.#silentAtMs = nowMs + sessionMs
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
