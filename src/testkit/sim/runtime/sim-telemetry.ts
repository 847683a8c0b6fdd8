/** The telemetry port of the simulator. It keeps the most recent log lines of all nodes for the violation report. */
import { type LogLevel, type Telemetry } from '../../../ports/telemetry.ts'
import { type Timeline } from './timeline.ts'

export interface SimLogLine {
  readonly atMs: number
  readonly node: string
  readonly level: LogLevel
  readonly event: string
  readonly fields: Readonly<Record<string, unknown>>
}

const linesMax = 10_000

export class SimTelemetry {
  readonly #scheduler: Timeline
  readonly #onLine: (line: SimLogLine) => void
  #lines: SimLogLine[] = []

  /** `onLine` receives every line that a node logs. */
  constructor(
    scheduler: Timeline,
    options: { readonly onLine: (line: SimLogLine) => void } = { onLine: () => undefined },
  ) {
    this.#scheduler = scheduler
    this.#onLine = options.onLine
  }

  /** Returns the most recent lines, oldest first. */
  lines(): readonly SimLogLine[] {
    return this.#lines.slice(-linesMax)
  }

  /** Adds a line on behalf of the simulator, for example about an injected fault. */
  note(node: string, event: string, fields: Readonly<Record<string, unknown>> = {}): void {
    this.#add({ atMs: this.#scheduler.nowMs(), node, level: 'info', event, fields })
  }

  /** Returns the telemetry port of one node. */
  portOf(node: string): Telemetry {
    return {
      log: (level, event, fields = {}) => {
        const line = { atMs: this.#scheduler.nowMs(), node, level, event, fields }
        this.#add(line)
        this.#onLine(line)
      },
    }
  }

  #add(line: SimLogLine): void {
    this.#lines.push(line)
    if (this.#lines.length > linesMax * 2) this.#lines = this.#lines.slice(-linesMax)
  }
}
