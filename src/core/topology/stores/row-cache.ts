/**
 * Keeps decoded rows in memory. A row that changes a thousand times between two commits is written once.
 * There are two generations: when the young one is full, rows that were not used since the last time are
 * forgotten, and written before if they had changed.
 */
import { concatBytes } from '../../../base/bytes.ts'
import { copyOf } from '../../../base/copy-of.ts'
import { isReader, type Serde } from '../../../base/serde.ts'
import { textFromBytes } from './order-text.ts'
import { RowRefusedError, type Rows } from './rows.ts'

/** Turns the content of a row into bytes and back. */
export interface RowCodec<T> {
  readonly write: (row: T) => Uint8Array
  readonly read: (bytes: Uint8Array) => T
}

interface CachedRow<K, T> {
  readonly key: K
  content: T | undefined
  isDirty: boolean
}

/** The rows of one kind within a store. Their keys begin with `prefix`, which keeps kinds apart. */
export class RowCache<K, T> {
  readonly #rows: Rows
  readonly #prefix: Uint8Array
  readonly #key: Serde<K>
  readonly #codec: RowCodec<T>
  readonly #rowsMax: number
  readonly #beforeEviction: (() => void) | undefined
  #young = new Map<unknown, CachedRow<K, T>>()
  #old = new Map<unknown, CachedRow<K, T>>()
  #dirty: CachedRow<K, T>[] = []
  /**
   * The key that `get` was asked for last, and its row while that is in memory. Most rows are put right after they
   * were read, and are not looked up a second time.
   */
  #lastKey: K | undefined
  #last: CachedRow<K, T> | undefined

  constructor(options: {
    readonly rows: Rows
    readonly prefix: Uint8Array
    readonly key: Serde<K>
    readonly codec: RowCodec<T>
    readonly rowsMax: number
    /** Called before changed rows are written between two commits, since too many are in memory. */
    readonly beforeEviction?: (() => void) | undefined
  }) {
    this.#rows = options.rows
    this.#prefix = options.prefix
    this.#key = options.key
    this.#codec = options.codec
    this.#rowsMax = options.rowsMax
    this.#beforeEviction = options.beforeEviction
  }

  /** How many rows are in memory. */
  get size(): number {
    return this.#young.size + this.#old.size
  }

  /** The row's content. The caller may change it in place if it then calls `put`. */
  get(key: K): T | undefined {
    const id = identityOf(this.#key, key)
    let row = this.#young.get(id)
    if (row === undefined) {
      row = this.#old.get(id) ?? this.#read(key)
      this.#remember(id, row)
    }
    this.#lastKey = key
    this.#last = row
    return row.content
  }

  /** As `get`, for queries: no row comes into memory, so none has to leave it and be written. */
  peek(key: K): T | undefined {
    const id = identityOf(this.#key, key)
    return (this.#young.get(id) ?? this.#old.get(id) ?? this.#read(key)).content
  }

  /** The content that the last `get` gave; undefined if that was for another key. Nothing is looked up. */
  last(key: K): T | undefined {
    return key === this.#lastKey ? this.#last?.content : undefined
  }

  /** Sets the row's content; `undefined` deletes the row. */
  put(key: K, content: T | undefined): void {
    const row = (key === this.#lastKey ? this.#last : undefined) ?? this.#rowFor(key)
    row.content = content
    if (row.isDirty) return
    row.isDirty = true
    this.#dirty.push(row)
  }

  /** Writes the changed rows. After an error the refused row is as it was before, and the others are still to be written. */
  flush(): void {
    let at = 0
    try {
      for (; at < this.#dirty.length; at++) this.#write(this.#dirty[at] as CachedRow<K, T>) // within the list
    } catch (error) {
      const refused = this.#dirty[at] as CachedRow<K, T>
      const id = identityOf(this.#key, refused.key)
      this.#young.delete(id)
      this.#old.delete(id)
      this.#last = undefined
      this.#dirty = this.#dirty.slice(at + 1)
      throw error
    }
    this.#dirty = []
    if (this.#rowsMax === 0) this.#forget()
  }

  #forget(): void {
    this.#young.clear()
    this.#old.clear()
    this.#last = undefined
  }

  #read(key: K): CachedRow<K, T> {
    const bytes = this.#rows.get(this.#keyBytes(key))
    const content = bytes === undefined ? undefined : this.#codec.read(bytes)
    return { key: copyOf(key), content, isDirty: false }
  }

  /** The row in memory, for new content: the old one is not read. */
  #rowFor(key: K): CachedRow<K, T> {
    const id = identityOf(this.#key, key)
    const young = this.#young.get(id)
    if (young !== undefined) return young
    const row = this.#old.get(id) ?? { key: copyOf(key), content: undefined, isDirty: false }
    this.#remember(id, row)
    return row
  }

  #write(row: CachedRow<K, T>): void {
    row.isDirty = false
    let bytes: Uint8Array | undefined
    try {
      bytes = row.content === undefined ? undefined : this.#codec.write(row.content)
    } catch (cause) {
      throw new RowRefusedError(cause)
    }
    this.#rows.put(this.#keyBytes(row.key), bytes)
  }

  #remember(id: unknown, row: CachedRow<K, T>): void {
    if (this.#rowsMax > 0 && this.#young.size >= this.#rowsMax / 2) {
      this.#beforeEviction?.()
      this.flush()
      this.#old = this.#young
      this.#young = new Map()
      this.#last = undefined
    }
    this.#young.set(id, row)
  }

  #keyBytes(key: K): Uint8Array {
    const bytes = bytesOf(this.#key, key)
    return this.#prefix.length === 0 ? bytes : concatBytes([this.#prefix, bytes])
  }
}

/** The bytes of a key; none when the serde returns `undefined`, which it does only for what is not a key. */
export function bytesOf<K>(serde: Serde<K>, key: K): Uint8Array {
  const isShared = typeof key !== 'object' || isReader(serde)
  return serde.serialize(isShared ? key : copyOf(key)) ?? new Uint8Array(0)
}

/**
 * A value that is equal for equal keys, for `Map`: the key itself if it is a text or a number, else its bytes
 * as text.
 */
export function identityOf<K>(serde: Serde<K>, key: K): unknown {
  if (typeof key === 'string' || typeof key === 'number') return key
  return textFromBytes(bytesOf(serde, key))
}
