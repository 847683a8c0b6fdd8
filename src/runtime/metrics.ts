/**
 * The Prometheus metrics that accumulate events: a histogram of durations, and a counter. Recording a duration
 * allocates nothing.
 */
import { type Sample } from '../ports/telemetry.ts'
import { present } from '../base/assert.ts'

/** The upper bounds of the buckets, in ms. */
const defaultBoundsMs = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000]

export class Histogram {
  readonly #boundsMs: readonly number[]
  /** The count of each bucket, not cumulative. The last one counts the durations above the highest bound. */
  readonly #counts: number[]
  #totalMs = 0

  constructor(boundsMs: readonly number[] = defaultBoundsMs) {
    this.#boundsMs = boundsMs
    this.#counts = Array.from({ length: boundsMs.length + 1 }, () => 0)
  }

  record(ms: number): void {
    let index = 0
    while (index < this.#boundsMs.length && ms > (this.#boundsMs[index] ?? 0)) index += 1
    this.#counts[index] = (this.#counts[index] ?? 0) + 1
    this.#totalMs += ms
  }

  /** Adds the durations of a histogram that has the same bounds. */
  add(other: Histogram): void {
    for (const [index, count] of other.#counts.entries())
      this.#counts[index] = (this.#counts[index] ?? 0) + count
    this.#totalMs += other.#totalMs
  }

  isEmpty(): boolean {
    return this.#counts.every((count) => count === 0)
  }

  samples(unit: 'ms' | 'seconds', labels: Sample['labels'] = {}): readonly Sample[] {
    const unitMs = unit === 'ms' ? 1 : 1000
    let cumulative = 0
    const buckets = Array.from(this.#counts, (count, index): Sample => {
      cumulative += count
      const boundMs = this.#boundsMs[index]
      const le = boundMs === undefined ? '+Inf' : String(boundMs / unitMs)
      return { suffix: '_bucket', labels: { ...labels, le }, value: cumulative }
    })
    return [
      ...buckets,
      { suffix: '_sum', labels, value: this.#totalMs / unitMs },
      { suffix: '_count', labels, value: cumulative },
    ]
  }
}

/** A Prometheus counter with one label, whose values are fixed. Every series exists from the start, at 0. */
export class Counter<Value extends string> {
  readonly #label: string
  readonly #counts: Map<Value, number>

  constructor(label: string, values: readonly Value[]) {
    this.#label = label
    this.#counts = new Map(values.map((value) => [value, 0]))
  }

  add(value: Value, amount = 1): void {
    this.#counts.set(value, present(this.#counts.get(value), 'a declared label value') + amount)
  }

  samples(labels: Sample['labels'] = {}): readonly Sample[] {
    return Array.from(this.#counts, ([value, count]) => ({
      labels: { ...labels, [this.#label]: value },
      value: count,
    }))
  }
}
