/**
 * The port for an ordered key-value store with atomic, optionally synced batches. `host/leveldb` implements it with
 * LevelDB, and `testkit/sim/disk/sim-key-value-store.ts` models LevelDB and its failures. Keys sort as unsigned bytes.
 *
 * Any call may reject with `StorageFault`. A failed batch may still be present after the store is reopened.
 */

/**
 * One operation in a batch. The caller must not modify the bytes until the batch has finished. The store does not
 * retain them after that.
 */
export type KeyValueOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'delete'; readonly key: Uint8Array }

export interface KeyValueEntry {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

/** The keys from `from` (inclusive) to `to` (exclusive). */
export interface KeyRange {
  readonly from: Uint8Array
  readonly to: Uint8Array
  /** Scans in descending key order. Defaults to false. */
  readonly reverse?: boolean
}

/** A cursor over a snapshot of a range. */
export interface KeyValueCursor {
  /** Returns up to `countMax` entries. An empty result marks the end. */
  readonly next: (countMax: number) => Promise<readonly KeyValueEntry[]>
  readonly close: () => Promise<void>
}

/** An open store. */
export interface KeyValueStore {
  readonly get: (key: Uint8Array) => Promise<Uint8Array | undefined>
  /** A synchronous `get`, for small rows where a promise would cost more than the read. Throws `StorageFault`. */
  readonly getNow: (key: Uint8Array) => Uint8Array | undefined
  /**
   * Applies all operations atomically, regardless of concurrent calls. With `sync`, they are durable when it resolves.
   */
  readonly batch: (
    operations: readonly KeyValueOperation[],
    options: { readonly sync: boolean },
  ) => Promise<void>
  /** Returns the first `countMax` entries of a range. */
  readonly scan: (range: KeyRange, countMax: number) => Promise<readonly KeyValueEntry[]>
  readonly cursor: (range: KeyRange) => KeyValueCursor
  /**
   * Rewrites the store's files without the values that were deleted or replaced. Every key must sort after the single
   * byte 0 and before 0xff. Absent if the store keeps no such values.
   */
  readonly purge?: () => Promise<void>
  /** Waits for the operations in flight, then closes the store and its cursors. A second call does nothing. */
  readonly close: () => Promise<void>
}

export interface OpenStoreOptions {
  /** Creates a new store, and fails if one exists. When false, the store must exist. */
  readonly create: boolean
  /** With `create`, first deletes anything at the path, such as the remains of a corrupt store. */
  readonly replace?: boolean
}

export interface KeyValueStores {
  readonly open: (path: string, options: OpenStoreOptions) => Promise<KeyValueStore>
  /**
   * Creates a directory for databases, and restricts it and its contents to the owner. Never rejects: it describes the
   * directory if other users can still read it. Absent where files have no modes.
   */
  readonly makePrivate?: (directory: string) => Promise<string | undefined>
}
