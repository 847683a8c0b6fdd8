/** Compares an application's output with the expected records as it arrives: by topic and key, in order. */
import { type OutputRecord } from './application.ts'

interface Expected {
  readonly order: number
  readonly value: string | undefined
}

export class OutputCheck {
  /** The records that have not arrived yet, by topic and key. */
  readonly #missing = new Map<string, Expected[]>()
  #matchedCount = 0

  get matchedCount(): number {
    return this.#matchedCount
  }

  /** The lowest order whose output is incomplete, or infinity if there is none. */
  get firstIncompleteOrder(): number {
    return Math.min(...[...this.#missing.values()].map(([first]) => first?.order ?? Infinity))
  }

  expect(order: number, records: readonly OutputRecord[]): void {
    for (const record of records) this.#missingLike(record).push({ order, value: record.value })
  }

  /** Throws unless the record is the next one of its key, so a lost, repeated, reordered or changed record fails. */
  receive(record: OutputRecord): void {
    const next = this.#missingLike(record).shift()
    const found = `${record.topic} has ${print(record.value)} for the key ${record.key}`
    if (next === undefined) throw new Error(`${found}, but no further record is expected`)
    if (next.value !== record.value)
      throw new Error(`${found}, but order ${next.order} should cause ${print(next.value)}`)
    this.#matchedCount += 1
  }

  #missingLike({ topic, key }: OutputRecord): Expected[] {
    const name = `${topic} ${key}`
    const missing = this.#missing.get(name) ?? []
    this.#missing.set(name, missing)
    return missing
  }
}

function print(value: string | undefined): string {
  return value === undefined ? 'a tombstone' : `'${value}'`
}
