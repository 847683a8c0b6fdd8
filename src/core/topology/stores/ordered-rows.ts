/**
 * A sorted map, made of single rows, since `Rows` reads only one row at a time. Neighbours are on one page, a
 * page is one row, and the row's key is the lowest text that the page may hold. The list of pages (one for
 * every 32 to 64 entries) is read when the store opens and stays in memory.
 *
 * A crash may keep any prefix of the rows that `flush` writes. Each entry is then as it was before the flush or
 * after it, by these invariants:
 * - An entry that moves to another page is written there before it leaves its old row.
 * - So a row may have entries at or after the key of the next row. They do not count, and the row is written
 *   without them before that next row is deleted.
 */
import { ByteReader, ByteWriter, concatBytes } from '../../../base/bytes.ts'
import { type Serde } from '../../../base/serde.ts'
import { bytesFromText, textFromBytes } from './order-text.ts'
import { type OpenRows } from './time-rows.ts'
import { RowRefusedError } from './rows.ts'

const entriesMax = 64 // a page of small entries stays near 1 KB, all of which is written when one entry changes
/** A page of larger entries is split until it has one entry or fewer bytes than this: changelogs take 1 MiB. */
const pageBytesMax = 65_536
const pagePrefix = new Uint8Array([1])

/** Leaves values as they are stored. */
const asStored: Serde<Uint8Array> = {
  serialize: (bytes) => bytes,
  deserialize: (bytes = new Uint8Array(0)) => bytes,
}

interface Content<T> {
  readonly texts: string[]
  readonly values: T[]
}

/** The texts from `low` up to but without `end`; without an end, all from `low` on. */
interface TextRange {
  readonly low: string
  readonly end: string | undefined
}

interface Page<T> {
  readonly low: string
  /**
   * The row with the page's stored entries, and the texts that count in it. Until a new page is written, this is
   * the row of the page from which it was split.
   */
  row: TextRange
  /** Absent until the page is read. */
  content: Content<T> | undefined
  isDirty: boolean
}

export class OrderedRows<T> {
  readonly #open: OpenRows
  readonly #value: Serde<T>
  readonly #pages: Page<T>[]
  readonly #dirty: Page<T>[] = []
  /** The lowest texts of emptied pages whose rows are still there. */
  #emptied: string[] = []
  #readCount = 0

  constructor(open: OpenRows, value: Serde<T>) {
    this.#open = open
    this.#value = value
    const lows = [...open.rows.pageKeys()].map((key) => textFromBytes(key.subarray(1)))
    if (!lows.includes('')) lows.push('')
    lows.sort((one, other) => (one < other ? -1 : 1))
    this.#pages = lows.map((low, at) => {
      return { low, row: { low, end: lows[at + 1] }, content: undefined, isDirty: false }
    })
  }

  get(text: string): T | undefined {
    const { texts, values } = this.#read(this.#pageAt(text))
    const at = firstNotBefore(texts, text)
    return texts[at] === text ? values[at] : undefined
  }

  set(text: string, value: T): void {
    const pageAt = this.#pageAt(text)
    const page = this.#page(pageAt)
    const { texts, values } = this.#read(pageAt)
    const at = firstNotBefore(texts, text)
    if (texts[at] === text) values[at] = value
    else {
      texts.splice(at, 0, text)
      values.splice(at, 0, value)
    }
    this.#touch(page)
    if (texts.length > entriesMax) this.#split(pageAt)
  }

  delete(text: string): void {
    const pageAt = this.#pageAt(text)
    const { texts, values } = this.#read(pageAt)
    const at = firstNotBefore(texts, text)
    if (texts[at] !== text) return
    texts.splice(at, 1)
    values.splice(at, 1)
    const page = this.#page(pageAt)
    this.#touch(page)
    if (texts.length > 0 || page.low === '') return
    this.#read(pageAt - 1) // it takes over the range, so its row must lose the entries that do not count
    this.#pages.splice(pageAt, 1)
    page.isDirty = false
    if (page.row.low === page.low) this.#emptied.push(page.low)
  }

  /** The first entry at or after a text. */
  next(from: string): { readonly text: string; readonly value: T } | undefined {
    for (let pageAt = this.#pageAt(from); pageAt < this.#pages.length; pageAt++) {
      const { texts, values } = this.#read(pageAt)
      const at = firstNotBefore(texts, from)
      const text = texts[at]
      if (text !== undefined) return { text, value: values[at] as T } // as long as texts
    }
    return undefined
  }

  /** The entries from `from` up to but without `to`. The map may change meanwhile. */
  *range(from = '', to?: string): IterableIterator<{ readonly text: string; readonly value: T }> {
    for (
      let entry = this.next(from);
      entry !== undefined && (to === undefined || entry.text < to);
      entry = this.next(`${entry.text}\0`)
    ) {
      yield entry
    }
  }

  /**
   * Writes changed pages, then forgets pages if too many are in memory. After an error the refused page is as it
   * was before, and the others are still to be written.
   */
  flush(): void {
    // The last page comes first: a page that was split off is stored before the one that had its entries.
    this.#dirty.sort((one, other) => (one.low < other.low ? -1 : 1))
    for (let page = this.#dirty.pop(); page !== undefined; page = this.#dirty.pop()) {
      if (page.isDirty) this.#write(page)
    }
    // The first row goes first: its range falls to a page that is written, and not to another emptied one.
    for (const low of this.#emptied.sort()) {
      if (this.#page(this.#pageAt(low)).low !== low) this.#open.rows.put(keyOf(low), undefined)
    }
    this.#emptied = []
    if (this.#readCount * (entriesMax / 2) < this.#open.rowsMax) return
    for (const page of this.#pages) page.content = undefined
    this.#readCount = 0
  }

  /** The entries in a stored row, for queries. */
  readRow(
    key: Uint8Array,
    value: Uint8Array,
  ): readonly { readonly text: string; readonly value: T }[] {
    if (key[0] !== pagePrefix[0]) return []
    const low = textFromBytes(key.subarray(1))
    const { row } = this.#page(this.#pageAt(low))
    const end = row.low === low ? row.end : undefined
    const { texts, values } = within(decode(value, this.#value), { low, end })
    return texts.map((text, at) => ({ text, value: values[at] as T })) // as long as texts
  }

  /** Writes a page, or splits it if it is too long: then both halves are the next to be written. */
  #write(page: Page<T>): void {
    page.isDirty = false
    const pageAt = this.#pageAt(page.low)
    const content = this.#read(pageAt)
    try {
      const bytes = encode(content, this.#value)
      if ((bytes?.length ?? 0) <= pageBytesMax || content.texts.length === 1) this.#put(page, bytes)
      else {
        this.#touch(page)
        this.#split(pageAt)
      }
    } catch (error) {
      this.#revert(pageAt)
      throw error
    }
  }

  /** Gives a refused page its stored entries back, in a row of its own that has no others. */
  #revert(pageAt: number): void {
    const page = this.#page(pageAt)
    page.content = undefined
    const stored = decode(this.#open.rows.get(keyOf(page.row.low)), asStored)
    const range = { low: page.low, end: this.#pages[pageAt + 1]?.low }
    const own = within(within(stored, page.row), range)
    if (page.row.low === page.low && own.texts.length === stored.texts.length) return
    this.#put(page, encode(own, asStored))
  }

  #put(page: Page<T>, bytes: Uint8Array | undefined): void {
    this.#open.rows.put(keyOf(page.low), bytes)
    page.row = { low: page.low, end: undefined }
  }

  #split(pageAt: number): void {
    const { texts, values } = this.#read(pageAt)
    // Most entries come at the end, since they are ordered by time: there the full page stays full.
    const isLast = pageAt === this.#pages.length - 1
    const half = isLast ? texts.length - 1 : texts.length >> 1
    const content = { texts: texts.splice(half), values: values.splice(half) }
    const { row } = this.#page(pageAt)
    const page = { low: content.texts[0] ?? '', row, content, isDirty: false }
    this.#pages.splice(pageAt + 1, 0, page)
    this.#readCount++
    this.#touch(page)
  }

  #touch(page: Page<T>): void {
    if (page.isDirty) return
    page.isDirty = true
    this.#dirty.push(page)
  }

  /** Index of the page that has this text, or would have it. */
  #pageAt(text: string): number {
    let low = 0
    let high = this.#pages.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#page(middle).low <= text) low = middle + 1
      else high = middle
    }
    return low - 1
  }

  #page(at: number): Page<T> {
    return this.#pages[at] as Page<T> // callers stay within the list
  }

  #read(at: number): Content<T> {
    const page = this.#page(at)
    if (page.content !== undefined) return page.content
    const stored = decode(this.#open.rows.get(keyOf(page.low)), this.#value)
    page.content = within(stored, page.row)
    if (page.content.texts.length < stored.texts.length) this.#touch(page)
    this.#readCount++
    return page.content
  }
}

function keyOf(low: string): Uint8Array {
  return concatBytes([pagePrefix, bytesFromText(low)])
}

/** The bytes of a page's row; an empty page has no row. */
function encode<T>({ texts, values }: Content<T>, serde: Serde<T>): Uint8Array | undefined {
  if (texts.length === 0) return undefined
  const writer = new ByteWriter(1024)
  try {
    texts.forEach((text, at) => {
      const bytes = serde.serialize(values[at] as T) ?? new Uint8Array(0) // as long as texts
      writer.varint(text.length).bytes(bytesFromText(text)).varint(bytes.length).bytes(bytes)
    })
  } catch (cause) {
    throw new RowRefusedError(cause)
  }
  return writer.finish()
}

function decode<T>(bytes: Uint8Array | undefined, serde: Serde<T>): Content<T> {
  const reader = new ByteReader(bytes ?? new Uint8Array(0))
  const texts: string[] = []
  const values: T[] = []
  while (reader.remaining > 0) {
    texts.push(textFromBytes(reader.bytes(reader.varint())))
    values.push(serde.deserialize(reader.bytes(reader.varint())))
  }
  return { texts, values }
}

function within<T>({ texts, values }: Content<T>, { low, end }: TextRange): Content<T> {
  const from = firstNotBefore(texts, low)
  const to = end === undefined ? texts.length : firstNotBefore(texts, end)
  return { texts: texts.slice(from, to), values: values.slice(from, to) }
}

/** Index of the first text that is not before `text`. */
function firstNotBefore(texts: readonly string[], text: string): number {
  let low = 0
  let high = texts.length
  if (high > 0 && (texts[high - 1] ?? '') < text) return high
  while (low < high) {
    const middle = (low + high) >> 1
    if ((texts[middle] ?? '') < text) low = middle + 1
    else high = middle
  }
  return low
}
