/**
 * An LRU cache of the extent data most recently read from disk. A response often uses only part of an extent, and the
 * following reads take the rest from here. An entry becomes invalid when its log's layout changes or corruption is
 * found in the log.
 */
import { present } from '../../../base/assert.ts'
import { releaseSlice } from '../../../base/buffer-refcount.ts'
import { type Offset } from '../../../base/id.ts'
import { type LogState } from './log-state.ts'

/** The bytes of contiguous extents of one log, as read from disk. */
export interface ReadRange {
  readonly first: Offset
  readonly next: Offset
  readonly bytes: Uint8Array
}

interface CachedRange extends ReadRange {
  readonly log: LogState
  readonly layout: number
  readonly damaged: LogState['damaged']
}

/** Enough for eight readers of 1 MiB each. A single larger range is still cached. */
const cachedBytesMax = 8_388_608
/** Every read scans all ranges, and scanning thousands of small ones is slower than the disk. */
const rangeCountMax = 64

export class ReadCache {
  /** Least recently used first. */
  readonly #ranges: CachedRange[] = []
  #cachedBytes = 0

  /** Returns the cached range that contains `from`. */
  find(log: LogState, from: Offset): ReadRange | undefined {
    const index = this.#ranges.findLastIndex(
      (range) => range.log === log && range.first <= from && from < range.next,
    )
    const [found] = index < 0 ? [] : this.#ranges.splice(index, 1)
    if (found === undefined) return undefined
    if (found.layout === log.layout && found.damaged === log.damaged) {
      this.#ranges.push(found)
      return found
    }
    this.#cachedBytes -= found.bytes.length
    return undefined
  }

  /** True if a cached range ends at `from`, which indicates a sequential reader. */
  hasRangeEndingAt(log: LogState, from: Offset): boolean {
    return this.#ranges.some((range) => range.log === log && range.next === from)
  }

  /** Takes ownership of a range, and evicts the least recently used ranges if necessary. */
  put(log: LogState, range: ReadRange): void {
    const { layout, damaged } = log
    this.#ranges.push({ ...range, log, layout, damaged })
    this.#cachedBytes += range.bytes.length
    while (this.#isOverLimit()) {
      const { bytes } = present(this.#ranges.shift(), 'a range to drop')
      this.#cachedBytes -= bytes.length
      releaseSlice(bytes)
    }
  }

  #isOverLimit(): boolean {
    const { length } = this.#ranges
    return length > rangeCountMax || (length > 1 && this.#cachedBytes > cachedBytesMax)
  }
}
