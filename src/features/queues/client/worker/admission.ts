/**
 * Decides whether a queue worker may start an attempt: not while its queue is paused, and not above its rate limit. The
 * worker fetches only as many records as it may start, and returns any others, so neither holds records back from other
 * workers.
 */
import { type Clock } from '../../../../ports/clock.ts'
import { type Notifier } from '../../../../runtime/notifier.ts'
import { longTermOf } from '../../../../runtime/skipped-time.ts'
import { type QueueRunOptions } from './queue-options.ts'

/** Whether a queue is paused. All its runs share this. */
export interface PauseState {
  isPaused: boolean
  readonly changed: Notifier
}

export class Admission {
  readonly pause: Readonly<PauseState>
  readonly #clock: Clock
  readonly #window: StartWindow | undefined

  constructor(clock: Clock, pause: PauseState, rateLimit: QueueRunOptions['rateLimit']) {
    this.pause = pause
    this.#clock = longTermOf(clock)
    this.#window = rateLimit && new StartWindow(rateLimit)
  }

  /** The number of attempts that may start now. */
  available(): number {
    if (this.pause.isPaused) return 0
    return this.#window?.available(this.#clock.nowMs()) ?? Infinity
  }

  /** Counts the start of an attempt, or returns false if none may start now. */
  tryStart(): boolean {
    return !this.pause.isPaused && (this.#window?.tryStart(this.#clock.nowMs()) ?? true)
  }

  /** The time until the rate limit allows another attempt. */
  waitMs(): number {
    return this.#window?.waitMs(this.#clock.nowMs()) ?? 0
  }
}

/**
 * The rate limit of a queue worker: at most `max` starts within any period of `intervalMs`. The token bucket of
 * `base/rate-limiter.ts` would admit twice that after a pause, which a service with such a limit rejects.
 */
class StartWindow {
  readonly #max: number
  readonly #intervalMs: number
  /** The start times within the window, ascending, from index `#head` on. */
  #startsMs: number[] = []
  #head = 0

  constructor({ max, intervalMs }: { readonly max: number; readonly intervalMs: number }) {
    this.#max = max
    this.#intervalMs = intervalMs
  }

  /** The number of starts that are allowed now. */
  available(nowMs: number): number {
    while ((this.#startsMs[this.#head] ?? Infinity) + this.#intervalMs <= nowMs) this.#head += 1
    if (this.#head > this.#startsMs.length / 2) {
      this.#startsMs = this.#startsMs.slice(this.#head)
      this.#head = 0
    }
    return this.#max - (this.#startsMs.length - this.#head)
  }

  /** Counts a start, or returns false if none is allowed now. */
  tryStart(nowMs: number): boolean {
    if (this.available(nowMs) === 0) return false
    this.#startsMs.push(nowMs)
    return true
  }

  /** The time until a start is allowed. */
  waitMs(nowMs: number): number {
    if (this.available(nowMs) > 0) return 0
    return (this.#startsMs[this.#head] ?? nowMs) + this.#intervalMs - nowMs
  }
}
