/**
 * Decides whether a queue worker may start an attempt: not while its queue is paused, and not above its rate limit. The
 * worker fetches only as many records as it may start, and returns any others, so neither holds records back from other
 * workers.
 */
import { StartWindow } from '../../../../client/core/start-window.ts'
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
