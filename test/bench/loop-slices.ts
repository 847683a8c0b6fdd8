/**
 * Measures how long each event loop iteration blocks. It samples after every iteration, so the loop is never idle
 * during a measurement. Time lost to other processes on the host is included.
 */

/** Iterations shorter than this ran only the sampler. */
const idleMsMax = 0.02

/** Records iteration times between `start` and `stop`. */
export class LoopSlices {
  readonly #sliceMs: number[] = []
  #isOn = false
  #idleMs = 0

  start(): void {
    this.#isOn = true
    let beforeMs = performance.now()
    const look = (): void => {
      const nowMs = performance.now()
      const ms = nowMs - beforeMs
      beforeMs = nowMs
      if (ms < idleMsMax) this.#idleMs += ms
      else this.#sliceMs.push(ms)
      if (this.#isOn) setImmediate(look)
    }
    setImmediate(look)
  }

  stop(): void {
    this.#isOn = false
    this.#sliceMs.sort((left, right) => left - right)
  }

  /** The longest iteration, ignoring the given fraction of the slowest ones: 0.001 gives p99.9. */
  longestMs(exceptShare = 0): number {
    return this.#sliceMs[Math.ceil(this.#sliceMs.length * (1 - exceptShare)) - 1] ?? 0
  }

  /** The time spent in the sampler itself. */
  idleMs(): number {
    return this.#idleMs
  }
}
