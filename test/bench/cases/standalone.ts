/** Runs the standard cases on Sluice only, and compares each with its floor, measured in the same run. */
import { median, type Row, type Suite } from '../row.ts'
import { type Case, type MetricName } from './cases.ts'
import { formatResult, metricRow, cpuPerGigabyte, valueOf } from './metrics.ts'
import { floorShareOf, type RunWithFloor, measureFloor } from './floors.ts'
import { type Timing } from './side.ts'
import { startSluice } from './sluice-side.ts'

function timingOf(isQuick: boolean): Timing {
  return isQuick
    ? { warmUpSeconds: 1, seconds: 1, countShare: 0.1 }
    : { warmUpSeconds: 4, seconds: 8, countShare: 1 }
}

/** Creates a suite that measures each case three times after a warm-up and reports the medians. */
export function standaloneSuite(selected: readonly Case[]): Suite {
  return async ({ isQuick }) => {
    const rows: Row[] = []
    for (const nodeCount of [1, 3] as const) {
      const clusterCases = selected.filter((load) => load.nodeCount === nodeCount)
      if (clusterCases.length > 0)
        rows.push(...(await runOnCluster(nodeCount, clusterCases, isQuick)))
    }
    return rows
  }
}

async function runOnCluster(
  nodeCount: number,
  clusterCases: readonly Case[],
  isQuick: boolean,
): Promise<readonly Row[]> {
  const side = await startSluice(nodeCount)
  const timing = timingOf(isQuick)
  const rows: Row[] = []
  try {
    for (const load of clusterCases) {
      process.stderr.write(`${load.name}: ${load.title}\n`)
      if (!isQuick || load.work.type === 'consume') await side.prepare(load, timing)
      const runs: RunWithFloor[] = []
      for (let round = 0; round < (isQuick ? 1 : 3); round++) {
        const ours = await side.measure(load, timing)
        process.stderr.write(`  ${formatResult(load, ours)}\n`)
        runs.push({ ours, floor: await measureFloor(load, isQuick ? 0.5 : 4) })
      }
      await side.finish(load)
      rows.push(...rowsOf(load, runs))
    }
  } finally {
    await side.close()
  }
  return rows
}

function rowsOf(load: Case, runs: readonly RunWithFloor[]): readonly Row[] {
  const results = runs.map(({ ours }) => ours)
  const medianOf = (figure: MetricName): number =>
    median(results.map((result) => valueOf(result, figure)))
  const isLatency = results.some(({ latency }) => latency !== undefined)
  if (isLatency) {
    const figures =
      load.work.type === 'rate'
        ? (['rate', 'p50', 'p99'] as const)
        : (['mean', 'p50', 'p99'] as const)
    return figures.map((figure) => metricRow(load, figure, medianOf(figure)))
  }
  const cost = (component: 'client' | 'brokers'): Row => ({
    name: `${load.title}, CPU of ${component}`,
    value: median(results.map((result) => cpuPerGigabyte(load, result)[component])),
    unit: 's/GB',
    ...(load.name === 'cache-1k' && component === 'brokers' && { atMost: 2 }),
  })
  const rate = medianOf('rate')
  return [
    { ...metricRow(load, 'rate', rate), ...floorShareOf(load, runs) },
    cost('client'),
    cost('brokers'),
  ]
}
