/** Measures how late this process's timers fire, and tells a process that does not get to run from one that is busy. */
import { type HealthReport } from '../../../protocol/core/api/demotion.ts'
import { type Ports } from '../../../ports/ports.ts'
import { offAbort, onAbort } from '../../../runtime/on-abort.ts'

type StallSample = Pick<HealthReport, 'delayMs' | 'stallMs'>

/** A process that gets at least one part in this many of a core is busy, not starved. */
const cpuFactor = 5
/** Much shorter than the period of a CPU quota, so that a step's CPU time belongs to its delay. */
const closeStepMs = 10

export class StallMeter {
  readonly #ports: Pick<Ports, 'clock' | 'cpuMs'>
  #delayMs = 0
  #stallMs = 0

  constructor(ports: Pick<Ports, 'clock' | 'cpuMs'>) {
    this.#ports = ports
  }

  /** Waits for `ms`. With `isClose`, it notices every stall in that time, and otherwise only one at its end. */
  async measure(ms: number, isClose: boolean, signal: AbortSignal): Promise<void> {
    const { clock, cpuMs } = this.#ports
    const stepMs = isClose ? closeStepMs : ms
    const endAtMs = clock.nowMs() + ms - closeStepMs
    if (signal.aborted) return
    // A loop around `sleep` would create a promise, an abort listener and a timer list for each step.
    await new Promise<void>((resolve) => {
      let sinceMs = clock.nowMs()
      let cpuSinceMs = cpuMs?.() ?? 0
      const step = (): void => {
        const nowMs = clock.nowMs()
        const cpuNowMs = cpuMs?.() ?? 0
        const delayMs = nowMs - (sinceMs + stepMs)
        this.add({ delayMs, stallMs: delayMs - cpuFactor * (cpuNowMs - cpuSinceMs) })
        sinceMs = nowMs
        cpuSinceMs = cpuNowMs
        if (nowMs < endAtMs) timer = clock.after(stepMs, step)
        else finish()
      }
      const finish = (): void => {
        timer.cancel()
        offAbort(signal, finish)
        resolve()
      }
      let timer = clock.after(stepMs, step)
      onAbort(signal, finish)
    })
  }

  add({ delayMs, stallMs }: StallSample): void {
    this.#delayMs = Math.max(this.#delayMs, delayMs)
    this.#stallMs = Math.max(this.#stallMs, stallMs)
  }

  /** The peaks since the last call. */
  take(): StallSample {
    const sample = { delayMs: Math.round(this.#delayMs), stallMs: Math.round(this.#stallMs) }
    this.#delayMs = 0
    this.#stallMs = 0
    return sample
  }
}
