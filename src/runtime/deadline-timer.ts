/**
 * A timer for one deadline that moves often and is rarely reached, such as the expiry of a session's current request.
 * Moving the deadline later, or clearing it, only stores a number. The timer fires at the earliest deadline that it was
 * ever armed for, and then arms itself again.
 */
import { type TimerWheel, type WheelEntry } from './timer-wheel.ts'

export class DeadlineTimer {
  readonly #wheel: TimerWheel
  readonly #onDeadline: () => void
  #deadlineAtMs = Infinity
  #armedAtMs = Infinity
  #entry: WheelEntry | undefined

  /** The deadline is cleared before `onDeadline` is called. */
  constructor(wheel: TimerWheel, onDeadline: () => void) {
    this.#wheel = wheel
    this.#onDeadline = onDeadline
  }

  /** On the monotonic clock. `Infinity` if there is none. */
  get deadlineAtMs(): number {
    return this.#deadlineAtMs
  }

  /** `Infinity` clears the deadline. */
  set(deadlineAtMs: number): void {
    this.#deadlineAtMs = deadlineAtMs
    if (deadlineAtMs >= this.#armedAtMs) return
    this.#entry?.cancel()
    this.#armedAtMs = deadlineAtMs
    this.#entry = this.#wheel.at(deadlineAtMs, this.#fire)
  }

  readonly #fire = (): void => {
    const isDue = this.#deadlineAtMs <= this.#armedAtMs
    this.#entry = undefined
    this.#armedAtMs = Infinity
    this.set(isDue ? Infinity : this.#deadlineAtMs)
    if (isDue) this.#onDeadline()
  }
}
