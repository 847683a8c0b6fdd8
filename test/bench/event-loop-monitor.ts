/**
 * Measures how long each event loop iteration blocks. It samples after every iteration, so the loop is never idle
 * during a measurement. Time lost to other processes on the host is included.
 */

/** Iterations shorter than this ran only the sampler. */
const idleMsMax = 0.02

/** Records iteration times between `start` and `stop`. */
export class EventLoopMonitor {
  readonly #iterationsMs: number[] = []
  #isRunning = false
  #idleMs = 0

  start(): void {
    this.#isRunning = true
    let beforeMs = performance.now()
    const sample = (): void => {
      const nowMs = performance.now()
      const ms = nowMs - beforeMs
      beforeMs = nowMs
      if (ms < idleMsMax) this.#idleMs += ms
      else this.#iterationsMs.push(ms)
      if (this.#isRunning) setImmediate(sample)
    }
    setImmediate(sample)
  }

  stop(): void {
    this.#isRunning = false
    this.#iterationsMs.sort((left, right) => left - right)
  }

  /** The longest iteration, ignoring the given fraction of the slowest ones: 0.001 gives p99.9. */
  longestMs(outlierShare = 0): number {
    return this.#iterationsMs[Math.ceil(this.#iterationsMs.length * (1 - outlierShare)) - 1] ?? 0
  }

  /** The time spent in the sampler itself. */
  idleMs(): number {
    return this.#idleMs
  }
}
