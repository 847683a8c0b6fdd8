/**
 * An LRU cache of the extent data most recently read from disk. A response often uses only part of an extent, and the
 * following reads take the rest from here. An entry becomes invalid when its log's layout changes or corruption is
 * found in the log.
 */
import { present } from '../../../base/assert.ts'
import { releaseSlice, retainSlice } from '../../../base/buffer-refcount.ts'
import { type Offset } from '../../../base/id.ts'
import { type LogState } from './log-state.ts'
import { type BatchSlice, indexRun, type RunBoundary, type SliceLimit, sliceRun } from './run.ts'

/** The bytes of contiguous extents of one log, as read from disk. */
export interface ReadRange {
  readonly first: Offset
  readonly next: Offset
  readonly bytes: Uint8Array
  /** Evicts the range once its last batch is read. The next read then reuses memory that the CPU still caches. */
  readonly isTransient?: boolean
}

interface CachedRange extends ReadRange {
  readonly log: LogState
  readonly layout: number
  readonly damaged: LogState['damaged']
  /** Built by the first read from the cache. */
  index: readonly RunBoundary[] | undefined
}

/** Enough for eight readers of 1 MiB each. A single larger range is still cached. */
const cachedBytesMin = 8 * 1024 * 1024
/** Each range raises the limit by this much, because a consumer of many partitions is within an extent of each. */
const bytesPerRange = 64 * 1024
const cachedBytesMax = 2 * cachedBytesMin
/** Every read scans the ranges of its log, and scanning thousands of small ones is slower than the disk. */
const rangesPerLogMax = 64
const rangeCountMax = 2048

export class ReadCache {
  /** Least recently used first. */
  readonly #ranges = new Set<CachedRange>()
  readonly #byLog = new Map<LogState, CachedRange[]>()
  /** The number of ranges in each buffer. The ranges of a coalesced read keep its entire buffer alive. */
  readonly #buffers = new Map<ArrayBufferLike, number>()
  #cachedBytes = 0

  has(log: LogState, at: Offset): boolean {
    return this.#find(log, at) !== undefined
  }

  /** Applies `sliceRun` to the cached range that contains `from`, and retains the result for the caller. */
  slice(log: LogState, from: Offset, limit: SliceLimit): BatchSlice | undefined {
    const range = this.#find(log, from)
    if (range === undefined) return undefined
    const { first, next, bytes } = range
    const isWhole = from === first && next <= limit.upTo && bytes.length <= limit.bytesMax
    const part = isWhole
      ? { slice: bytes.subarray(), next }
      : sliceRun(bytes, from, limit, (range.index ??= indexRun(bytes)))
    if (part === undefined) return undefined
    retainSlice(part.slice)
    if (range.isTransient === true && part.next === next) this.#evict(range)
    return part
  }

  #find(log: LogState, from: Offset): CachedRange | undefined {
    const found = this.#byLog.get(log)?.findLast(({ first, next }) => first <= from && from < next)
    if (found === undefined) return undefined
    if (found.layout === log.layout && found.damaged === log.damaged) {
      this.#ranges.delete(found)
      this.#ranges.add(found)
      return found
    }
    this.#evict(found)
    return undefined
  }

  /** True if a cached range ends at `from`, which indicates a sequential reader. */
  hasRangeEndingAt(log: LogState, from: Offset): boolean {
    return this.#byLog.get(log)?.some(({ next }) => next === from) === true
  }

  /** Takes ownership of a range, and evicts the least recently used ranges if necessary. */
  put(log: LogState, { first, next, bytes, isTransient = false }: ReadRange): void {
    const { layout, damaged } = log
    const range = { first, next, bytes, isTransient, log, layout, damaged, index: undefined }
    const ofLog = this.#byLog.get(log) ?? []
    this.#byLog.set(log, ofLog)
    ofLog.push(range)
    this.#ranges.add(range)
    const count = this.#buffers.get(bytes.buffer) ?? 0
    this.#buffers.set(bytes.buffer, count + 1)
    if (count === 0) this.#cachedBytes += bytes.buffer.byteLength
    if (ofLog.length > rangesPerLogMax) this.#evict(present(ofLog[0], 'a range to drop'))
    for (const oldest of this.#ranges) {
      const bytesMax = Math.min(cachedBytesMin + this.#ranges.size * bytesPerRange, cachedBytesMax)
      const fits = this.#ranges.size <= rangeCountMax && this.#cachedBytes <= bytesMax
      if (fits || oldest === range) return
      this.#evict(oldest)
    }
  }

  #evict(range: CachedRange): void {
    const { buffer } = range.bytes
    const ofLog = present(this.#byLog.get(range.log), 'the ranges of a log')
    ofLog.splice(ofLog.indexOf(range), 1)
    if (ofLog.length === 0) this.#byLog.delete(range.log)
    this.#ranges.delete(range)
    const count = this.#buffers.get(buffer) ?? 0
    if (count > 1) this.#buffers.set(buffer, count - 1)
    else {
      this.#buffers.delete(buffer)
      this.#cachedBytes -= buffer.byteLength
    }
    releaseSlice(range.bytes)
  }
}
