/** The entries of the log event catalog. Descriptions are Markdown, with links relative to `docs/reference`. */
import { type LogLevel } from '../../../src/engine/ports/telemetry.ts'

export interface LogEvent {
  /** The highest level at which the event is logged. */
  readonly level: LogLevel
  readonly meaning: string
  /** What the reader should do. Every warning and error has it. */
  readonly advice?: string
}

/** Events by name. */
export type LogEvents = Readonly<Record<string, LogEvent>>

export const debug = (meaning: string): LogEvent => ({ level: 'debug', meaning })

export const info = (meaning: string): LogEvent => ({ level: 'info', meaning })

export function warn(meaning: string, advice: string): LogEvent {
  return { level: 'warn', meaning, advice }
}

export function error(meaning: string, advice: string): LogEvent {
  return { level: 'error', meaning, advice }
}
