/** A Prometheus counter with one label, whose values are fixed. Every series exists from the start, at 0. */
import { present } from '../base/assert.ts'
import { type Sample } from '../ports/telemetry.ts'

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
