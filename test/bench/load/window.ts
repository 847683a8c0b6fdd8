/** A measurement window: the elapsed time, and the CPU time and memory of the load generator and the brokers. */
import { cpuSeconds, residentMiB } from '../proc.ts'
import { type LoadResult } from './spec.ts'

/** The window starts on construction. */
export class Window {
  readonly #pids: readonly number[]
  readonly #startedAtMs = performance.now()
  readonly #clientCpuAtStart = process.cpuUsage()
  readonly #brokerCpuAtStart: number

  constructor(brokerPids: readonly number[]) {
    this.#pids = brokerPids
    this.#brokerCpuAtStart = cpuSeconds(brokerPids)
  }

  /** Ends the window, in which `recordCount` records were processed. */
  end(recordCount: number): LoadResult {
    const seconds = (performance.now() - this.#startedAtMs) / 1000
    const [broker] = this.#pids
    const { user, system } = process.cpuUsage(this.#clientCpuAtStart)
    return {
      recordsPerSecond: recordCount / seconds,
      seconds,
      clientCpuSeconds: (user + system) / 1e6,
      brokerCpuSeconds: cpuSeconds(this.#pids) - this.#brokerCpuAtStart,
      clientRssMiB: residentMiB(process.pid),
      brokerRssMiB: broker === undefined ? Number.NaN : residentMiB(broker),
    }
  }
}
