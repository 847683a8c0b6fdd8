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
import { sleep } from '../../runtime/sleep.ts'
import { type IncarnationDeps } from '../directory/incarnation-deps.ts'
import { type LogQuery, type LogRead } from '../log-query.ts'
import { type LogState } from './log-state.ts'
import { extentBytesMax } from './placement.ts'
import { type ReadRange } from './read-cache.ts'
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
/** A refill limits its window to an equal share of this memory, plus the extents at its two ends. */
const totalBytesMax = 16 * extentBytesMax
const windowBytesMax = 6 * extentBytesMax
/** A window that is unused for this long is closed when another one needs its slot or its memory. */
const expiryMs = 2000

export class Prefetcher {
  readonly #deps: Pick<IncarnationDeps, 'clock' | 'lifecycle'>
  readonly #readRanges: RangeReader
  readonly #windows: ReadWindow[] = []

  constructor(deps: Pick<IncarnationDeps, 'clock' | 'lifecycle'>, readRanges: RangeReader) {
    this.#deps = deps
    this.#readRanges = readRanges
  }

  /** Opens a window for a reader that will continue with `query`, if a slot is available. */
  open(log: LogState, query: LogQuery): void {
    const usedAtMs = this.#deps.clock.nowMs()
    if (this.#windows.length === windowCountMax) this.#closeExpired(usedAtMs)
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
      usedAtMs,
    }
    this.#windows.push(window)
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
    const window = this.#windows.find((one) => one.log === log && one.position === query.from)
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
    const read = isCurrent ? takeBatches(window, query.bytesMax, upTo) : undefined
    if (read === undefined) {
      this.#close(window)
      return undefined
    }
    window.usedAtMs = this.#deps.clock.nowMs()
    const isLow = window.unreadBytes < Math.max(responseBytesOf(query), window.targetBytes / 3)
    if (isLow && window.refill === undefined) this.#refill(window, query)
    return read
  }

  /** Doubles the window with each refill, so that a reader that soon stops or seeks wastes little. */
  #refill(window: ReadWindow, query: LogQuery): void {
    const { clock, lifecycle } = this.#deps
    const grownBytes = Math.max(responseBytesOf(query), 2 * window.targetBytes)
    const wantedBytes = Math.min(grownBytes, windowBytesMax)
    if (wantedBytes * this.#windows.length > totalBytesMax) this.#closeExpired(clock.nowMs())
    window.targetBytes = Math.min(wantedBytes, totalBytesMax / this.#windows.length)
    const from = window.ranges.at(-1)?.next ?? window.position
    const bytesMax = window.targetBytes - window.unreadBytes
    if (bytesMax <= 0) return
    lifecycle.spawn('read-ahead', async () => {
      window.refill = this.#load(window, { ...query, from, bytesMax })
      await window.refill
    })
  }

  async #load(window: ReadWindow, query: LogQuery): Promise<void> {
    await sleep(this.#deps.clock, 0) // Let the previous response reach its socket first.
    try {
      for (const range of await this.#readRanges(window.log, query)) {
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

  #closeExpired(nowMs: number): void {
    const expired = this.#windows.filter(({ usedAtMs }) => nowMs - usedAtMs >= expiryMs)
    for (const window of expired) this.#close(window)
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

/** Removes the batches within the limits from the start of a window. Returns undefined if there are none. */
function takeBatches(window: ReadWindow, bytesMax: number, upTo: Offset): LogRead | undefined {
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
    releaseSlice(range.bytes)
  }
  return bytes === 0 ? undefined : { slices, nextOffset: window.position, bytes }
}
