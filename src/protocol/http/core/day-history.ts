/**
 * In-memory time series for the console's charts: the last day at 1-minute resolution, and the last 15 minutes at
 * 5-second resolution. Each series is a ring buffer of time-weighted averages. A series uses no memory until it is
 * non-zero, and is evicted after it has been zero for a day.
 */

export type HistoryRange = 'day' | 'recent'

/** The points of a series, oldest first. A point is null if there is no sample for its time, or an unknown one. */
export interface HistoryPoints {
  /** On the same clock as the arguments of `add`. */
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

/** 2700 series of 1620 4-byte slots take 17.5 MB, so the total including their names stays below 20 MB. */
export const seriesCountMax = 2700

interface Series {
  /** The sum of value × ms for each slot. */
  readonly sums: Float32Array
  activeAtMs: number
}

export class DayHistory {
  readonly #series = new Map<string, Series>()
  /** For each slot, how many ms of it are covered by samples. */
  readonly #coveredMs = new Float32Array(slotCount)
  /** For each slot, the number of the time step that it holds, counted from the clock's origin. */
  readonly #steps = new Float64Array(slotCount).fill(NaN)

  /**
   * Records that the given series had these values from `fromMs` to `toMs`, and that all others were 0. NaN means
   * unknown. Times must not go backwards.
   */
  add(fromMs: number, toMs: number, values: ReadonlyMap<string, number>): void {
    for (const [name, { activeAtMs }] of this.#series)
      if (toMs - activeAtMs > dayMs) this.#series.delete(name)
    const active = [...values].flatMap(([name, value]) => {
      const series = value > 0 || Number.isNaN(value) ? this.#seriesOf(name) : undefined
      if (series !== undefined) series.activeAtMs = toMs
      return series === undefined ? [] : { sums: series.sums, value }
    })
    for (const ring of Object.values(rings)) {
      const { stepMs } = ring
      const last = Math.floor(toMs / stepMs)
      const first = Math.max(Math.floor(fromMs / stepMs), last - ring.slotCount + 1)
      for (let step = first; step <= last; step++) {
        const index = this.#slotFor(ring, step)
        const ms = Math.min(toMs, (step + 1) * stepMs) - Math.max(fromMs, step * stepMs)
        this.#coveredMs[index] = (this.#coveredMs[index] ?? 0) + ms
        for (const { sums, value } of active) sums[index] = (sums[index] ?? 0) + value * ms
      }
    }
  }

  /** Returns false if the series may have been dropped because of `seriesCountMax`. */
  isKept(name: string): boolean {
    return this.#series.has(name) || this.#series.size < seriesCountMax
  }

  names(): readonly string[] {
    return [...this.#series.keys()]
  }

  /** Returns the sum of the named series. */
  read(names: readonly string[], range: HistoryRange, nowMs: number): HistoryPoints {
    const ring = rings[range]
    const first = Math.floor(nowMs / ring.stepMs) - ring.slotCount + 1
    const all = this.#existingSeries(names)
    const isKept = all.length > 0 || names.every((name) => this.isKept(name))
    const points = Array.from({ length: ring.slotCount }, (_, at) => {
      const index = indexOf(ring, first + at)
      const ms = this.#steps[index] === first + at ? (this.#coveredMs[index] ?? 0) : 0
      const value = ms === 0 || !isKept ? NaN : sumAt(all, index) / ms
      return Number.isNaN(value) ? null : Number(value.toPrecision(5))
    })
    return { startMs: first * ring.stepMs, stepMs: ring.stepMs, points }
  }

  /** Returns the last 15 minutes as up to 30 points for a sparkline. Empty if the series were always 0. */
  trend(names: readonly string[], nowMs: number): readonly number[] {
    const all = this.#existingSeries(names)
    const ring = rings.recent
    const last = Math.floor(nowMs / ring.stepMs)
    const points: number[] = []
    for (let step = last - ring.slotCount + 6; all.length > 0 && step <= last; step += 6) {
      const index = indexOf(ring, step)
      const ms = this.#steps[index] === step ? (this.#coveredMs[index] ?? 0) : 0
      const sum = ms > 0 ? sumAt(all, index) : NaN
      if (!Number.isNaN(sum)) points.push(Math.round((10 * sum) / ms) / 10)
    }
    return points
  }

  #existingSeries(names: readonly string[]): readonly Series[] {
    return names.flatMap((name) => this.#series.get(name) ?? [])
  }

  #seriesOf(name: string): Series | undefined {
    if (!this.isKept(name)) return undefined
    return this.#series.getOrInsertComputed(name, () => ({
      sums: new Float32Array(slotCount),
      activeAtMs: 0,
    }))
  }

  /** Returns the slot index of a step, and clears the slot if it held an earlier step. */
  #slotFor(ring: Ring, step: number): number {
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

/** Also handles negative steps, which precede the clock's origin. */
function indexOf({ slotCount: count, firstIndex }: Ring, step: number): number {
  return firstIndex + (((step % count) + count) % count)
}
