/** The resources that a soak run samples, and the verdict on their growth. */
import { type Growth, evaluateGrowth, type Point } from '../checkers/growth.ts'

const kib = 1024
const mib = 1024 * kib

export interface Measure {
  readonly title: string
  readonly unit: 'bytes' | 'count'
  /** A difference that a correct cluster can show between two quarters of a run. */
  readonly noise: number
  /** A restart resets it, so it is evaluated only on the node that is never restarted. */
  readonly isOfProcess?: true
}

export const measures = {
  heap: { title: 'Heap after garbage collection', unit: 'bytes', noise: mib, isOfProcess: true },
  external: { title: 'Buffers', unit: 'bytes', noise: 4 * mib, isOfProcess: true },
  resident: { title: 'Resident memory', unit: 'bytes', noise: 8 * mib, isOfProcess: true },
  descriptors: { title: 'File descriptors', unit: 'count', noise: 8, isOfProcess: true },
  timers: { title: 'Timers', unit: 'count', noise: 12, isOfProcess: true },
  rows: { title: 'LevelDB rows', unit: 'bytes', noise: 8 * kib },
  // LevelDB drops garbage only after it has written four files of 1 MiB.
  database: { title: 'LevelDB files', unit: 'bytes', noise: 4 * mib },
  disk: { title: 'Disk use', unit: 'bytes', noise: 16 * mib },
  objects: { title: 'Stored objects', unit: 'count', noise: 30 },
  objectBytes: { title: 'Size of stored objects', unit: 'bytes', noise: 2 * mib },
} as const satisfies Readonly<Record<string, Measure>>

export type MeasureName = keyof typeof measures

export interface Series {
  readonly measure: MeasureName
  /** `node 2` or `store`. */
  readonly source: string
  readonly points: Point[]
  readonly isEvaluated: boolean
}

export interface Verdict {
  readonly series: Series
  /** Undefined if there are too few samples. */
  readonly growth: Growth | undefined
}

export function evaluateAll(all: readonly Series[], durationMs: number): readonly Verdict[] {
  return all
    .filter(({ isEvaluated }) => isEvaluated)
    .map((series) => ({
      series,
      growth: evaluateGrowth(series.points, { durationMs, noise: measures[series.measure].noise }),
    }))
}

export function formatValue(value: number, { unit }: Pick<Measure, 'unit'>): string {
  if (unit === 'count') return String(Math.round(value))
  return value < mib ? `${Math.round(value / kib)} KiB` : `${(value / mib).toFixed(1)} MiB`
}
