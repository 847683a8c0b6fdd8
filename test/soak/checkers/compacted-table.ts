/** The expected contents of a compacted topic: the last acknowledged value of each key that has no tombstone. */
import { type Violate } from './ledger.ts'

export interface KeyedRecord {
  readonly key: string
  /** Undefined for a tombstone. */
  readonly value: string | undefined
  readonly offset: number
}

export class CompactedTable {
  readonly #rows = new Map<string, KeyedRecord>()
  readonly #violate: Violate

  constructor(violate: Violate) {
    this.#violate = violate
  }

  /** Applies an acknowledged record. */
  apply(record: KeyedRecord): void {
    if (record.value === undefined) this.#rows.delete(record.key)
    else this.#rows.set(record.key, record)
  }

  /** Checks a read of the topic's only partition from its beginning, during which nothing was written. */
  check(records: readonly KeyedRecord[]): void {
    const found = new CompactedTable(this.#violate)
    let lastOffset = -1
    for (const record of records) {
      if (record.offset <= lastOffset)
        this.#violate('L8', `the compacted topic has offset ${record.offset} after ${lastOffset}`)
      lastOffset = record.offset
      found.apply(record)
    }
    for (const key of new Set([...this.#rows.keys(), ...found.#rows.keys()])) {
      const [expected, actual] = [describe(this.#rows.get(key)), describe(found.#rows.get(key))]
      if (actual !== expected)
        this.#violate('compaction', `the key ${key} has ${actual} instead of ${expected}`)
    }
  }
}

function describe(record: KeyedRecord | undefined): string {
  return record === undefined ? 'no value' : `${record.value} at offset ${record.offset}`
}
