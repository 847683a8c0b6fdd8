/**
 * `Rows`, the byte-level key-value interface under every state store. A task reads single rows synchronously and writes
 * the changed ones on commit. The runtime stores the rows in LevelDB or in memory, and copies every write unchanged to
 * the store's changelog. Restoring a store replays those writes.
 */
import { copyOfBytes } from '../../../../../base/deep-copy.ts'
import { ByteMap } from './byte-map.ts'
import { textFromBytes, timeOfSortKey } from './sort-key.ts'

/** The rows of one store of one task. Neither side may modify an array after passing it to the other. */
export interface Rows {
  readonly get: (key: Uint8Array) => Uint8Array | undefined
  /** An undefined value deletes the row. May throw `RowTooLargeError`. */
  readonly put: (key: Uint8Array, value: Uint8Array | undefined) => void
  /**
   * Like `put`, for a row that records the store's progress, such as its stream time. The row must not survive a crash
   * unless all earlier writes to any store of the task do.
   */
  readonly putLast: (key: Uint8Array, value: Uint8Array) => void
  /**
   * Allows the deletion of the expired rows from `from` (inclusive) to `to` (exclusive), which may happen later. The
   * store must not write such a row again. All calls pass the same `from`, and `to` never decreases.
   */
  readonly deleteRange: (from: Uint8Array, to: Uint8Array) => void
  /**
   * Returns the keys that start with the byte 1, in any order. Called once, when an ordered store opens
   * (`StoreSpec.isOrdered`).
   */
  readonly pageKeys: () => Iterable<Uint8Array>
  /** Returns the distinct `bucketStartOf` of all keys. Called once, when a store opens (`StoreSpec.listsBuckets`). */
  readonly bucketStartsMs: () => Iterable<number>
}

/** Returns the start of the time bucket that a row belongs to, or undefined for a page or a metadata row. */
export function bucketStartOf(key: Uint8Array): number | undefined {
  return key.length >= 8 && key[0] === 0
    ? timeOfSortKey(textFromBytes(key.subarray(0, 8)))
    : undefined
}

/**
 * Thrown by `put` for a row that the changelog would reject as too large. The stored row is unchanged, and the store
 * must revert its cached copy.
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

/** Thrown by a store when a row fails to serialize, with the serde's error as `cause`. The stored row is unchanged. */
export class RowSerializationError extends Error {
  override readonly name = 'RowRefusedError'

  constructor(cause: unknown) {
    super(
      cause instanceof Error ? cause.message : 'the serde of a store failed to serialize a row',
      { cause },
    )
  }
}

/** In-memory `Rows`, for tests and for applications without a state directory. */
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
    for (const key of this.keysIn(from, to)) this.#rows.delete(key)
  }

  /** Returns up to `countMax` keys from `from` (inclusive) to `to` (exclusive), in no particular order. */
  keysIn(from: Uint8Array, to: Uint8Array, countMax = Infinity): readonly Uint8Array[] {
    return this.#rows.keysIn(from, to, countMax)
  }

  *pageKeys(): Iterable<Uint8Array> {
    for (const [key] of this.#rows.entries()) if (key[0] === 1) yield key
  }

  bucketStartsMs(): Iterable<number> {
    const starts = new Set<number | undefined>()
    for (const [key] of this.#rows.entries()) starts.add(bucketStartOf(key))
    return [...starts].filter((startMs) => startMs !== undefined)
  }

  /** Iterates over all rows in no particular order. The rows must not change during iteration. */
  *entries(): Iterable<readonly [key: Uint8Array, value: Uint8Array]> {
    for (const [key, value] of this.#rows.entries()) yield [key, copyOfBytes(value)]
  }
}
