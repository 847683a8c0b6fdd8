/**
 * Numbers over time, in bounded memory: the last day by minutes, and the last quarter of an hour by five seconds. A series is a ring of
 * averages. Series that were never anything but zero take no room, and those that were zero for a day give theirs back.
 */

export type HistoryRange = 'day' | 'recent'

/** The points of one series, the oldest first; null for times at which nothing was added. */
export interface HistoryPoints {
  /** On the clock of `add`. */
  readonly startMs: number
  readonly stepMs: number
  readonly points: readonly (number | null)[]
}

const rings = {
  day: { stepMs: 60_000, slotCount: 1440, firstIndex: 0 },
  recent: { stepMs: 5000, slotCount: 180, firstIndex: 1440 },
} as const
type Ring = (typeof rings)[HistoryRange]

const slotCount = rings.day.slotCount + rings.recent.slotCount
const dayMs = rings.day.stepMs * rings.day.slotCount

/** 2700 series of 1620 slots of 4 bytes are 17.5 MB, which leaves room below 20 for their names. */
export const seriesCountMax = 2700

interface Series {
  /** By slot, the sum of value × ms. */
  readonly sums: Float32Array
  activeAtMs: number
}

export class DayHistory {
  readonly #series = new Map<string, Series>()
  /** By slot, the ms for which values were added. */
  readonly #coveredMs = new Float32Array(slotCount)
  /** By slot, which step since the clock began it holds. */
  readonly #steps = new Float64Array(slotCount).fill(NaN)

  /** Says that the series had these values from one time to another, and all others 0. Times never go back. */
  add(fromMs: number, toMs: number, values: ReadonlyMap<string, number>): void {
    for (const [name, { activeAtMs }] of this.#series)
      if (toMs - activeAtMs > dayMs) this.#series.delete(name)
    const active = [...values].flatMap(([name, value]) => {
      const series = value > 0 ? this.#seriesOf(name) : undefined
      if (series !== undefined) series.activeAtMs = toMs
      return series === undefined ? [] : { sums: series.sums, value }
    })
    for (const ring of Object.values(rings)) {
      const { stepMs } = ring
      const last = Math.floor(toMs / stepMs)
      const first = Math.max(Math.floor(fromMs / stepMs), last - ring.slotCount + 1)
      for (let step = first; step <= last; step++) {
        const index = this.#claim(ring, step)
        const ms = Math.min(toMs, (step + 1) * stepMs) - Math.max(fromMs, step * stepMs)
        this.#coveredMs[index] = (this.#coveredMs[index] ?? 0) + ms
        for (const { sums, value } of active) sums[index] = (sums[index] ?? 0) + value * ms
      }
    }
  }

  /** False for a series that may have been left out for want of room. */
  isKept(name: string): boolean {
    return this.#series.has(name) || this.#series.size < seriesCountMax
  }

  /** The names of all series. */
  names(): readonly string[] {
    return [...this.#series.keys()]
  }

  /** The sum of some series. */
  read(names: readonly string[], range: HistoryRange, nowMs: number): HistoryPoints {
    const ring = rings[range]
    const first = Math.floor(nowMs / ring.stepMs) - ring.slotCount + 1
    const all = this.#found(names)
    const isKept = all.length > 0 || names.every((name) => this.isKept(name))
    const points = Array.from({ length: ring.slotCount }, (_, at) => {
      const index = indexOf(ring, first + at)
      const ms = this.#steps[index] === first + at ? (this.#coveredMs[index] ?? 0) : 0
      return ms === 0 || !isKept ? null : Number((sumAt(all, index) / ms).toPrecision(5))
    })
    return { startMs: first * ring.stepMs, stepMs: ring.stepMs, points }
  }

  /** The last quarter of an hour in 30 points, for a sparkline; none for series that were always 0. */
  trend(names: readonly string[], nowMs: number): readonly number[] {
    const all = this.#found(names)
    const ring = rings.recent
    const last = Math.floor(nowMs / ring.stepMs)
    const points: number[] = []
    for (let step = last - ring.slotCount + 6; all.length > 0 && step <= last; step += 6) {
      const index = indexOf(ring, step)
      const ms = this.#steps[index] === step ? (this.#coveredMs[index] ?? 0) : 0
      if (ms > 0) points.push(Math.round((10 * sumAt(all, index)) / ms) / 10)
    }
    return points
  }

  #found(names: readonly string[]): readonly Series[] {
    return names.flatMap((name) => this.#series.get(name) ?? [])
  }

  #seriesOf(name: string): Series | undefined {
    if (!this.isKept(name)) return undefined
    const series = this.#series.get(name) ?? { sums: new Float32Array(slotCount), activeAtMs: 0 }
    this.#series.set(name, series)
    return series
  }

  /** The slot of a step, emptied if it held an earlier one. */
  #claim(ring: Ring, step: number): number {
    const index = indexOf(ring, step)
    if (this.#steps[index] === step) return index
    this.#steps[index] = step
    this.#coveredMs[index] = 0
    for (const { sums } of this.#series.values()) sums[index] = 0
    return index
  }
}

function sumAt(all: readonly Series[], index: number): number {
  return all.reduce((sum, { sums }) => sum + (sums[index] ?? 0), 0)
}

/** Steps before the clock began are negative. */
function indexOf({ slotCount: count, firstIndex }: Ring, step: number): number {
  return firstIndex + (((step % count) + count) % count)
}
