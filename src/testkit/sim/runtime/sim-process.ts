/**
 * One incarnation of a simulated process. All of its ports schedule their work through this class. A killed process
 * therefore receives no more events (its promises never settle), and a paused process receives its events late, in
 * order, when it is resumed.
 */
import { type Random } from '../../../base/random.ts'
import { type Clock, type Timer } from '../../../ports/clock.ts'
import { tickMs } from './sim-scheduler.ts'
import { type Timeline } from './timeline.ts'

/**
 * 1 January 2026: the initial time of a wall clock without skew. It is fixed so that runs do not depend on the date.
 */
export const wallStartMs = 1_767_225_600_000

export class SimProcess {
  readonly name: string
  /** The random stream of this incarnation. */
  readonly random: Random
  readonly scheduler: Timeline
  readonly #run: (work: () => void) => void
  readonly #whenKilled: (() => void)[] = []
  /** Number of times the process has run code. While it is unchanged, so is the process's state. */
  entryCount = 0
  #isAlive = true
  #held: (() => void)[] | undefined

  /**
   * `run` defers work that cannot run immediately, as for a program outside the simulation. By default, work runs
   * synchronously.
   */
  constructor(options: {
    readonly name: string
    readonly random: Random
    readonly scheduler: Timeline
    readonly run?: (work: () => void) => void
  }) {
    this.name = options.name
    this.random = options.random
    this.scheduler = options.scheduler
    this.#run = options.run ?? runImmediately
  }

  get isAlive(): boolean {
    return this.#isAlive
  }

  /** True between `pause` and `resume`. */
  get isPaused(): boolean {
    return this.#held !== undefined
  }

  /** Runs `work` in this process after `delayMs`, unless the process is dead by then. */
  after(delayMs: number, work: () => void): Timer {
    return this.scheduler.after(delayMs, () => {
      this.enter(work)
    })
  }

  /** Runs `work` in this process now, or on `resume` if the process is paused. A dead process runs nothing. */
  enter(work: () => void): void {
    if (!this.#isAlive) return
    this.entryCount += 1
    if (this.#held === undefined) this.#run(work)
    else this.#held.push(work)
  }

  /** Registers a callback that releases locks or breaks connections when the process is killed. */
  whenKilled(cleanup: () => void): void {
    this.#whenKilled.push(cleanup)
  }

  /** Ends the process immediately, like `kill -9`. */
  kill(): void {
    if (!this.#isAlive) return
    this.#isAlive = false
    this.#held = undefined
    for (const cleanup of this.#whenKilled) cleanup()
  }

  /** Suspends the process, like SIGSTOP. */
  pause(): void {
    if (this.#isAlive) this.#held ??= []
  }

  /** Resumes the process. The events that arrived during the pause now run in order. */
  resume(): void {
    const held = this.#held
    this.#held = undefined
    // Simultaneous events run in random order, so each one gets its own tick.
    held?.forEach((work, index) => this.after(index * tickMs, work))
  }
}

function runImmediately(work: () => void): void {
  work()
}

/** The clock port of a process: the scheduler's time, and a wall clock that is `wallSkewMs` ahead of it. */
export function simClock(process: SimProcess, wallSkewMs = (): number => 0): Clock {
  return {
    nowMs: () => process.scheduler.nowMs(),
    wallMs: () => Math.floor(wallStartMs + wallSkewMs() + process.scheduler.nowMs()),
    after: (delayMs, work) => cancellable(process, delayMs, work),
  }
}

/** Returns a timer that can still be cancelled after it has fired, while a pause is holding back its work. */
function cancellable(process: SimProcess, delayMs: number, work: () => void): Timer {
  let isCancelled = false
  const timer = process.after(delayMs, () => {
    if (!isCancelled) work()
  })
  return {
    cancel: () => {
      isCancelled = true
      timer.cancel()
    },
  }
}
