/**
 * A sorted map, made of single rows, since `Rows` reads only one row at a time. Neighbours are on one page, a
 * page is one row, and the row's key is the lowest text that the page may hold. The list of pages (one for
 * every 32 to 64 entries) is read when the store opens and stays in memory.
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

interface Page<T> {
  readonly low: string
  /** Absent until the page is read. */
  content: { readonly texts: string[]; readonly values: T[] } | undefined
  isDirty: boolean
}

export class OrderedRows<T> {
  readonly #open: OpenRows
  readonly #value: Serde<T>
  readonly #pages: Page<T>[]
  #dirty: Page<T>[] = []
  #readCount = 0

  constructor(open: OpenRows, value: Serde<T>) {
    this.#open = open
    this.#value = value
    const lows = [...open.rows.pageKeys()].map((key) => textFromBytes(key.subarray(1)))
    if (!lows.includes('')) lows.push('')
    lows.sort((one, other) => (one < other ? -1 : 1))
    this.#pages = lows.map((low) => ({ low, content: undefined, isDirty: false }))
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
    if (texts.length === 0 && page.low !== '') this.#pages.splice(pageAt, 1)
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
    let at = 0
    try {
      // A page that is split adds the other half to the list.
      for (; at < this.#dirty.length; at++) this.#write(this.#dirty[at] as Page<T>) // within the list
    } catch (error) {
      const refused = this.#dirty[at]
      if (refused !== undefined) refused.content = undefined
      this.#dirty = this.#dirty.slice(at + 1)
      throw error
    }
    this.#dirty = []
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
    const { texts, values } = this.#decode(value)
    return texts.map((text, at) => ({ text, value: values[at] as T })) // as long as texts
  }

  #write(page: Page<T>): void {
    page.isDirty = false
    const { content } = page
    const key = concatBytes([pagePrefix, bytesFromText(page.low)])
    if (content === undefined || content.texts.length === 0) {
      this.#open.rows.put(key, undefined)
      return
    }
    let bytes = this.#encode(content)
    while (bytes.length > pageBytesMax && content.texts.length > 1) {
      this.#split(this.#pageAt(page.low))
      bytes = this.#encode(content)
    }
    this.#open.rows.put(key, bytes)
  }

  #split(pageAt: number): void {
    const { texts, values } = this.#read(pageAt)
    // Most entries come at the end, since they are ordered by time: there the full page stays full.
    const isLast = pageAt === this.#pages.length - 1
    const half = isLast ? texts.length - 1 : texts.length >> 1
    const content = { texts: texts.splice(half), values: values.splice(half) }
    const page = { low: content.texts[0] ?? '', content, isDirty: false }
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

  #read(at: number): { readonly texts: string[]; readonly values: T[] } {
    const page = this.#page(at)
    if (page.content !== undefined) return page.content
    const bytes = this.#open.rows.get(concatBytes([pagePrefix, bytesFromText(page.low)]))
    page.content = bytes === undefined ? { texts: [], values: [] } : this.#decode(bytes)
    this.#readCount++
    return page.content
  }

  #encode(content: {
    readonly texts: readonly string[]
    readonly values: readonly T[]
  }): Uint8Array {
    const writer = new ByteWriter(1024)
    try {
      content.texts.forEach((text, at) => {
        const bytes = this.#value.serialize(content.values[at] as T) ?? new Uint8Array(0) // as long as texts
        writer.varint(text.length).bytes(bytesFromText(text)).varint(bytes.length).bytes(bytes)
      })
    } catch (cause) {
      throw new RowRefusedError(cause)
    }
    return writer.finish()
  }

  #decode(bytes: Uint8Array): { readonly texts: string[]; readonly values: T[] } {
    const reader = new ByteReader(bytes)
    const texts: string[] = []
    const values: T[] = []
    while (reader.remaining > 0) {
      texts.push(textFromBytes(reader.bytes(reader.varint())))
      values.push(this.#value.deserialize(reader.bytes(reader.varint())))
    }
    return { texts, values }
  }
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
