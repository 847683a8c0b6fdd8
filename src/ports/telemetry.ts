/**
 * The port through which a node reports to operators: structured log events, and counters and gauges that a scrape
 * reads as plain numbers. Neither is emitted per record.
 */
import type { MetricName } from './metric-catalog.ts'

/** Severity of a log line. */
export type LogLevel = 'debug' | 'info' | 'warn' | 'error'

/** Receives a node's structured log. `fields` hold IDs and numbers, never payloads or secrets. */
export interface Telemetry {
  readonly log: (level: LogLevel, event: string, fields?: Readonly<Record<string, unknown>>) => void
}

export interface Sample {
  readonly labels?: Readonly<Record<string, string>>
  readonly value: number
  /** Appended to the metric name: `_bucket`, `_sum` or `_count`. */
  readonly suffix?: string
}

/** A metric's samples at the time of a scrape. `metric-catalog.ts` has its type and description. */
export interface Metric {
  readonly name: MetricName
  readonly samples: readonly Sample[]
}

/** A metric with one unlabelled value, or with the given samples. */
export function metric(name: MetricName, samples: number | readonly Sample[]): Metric {
  return { name, samples: typeof samples === 'number' ? [{ value: samples }] : samples }
}
