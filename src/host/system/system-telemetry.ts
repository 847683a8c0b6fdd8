/** Implements the `Telemetry` port, which writes a node's log as JSON lines with pino. */
import { pino, type DestinationStream } from 'pino'
import { type LogLevel, type Telemetry } from '../../ports/telemetry.ts'

export interface TelemetryOptions {
  readonly level: LogLevel
  /** Fields included in every line, such as the node and cluster IDs. */
  readonly base: Readonly<Record<string, unknown>>
  /** Default: standard output. */
  readonly destination?: DestinationStream
}

const textLengthMax = 2000

/** Errors are logged with their stacks and causes, long strings are truncated, and JSON escapes control characters. */
export function systemTelemetry(options: TelemetryOptions): Telemetry {
  const settings = { level: options.level, base: options.base }
  const logger =
    options.destination === undefined ? pino(settings) : pino(settings, options.destination)
  return {
    log: (level, event, fields = {}) => {
      if (!logger.isLevelEnabled(level)) return
      const entries = Object.entries(fields).map(
        ([key, value]) => [key, toLogValue(value)] as const,
      )
      logger[level](Object.fromEntries(entries), event)
    },
  }
}

function toLogValue(value: unknown): unknown {
  if (value instanceof Error) {
    const cause = value.cause === undefined ? {} : { cause: toLogValue(value.cause) }
    const code = 'code' in value ? { code: value.code } : {}
    return { name: value.name, message: value.message, ...code, stack: value.stack, ...cause }
  }
  return typeof value === 'string' ? value.slice(0, textLengthMax) : value
}
