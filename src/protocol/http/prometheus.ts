/** Formats metrics in the Prometheus text exposition format 0.0.4, and collects the process metrics. */
import { performance } from 'node:perf_hooks'
import type { Clock } from '../../ports/clock.ts'
import { metricCatalog, type MetricName } from '../../ports/metric-catalog.ts'
import { type Metric, metric, type Sample } from '../../ports/telemetry.ts'
import { inSlices } from '../../runtime/time-slicer.ts'
import { openFileCount, openFileCountMax } from '../../host/system/files/open-files.ts'

export const prometheusContentType = 'text/plain; version=0.0.4; charset=utf-8'

/** Formats all metrics that have samples. Metrics with the same name, which come from several processes, are merged. */
export async function prometheusText(metrics: readonly Metric[], clock: Clock): Promise<Buffer> {
  const byName = new Map<MetricName, readonly Sample[]>()
  for (const { name, samples } of metrics)
    if (samples.length > 0) byName.set(name, (byName.get(name) ?? []).concat(samples))
  const parts: Buffer[] = []
  for (const [name, samples] of byName) {
    const { help, type } = metricCatalog[name]
    parts.push(Buffer.from(`# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`))
    for await (const slice of inSlices(samples, clock))
      parts.push(Buffer.from(slice.map((sample) => `${name}${lineOf(sample)}\n`).join('')))
  }
  return Buffer.concat(parts)
}

/** The CPU time, memory and file descriptors that this process uses. */
export function processMetrics(): readonly Metric[] {
  const { user, system } = process.cpuUsage()
  const { rss, heapUsed, external } = process.memoryUsage()
  const known = (value: number | undefined): readonly Sample[] =>
    value === undefined ? [] : [{ value }]
  return [
    metric('process_start_time_seconds', Math.round(performance.timeOrigin / 1000)),
    metric('process_open_fds', known(openFileCount())),
    metric('process_max_fds', known(openFileCountMax())),
    metric(
      'sluice_event_loop_busy_seconds_total',
      performance.eventLoopUtilization().active / 1000,
    ),
    metric('process_cpu_seconds_total', (user + system) / 1e6),
    metric('process_resident_memory_bytes', rss),
    metric('nodejs_heap_size_used_bytes', heapUsed),
    metric('nodejs_external_memory_bytes', external),
  ]
}

function lineOf({ suffix = '', labels = {}, value }: Sample): string {
  const written = Object.entries(labels).map(([name, text]) => `${name}="${escaped(text)}"`)
  return `${suffix}${written.length === 0 ? '' : `{${written.join(',')}}`} ${value === Infinity ? '+Inf' : value}`
}

function escaped(text: string): string {
  if (!/[\\"\n]/.test(text)) return text
  return text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')
}
