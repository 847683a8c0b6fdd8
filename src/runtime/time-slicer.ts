/** Splits long synchronous work into time slices, and yields to the event loop between them. */
import { type Clock } from '../ports/clock.ts'
import { sleep } from './sleep.ts'

/**
 * The default slice length, for Sluice's own work. Including the last step and garbage collection, a slice takes at
 * most 5 ms.
 */
const defaultSliceMsMax = 1.5

/** Steps shorter than this are not worth a clock read each. */
const shortMs = 0.05
const strideMax = 8

export class TimeSlicer {
  readonly #clock: Clock
  readonly #sliceMsMax: number
  #sinceMs: number
  #checkedAtMs = 0
  /** The number of steps between clock reads. `#stepsLeft` counts down to the next read. */
  #stride = 1
  #stepsLeft = 0

  constructor(clock: Clock, sliceMsMax = defaultSliceMsMax) {
    this.#clock = clock
    this.#sliceMsMax = sliceMsMax
    this.#sinceMs = clock.nowMs()
  }

  /** Runs a frequently yielding generator to completion, and returns its result. */
  async run<T>(steps: Generator<undefined, T>): Promise<T> {
    for (;;) {
      const step = steps.next()
      if (step.done === true) return step.value
      await this.pause()
    }
  }

  /** Whether the slice is used up, in which case `pause` yields to the event loop. */
  isPauseDue(): boolean {
    return this.#clock.nowMs() - this.#sinceMs >= this.#sliceMsMax
  }

  /**
   * Like `isPauseDue`, for steps so short that a clock read could double their cost. While steps are that short, it
   * reads the clock as rarely as every eighth step.
   */
  isPauseDueAfterStep(): boolean {
    if (--this.#stepsLeft > 0) return false
    const nowMs = this.#clock.nowMs()
    const isShort = nowMs - this.#checkedAtMs < shortMs * this.#stride
    this.#stride = isShort ? Math.min(strideMax, this.#stride * 2) : 1
    this.#stepsLeft = this.#stride
    this.#checkedAtMs = nowMs
    return nowMs - this.#sinceMs >= this.#sliceMsMax
  }

  /** Starts a new slice. Call it after a wait that has already yielded to the event loop. */
  restart(): void {
    this.#sinceMs = this.#clock.nowMs()
  }

  /** Yields to the event loop if the slice is used up. */
  async pause(): Promise<void> {
    if (!this.isPauseDue()) return
    await sleep(this.#clock, 0)
    this.#sinceMs = this.#clock.nowMs()
  }
}

/** A slice of this many items takes a millisecond or two, at a few microseconds each. */
const sliceLengthMin = 500
const sliceCountMax = 32

/**
 * Yields the items in slices, and yields to the event loop between them. Use it instead of `TimeSlicer` when a caller
 * waits with a timeout: each pause lasts a whole turn of a busy event loop, so their number is limited.
 */
export async function* inSlices<T>(
  items: readonly T[],
  clock: Clock,
): AsyncGenerator<readonly T[]> {
  const length = Math.max(sliceLengthMin, Math.ceil(items.length / sliceCountMax))
  for (let from = 0; from < items.length; from += length) {
    if (from > 0) await sleep(clock, 0)
    yield items.slice(from, from + length)
  }
}
