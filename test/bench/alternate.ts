/**
 * Compares two measurements by alternating between them (A B, B A, …), so that neither always runs first. Dirty pages
 * are synced before each run, so that no run pays for the writes of the previous one.
 */
import { run } from './child.ts'
import { median, type Row } from './row.ts'

/** The metric that is compared. */
export type Metric = Pick<Row, 'name' | 'unit' | 'goal' | 'isLowerBetter'>

/** A metric with the functions that measure it for Sluice (`ours`) and for the baseline (`theirs`). */
export interface Comparison extends Metric {
  readonly ours: () => Promise<number>
  readonly theirs: () => Promise<number>
}

/** The results of one round. */
interface Pair {
  readonly ours: number
  readonly theirs: number
}

/** Measures `pairCount` pairs and summarizes them in a row. */
export async function measureAlternating(comparison: Comparison, pairCount: number): Promise<Row> {
  const { ours, theirs, ...metric } = comparison
  const pairs: Pair[] = []
  for (let round = 0; round < pairCount; round++) {
    const pair =
      round % 2 === 0
        ? { ours: await afterSync(ours), theirs: await afterSync(theirs) }
        : { theirs: await afterSync(theirs), ours: await afterSync(ours) }
    process.stderr.write(
      `  ${metric.name}: ${pair.ours.toFixed(1)}, ${pair.theirs.toFixed(1)} ${metric.unit}\n`,
    )
    pairs.push(pair)
  }
  return rowOf(metric, pairs)
}

/** Builds a row from the medians, with the minimum and maximum ratio over all pairs. */
export function rowOf(metric: Metric, pairs: readonly Pair[]): Row {
  const ratios = pairs.map((pair) =>
    metric.isLowerBetter === true ? pair.theirs / pair.ours : pair.ours / pair.theirs,
  )
  return {
    ...metric,
    value: median(pairs.map((pair) => pair.ours)),
    baseline: median(pairs.map((pair) => pair.theirs)),
    ratio: median(ratios),
    ratioMin: Math.min(...ratios),
    ratioMax: Math.max(...ratios),
  }
}

export async function afterSync<T>(measure: () => Promise<T>): Promise<T> {
  await run('sync', [], { limitSeconds: 120, what: 'sync' })
  return measure()
}
