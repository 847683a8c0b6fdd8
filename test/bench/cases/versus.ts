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
import { type Case, type Figure } from './cases.ts'
import { lineOf, ownRow, valueOf } from './figures.ts'
import { floorShareOf, type HeldRun, measureFloor } from './floors.ts'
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
  /** Starts the side under test. Default: Sluice, driven by its SDK. */
  readonly startOurs?: (nodeCount: number) => Promise<Side>
  /** Starts the baseline. Default: Kafka. */
  readonly startTheirs?: (nodeCount: number) => Promise<Side>
}

interface Pair extends HeldRun {
  readonly theirs: LoadResult
}

const quietMs = 500

/** Runs the one-node cases and then the three-node cases, and returns their rows. */
export async function versus(
  chosen: readonly Case[],
  options: VersusOptions,
): Promise<readonly Row[]> {
  const rows: Row[] = []
  for (const nodeCount of [1, 3] as const) {
    const here = chosen.filter((load) => load.nodeCount === nodeCount)
    if (here.length === 0) continue
    if (options.startTheirs === undefined) describe(nodeCount)
    const ours = await (options.startOurs ?? startSluice)(nodeCount)
    const theirs = await (options.startTheirs ?? startKafka)(nodeCount)
    try {
      await warmUp([ours, theirs], here, options)
      for (const load of here) {
        rows.push(...(await compare(load, { ours, theirs }, options).catch(failed(load))))
      }
    } finally {
      await ours.close()
      await theirs.close()
    }
  }
  return rows
}

/** Reports a failed case and sets the exit code, so that the remaining cases still run. */
function failed(load: Case): (cause: unknown) => readonly Row[] {
  return (cause) => {
    note(`${load.name} failed: ${cause instanceof Error ? cause.message : String(cause)}`)
    process.exitCode = 1
    return []
  }
}

function describe(nodeCount: number): void {
  note(
    `Sluice, ${nodeCount} node(s), node ${process.version}, default settings (sluice cluster up)`,
  )
  for (const line of KafkaCluster.describe(nodeCount)) note(line)
}

async function warmUp(
  sides: readonly Side[],
  here: readonly Case[],
  options: VersusOptions,
): Promise<void> {
  const load = here.find(({ work }) => work.type === 'produce')
  if (load === undefined || options.brokerWarmUpSeconds === 0) return
  const timing = { ...options.timing, warmUpSeconds: options.brokerWarmUpSeconds / 2 }
  note(`warming up with ${load.name} for about ${options.brokerWarmUpSeconds} s per side`)
  for (const side of sides) await side.prepare(load, timing)
}

async function compare(
  load: Case,
  { ours, theirs }: { readonly ours: Side; readonly theirs: Side },
  options: VersusOptions,
): Promise<readonly Row[]> {
  note(`${load.name}: ${load.title}`)
  for (const side of [ours, theirs]) note(`  ${side.name} ${side.settings(load)}`)
  const { timing, floorSeconds } = options
  const pairs: Pair[] = []
  try {
    await ours.prepare(load, timing)
    await theirs.prepare(load, timing)
    for (let pair = 0; pair < options.pairs; pair++) {
      // The kernel frees the pages of deleted files with a delay, so a fixed order would favor one side.
      const early = pair % 2 === 1 ? await alone(theirs, ours, { load, timing }) : undefined
      const a = await alone(ours, theirs, { load, timing })
      const b = early ?? (await alone(theirs, ours, { load, timing }))
      const floor = floorSeconds === undefined ? undefined : await measureFloor(load, floorSeconds)
      pairs.push({ ours: a, theirs: b, floor })
    }
  } finally {
    await ours.finish(load).catch(() => undefined) // The topic may not have been created.
    await theirs.finish(load).catch(() => undefined)
  }
  return Object.entries(load.goals).map(([figure, goal]) =>
    rowOf(load, figure as Figure, { pairs, goal }),
  )
}

/** Syncs dirty pages, then measures one side while the other is idle. */
async function alone(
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
  note(`  ${side.name}: ${lineOf(load, result)}, ${idleShare}`)
  return result
}

function rowOf(
  load: Case,
  figure: Figure,
  { pairs, goal }: { readonly pairs: readonly Pair[]; readonly goal: number },
): Row {
  const ratios = pairs
    .map(({ ours, theirs }) => {
      const [a, b] = [valueOf(ours, figure), valueOf(theirs, figure)]
      return figure === 'rate' ? a / b : b / a
    })
    .sort((a, b) => a - b)
  const value = median(pairs.map(({ ours }) => valueOf(ours, figure)))
  return {
    ...ownRow(load, figure, value),
    baseline: median(pairs.map(({ theirs }) => valueOf(theirs, figure))),
    ratio: median(ratios),
    ratioMin: ratios[0] ?? Number.NaN,
    ratioMax: ratios.at(-1) ?? Number.NaN,
    goal,
    ...(figure === 'rate' && floorShareOf(load, pairs)),
  }
}

function note(line: string): void {
  process.stderr.write(`${line}\n`)
}
