/**
 * Reads many short key ranges of a store that does not change meanwhile. It reads a page ahead, so ranges that are close
 * together and requested in key order share one scan. A scan for each log would dominate the recovery of small logs.
 */
import { compareBytes } from '../../../base/bytes.ts'
import {
  type KeyRange,
  type KeyValueEntry,
  type KeyValueStore,
} from '../../../ports/key-value-store.ts'
import { allRows } from '../table/scan-rows.ts'

/** Small, because the rest of a page is wasted if the next range is far away. */
const pageRowCount = 128

export class RangeReader {
  readonly #store: KeyValueStore
  readonly #whole: KeyRange
  /** Every row of the store in `from` (inclusive) to `to` (exclusive). */
  #page: (KeyRange & { readonly rows: readonly KeyValueEntry[] }) | undefined

  /** `whole` contains every range that will be requested. */
  constructor(store: KeyValueStore, whole: KeyRange) {
    this.#store = store
    this.#whole = whole
  }

  /** Returns all rows of a range, in key order. */
  async rows(range: Pick<KeyRange, 'from' | 'to'>): Promise<readonly KeyValueEntry[]> {
    const known = this.#fromPage(range)
    if (known !== undefined) return known
    const ahead = { from: range.from, to: this.#whole.to }
    const rows = await this.#store.scan(ahead, pageRowCount)
    this.#page = { from: ahead.from, to: rows[pageRowCount - 1]?.key ?? ahead.to, rows }
    return this.#fromPage(range) ?? allRows(this.#store, range)
  }

  #fromPage({ from, to }: KeyRange): readonly KeyValueEntry[] | undefined {
    const page = this.#page
    if (page === undefined || compareBytes(from, page.from) < 0 || compareBytes(to, page.to) > 0)
      return undefined
    return page.rows.slice(countBelow(page.rows, from), countBelow(page.rows, to))
  }
}

function countBelow(rows: readonly KeyValueEntry[], key: Uint8Array): number {
  let [low, high] = [0, rows.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    const row = rows[middle]
    if (row !== undefined && compareBytes(row.key, key) < 0) low = middle + 1
    else high = middle
  }
  return low
}
