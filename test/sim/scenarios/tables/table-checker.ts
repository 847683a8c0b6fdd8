/**
 * Checks a table after every change of the store, and compares its final rows with the producers' acknowledgements.
 *
 * - I1: every acknowledged record is a row at its offset, once. Offsets never go back, and none is skipped.
 * - I2: a transaction's records are all rows or none is, as its outcome says.
 * - I3: epochs never go back, and the first write of an epoch changes no rows and no offsets.
 * - I4: every file that a retained snapshot references exists.
 */
import { type Row } from '../../../../src/features/schemas/core/rows/cells.ts'
import { builtInColumns } from '../../../../src/features/tables/core/schema.ts'
import { pointerPath } from '../../../../src/features/tables/core/table/layout.ts'
import {
  type TableMetadata,
  totalsOf,
} from '../../../../src/features/tables/core/table/table-metadata.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type SimObjectStore } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { MissingFileError, StoredTableView } from './stored-table.ts'

/** One record, or the records of one transaction. */
export interface Write {
  /** `PARTITION@OFFSET` of each value, or undefined if it was not acknowledged. */
  readonly records: Map<string, string | undefined>
  outcome: 'committed' | 'aborted' | 'unknown'
}

export class TableChecker {
  readonly violations: Violation[] = []
  readonly writes: Write[] = []
  readonly #store: SimObjectStore
  readonly #count: (name: string) => void
  #table: StoredTableView | undefined
  #referenced: ReadonlySet<string> = new Set()

  constructor(store: SimObjectStore, count: (name: string) => void) {
    this.#store = store
    this.#count = count
  }

  table(): StoredTableView | undefined {
    return this.#table
  }

  changed(key: string, isRemoved: boolean): void {
    if (key.endsWith(pointerPath)) this.#committed(key)
    const prefix = this.#table?.prefix
    if (!isRemoved || prefix === undefined || !key.startsWith(prefix)) return
    this.#count('files removed')
    if (this.#referenced.has(key.slice(prefix.length)))
      this.#violate('I4', `${key} was removed while it was referenced`)
  }

  checkRows(rows: readonly Row[]): void {
    const found = new Map<unknown, string>()
    for (const row of rows) {
      const [value, at] = [row[builtInColumns.length], `${Number(row[0])}@${Number(row[1])}`]
      if (found.has(value))
        this.#violate('I1', `the row at ${at} repeats the one at ${found.get(value)}`)
      found.set(value, at)
    }
    const counted = this.#table && totalsOf(this.#table.metadata).rowCount
    if (counted !== rows.length)
      this.#violate('I1', `the summary counts ${counted} of ${rows.length} rows`)
    for (const { records, outcome } of this.writes) {
      const isPresent =
        outcome === 'unknown'
          ? records.keys().some((value) => found.has(value))
          : outcome === 'committed'
      for (const [value, acknowledged] of records) {
        const at = found.get(value)
        if (isPresent ? at !== undefined && at === (acknowledged ?? at) : at === undefined) continue
        const message = `${value} (${outcome}, acknowledged at ${acknowledged ?? 'no offset'}) is at ${at ?? 'no offset'} of the table`
        this.#violate(isPresent ? 'I1' : 'I2', message)
      }
    }
  }

  #committed(pointerKey: string): void {
    const before = this.#table?.metadata
    try {
      const table = new StoredTableView(this.#store.objects, pointerKey)
      this.#table = table
      this.#referenced = table.referenced()
      for (const path of this.#referenced) table.bytesOf(path)
      if (before !== undefined) this.#compare(before, table.metadata)
    } catch (cause) {
      if (!(cause instanceof MissingFileError)) throw cause
      this.#violate('I4', `a commit references a missing file: ${cause.message}`)
    }
  }

  #compare(before: TableMetadata, after: TableMetadata): void {
    const name = `version ${after.version}`
    const moves = Array.from(
      before.positions,
      ([at, { next }]) => (after.positions.get(at)?.next ?? -1) - next,
    )
    const snapshot = after.snapshots.at(-1)
    const hasSnapshot = snapshot?.id !== before.snapshots.at(-1)?.id
    if (after.version !== before.version + 1)
      this.#violate('I1', `${name} follows version ${before.version}`)
    if (moves.some((move) => move < 0)) this.#violate('I1', `${name} moves an offset back`)
    if (after.skippedOffsetCount > 0) this.#violate('I1', `${name} skips offsets that were deleted`)
    if (after.epoch < before.epoch) this.#violate('I3', `${name} takes over from a later epoch`)
    if (after.epoch > before.epoch) {
      this.#count('takeovers')
      if (hasSnapshot || moves.some((move) => move !== 0))
        this.#violate('I3', `${name} commits without a fencing write`)
    }
    if (hasSnapshot) this.#count(snapshot?.operation === 'replace' ? 'merges' : 'commits')
  }

  #violate(rule: string, message: string): void {
    this.violations.push({ rule, message })
  }
}
