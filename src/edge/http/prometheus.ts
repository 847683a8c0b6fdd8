/** Formats metrics in the Prometheus text exposition format 0.0.4, and collects the process metrics. */
import { performance } from 'node:perf_hooks'
import { metricCatalog } from '../../engine/ports/metric-catalog.ts'
import { type Metric, metric, type Sample } from '../../engine/ports/telemetry.ts'
import { openFileCount, openFileCountMax } from '../listener/open-files.ts'

export const prometheusContentType = 'text/plain; version=0.0.4; charset=utf-8'

/** Formats all metrics that have samples. Metrics with the same name, which come from several processes, are merged. */
export function prometheusText(metrics: readonly Metric[]): string {
  const byName = new Map<string, Metric>()
  for (const metric of metrics) {
    const before = byName.get(metric.name)?.samples ?? []
    byName.set(metric.name, { ...metric, samples: [...before, ...metric.samples] })
  }
  return [...byName.values()]
    .filter(({ samples }) => samples.length > 0)
    .map(({ name, samples }) => {
      const { help, type } = metricCatalog[name]
      const lines = samples.map((sample) => `${name}${lineOf(sample)}`)
      return [`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`, ...lines, ''].join('\n')
    })
    .join('')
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
  return `${suffix}${written.length === 0 ? '' : `{${written.join(',')}}`} ${value}`
}

function escaped(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')
}
