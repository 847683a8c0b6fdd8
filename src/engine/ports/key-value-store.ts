/**
 * An ordered key-value store with atomic batches that may be synced: `edge/leveldb` implements it with
 * LevelDB, and `sim/sim-key-value-store` mirrors that with its failures. Keys are ordered as unsigned bytes.
 * Every call rejects with `StorageFault`. A batch that failed may still be there after the store is opened
 * again.
 */

/**
 * One change of a batch. The caller must not change the bytes until the batch has ended; the store does not
 * keep them after that.
 */
export type KeyValueOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'delete'; readonly key: Uint8Array }

/** A key and its value. */
export interface KeyValueEntry {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

/** Which entries a scan returns: keys from `from` (included) to `to` (excluded). */
export interface KeyRange {
  readonly from: Uint8Array
  readonly to: Uint8Array
  /** Highest keys first. Default false. */
  readonly reverse?: boolean
}

/** A cursor over a snapshot of a range. */
export interface KeyValueCursor {
  /** The next entries, at most `countMax`; none means the end. */
  readonly next: (countMax: number) => Promise<readonly KeyValueEntry[]>
  readonly close: () => Promise<void>
}

/** An open store. */
export interface KeyValueStore {
  readonly get: (key: Uint8Array) => Promise<Uint8Array | undefined>
  /**
   * As `get`, but at once: for one small row, where a promise would cost more than the read. Throws
   * `StorageFault`.
   */
  readonly getNow: (key: Uint8Array) => Uint8Array | undefined
  /** Makes all changes or none, whatever else is under way. With `sync` they are durable when it resolves. */
  readonly batch: (
    operations: readonly KeyValueOperation[],
    options: { readonly sync: boolean },
  ) => Promise<void>
  /** The first entries of a range, at most `countMax`. */
  readonly scan: (range: KeyRange, countMax: number) => Promise<readonly KeyValueEntry[]>
  readonly cursor: (range: KeyRange) => KeyValueCursor
  /** Closes the store when all that is under way is done, and ends its cursors. A second call does nothing. */
  readonly close: () => Promise<void>
}

/** How a store is opened. */
export interface OpenHow {
  /** Makes a new one and refuses an existing one; without it the store must exist. */
  readonly create: boolean
  /** With `create`: deletes whatever is at the path first, such as the remains of a damaged store. */
  readonly replace?: boolean
}

/** Opens stores. */
export interface KeyValueStores {
  readonly open: (path: string, how: OpenHow) => Promise<KeyValueStore>
}
