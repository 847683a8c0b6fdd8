/** The entries of the log event catalog. Descriptions are Markdown, with links relative to `docs/reference`. */
import { type LogLevel } from '../../../src/ports/telemetry.ts'
import { type WarningKind } from '../warnings/kinds.ts'

/** An event with `various` reasons leaves the kind to each place that gives a reason: see `../warnings/source-warnings.ts`. */
type EventKind = WarningKind | 'various'

export interface LogEvent {
  /** The highest level at which the event is logged. */
  readonly level: LogLevel
  /** Why the event is harmless. Every warning and error has it. */
  readonly kind?: EventKind
  readonly meaning: string
  /** What the reader should do. Every warning and error has it. */
  readonly advice?: string
}

/** Events by name. */
export type LogEvents = Readonly<Record<string, LogEvent>>

export const debug = (meaning: string): LogEvent => ({ level: 'debug', meaning })

export const info = (meaning: string): LogEvent => ({ level: 'info', meaning })

export function warn(kind: EventKind, meaning: string, advice: string): LogEvent {
  return { level: 'warn', kind, meaning, advice }
}

export function error(kind: EventKind, meaning: string, advice: string): LogEvent {
  return { level: 'error', kind, meaning, advice }
}
