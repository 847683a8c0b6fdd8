/**
 * Batches the requests of one turn of the event loop into one step, such as a group commit. Under load several sockets
 * are readable in a turn. A step that started after the first of them would serve one request, and the others would wait
 * for the next step. Without load there is nothing to wait for, so the owner runs the step at once.
 */
import { type Clock } from '../ports/clock.ts'

/** Load counts as over after this many steps in a row without a backlog. */
const quietStepCountMin = 8
/** The cost of a step of this size is mostly in its bytes. Delaying such steps lowers throughput. */
const largeStepBytesMin = 256 * 1024

export class TurnBatcher {
  readonly #clock: Clock
  readonly #step: () => void
  #quietStepCount = quietStepCountMin
  #isScheduled = false

  /** `step` must not throw. */
  constructor(clock: Clock, step: () => void) {
    this.#clock = clock
    this.#step = step
  }

  /** Reports that a step has completed, and whether work for the next one arrived in the meantime. */
  recordStep(bytes: number, hasBacklog: boolean): void {
    if (bytes >= largeStepBytesMin) this.#quietStepCount = quietStepCountMin
    else if (hasBacklog) this.#quietStepCount = 0
    else if (this.#quietStepCount < quietStepCountMin) this.#quietStepCount += 1
  }

  /** Returns true if the step will run once, after this turn's I/O. Otherwise the caller must run it. */
  defer(): boolean {
    if (this.#isScheduled) return true
    if (this.#quietStepCount === quietStepCountMin) return false
    this.#isScheduled = true
    this.#clock.after(0, this.#run)
    return true
  }

  readonly #run = (): void => {
    this.#isScheduled = false
    this.#step()
  }
}
