/** The telemetry port of a simulation. It keeps the newest log lines of all nodes, for the report of a violation. */
import { type LogLevel, type Telemetry } from '../engine/ports/telemetry.ts'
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

  /** `onLine` gets every line as it is logged. */
  constructor(
    scheduler: Timeline,
    options: { readonly onLine: (line: SimLogLine) => void } = { onLine: () => undefined },
  ) {
    this.#scheduler = scheduler
    this.#onLine = options.onLine
  }

  /** The newest lines, oldest first. */
  lines(): readonly SimLogLine[] {
    return this.#lines.slice(-linesMax)
  }

  /** Adds a line that the simulation itself logs. */
  note(node: string, event: string, fields: Readonly<Record<string, unknown>> = {}): void {
    this.#add({ atMs: this.#scheduler.nowMs(), node, level: 'info', event, fields })
  }

  /** The port of one node. */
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
