/**
 * Decides whether a resource grows. Most resources follow a sawtooth, because files and garbage are released in bulk,
 * so a fitted line would mostly show where the run ends. A leak raises both the troughs and the peaks.
 */

export interface Point {
  readonly atMs: number
  readonly value: number
}

export interface Growth {
  /** The 10th and 90th percentiles in the third quarter of the run, and in the fourth. */
  readonly before: readonly [number, number]
  readonly after: readonly [number, number]
  readonly tolerance: number
  readonly isGrowing: boolean
}

/** Retention, expirations and caches need half of this time to reach their plateau. */
export const evaluatedMinutesMin = 40

const toleratedShare = 0.05
const pointCountMin = 20

export const growthMethod =
  'A resource grows if both its 10th and its 90th percentile are higher in the last quarter of the run than in the third, by more than 5% and by more than the noise floor of that resource.'

/** Returns undefined if a quarter has too few samples. */
export function evaluateGrowth(
  points: readonly Point[],
  { durationMs, noise }: { readonly durationMs: number; readonly noise: number },
): Growth | undefined {
  const [before, after] = [2, 3].map((quarter) =>
    envelopeOf(points.filter(({ atMs }) => Math.floor((4 * atMs) / durationMs) === quarter)),
  )
  if (before === undefined || after === undefined) return undefined
  const tolerance = Math.max(noise, toleratedShare * before[0])
  const isGrowing = after[0] - before[0] > tolerance && after[1] - before[1] > tolerance
  return { before, after, tolerance, isGrowing }
}

function envelopeOf(points: readonly Point[]): readonly [number, number] | undefined {
  if (points.length < pointCountMin) return undefined
  const values = points.map(({ value }) => value).sort((one, other) => one - other)
  const at = (share: number): number => values[Math.round(share * (values.length - 1))] ?? 0
  return [at(0.1), at(0.9)]
}
