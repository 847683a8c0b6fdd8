/** The result row that every benchmark suite returns, and the check of a row against its targets. */

/**
 * One measurement.
 *
 * - `ratio` compares the value with the baseline. Above 1 is better, also for latencies and costs.
 * - `goal` is the target ratio. `atLeast` and `atMost` are limits on the value itself.
 * - `floorShare` is the value as a fraction of the floor: the raw throughput of the host, measured in the same run.
 */
export interface Row {
  readonly name: string
  readonly value: number
  readonly unit: string
  /** True for costs and durations. */
  readonly isLowerBetter?: boolean
  readonly baseline?: number
  readonly ratio?: number
  readonly ratioMin?: number
  readonly ratioMax?: number
  readonly goal?: number
  readonly floorShare?: number
  readonly atLeast?: number
  readonly atMost?: number
}

/** A benchmark suite. A quick run is only a smoke test, and its results are not meaningful. */
export type Suite = (options: { readonly isQuick: boolean }) => Promise<readonly Row[]>

/** A throughput row that misses its goal still passes if it reaches this fraction of its floor. */
const passingFloorShare = 0.85

/** Describes the target that a row misses. Returns undefined if the row meets all its targets or has none. */
export function missedTarget(row: Row): string | undefined {
  const { value, ratio, goal, floorShare, atLeast, atMost } = row
  if (atLeast !== undefined && !(value >= atLeast)) return `target: at least ${atLeast}`
  if (atMost !== undefined && !(value <= atMost)) return `target: at most ${atMost}`
  if (goal === undefined || (ratio ?? Number.NaN) >= goal) return undefined
  return (floorShare ?? 0) >= passingFloorShare ? undefined : `target: ${goal}`
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  const [low, high] = [Math.floor((sorted.length - 1) / 2), Math.ceil((sorted.length - 1) / 2)]
  return ((sorted[low] ?? NaN) + (sorted[high] ?? NaN)) / 2
}

export function rounded(value: number): number {
  return value >= 100 ? Math.round(value) : Math.round(value * 100) / 100
}
