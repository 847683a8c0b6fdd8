/**
 * The port below every store: rows of bytes. A task reads single rows synchronously and writes the changed
 * ones when it commits. The runtime keeps the rows (in LevelDB or in memory) and copies every write to the
 * store's changelog as it is: to restore a store, it writes those rows back.
 */
import { copyOfBytes } from '../../../base/copy-of.ts'
import { ByteMap } from './byte-map.ts'

/** The rows of one store of one task. Neither side changes an array after it was handed over. */
export interface Rows {
  readonly get: (key: Uint8Array) => Uint8Array | undefined
  /** An absent value deletes the row. May throw a `RowTooLargeError`. */
  readonly put: (key: Uint8Array, value: Uint8Array | undefined) => void
  /**
   * As `put`, for a row that tells how far the store is: after a crash it must not be there without the rows
   * that were put before it, in any store of the task.
   */
  readonly putLast: (key: Uint8Array, value: Uint8Array) => void
  /**
   * Deletes rows from `from` up to but without `to`, which are too old. In the changelog its retention
   * deletes them.
   */
  readonly deleteRange: (from: Uint8Array, to: Uint8Array) => void
  /**
   * The keys that begin with the byte 1, in any order. Called once, when a store that keeps its rows in order
   * opens (`StoreSpec.isOrdered`).
   */
  readonly pageKeys: () => Iterable<Uint8Array>
}

/**
 * Thrown by `put` for a row that the changelog would refuse. The row is as it was before, and so has to be what
 * the store keeps of it in memory.
 */
export class RowTooLargeError extends Error {
  override readonly name = 'RowTooLargeError'
  readonly key: Uint8Array
  readonly value: Uint8Array

  constructor(message: string, row: { readonly key: Uint8Array; readonly value: Uint8Array }) {
    super(message)
    this.key = row.key
    this.value = row.value
  }
}

/** Thrown by a store for a row that its serde refuses, with the serde's error as `cause`. The row is as it was before. */
export class RowRefusedError extends Error {
  override readonly name = 'RowRefusedError'

  constructor(cause: unknown) {
    super(cause instanceof Error ? cause.message : 'the serde of a store refuses a row', { cause })
  }
}

/** Rows in memory, for tests and for stores that need no disk. */
export class MemoryRows implements Rows {
  readonly #rows = new ByteMap()

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#rows.get(key)
  }

  put(key: Uint8Array, value: Uint8Array | undefined): void {
    if (value === undefined) this.#rows.delete(key)
    else this.#rows.set(key, value)
  }

  putLast(key: Uint8Array, value: Uint8Array): void {
    this.put(key, value)
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    this.#rows.deleteRange(from, to)
  }

  *pageKeys(): Iterable<Uint8Array> {
    for (const [key] of this.#rows.entries()) if (key[0] === 1) yield key
  }

  /** All rows, in any order. The rows must not change meanwhile. */
  *entries(): Iterable<readonly [key: Uint8Array, value: Uint8Array]> {
    for (const [key, value] of this.#rows.entries()) yield [key, copyOfBytes(value)]
  }
}
