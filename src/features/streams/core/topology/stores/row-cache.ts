/**
 * A write-back cache of deserialized rows: a row that changes many times between two commits is written once. Eviction
 * uses two generations. When the young generation is full, dirty rows are flushed, and the rows that were not used
 * since the previous rotation are evicted.
 */
import { concatBytes } from '../../../../../base/bytes.ts'
import { copyOf } from '../../../../../base/deep-copy.ts'
import { isReadOnlySerde, type Serde } from '../../../../../base/serde.ts'
import { shortLivedBytesOf } from '../../../../../base/short-lived-bytes.ts'
import { type KeyId, KeyMap } from './key-map.ts'
import { textFromBytes } from './sort-key.ts'
import { RowSerializationError, type Rows } from './rows.ts'

/** Serializes and deserializes the content of a row. */
export interface RowCodec<T> {
  readonly write: (row: T) => Uint8Array
  readonly read: (bytes: Uint8Array) => T
}

interface CachedRow<K, T> {
  readonly key: K
  content: T | undefined
  isDirty: boolean
}

/** Caches one kind of row within a store. `prefix` is prepended to each key to keep the kinds apart. */
export class RowCache<K, T> {
  readonly #rows: Rows
  readonly #prefix: Uint8Array
  readonly #key: Serde<K>
  readonly #codec: RowCodec<T>
  readonly #rowsMax: number
  readonly #checksEachWrite: boolean
  readonly #beforeEviction: (() => void) | undefined
  #young = new KeyMap<CachedRow<K, T> | undefined>()
  #old = new KeyMap<CachedRow<K, T> | undefined>()
  #dirty: CachedRow<K, T>[] = []
  /**
   * The key of the last `get`, and its row while it is cached. Most rows are used again right after they are read, so this
   * saves a second lookup.
   */
  #lastKey: K | undefined
  #last: CachedRow<K, T> | undefined

  constructor(options: {
    readonly rows: Rows
    readonly prefix: Uint8Array
    readonly key: Serde<K>
    readonly codec: RowCodec<T>
    readonly rowsMax: number
    readonly checksEachWrite?: boolean | undefined
    /** Called before a full cache flushes its dirty rows between two commits. */
    readonly beforeEviction?: (() => void) | undefined
  }) {
    this.#rows = options.rows
    this.#prefix = options.prefix
    this.#key = options.key
    this.#codec = options.codec
    this.#rowsMax = options.rowsMax
    this.#checksEachWrite = options.checksEachWrite === true
    this.#beforeEviction = options.beforeEviction
  }

  /** The number of cached rows. */
  get size(): number {
    return this.#young.size + this.#old.size
  }

  /** Returns the row's content. The caller may modify it in place, but must then call `put`. */
  get(key: K): T | undefined {
    // An object may have been modified since.
    if (typeof key !== 'object' && key === this.#lastKey && this.#last) return this.#last.content
    const id = identityOf(this.#key, key)
    let row = this.#young.get(id)
    if (row === undefined) {
      row = this.#old.get(id) ?? this.#read(key)
      this.#insert(id, row)
    }
    this.#lastKey = key
    this.#last = row
    return row.content
  }

  /**
   * Like `get`, for interactive queries. It does not populate the cache, so it never triggers an eviction or a write.
   */
  peek(key: K): T | undefined {
    const id = identityOf(this.#key, key)
    return (this.#young.get(id) ?? this.#old.get(id) ?? this.#read(key)).content
  }

  /** Returns the content from the last `get` without a lookup, or undefined if that was for another key. */
  last(key: K): T | undefined {
    return key === this.#lastKey ? this.#last?.content : undefined
  }

  /** Sets the row's content. `undefined` deletes the row. */
  put(key: K, content: T | undefined): void {
    const row = (key === this.#lastKey ? this.#last : undefined) ?? this.#rowFor(key)
    row.content = content
    if (!row.isDirty) this.#dirty.push(row)
    row.isDirty = true
    if (!this.#checksEachWrite || content === undefined) return
    try {
      this.#codec.write(content)
    } catch {
      this.#beforeEviction?.()
      this.flush() // reverts the row, and throws
    }
  }

  /**
   * Writes the dirty rows. If a write fails, that row reverts to its stored content and the remaining rows stay dirty.
   */
  flush(): void {
    let at = 0
    try {
      for (; at < this.#dirty.length; at++) this.#write(this.#dirty[at] as CachedRow<K, T>) // the index is in range
    } catch (error) {
      const rejected = this.#dirty[at] as CachedRow<K, T>
      const id = identityOf(this.#key, rejected.key)
      this.#young.set(id, undefined)
      this.#old.set(id, undefined)
      this.#last = undefined
      this.#dirty = this.#dirty.slice(at + 1)
      throw error
    }
    this.#dirty = []
    if (this.#rowsMax === 0) this.#clear()
  }

  #clear(): void {
    if (this.size === 0) return
    this.#young = new KeyMap()
    this.#old = new KeyMap()
    this.#last = undefined
  }

  #read(key: K): CachedRow<K, T> {
    const bytes = this.#rows.get(this.#keyBytes(key))
    const content = bytes === undefined ? undefined : this.#codec.read(bytes)
    return { key: copyOf(key), content, isDirty: false }
  }

  /** Returns the cache entry to overwrite, without reading the stored row. */
  #rowFor(key: K): CachedRow<K, T> {
    const id = identityOf(this.#key, key)
    const young = this.#young.get(id)
    if (young !== undefined) return young
    const row = this.#old.get(id) ?? { key: copyOf(key), content: undefined, isDirty: false }
    this.#insert(id, row)
    return row
  }

  #write(row: CachedRow<K, T>): void {
    row.isDirty = false
    let bytes: Uint8Array | undefined
    try {
      bytes = row.content === undefined ? undefined : this.#codec.write(row.content)
    } catch (cause) {
      throw new RowSerializationError(cause)
    }
    this.#rows.put(this.#keyBytes(row.key), bytes)
  }

  #insert(id: KeyId, row: CachedRow<K, T>): void {
    if (this.#rowsMax > 0 && this.#young.size >= this.#rowsMax / 2) {
      this.#beforeEviction?.()
      this.flush()
      this.#old = this.#young
      this.#young = new KeyMap()
      this.#last = undefined
    }
    this.#young.set(id, row)
  }

  #keyBytes(key: K): Uint8Array {
    const shared = typeof key === 'string' ? shortLivedBytesOf(this.#key, key) : undefined
    const bytes = shared ?? bytesOf(this.#key, key)
    return this.#prefix.length === 0 ? bytes : concatBytes([this.#prefix, bytes])
  }
}

/** Serializes a key. The result is empty if the serde returns `undefined`, which it does only for invalid keys. */
export function bytesOf<K>(serde: Serde<K>, key: K): Uint8Array {
  const isShared = typeof key !== 'object' || isReadOnlySerde(serde)
  return serde.serialize(isShared ? key : copyOf(key)) ?? new Uint8Array(0)
}

/** Maps equal keys to the same map key: a string or number is used as is, and any other key is serialized. */
export function identityOf<K>(serde: Serde<K>, key: K): KeyId {
  if (typeof key === 'string' || typeof key === 'number') return key
  return textFromBytes(bytesOf(serde, key))
}
