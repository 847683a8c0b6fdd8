/**
 * Reads extents that the operating system's page cache holds, in the turn in which they are requested. That saves the
 * trip through the thread pool, and the bytes reach their socket while the CPU still caches them.
 *
 * It only ever returns batches whose headers match their rows. Whatever it cannot read or verify is left to
 * `LogReader`'s disk read, which tells corruption from a race, and reports it.
 */
import { present } from '../../../base/assert.ts'
import { releaseSlice, trackBuffer } from '../../../base/buffer-refcount.ts'
import { type Offset } from '../../../base/id.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { type IncarnationDeps } from '../directory/incarnation-deps.ts'
import { type LogQuery, type LogRead } from '../log-query.ts'
import { type Extent, extentIndex } from '../table/extent.ts'
import { type LogState } from './log-state.ts'
import { extentBytesMax } from './placement.ts'
import { type ReadCache } from './read-cache.ts'
import { matchesRun } from './run.ts'

/** A read copies no further extent once it has this much. */
const readBytesMax = 4 * extentBytesMax
/** Reads wait for the next turn after this much, so that a scan cannot hold the event loop. */
const turnBytesMax = 16 * extentBytesMax
/** A large read that is this full does not copy an extent of which it could return only a part. */
const fullFraction = 3 / 4

type PageCacheDeps = Pick<IncarnationDeps, 'clock' | 'files'>

export class PageCacheReader {
  readonly #deps: PageCacheDeps
  readonly #cache: ReadCache
  #bytesSinceYield = 0

  /** `cache` keeps the part of a copy that its read did not return. */
  constructor(deps: PageCacheDeps, cache: ReadCache) {
    this.#deps = deps
    this.#cache = cache
  }

  get mustYield(): boolean {
    return this.#bytesSinceYield >= turnBytesMax
  }

  async yield(): Promise<void> {
    await sleep(this.#deps.clock, 0)
    this.#bytesSinceYield = 0
  }

  /** Whether an extent is probably cached. Only its middle is tested, because its neighbours share its outer pages. */
  has({ fileId, position, length }: Extent): boolean {
    const middle = { position: position + (length >> 1), length: 1 }
    return this.#deps.files.readCached(fileId, [middle]) !== undefined
  }

  /**
   * Returns the batches that end at or before `end`, or undefined if the disk must be read. `extents` start with the
   * one that contains `query.from`, and must belong to the log's current layout.
   */
  read(
    log: LogState,
    query: LogQuery,
    extents: readonly Extent[],
    end: Offset,
  ): LogRead | undefined {
    if (query.from < log.start) return undefined
    const slices: Uint8Array[] = []
    const read = { slices, nextOffset: query.from, bytes: 0 }
    let hasCopied = false
    while (read.nextOffset < end && !log.isCorruptAt(read.nextOffset)) {
      if (!this.#cache.has(log, read.nextOffset)) {
        const selected = nextExtents(log, query, extents, read)
        if (selected.length === 0) break
        if (this.#copy(log, selected)) hasCopied = true
        else if (hasCopied) break
        else {
          // The rest of an earlier read would be a short response, and would not start the prefetcher.
          slices.forEach(releaseSlice)
          return undefined
        }
      }
      const bytesMax = query.bytesMax - read.bytes
      const limit = { upTo: end, bytesMax, atLeastOne: read.bytes === 0 }
      const part = this.#cache.slice(log, read.nextOffset, limit)
      if (part === undefined) break
      slices.push(part.slice)
      read.nextOffset = part.next
      read.bytes += part.slice.length
    }
    return read.bytes === 0 ? undefined : read
  }

  /** Copies consecutive extents of one file to the read cache. Returns false unless all are cached and intact. */
  #copy(log: LogState, extents: readonly Extent[]): boolean {
    const first = present(extents[0], 'an extent to copy')
    const last = extents.at(-1) ?? first
    const bytes = this.#deps.files.readCached(first.fileId, extents)
    if (bytes === undefined) return false
    this.#bytesSinceYield += bytes.length
    trackBuffer(bytes.buffer, [bytes])
    let at = 0
    const isIntact = extents.every((extent) =>
      matchesRun(bytes.subarray(at, (at += extent.length)), extent, false),
    )
    if (!isIntact) releaseSlice(bytes)
    else this.#cache.put(log, { first: first.first, next: last.next, bytes, isTransient: true })
    return isIntact
  }
}

/** Selects the consecutive extents of one file with which a read continues. */
function nextExtents(
  log: LogState,
  { from, bytesMax, upTo = log.end, readsAhead }: LogQuery,
  extents: readonly Extent[],
  read: LogRead,
): readonly Extent[] {
  // Rows beyond this offset await truncation, and other records will reuse their offsets.
  const limit = from < log.tableEnd ? log.tableEnd : log.placedEnd
  const fullBytes = fullFraction * Math.max(bytesMax, extentBytesMax)
  const selected: Extent[] = []
  let { bytes } = read
  for (
    let index = extentIndex(extents, read.nextOffset), extent;
    (extent = extents[index]);
    index++
  ) {
    const { first, next, length, fileId } = extent
    const last = selected.at(-1)
    if (last !== undefined && (last.fileId !== fileId || last.next !== first)) break
    // An extent with a single batch can be far larger than the others.
    if (first >= upTo || next > limit || length > extentBytesMax || log.isCorruptAt(first)) break
    const isFull = bytes >= readBytesMax || (bytes >= fullBytes && bytes + length > bytesMax)
    if (isFull || (bytes > 0 && bytes >= bytesMax)) break
    if (readsAhead === true && log.tail.find(first) !== undefined) break
    selected.push(extent)
    bytes += length
  }
  return selected
}
