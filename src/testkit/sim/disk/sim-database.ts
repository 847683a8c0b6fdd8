/**
 * The durable and the visible state of one simulated LevelDB 1.20 database, with the failure modes of the real one:
 *
 * - An unsynced batch is visible immediately and survives a process kill. A power loss may drop a suffix of the
 *   unsynced batches.
 * - A synced batch also makes all earlier batches durable, because they share one log file.
 * - After a failed append (disk full), every later log record is misaligned. Such batches are visible, and even
 *   acknowledged as synced, but are gone after the next open.
 * - After a failed sync, every write is rejected.
 * - A failed batch may reappear when the database is reopened.
 *
 * Invariants: `#base` holds the rows that an open is certain to find. `#log` holds the later batches, oldest first.
 */
import { type Random } from '../../../base/random.ts'
import { type KeyValueEntry, type KeyValueOperation } from '../../../ports/key-value-store.ts'

/** One row. `sortKey` is the key decoded as Latin-1, so that string order equals byte order. */
export interface SimRow {
  readonly sortKey: string
  readonly entry: KeyValueEntry
}

/** A batch in LevelDB's write-ahead log. */
export interface LoggedBatch {
  readonly operations: readonly KeyValueOperation[]
  /** Only a finished batch was acknowledged. The next open may find a prefix of the others. */
  state: 'in-flight' | 'finished' | 'failed'
  isDurable: boolean
  /** The batch was acknowledged, but the next open cannot read it. */
  isMisaligned: boolean
}

/** Whether a batch succeeds and, if not, how it fails. */
export type BatchOutcome = 'good' | 'append-fails' | 'sync-fails'

const rowOverheadBytes = 16

/** One database on a simulated disk. */
export class SimDatabase {
  #base: readonly SimRow[] = []
  #visible: SimRow[] = []
  #log: LoggedBatch[] = []
  #isMisaligned = false
  #rejectsWrites = false
  #usedBytes = 0

  /** True from a failed sync until the database is reopened. */
  get rejectsWrites(): boolean {
    return this.#rejectsWrites
  }

  /** The rows that are currently visible to readers. */
  get rows(): readonly SimRow[] {
    return this.#visible
  }

  usedBytes(): number {
    return this.#usedBytes
  }

  /** A durable copy of the database's files. */
  copy(): SimDatabase {
    const copy = new SimDatabase()
    copy.#base = this.#base
    copy.#log = this.#log.map((logged) => ({ ...logged, isDurable: true }))
    copy.#usedBytes = this.#usedBytes
    return copy
  }

  /** Starts writing a batch to the log. */
  begin(operations: readonly KeyValueOperation[]): LoggedBatch {
    const batch: LoggedBatch = {
      operations: operations.map(copyOf),
      state: 'in-flight',
      isDurable: false,
      isMisaligned: false,
    }
    this.#log.push(batch)
    return batch
  }

  /** Applies or fails the oldest batch in flight. */
  finish(
    batch: LoggedBatch,
    options: { readonly isSynced: boolean; readonly outcome: BatchOutcome },
  ): void {
    batch.isMisaligned = this.#isMisaligned
    batch.state = options.outcome === 'good' ? 'finished' : 'failed'
    if (options.outcome === 'append-fails') this.#isMisaligned = true
    if (options.outcome === 'sync-fails') this.#rejectsWrites = true
    if (options.outcome !== 'good') return
    this.#visible = applyOperations(this.#visible, batch.operations)
    this.#usedBytes += batch.operations.reduce((sum, one) => sum + sizeOf(one), 0)
    if (!options.isSynced) return
    for (const logged of this.#log) {
      logged.isDurable = true
      if (logged === batch) break
    }
  }

  /** Replays the log, as opening the database does. The recovered batches become durable. */
  recover(random: Random): void {
    let rows = this.#base
    for (const logged of this.#log) {
      if (logged.isMisaligned) break
      if (logged.state !== 'finished' && random.chance(0.5)) break
      rows = applyOperations(rows, logged.operations)
    }
    this.#base = rows
    this.#visible = [...rows]
    this.#log = []
    this.#isMisaligned = false
    this.#rejectsWrites = false
    this.#usedBytes = rows.reduce(
      (sum, { entry }) => sum + entry.key.length + entry.value.length + rowOverheadBytes,
      0,
    )
  }

  /** Simulates a power loss. The durable part of the log survives, plus a random prefix of the rest. */
  powerLoss(random: Random): void {
    const durableCount = this.#log.findLastIndex((logged) => logged.isDurable) + 1
    const keptCount = durableCount + random.below(this.#log.length - durableCount + 1)
    this.#log = this.#log.slice(0, keptCount)
  }

  /**
   * Corrupts LevelDB's own log, so that the next open silently skips the `index`th batch since the last open. Returns
   * false if there is no such batch.
   */
  loseBatch(index: number): boolean {
    return this.#log.splice(index, 1).length > 0
  }

  /** Flips one bit in the value of a row. Returns false if the row does not exist. */
  flipBit(key: Uint8Array, byteAt: number): boolean {
    const sortKey = sortKeyOf(key)
    const corruptOperation = (operation: KeyValueOperation): KeyValueOperation =>
      operation.type === 'put' && sortKeyOf(operation.key) === sortKey
        ? { ...operation, value: withFlippedBit(operation.value, byteAt) }
        : operation
    const corruptRows = (rows: readonly SimRow[]): SimRow[] =>
      rows.map((row) =>
        row.sortKey === sortKey
          ? {
              sortKey,
              entry: { key: row.entry.key, value: withFlippedBit(row.entry.value, byteAt) },
            }
          : row,
      )
    this.#base = corruptRows(this.#base)
    this.#log = this.#log.map((logged) => ({
      ...logged,
      operations: logged.operations.map(corruptOperation),
    }))
    this.#visible = corruptRows(this.#visible)
    return this.#visible.some((row) => row.sortKey === sortKey)
  }
}

export function sortKeyOf(key: Uint8Array): string {
  let text = ''
  for (const byte of key) text += String.fromCharCode(byte)
  return text
}

/** Returns the index of the first row whose key is not less than `sortKey`. */
export function lowerBound(rows: readonly SimRow[], sortKey: string): number {
  let low = 0
  let high = rows.length
  while (low < high) {
    const middle = (low + high) >> 1
    if ((rows[middle]?.sortKey ?? '') < sortKey) low = middle + 1
    else high = middle
  }
  return low
}

function applyOperations(
  rows: readonly SimRow[],
  operations: readonly KeyValueOperation[],
): SimRow[] {
  const next = [...rows]
  for (const operation of operations) {
    const sortKey = sortKeyOf(operation.key)
    const at = lowerBound(next, sortKey)
    const exists = next[at]?.sortKey === sortKey
    if (operation.type === 'delete') next.splice(at, exists ? 1 : 0)
    else
      next.splice(at, exists ? 1 : 0, {
        sortKey,
        entry: { key: operation.key, value: operation.value },
      })
  }
  return next
}

function copyOf(operation: KeyValueOperation): KeyValueOperation {
  return operation.type === 'delete'
    ? { type: 'delete', key: operation.key.slice() }
    : { type: 'put', key: operation.key.slice(), value: operation.value.slice() }
}

function sizeOf(operation: KeyValueOperation): number {
  const valueBytes = operation.type === 'put' ? operation.value.length : 0
  return operation.key.length + valueBytes + rowOverheadBytes
}

function withFlippedBit(bytes: Uint8Array, byteAt: number): Uint8Array {
  const value = bytes.slice()
  const at = byteAt % Math.max(1, value.length)
  value[at] = (value[at] ?? 0) ^ 1
  return value
}
