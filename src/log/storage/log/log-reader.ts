/**
 * Reads a log's batches from the in-memory tail or from disk. A disk read finds the extents with one table seek
 * (extents without a row yet are known in memory). Unless the page cache has them, it then issues one file read per
 * contiguous span.
 *
 * Batch headers are checked against the CRC in the extent's row, and bodies against their batch CRC if `verifiesBodies`
 * is set. If a check or the read fails although the log did not change meanwhile, the data is corrupt. The range is
 * then quarantined before the caller gets the error, so the log can always report it.
 */
import { retainSlice } from '../../../base/buffer-refcount.ts'
import { type Offset } from '../../../base/id.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { ReadScheduler } from '../files/read-scheduler.ts'
import { type Extent, extentIndex } from '../table/extent.ts'
import { quarantine } from '../maintenance/quarantine.ts'
import { type CorruptRange, type LogState, logName } from './log-state.ts'
import { type LogQuery, type LogRead } from '../log-query.ts'
import { extentBytesMax } from './placement.ts'
import { PageCacheReader } from './page-cache-reader.ts'
import { Prefetcher } from './prefetcher.ts'
import { ReadCache, type ReadRange } from './read-cache.ts'
import {
  type BatchSlice,
  sliceRun,
  maxOffset,
  matchesRun,
  minOffset,
  bodiesAreValid,
} from './run.ts'
import { type TableDeps } from '../table/segment-table.ts'

/** Enough for several 1 MiB responses, even if the extents are small. */
const extentsPerSeek = 64

/** A read that loses this many races with a move fails without a quarantine. */
const readAttemptsMax = 10

/** About 3 MB. A consumer may read hundreds of logs in turn. */
const cachedExtentsMax = 16_384

/** The result of `LogReader.check`. */
export interface CheckedRange {
  readonly extentCount: number
  readonly bytes: number
  /** The offset at which to continue. */
  readonly next: Offset
  readonly isCorrupt: boolean
}

interface DiskRead extends LogRead {
  /** Set if the page cache had the batches. The read is then complete, and the next needs no prefetching. */
  readonly isCopied?: true
}

export class LogReader {
  readonly #deps: TableDeps
  readonly #readCache = new ReadCache()
  readonly #extentCache = new ExtentCache()
  readonly #reads: ReadScheduler
  readonly #pageCache: PageCacheReader
  readonly #prefetcher: Prefetcher

  constructor(deps: TableDeps) {
    this.#deps = deps
    this.#reads = new ReadScheduler(deps.files)
    this.#pageCache = new PageCacheReader(deps, this.#readCache)
    this.#prefetcher = new Prefetcher(deps, this.#readCache, this.#readRanges.bind(this))
  }

  /** Returns synchronously if the batches are in memory or in the page cache, and otherwise reads them from disk. */
  read(log: LogState, query: LogQuery): LogRead | Promise<LogRead> {
    const upTo = readLimitOf(log, query)
    if (query.from >= upTo) {
      assertInRange(log, query.from)
      return emptyRead(query.from)
    }
    const fromMemory = log.tail.read(query, upTo)
    if (fromMemory !== undefined) return fromMemory
    if (query.isMemoryOnly === true) return emptyRead(query.from)
    if (query.verifiesBodies === true) return this.#fromDisk(log, query)
    const prefetched = this.#prefetcher.read(log, query, upTo)
    if (!(prefetched instanceof Promise)) return prefetched ?? this.#readStored(log, query)
    return prefetched.then(async (read) => read ?? this.#readAndPrefetch(log, query))
  }

  #readStored(log: LogState, query: LogQuery): LogRead | Promise<LogRead> {
    if (this.#pageCache.mustYield)
      return this.#pageCache.yield().then(async () => this.read(log, query))
    const extents = this.#knownExtents(log, query)
    return (extents && this.#copy(log, query, extents)) ?? this.#readAndPrefetch(log, query)
  }

  /** `extents` must belong to the log's current layout. */
  #copy(log: LogState, query: LogQuery, extents: readonly Extent[]): LogRead | undefined {
    const read = this.#pageCache.read(log, query, extents, diskEndOf(log, query))
    return read && withTail(log, query, read)
  }

  /** Like `#fromDisk`, but also starts prefetching for a lagging reader that sets `readsAhead`. */
  async #readAndPrefetch(log: LogState, query: LogQuery): Promise<LogRead> {
    const read = await this.#fromDisk(log, query)
    if (read.isCopied === true) return read
    const isBehind = read.nextOffset < diskEndOf(log, query)
    const isWithinLimit = read.bytes > 0 && read.bytes <= query.bytesMax
    if (query.readsAhead === true && isBehind && isWithinLimit)
      this.#prefetcher.open(log, { ...query, from: read.nextOffset })
    return read
  }

  /** Reads about `bytesMax` for the prefetcher. It stops before a span that fails, and before data that is cached. */
  async #readRanges(log: LogState, query: LogQuery): Promise<readonly ReadRange[]> {
    const { layout } = log
    const end = diskEndOf(log, query)
    if (query.from >= end || log.isCorruptAt(query.from)) return []
    // An extent with a single batch can be far larger than a window.
    const extents = (await this.#extentsFor(log, query)).filter(
      ({ first, next, length }) =>
        next <= end && length <= extentBytesMax && log.tail.find(first) === undefined,
    )
    if (extents[0] !== undefined && this.#pageCache.has(extents[0])) return []
    const spans = contiguousSpans(log, extents, query, Infinity)
    const reads = await this.#readSpans(log, spans, { layout, verifiesBodies: false })
    const ranges: ReadRange[] = []
    for (const [index, bytes] of reads.entries()) {
      const range = rangeOf(spans[index], bytes)
      if (range === undefined) break
      ranges.push(range)
    }
    return ranges
  }

  /** Performs one disk read, then fills the result up to `bytesMax` from the read cache and the tail. */
  async #fromDisk(log: LogState, query: LogQuery): Promise<DiskRead> {
    const { layout } = log
    const read = await this.#readOnce(log, query)
    if (read.isCopied === true) return read
    const slices = [...read.slices]
    let { nextOffset, bytes } = read
    while (bytes < query.bytesMax && query.verifiesBodies !== true) {
      const bound = { upTo: diskEndOf(log, query), bytesMax: query.bytesMax - bytes }
      const more = this.#readCache.slice(log, nextOffset, { ...bound, atLeastOne: false })
      if (more === undefined) break
      slices.push(more.slice)
      nextOffset = more.next
      bytes += more.slice.length
    }
    const all = { slices, nextOffset, bytes }
    return layout === log.layout ? withTail(log, query, all) : all
  }

  async #readOnce(log: LogState, query: LogQuery): Promise<DiskRead> {
    for (let attempt = 1; ; attempt++) {
      const { layout, tableEnd } = log
      assertInRange(log, query.from)
      const upTo = readLimitOf(log, query)
      const fromMemory = query.from >= upTo ? emptyRead(query.from) : log.tail.read(query, upTo)
      if (fromMemory !== undefined) return fromMemory
      const limit = query.from < log.tableEnd ? log.tableEnd : log.placedEnd
      const end = diskEndOf(log, query)
      if (log.isCorruptAt(query.from)) throw corruptionFault(log, query.from)
      const { from, verifiesBodies = false } = query
      const bound = { upTo: end, bytesMax: query.bytesMax, atLeastOne: true }
      const cached = verifiesBodies ? undefined : this.#readCache.slice(log, from, bound)
      if (cached !== undefined) return readOf(cached)
      // For a sequential reader, read a full 1 MiB however small its requests are. The next ones then hit the cache.
      const bytesMax = this.#readCache.hasRangeEndingAt(log, from) ? extentBytesMax : query.bytesMax
      const extents = await this.#extentsFor(log, { from, bytesMax })
      const mayCopy = !verifiesBodies && layout === log.layout && tableEnd === log.tableEnd
      const copied = mayCopy ? this.#copy(log, query, extents) : undefined
      if (copied !== undefined) return { ...copied, isCopied: true }
      const spans = contiguousSpans(log, extents, { from, bytesMax })
      const [bytes, ...following] = await this.#readSpans(log, spans, { layout, verifiesBodies })
      // Retention advanced the start past `from` during the read. Return the bytes, unless erasure has reached them.
      const isStale = from < log.start
      if (isStale && bytes !== undefined && bodiesAreValid(bytes))
        return sliceRead(bytes, query, end)
      if (layout !== log.layout || isStale) continue
      if (bytes !== undefined) {
        const read = sliceRead(bytes, query, end)
        for (const [index, span] of [bytes, ...following].entries())
          this.#cacheRange(log, rangeOf(spans[index], span), limit)
        return read
      }
      // The table may have changed since these extents were looked up.
      this.#extentCache.invalidate(log)
      const missing = from < tableEnd ? await this.#missingRange(log, from) : undefined
      if (layout !== log.layout || from < log.start) continue
      if (missing === undefined) {
        if (attempt < readAttemptsMax) continue
        throw new StorageFault(
          'closed',
          `offset ${from} of ${logName(log)} kept moving during the read`,
        )
      }
      await quarantine(this.#deps, log, { range: missing })
      if (layout !== log.layout) continue
      throw new StorageFault('corrupt', `no row for offset ${query.from} of ${logName(log)}`)
    }
  }

  /** Reads an entire extent and verifies it against its row. */
  async bytesOfExtent(log: LogState, extent: Extent, verifiesBodies: boolean): Promise<Uint8Array> {
    if (log.isCorruptAt(extent.first)) throw corruptionFault(log, extent.first)
    const options = { layout: log.layout, verifiesBodies }
    const bytes = await this.#readSpan(log, [extent], options)
    if (bytes === undefined)
      throw new StorageFault('closed', `${logName(log)} was truncated during the read`)
    return bytes
  }

  /** Reads and fully verifies the data on disk at `from`, for the scrubber. Returns undefined if there is none. */
  async check(log: LogState, from: Offset, bytesMax: number): Promise<CheckedRange | undefined> {
    const { layout } = log
    const at = maxOffset(from, log.start)
    if (at >= log.tableEnd) return undefined
    const known = log.damaged.find(({ first, next }) => first <= at && at < next)
    if (known !== undefined) return checked([], known.next, true)
    const found = await this.#extentsAt(log, at, extentsPerSeek)
    const [extents = []] = contiguousSpans(log, found, { from: at, bytesMax })
    const last = extents.at(-1)
    try {
      if (last === undefined) {
        const range = await this.#missingRange(log, at)
        if (range !== undefined && layout === log.layout && at >= log.start)
          await quarantine(this.#deps, log, { range })
        return checked([], at, false)
      }
      await this.#readSpan(log, extents, { layout, verifiesBodies: true })
      return layout === log.layout ? checked(extents, last.next, false) : checked([], at, false)
    } catch (cause) {
      if (!(cause instanceof StorageFault) || cause.code !== 'corrupt') throw cause
      return checked([], at, false) // The next call restarts here, and stops at the range that is now quarantined.
    }
  }

  /**
   * Returns the range from an offset below the table's end up to the next valid row. Returns undefined if the offset has a
   * row, so that an empty lookup was a race with a move of its extent.
   */
  async #missingRange(log: LogState, from: Offset): Promise<CorruptRange | undefined> {
    const { tableEnd } = log
    const row = await this.#deps.table.nextValidExtent(log.logId, from)
    if (row !== undefined && row.first <= from) return undefined
    return { first: from, next: row?.first ?? tableEnd }
  }

  /**
   * Caches a range for later reads unless it extends beyond `limit`. Rows beyond it await truncation, and other records
   * will reuse their offsets.
   */
  #cacheRange(log: LogState, range: ReadRange | undefined, limit: Offset): void {
    if (range !== undefined && range.next <= limit) this.#readCache.put(log, range)
  }

  /**
   * Reads all spans concurrently. Only a failure of the first span rejects. The others are read ahead, and yield
   * undefined on failure.
   */
  async #readSpans(
    log: LogState,
    [first = [], ...following]: readonly (readonly Extent[])[],
    options: { readonly layout: number; readonly verifiesBodies: boolean },
  ): Promise<readonly (Uint8Array | undefined)[]> {
    const others = following.map(async (extents) =>
      this.#readSpan(log, extents, options).catch(() => undefined),
    )
    return Promise.all([this.#readSpan(log, first, options), ...others])
  }

  /**
   * Reads contiguous extents and verifies them against their rows. Returns undefined if that fails because the log
   * changed.
   */
  async #readSpan(
    log: LogState,
    extents: readonly Extent[],
    options: { readonly layout: number; readonly verifiesBodies: boolean },
  ): Promise<Uint8Array | undefined> {
    const { layout, verifiesBodies } = options
    const [first] = extents
    const last = extents.at(-1)
    if (first === undefined || last === undefined) return undefined
    const length = last.position + last.length - first.position
    try {
      const bytes = await this.#reads.read(first.fileId, first.position, length)
      const corrupt = extents.find((extent) => {
        const at = extent.position - first.position
        return !matchesRun(bytes.subarray(at, at + extent.length), extent, verifiesBodies)
      })
      if (corrupt === undefined) return bytes
      await this.#quarantineExtent(log, {
        extent: corrupt,
        layout,
        reason: 'do not match what was written',
      })
      return undefined
    } catch (cause) {
      if (layout !== log.layout) return undefined
      const extent = isUnreadable(cause) ? await this.#firstUnreadable(extents) : undefined
      if (extent === undefined && layout === log.layout) throw cause
      return (
        extent && this.#quarantineExtent(log, { extent, layout, reason: 'cannot be read', cause })
      )
    }
  }

  /**
   * Quarantines an extent and rejects. Returns undefined instead if the log was truncated or the extent was moved or
   * deleted, even if that happened before the read began.
   */
  async #quarantineExtent(
    log: LogState,
    lost: {
      readonly extent: Extent
      readonly layout: number
      readonly reason: string
      readonly cause?: unknown
    },
  ): Promise<undefined> {
    const { extent, layout, reason, cause } = lost
    const { first, next, fileId, position } = extent
    const [now] = await this.#extentsAt(log, first, 1)
    const isSame = now?.fileId === fileId && now.position === position
    if (!isSame || next <= log.start || layout !== log.layout) return undefined
    await quarantine(this.#deps, log, { range: extent, extent, cause })
    if (layout !== log.layout) return undefined
    const where = `offsets ${first} to ${next - 1} of ${logName(log)}`
    throw new StorageFault('corrupt', `${where} ${reason}`, { cause })
  }

  /**
   * Returns the extents starting at `from`: from the cache if it has enough, otherwise from one table seek. Even a limit
   * of 0 bytes needs one extent, or the caller would find nothing to read.
   */
  async #extentsFor(log: LogState, query: LogQuery): Promise<readonly Extent[]> {
    const known = this.#knownExtents(log, query)
    if (known !== undefined) return known
    const { layout, tableEnd } = log
    const extents = await this.#extentsAt(log, query.from, extentsPerSeek)
    // Do not cache rows beyond that end. They await truncation, and other records will reuse their offsets.
    const stable = extents.filter(({ next }) => next <= tableEnd)
    if (stable.length > 0) this.#extentCache.put(log, { layout, extents: stable })
    return extents
  }

  /** Returns undefined if the query needs a table seek. */
  #knownExtents(log: LogState, { from, bytesMax }: LogQuery): readonly Extent[] | undefined {
    if (from >= log.tableEnd) return log.placedFrom(from, extentsPerSeek)
    const known = this.#extentCache.find(log, from)
    const isAll = known.at(-1)?.next === log.tableEnd
    const isEnough = isAll || lengthOf(known) >= Math.max(1, Math.min(bytesMax, extentBytesMax))
    return isEnough ? known : undefined
  }

  /** Looks up extents, omitting rows that await truncation, because their bytes may be corrupt. */
  async #extentsAt(log: LogState, from: Offset, countMax: number): Promise<readonly Extent[]> {
    if (from >= log.tableEnd) return log.placedFrom(from, countMax)
    const extents = await this.#deps.table.extentsAt(log.logId, from, countMax)
    // A corrupt row ends a scan, and may hide a valid row of the same offset.
    const hidden =
      extents.length > 0 ? undefined : await this.#deps.table.nextValidExtent(log.logId, from)
    const found = hidden !== undefined && hidden.first <= from ? [hidden] : extents
    return found.filter(({ first }) => first < log.tableEnd)
  }

  /** After a failed read, retries each extent alone and returns the first that fails again. */
  async #firstUnreadable(extents: readonly Extent[]): Promise<Extent | undefined> {
    for (const extent of extents)
      try {
        await this.#reads.read(extent.fileId, extent.position, extent.length)
      } catch (cause) {
        if (isUnreadable(cause)) return extent
        throw cause
      }
    return undefined
  }
}

/**
 * Groups the extents starting at `from` into physically contiguous spans of up to `extentBytesMax`, until they reach the
 * query's size. Only the first extent may exceed `totalBytesMax`.
 */
function contiguousSpans(
  log: LogState,
  found: readonly Extent[],
  { from, bytesMax }: LogQuery,
  totalBytesMax = extentBytesMax,
): readonly (readonly Extent[])[] {
  const [first] = found
  if (first === undefined || first.first > from) return []
  const spans: Extent[][] = []
  let bytes = 0
  let last: Extent | undefined
  for (const extent of found) {
    const isEnough = bytes >= bytesMax || bytes + extent.length > totalBytesMax
    if (last !== undefined && (isEnough || last.next !== extent.first)) break
    if (last !== undefined && log.isCorruptAt(extent.first)) break
    const isNeighbour =
      last?.fileId === extent.fileId && last.position + last.length === extent.position
    const span = spans.at(-1) ?? []
    if (isNeighbour && lengthOf(span) + extent.length <= extentBytesMax) span.push(extent)
    else spans.push([extent])
    bytes += extent.length
    last = extent
  }
  return spans
}

function rangeOf(
  span: readonly Extent[] | undefined,
  bytes: Uint8Array | undefined,
): ReadRange | undefined {
  const first = span?.[0]
  const last = span?.at(-1)
  return bytes && first && last && { first: first.first, next: last.next, bytes }
}

/** True if the fault means that a segment file, or part of it, is missing or unreadable. */
export function isUnreadable(cause: unknown): boolean {
  return cause instanceof StorageFault && (cause.code === 'io' || cause.code === 'not-found')
}

function corruptionFault(log: LogState, from: Offset): StorageFault {
  return new StorageFault('corrupt', `offset ${from} of ${logName(log)} is corrupt on disk`)
}

function checked(extents: readonly Extent[], next: Offset, isCorrupt: boolean): CheckedRange {
  return { extentCount: extents.length, bytes: lengthOf(extents), next, isCorrupt }
}

function lengthOf(extents: readonly Extent[]): number {
  return extents.reduce((sum, { length }) => sum + length, 0)
}

function sliceRead(bytes: Uint8Array, { from, bytesMax }: LogQuery, upTo: Offset): LogRead {
  const found = sliceRun(bytes, from, { upTo, bytesMax, atLeastOne: true })
  if (found === undefined) return emptyRead(from)
  retainSlice(found.slice)
  return readOf(found)
}

/** Continues a consumer's read in the tail, if that has the following batches. */
function withTail(log: LogState, query: LogQuery, read: LogRead): LogRead {
  const { slices, nextOffset, bytes } = read
  if (bytes === 0 || query.readsAhead !== true) return read
  const rest = { from: nextOffset, bytesMax: query.bytesMax - bytes }
  const newest = log.tail.read(rest, readLimitOf(log, query), false)
  if (newest === undefined) return read
  return { ...newest, slices: slices.concat(newest.slices), bytes: bytes + newest.bytes }
}

function readOf({ slice, next }: BatchSlice): LogRead {
  return { slices: [slice], nextOffset: next, bytes: slice.length }
}

function emptyRead(from: Offset): LogRead {
  return { slices: [], nextOffset: from, bytes: 0 }
}

/** Returns the offset at which disk reads stop. Table rows beyond it await truncation. */
function diskEndOf(log: LogState, query: LogQuery): Offset {
  return minOffset(
    readLimitOf(log, query),
    query.from < log.tableEnd ? log.tableEnd : log.placedEnd,
  )
}

function readLimitOf(log: LogState, { upTo }: LogQuery): Offset {
  return upTo === undefined ? log.end : minOffset(upTo, log.end)
}

function assertInRange(log: LogState, from: Offset): void {
  if (from >= log.start && from <= log.end) return
  const range = `${log.start} to ${log.end}`
  throw new StorageFault('not-found', `offset ${from} is not in ${range} of ${logName(log)}`)
}

interface CachedExtents {
  readonly layout: number
  readonly extents: readonly Extent[]
}

/**
 * Caches the result of the last extent lookup for each log. One table seek returns more extents than a response needs,
 * so a sequential reader can serve its next few reads without another seek.
 */
class ExtentCache {
  /** By log ID, and ordered by lookup time, oldest first. */
  readonly #byLog = new Map<number, CachedExtents>()
  #extentCount = 0

  /**
   * Returns the cached extents, starting with the one that contains `from`. Returns none if the log's layout has
   * changed.
   */
  find(log: LogState, from: Offset): readonly Extent[] {
    const cached = this.#byLog.get(log.logId)
    if (cached?.layout !== log.layout) return []
    const index = extentIndex(cached.extents, from)
    return index < 0 ? [] : cached.extents.slice(index)
  }

  /** Caches extents together with the layout version at which they were looked up. */
  put(log: LogState, cached: CachedExtents): void {
    this.invalidate(log)
    this.#byLog.set(log.logId, cached)
    this.#extentCount += cached.extents.length
    for (const logId of this.#byLog.keys()) {
      if (this.#extentCount <= cachedExtentsMax) return
      this.invalidate({ logId })
    }
  }

  /** Forces the next read of the log to query the table. */
  invalidate({ logId }: Pick<LogState, 'logId'>): void {
    this.#extentCount -= this.#byLog.get(logId)?.extents.length ?? 0
    this.#byLog.delete(logId)
  }
}
