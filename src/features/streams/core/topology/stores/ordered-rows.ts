/**
 * A sorted map on top of `Rows`, which supports only point reads. Adjacent entries share a page. Each page is one row,
 * keyed by the lowest sort key that the page may hold. The page index (one page per 32 to 64 entries) is loaded when
 * the store opens and stays in memory.
 *
 * A crash may preserve any prefix of the rows that `flush` writes. Two invariants ensure that each entry then has its
 * value from either before or after the flush:
 * - An entry that moves to another page is written there before it is removed from its old row.
 * - A row may therefore contain stale entries at or after the key of the next row. They are ignored, and the row is
 *   rewritten without them before that next row is deleted.
 */
import { ByteReader, concatBytes } from '../../../../../base/bytes.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { bytesFromText, textFromBytes } from './sort-key.ts'
import { type StoreBacking } from './time-rows.ts'
import { writeSortKey, writtenBytes } from './row-writer.ts'
import { RowSerializationError } from './rows.ts'

const entriesMax = 64 // keeps a page of small entries near 1 KB, since any change rewrites the page
/** A larger page is split until it fits or has one entry, because changelogs accept records of up to 1 MiB. */
const pageBytesMax = 65_536
const pagePrefix = new Uint8Array([1])

/** A pass-through serde, for copying values without deserializing them. */
const rawSerde: Serde<Uint8Array> = {
  serialize: (bytes) => bytes,
  deserialize: (bytes = new Uint8Array(0)) => bytes,
}

interface PageContent<T> {
  readonly sortKeys: string[]
  readonly values: T[]
}

/** The sort keys from `low` (inclusive) to `end` (exclusive). Unbounded if `end` is undefined. */
interface SortKeyRange {
  readonly low: string
  readonly end: string | undefined
}

interface Page<T> {
  readonly low: string
  /**
   * The row that holds the page's stored entries, and the range that is valid in it. Until a new page is first written,
   * this is the row of the page that it was split from.
   */
  row: SortKeyRange
  /** Undefined until the page is loaded. */
  content: PageContent<T> | undefined
  isDirty: boolean
}

export class OrderedRows<T> {
  readonly #open: StoreBacking
  readonly #value: Serde<T>
  readonly #pages: Page<T>[]
  readonly #dirty: Page<T>[] = []
  /** The keys of emptied pages whose rows have not been deleted yet. */
  #emptied: string[] = []
  #loadedPageCount = 0
  /** The last result of `#pageAt`. Most stores are read and written in order. */
  #lastPageAt = 0

  constructor(open: StoreBacking, value: Serde<T>) {
    this.#open = open
    this.#value = value
    const lows = [...open.rows.pageKeys()].map((key) => textFromBytes(key.subarray(1)))
    if (!lows.includes('')) lows.push('')
    lows.sort((one, other) => (one < other ? -1 : 1))
    this.#pages = lows.map((low, at) => {
      return { low, row: { low, end: lows[at + 1] }, content: undefined, isDirty: false }
    })
  }

  get(sortKey: string): T | undefined {
    const { sortKeys, values } = this.#read(this.#pageAt(sortKey))
    const at = lowerBound(sortKeys, sortKey)
    return sortKeys[at] === sortKey ? values[at] : undefined
  }

  set(sortKey: string, value: T): void {
    const pageAt = this.#pageAt(sortKey)
    const page = this.#page(pageAt)
    const { sortKeys, values } = this.#read(pageAt)
    const at = lowerBound(sortKeys, sortKey)
    if (sortKeys[at] === sortKey) values[at] = value
    else if (at === sortKeys.length) {
      sortKeys.push(sortKey)
      values.push(value)
    } else {
      sortKeys.splice(at, 0, sortKey)
      values.splice(at, 0, value)
    }
    this.#markDirty(page)
    if (sortKeys.length > entriesMax) this.#split(pageAt)
  }

  delete(sortKey: string): void {
    const pageAt = this.#pageAt(sortKey)
    const { sortKeys, values } = this.#read(pageAt)
    const at = lowerBound(sortKeys, sortKey)
    if (sortKeys[at] !== sortKey) return
    sortKeys.splice(at, 1)
    values.splice(at, 1)
    const page = this.#page(pageAt)
    this.#markDirty(page)
    if (sortKeys.length === 0 && page.low !== '') this.#removePage(pageAt)
  }

  /** Deletes the entries from `from` (inclusive) to `to` (exclusive). It does not load the pages that lie within. */
  deleteRange(from: string, to: string): void {
    for (let pageAt = this.#pageAt(from); (this.#pages[pageAt]?.low ?? to) < to;) {
      const page = this.#page(pageAt)
      const end = this.#pages[pageAt + 1]?.low
      let isEmptied = page.low > from && end !== undefined && end <= to
      if (!isEmptied) {
        const { sortKeys, values } = this.#read(pageAt)
        const at = lowerBound(sortKeys, from)
        const count = sortKeys.splice(at, lowerBound(sortKeys, to) - at).length
        values.splice(at, count)
        if (count > 0) this.#markDirty(page)
        isEmptied = count > 0 && sortKeys.length === 0 && page.low !== ''
      }
      if (isEmptied) this.#removePage(pageAt)
      else pageAt++
    }
  }

  #removePage(pageAt: number): void {
    const page = this.#page(pageAt)
    this.#read(pageAt - 1) // the previous page takes over the range, so its stale entries must be removed
    this.#pages.splice(pageAt, 1)
    page.isDirty = false
    if (page.row.low === page.low) this.#emptied.push(page.low)
  }

  /** Returns the first entry at or after `from`. */
  next(from: string): { readonly sortKey: string; readonly value: T } | undefined {
    for (let pageAt = this.#pageAt(from); pageAt < this.#pages.length; pageAt++) {
      const { sortKeys, values } = this.#read(pageAt)
      const at = lowerBound(sortKeys, from)
      const sortKey = sortKeys[at]
      if (sortKey !== undefined) return { sortKey, value: values[at] as T } // both arrays have the same length
    }
    return undefined
  }

  /** Iterates from `from` (inclusive) to `to` (exclusive). The map may be modified during iteration. */
  *range(
    from = '',
    to?: string,
  ): IterableIterator<{ readonly sortKey: string; readonly value: T }> {
    for (
      let entry = this.next(from);
      entry !== undefined && (to === undefined || entry.sortKey < to);
      entry = this.next(`${entry.sortKey}\0`)
    ) {
      yield entry
    }
  }

  /**
   * Writes the dirty pages, then evicts all pages if too many are loaded. If a write fails, that page is reverted and
   * the remaining pages stay dirty.
   */
  flush(): void {
    // Write from last to first, so that a split-off page is stored before the page that its entries came from.
    this.#dirty.sort((one, other) => (one.low < other.low ? -1 : 1))
    for (let page = this.#dirty.pop(); page !== undefined; page = this.#dirty.pop()) {
      if (page.isDirty) this.#write(page)
    }
    // Delete from first to last, so that each range passes to a written page and not to another emptied one.
    for (const low of this.#emptied.sort()) {
      if (this.#page(this.#pageAt(low)).low !== low) this.#open.rows.put(keyOf(low), undefined)
    }
    this.#emptied = []
    if (this.#loadedPageCount * (entriesMax / 2) < this.#open.rowsMax) return
    for (const page of this.#pages) page.content = undefined
    this.#loadedPageCount = 0
  }

  /** Deserializes the entries of a stored row, for interactive queries. */
  readRow(
    key: Uint8Array,
    value: Uint8Array,
  ): readonly { readonly sortKey: string; readonly value: T }[] {
    if (key[0] !== pagePrefix[0]) return []
    const low = textFromBytes(key.subarray(1))
    const { row } = this.#page(this.#pageAt(low))
    const end = row.low === low ? row.end : undefined
    const { sortKeys, values } = within(decode(value, this.#value), { low, end })
    return sortKeys.map((sortKey, at) => ({ sortKey, value: values[at] as T })) // both arrays have the same length
  }

  /** Writes a page. An oversized page is split instead, and its two parts are written next. */
  #write(page: Page<T>): void {
    page.isDirty = false
    const pageAt = this.#pageAt(page.low)
    const content = this.#read(pageAt)
    try {
      const bytes = encode(content, this.#value)
      if ((bytes?.length ?? 0) <= pageBytesMax || content.sortKeys.length === 1)
        this.#put(page, bytes)
      else {
        this.#markDirty(page)
        this.#split(pageAt)
      }
    } catch (error) {
      this.#revert(pageAt)
      throw error
    }
  }

  /**
   * Reverts a page that failed to write to its stored entries, and ensures that it has a row with only those entries.
   */
  #revert(pageAt: number): void {
    const page = this.#page(pageAt)
    page.content = undefined
    const stored = decode(this.#open.rows.get(keyOf(page.row.low)), rawSerde)
    const range = { low: page.low, end: this.#pages[pageAt + 1]?.low }
    const own = within(within(stored, page.row), range)
    if (page.row.low === page.low && own.sortKeys.length === stored.sortKeys.length) return
    this.#put(page, encode(own, rawSerde))
  }

  #put(page: Page<T>, bytes: Uint8Array | undefined): void {
    this.#open.rows.put(keyOf(page.low), bytes)
    page.row = { low: page.low, end: undefined }
  }

  #split(pageAt: number): void {
    const { sortKeys, values } = this.#read(pageAt)
    // Time-ordered stores mostly append, so the last page is split at its end and stays full.
    const isLast = pageAt === this.#pages.length - 1
    const half = isLast ? sortKeys.length - 1 : sortKeys.length >> 1
    const content = { sortKeys: sortKeys.splice(half), values: values.splice(half) }
    const { row } = this.#page(pageAt)
    const page = { low: content.sortKeys[0] ?? '', row, content, isDirty: false }
    this.#pages.splice(pageAt + 1, 0, page)
    this.#loadedPageCount++
    this.#markDirty(page)
  }

  #markDirty(page: Page<T>): void {
    if (page.isDirty) return
    page.isDirty = true
    this.#dirty.push(page)
  }

  /** Returns the index of the page whose range contains the sort key. */
  #pageAt(sortKey: string): number {
    const last = this.#pages[this.#lastPageAt]
    const next = this.#pages[this.#lastPageAt + 1]
    if (last !== undefined && last.low <= sortKey && (next === undefined || sortKey < next.low))
      return this.#lastPageAt
    let low = 0
    let high = this.#pages.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#page(middle).low <= sortKey) low = middle + 1
      else high = middle
    }
    this.#lastPageAt = low - 1
    return low - 1
  }

  #page(at: number): Page<T> {
    return this.#pages[at] as Page<T> // callers pass a valid index
  }

  #read(at: number): PageContent<T> {
    const page = this.#page(at)
    if (page.content !== undefined) return page.content
    const stored = decode(this.#open.rows.get(keyOf(page.low)), this.#value)
    page.content = within(stored, page.row)
    if (page.content.sortKeys.length < stored.sortKeys.length) this.#markDirty(page)
    this.#loadedPageCount++
    return page.content
  }
}

function keyOf(low: string): Uint8Array {
  return concatBytes([pagePrefix, bytesFromText(low)])
}

/** Serializes a page. Returns undefined for an empty page, which has no row. */
function encode<T>({ sortKeys, values }: PageContent<T>, serde: Serde<T>): Uint8Array | undefined {
  if (sortKeys.length === 0) return undefined
  try {
    return writtenBytes(sortKeys, (writer) => {
      sortKeys.forEach((sortKey, at) => {
        const bytes = serde.serialize(values[at] as T) ?? new Uint8Array(0) // both arrays have the same length
        writeSortKey(writer, sortKey)
        writer.varint(bytes.length).bytes(bytes)
      })
    })
  } catch (cause) {
    throw new RowSerializationError(cause)
  }
}

function decode<T>(bytes: Uint8Array | undefined, serde: Serde<T>): PageContent<T> {
  const reader = new ByteReader(bytes ?? new Uint8Array(0))
  const sortKeys: string[] = []
  const values: T[] = []
  while (reader.remaining > 0) {
    sortKeys.push(textFromBytes(reader.bytes(reader.varint())))
    values.push(serde.deserialize(reader.bytes(reader.varint())))
  }
  return { sortKeys, values }
}

function within<T>(
  { sortKeys, values }: PageContent<T>,
  { low, end }: SortKeyRange,
): PageContent<T> {
  const from = lowerBound(sortKeys, low)
  const to = end === undefined ? sortKeys.length : lowerBound(sortKeys, end)
  return { sortKeys: sortKeys.slice(from, to), values: values.slice(from, to) }
}

/** Returns the index of the first element at or after `sortKey`. */
function lowerBound(sortKeys: readonly string[], sortKey: string): number {
  let low = 0
  let high = sortKeys.length
  if (high > 0 && (sortKeys[high - 1] ?? '') < sortKey) return high
  while (low < high) {
    const middle = (low + high) >> 1
    if ((sortKeys[middle] ?? '') < sortKey) low = middle + 1
    else high = middle
  }
  return low
}
