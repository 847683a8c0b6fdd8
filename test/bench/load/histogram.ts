/**
 * A latency histogram with buckets 1.6 % wide, which takes constant memory for a run of any length.
 *
 * To avoid coordinated omission, a fixed-rate workload must measure from the time a record was due, not from when it
 * was sent. A stall then counts against every record that it delayed.
 */

/** Summary statistics of a latency distribution, in milliseconds. */
export interface Percentiles {
  readonly count: number
  readonly meanMs: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly p999Ms: number
  readonly maxMs: number
}

const bucketsPerOctave = 44
const lowestMs = 0.001
const bucketCount = bucketsPerOctave * 32

export class Histogram {
  readonly #counts = new Float64Array(bucketCount)
  #count = 0
  #sumMs = 0
  #maxMs = 0

  /** Records a latency `count` times. */
  record(ms: number, count = 1): void {
    const octaves = Math.log2(Math.max(ms, lowestMs) / lowestMs)
    const bucket = Math.min(bucketCount - 1, Math.floor(octaves * bucketsPerOctave))
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + count
    this.#count += count
    this.#sumMs += ms * count
    this.#maxMs = Math.max(this.#maxMs, ms)
  }

  clear(): void {
    this.#counts.fill(0)
    this.#count = 0
    this.#sumMs = 0
    this.#maxMs = 0
  }

  /** Returns the latency at a quantile: `at(0.99)` is the 99th percentile. */
  at(quantile: number): number {
    const rank = Math.ceil(this.#count * quantile)
    let seen = 0
    for (let bucket = 0; bucket < bucketCount; bucket++) {
      seen += this.#counts[bucket] ?? 0
      if (seen >= rank && seen > 0) {
        return Math.min(this.#maxMs, lowestMs * 2 ** ((bucket + 1) / bucketsPerOctave))
      }
    }
    return 0
  }

  percentiles(): Percentiles {
    return {
      count: this.#count,
      meanMs: this.#count === 0 ? 0 : this.#sumMs / this.#count,
      p50Ms: this.at(0.5),
      p99Ms: this.at(0.99),
      p999Ms: this.at(0.999),
      maxMs: this.#maxMs,
    }
  }

  /** Regroups the counts into power-of-two buckets of milliseconds, a compact form that shows stalls. */
  byPowerOfTwo(): readonly { readonly atMostMs: number; readonly count: number }[] {
    const octaves = new Map<number, number>()
    for (let bucket = 0; bucket < bucketCount; bucket++) {
      const count = this.#counts[bucket] ?? 0
      if (count === 0) continue
      const octave = Math.ceil(Math.log2(lowestMs) + (bucket + 1) / bucketsPerOctave)
      octaves.set(octave, (octaves.get(octave) ?? 0) + count)
    }
    return Array.from(octaves, ([octave, count]) => ({ atMostMs: 2 ** octave, count }))
  }
}
