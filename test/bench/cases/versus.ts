/**
 * Compares two sides by alternating between them (A B, B A, …), and measures the floor after each pair. Each pair
 * yields a ratio, and the report shows the median, minimum and maximum. A ratio above 1 means that Sluice is better, so
 * latencies are compared as theirs ÷ ours.
 *
 * The side that is not being measured stays up and idle, and its CPU use is printed. It is not paused with SIGSTOP,
 * because a resumed cluster would spend the next seconds on missed heartbeats and elections.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { run } from '../child.ts'
import { KafkaCluster } from '../kafka/kafka-cluster.ts'
import { type LoadResult } from '../load/spec.ts'
import { cpuSeconds } from '../proc.ts'
import { median, type Row } from '../row.ts'
import { type Case, type MetricName } from './cases.ts'
import { formatResult, metricRow, valueOf } from './metrics.ts'
import { floorShareOf, type RunWithFloor, measureFloor } from './floors.ts'
import { startKafka } from './kafka-side.ts'
import { type Side, type Timing } from './side.ts'
import { startSluice } from './sluice-side.ts'

export interface VersusOptions {
  readonly pairs: number
  readonly timing: Timing
  /** Load applied to both clusters before the first measurement, so that the JVM compiles its hot paths. */
  readonly brokerWarmUpSeconds: number
  /** The duration of a floor measurement. If absent, floors are not measured. */
  readonly floorSeconds?: number
  /** Starts the baseline. Default: Kafka. */
  readonly startTheirs?: (nodeCount: number) => Promise<Side>
}

interface Pair extends RunWithFloor {
  readonly theirs: LoadResult
}

const quietMs = 500

/** Runs the one-node cases and then the three-node cases, and returns their rows. */
export async function versus(
  selected: readonly Case[],
  options: VersusOptions,
): Promise<readonly Row[]> {
  const rows: Row[] = []
  for (const nodeCount of [1, 3] as const) {
    const clusterCases = selected.filter((load) => load.nodeCount === nodeCount)
    if (clusterCases.length === 0) continue
    if (options.startTheirs === undefined) printSetup(nodeCount)
    const ours = await startSluice(nodeCount)
    const theirs = await (options.startTheirs ?? startKafka)(nodeCount)
    try {
      await warmUp([ours, theirs], clusterCases, options)
      for (const load of clusterCases) {
        rows.push(...(await compare(load, { ours, theirs }, options).catch(reportFailure(load))))
      }
    } finally {
      await ours.close()
      await theirs.close()
    }
  }
  return rows
}

/** Reports a failed case and sets the exit code, so that the remaining cases still run. */
function reportFailure(load: Case): (cause: unknown) => readonly Row[] {
  return (cause) => {
    printLine(`${load.name} failed: ${cause instanceof Error ? cause.message : String(cause)}`)
    process.exitCode = 1
    return []
  }
}

function printSetup(nodeCount: number): void {
  printLine(
    `Sluice, ${nodeCount} node(s), node ${process.version}, default settings (sluice cluster up)`,
  )
  for (const line of KafkaCluster.describe(nodeCount)) printLine(line)
}

async function warmUp(
  sides: readonly Side[],
  clusterCases: readonly Case[],
  options: VersusOptions,
): Promise<void> {
  const load = clusterCases.find(({ work }) => work.type === 'produce')
  if (load === undefined || options.brokerWarmUpSeconds === 0) return
  const timing = { ...options.timing, warmUpSeconds: options.brokerWarmUpSeconds / 2 }
  printLine(`warming up with ${load.name} for about ${options.brokerWarmUpSeconds} s per side`)
  for (const side of sides) await side.prepare(load, timing)
}

async function compare(
  load: Case,
  { ours, theirs }: { readonly ours: Side; readonly theirs: Side },
  options: VersusOptions,
): Promise<readonly Row[]> {
  printLine(`${load.name}: ${load.title}`)
  for (const side of [ours, theirs]) printLine(`  ${side.name} ${side.settings(load)}`)
  const { timing, floorSeconds } = options
  const pairs: Pair[] = []
  try {
    await ours.prepare(load, timing)
    await theirs.prepare(load, timing)
    for (let pair = 0; pair < options.pairs; pair++) {
      // The kernel frees the pages of deleted files with a delay, so a fixed order would favor one side.
      const theirsFirst =
        pair % 2 === 1 ? await measureSide(theirs, ours, { load, timing }) : undefined
      const a = await measureSide(ours, theirs, { load, timing })
      const b = theirsFirst ?? (await measureSide(theirs, ours, { load, timing }))
      const floor = floorSeconds === undefined ? undefined : await measureFloor(load, floorSeconds)
      pairs.push({ ours: a, theirs: b, floor })
    }
  } finally {
    await ours.finish(load).catch(() => undefined) // The topic may not have been created.
    await theirs.finish(load).catch(() => undefined)
  }
  return Object.entries(load.goals).map(([metric, goal]) =>
    rowOf(load, metric as MetricName, { pairs, goal }),
  )
}

/** Syncs dirty pages, then measures one side while the other is idle. */
async function measureSide(
  side: Side,
  idle: Side,
  measure: { readonly load: Case; readonly timing: Timing },
): Promise<LoadResult> {
  await run('sync', [], { limitSeconds: 120, what: 'sync' })
  await pause(quietMs)
  const before = cpuSeconds(idle.pids)
  const startedAtMs = performance.now()
  const { load, timing } = measure
  const result = await side.measure(load, timing)
  const idleSeconds = cpuSeconds(idle.pids) - before
  const seconds = (performance.now() - startedAtMs) / 1000
  const idleShare = `idle side ${((100 * idleSeconds) / seconds).toFixed(1)} % of a core`
  printLine(`  ${side.name}: ${formatResult(load, result)}, ${idleShare}`)
  return result
}

function rowOf(
  load: Case,
  metric: MetricName,
  { pairs, goal }: { readonly pairs: readonly Pair[]; readonly goal: number },
): Row {
  const ratios = pairs
    .map(({ ours, theirs }) => {
      const [a, b] = [valueOf(ours, metric), valueOf(theirs, metric)]
      return metric === 'rate' ? a / b : b / a
    })
    .sort((a, b) => a - b)
  const value = median(pairs.map(({ ours }) => valueOf(ours, metric)))
  return {
    ...metricRow(load, metric, value),
    baseline: median(pairs.map(({ theirs }) => valueOf(theirs, metric))),
    ratio: median(ratios),
    ratioMin: ratios[0] ?? Number.NaN,
    ratioMax: ratios.at(-1) ?? Number.NaN,
    goal,
    ...(metric === 'rate' && floorShareOf(load, pairs)),
  }
}

function printLine(line: string): void {
  process.stderr.write(`${line}\n`)
}
