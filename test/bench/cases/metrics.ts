/** Extracts metrics from a `LoadResult`, for a result row or a progress line. */
import { type LoadResult } from '../load/spec.ts'
import { type Row } from '../row.ts'
import { type Case, type MetricName } from './cases.ts'

export function valueOf(result: LoadResult, metric: MetricName): number {
  const { latency } = result
  switch (metric) {
    case 'rate':
      return result.recordsPerSecond
    case 'mean':
      return latency?.meanMs ?? Number.NaN
    case 'p50':
      return latency?.p50Ms ?? Number.NaN
    case 'p99':
      return latency?.p99Ms ?? Number.NaN
  }
}

/** Builds the row for one metric of a case, without a baseline. */
export function metricRow(load: Case, metric: MetricName, value: number): Row {
  const { limits } = load
  return {
    name: metric === 'rate' ? load.title : `${load.title}, ${metric}`,
    value,
    unit: metric === 'rate' ? 'rec/s' : 'ms',
    ...(limits !== undefined && metric === 'rate' && { atLeast: limits.rateAtLeast }),
    ...(limits !== undefined && metric === 'p99' && { atMost: limits.p99AtMostMs }),
  }
}

/** CPU seconds per 10^9 bytes of record values. Kafka's figures include the warm-up, which its tools do not report. */
export function cpuPerGigabyte(
  load: Case,
  result: LoadResult,
): {
  readonly client: number
  readonly brokers: number
} {
  const gigabytes = (result.recordsPerSecond * result.seconds * load.work.recordBytes) / 1e9
  return {
    client: result.clientCpuSeconds / gigabytes,
    brokers: result.brokerCpuSeconds / gigabytes,
  }
}

/** Formats the progress line that is printed after each run. */
export function formatResult(load: Case, result: LoadResult): string {
  const { latency } = result
  const { client, brokers } = cpuPerGigabyte(load, result)
  const times =
    latency === undefined
      ? []
      : [
          `mean ${latency.meanMs.toFixed(2)} p50 ${latency.p50Ms.toFixed(2)}`,
          `p99 ${latency.p99Ms.toFixed(2)} max ${latency.maxMs.toFixed(1)} ms`,
        ]
  return [
    `${Math.round(result.recordsPerSecond)} rec/s`,
    ...times,
    `CPU s/GB client ${client.toFixed(2)} brokers ${brokers.toFixed(2)}`,
  ].join(', ')
}
