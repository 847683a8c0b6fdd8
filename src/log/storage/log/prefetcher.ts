/**
 * Reads ahead for sequential readers. A Kafka consumer has one fetch in flight per broker, so without prefetching the
 * disk and the consumer would alternate instead of overlapping. Each reader has a _window_ of verified batches that
 * start at its next offset. The window grows to several responses, so most reads complete synchronously.
 *
 * Invariant: a window serves only the read that continues at its position, and only if the log's layout and corrupt
 * ranges have not changed since it was opened.
 */
import { Defect } from '../../../base/assert.ts'
import { releaseSlice, retainSlice } from '../../../base/buffer-refcount.ts'
import { type Offset } from '../../../base/id.ts'
import { backgroundOf } from '../../../runtime/background.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { type IncarnationDeps } from '../directory/incarnation-deps.ts'
import { type LogQuery, type LogRead } from '../log-query.ts'
import { type LogState } from './log-state.ts'
import { extentBytesMax } from './placement.ts'
import { type ReadCache, type ReadRange } from './read-cache.ts'
import { indexOfBatch, sliceRun } from './run.ts'

/** Reads consecutive ranges from disk, starting with the one that contains `from`. The caller owns their bytes. */
export type RangeReader = (log: LogState, query: LogQuery) => Promise<readonly ReadRange[]>

interface ReadWindow extends Pick<LogState, 'layout' | 'damaged'> {
  readonly log: LogState
  /** The offset that the reader will request next. */
  position: Offset
  /** Consecutive. The first one contains `position`. */
  readonly ranges: ReadRange[]
  /** The size of the ranges, without the batches that were already returned. */
  unreadBytes: number
  /** The size that the last refill aimed for. */
  targetBytes: number
  /** Set while the disk is being read. It never rejects. */
  refill: Promise<void> | undefined
  usedAtMs: number
}

/** Additional readers get no prefetching. */
const windowCountMax = 16
const windowBytesMax = 6 * extentBytesMax
/** A window grows beyond one response only while all windows together stay within this size. */
const totalBytesMax = 16 * extentBytesMax
/** A window that is unused for this long is closed: when another reader needs its slot, or in any case. */
const expiryMs = { forSlot: 2000, always: 30_000 } as const

export class Prefetcher {
  readonly #deps: Pick<IncarnationDeps, 'clock' | 'lifecycle'>
  readonly #cache: ReadCache
  readonly #readRanges: RangeReader
  readonly #windows: ReadWindow[] = []
  #isExpiring = false

  /** `cache` gets the ranges that were served, for the readers that follow closely. */
  constructor(
    deps: Pick<IncarnationDeps, 'clock' | 'lifecycle'>,
    cache: ReadCache,
    readRanges: RangeReader,
  ) {
    this.#deps = deps
    this.#cache = cache
    this.#readRanges = readRanges
  }

  /** Opens a window for a reader that will continue with `query`, if it needs one and a slot is available. */
  open(log: LogState, query: LogQuery): void {
    if (this.#windowAt(log, query.from) !== undefined || this.#isInMemory(log, query.from)) return
    if (this.#windows.length === windowCountMax) this.#closeUnused(expiryMs.forSlot)
    if (this.#windows.length === windowCountMax) return
    const window: ReadWindow = {
      log,
      layout: log.layout,
      damaged: log.damaged,
      position: query.from,
      ranges: [],
      unreadBytes: 0,
      targetBytes: 0,
      refill: undefined,
      usedAtMs: this.#deps.clock.nowMs(),
    }
    this.#windows.push(window)
    if (!this.#isExpiring) this.#deps.lifecycle.spawn('read-ahead-expiry', this.#expire.bind(this))
    this.#refill(window, query)
  }

  /**
   * Serves a read from the window at its offset. It waits only for a refill that the result needs. Yields undefined if
   * the caller must read the disk.
   */
  read(
    log: LogState,
    query: LogQuery,
    upTo: Offset,
  ): LogRead | undefined | Promise<LogRead | undefined> {
    const window = this.#windowAt(log, query.from)
    if (window === undefined) return undefined
    if (window.refill === undefined || window.unreadBytes >= query.bytesMax)
      return this.#take(window, query, upTo)
    return window.refill.then(() =>
      // Another reader at the same offset may have been first.
      window.position === query.from ? this.#take(window, query, upTo) : undefined,
    )
  }

  #take(window: ReadWindow, query: LogQuery, upTo: Offset): LogRead | undefined {
    const { log } = window
    const isCurrent =
      window.layout === log.layout && window.damaged === log.damaged && query.from >= log.start
    const read = isCurrent ? this.#takeBatches(window, query.bytesMax, upTo) : undefined
    if (read === undefined) {
      this.#close(window)
      return undefined
    }
    window.usedAtMs = this.#deps.clock.nowMs()
    const isLow = window.unreadBytes < Math.max(responseBytesOf(query), window.targetBytes / 3)
    if (isLow && window.refill === undefined) this.#refill(window, query)
    return read
  }

  /** Removes the batches within the limits from the start of a window. Returns undefined if there are none. */
  #takeBatches(window: ReadWindow, bytesMax: number, upTo: Offset): LogRead | undefined {
    const slices: Uint8Array[] = []
    let bytes = 0
    for (let range; (range = window.ranges[0]) !== undefined;) {
      const limit = { upTo, bytesMax: bytesMax - bytes, atLeastOne: bytes === 0 }
      const part = sliceRun(range.bytes, window.position, limit)
      if (part === undefined) break
      retainSlice(part.slice)
      slices.push(part.slice)
      bytes += part.slice.length
      window.position = part.next
      window.unreadBytes -= part.slice.length
      if (part.next < range.next) break
      window.ranges.shift()
      this.#cache.put(window.log, range)
    }
    return bytes === 0 ? undefined : { slices, nextOffset: window.position, bytes }
  }

  /** Doubles the window with each refill, so that a reader that soon stops or seeks wastes little. */
  #refill(window: ReadWindow, query: LogQuery): void {
    let freeBytes = totalBytesMax
    for (const other of this.#windows) if (other !== window) freeBytes -= other.targetBytes
    const shareBytes = Math.min(windowBytesMax, totalBytesMax / this.#windows.length, freeBytes)
    const grownBytes = Math.min(2 * window.targetBytes, shareBytes)
    window.targetBytes = Math.max(responseBytesOf(query), grownBytes)
    const from = window.ranges.at(-1)?.next ?? window.position
    const bytesMax = window.targetBytes - window.unreadBytes
    if (bytesMax <= 0) return
    this.#deps.lifecycle.spawn('read-ahead', async () => {
      window.refill = this.#load(window, { ...query, from, bytesMax })
      await window.refill
    })
  }

  async #load(window: ReadWindow, query: LogQuery): Promise<void> {
    const { log } = window
    await sleep(this.#deps.clock, 0) // Let the previous response reach its socket first.
    try {
      const ranges = this.#isInMemory(log, query.from) ? [] : await this.#readRanges(log, query)
      for (const range of ranges) {
        window.ranges.push(range)
        window.unreadBytes += range.bytes.length - indexOfBatch(range.bytes, query.from)
      }
    } catch (cause) {
      // The reader encounters the error in its own read.
      if (cause instanceof Defect) throw cause
    }
    window.refill = undefined
    if (window.ranges.length === 0 || !this.#windows.includes(window)) this.#close(window)
  }

  #windowAt(log: LogState, position: Offset): ReadWindow | undefined {
    return this.#windows.find((window) => window.log === log && window.position === position)
  }

  /** A reader that follows another one closely needs no window, because it finds its batches in the cache. */
  #isInMemory(log: LogState, at: Offset): boolean {
    if (this.#cache.has(log, at)) return true
    return this.#windows.some(
      (window) =>
        window.log === log && window.ranges.some(({ first, next }) => first <= at && at < next),
    )
  }

  /** Frees the windows of readers that have stopped, and of deleted logs. */
  async #expire(signal: AbortSignal): Promise<void> {
    this.#isExpiring = true
    while (this.#windows.length > 0 && !signal.aborted) {
      await sleep(backgroundOf(this.#deps.clock), expiryMs.always, signal)
      this.#closeUnused(expiryMs.always)
    }
    this.#isExpiring = false
  }

  #closeUnused(ms: number): void {
    const nowMs = this.#deps.clock.nowMs()
    for (const window of this.#windows.filter(({ usedAtMs }) => nowMs - usedAtMs >= ms))
      this.#close(window)
  }

  #close(window: ReadWindow): void {
    const index = this.#windows.indexOf(window)
    if (index >= 0) this.#windows.splice(index, 1)
    for (const { bytes } of window.ranges.splice(0)) releaseSlice(bytes)
  }
}

function responseBytesOf({ bytesMax }: LogQuery): number {
  return Math.min(bytesMax, extentBytesMax)
}
