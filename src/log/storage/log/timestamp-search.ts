/**
 * Timestamp lookups in a log, for ListOffsets. The search uses only the maximum timestamp of each segment, extent and
 * batch header, and never decodes records. Segments and extents that cannot match are skipped without a read, and
 * batches that have no row yet are scanned.
 *
 * The log may be truncated, trimmed or compacted between two steps, so each step looks up the segments again by offset.
 */
import { type Offset } from '../../../base/id.ts'
import { timestampBoundOf } from '../../../base/timestamp.ts'
import { maxTimestampMs } from '../../../protocol/core/record/batch-header.ts'
import { type LogReader } from './log-reader.ts'
import { type LogState } from './log-state.ts'
import { type MaxTimestampQuery, type TimeQuery } from '../log-query.ts'
import { extentBytesMax } from './placement.ts'
import { batchesOf, maxOffset, minOffset } from './run.ts'
import { type SegmentTable } from '../table/segment-table.ts'

export interface TimestampSearchDeps {
  readonly reader: LogReader
  readonly table: SegmentTable
}

interface OffsetRange {
  readonly from: Offset
  readonly upTo: Offset
}

const rowsPerScan = 256

/** Finds the first batch that ends after `from` and whose maximum timestamp is at least `timestampMs`. */
export async function batchAtTime(
  deps: TimestampSearchDeps,
  log: LogState,
  { timestampMs, from, upTo }: TimeQuery,
): Promise<Uint8Array | undefined> {
  for (let at = from; ;) {
    const candidate = await findCandidateExtent(deps, log, {
      from: maxOffset(at, log.start),
      timestampMs,
    })
    at = maxOffset(candidate.first, log.start)
    if (at >= upTo || at >= log.end) return undefined
    const query = { from: at, upTo, bytesMax: candidate.bytes, verifiesBodies: true }
    const read = await deps.reader.read(log, query)
    for (const slice of read.slices) {
      const found = batchesOf(slice).find((batch) => maxTimestampMs(batch, 0) >= timestampMs)
      if (found !== undefined) return found
    }
    if (read.nextOffset <= at) return undefined
    at = read.nextOffset
  }
}

/**
 * Returns the highest batch header timestamp less than `below` among the batches before `upTo`, or -1 if there is none.
 */
export async function greatestTimestampMs(
  deps: TimestampSearchDeps,
  log: LogState,
  { upTo, below }: MaxTimestampQuery,
): Promise<number> {
  const end = minOffset(upTo, log.end)
  const inMemory = { from: maxOffset(log.tableEnd, log.start), upTo: end }
  let bestMs = await greatestOfBatches(deps, log, { range: inMemory, below, bestMs: -1 })
  for (let before = minOffset(end, inMemory.from); before > log.start;) {
    const least = bestMs
    const segment = log.table.segments.findLast(
      (each) => each.base < before && timestampBoundOf(each) > least,
    )
    if (segment === undefined || segment.next <= log.start) break
    const range = {
      from: maxOffset(segment.base, log.start),
      upTo: minOffset(segment.next, before),
    }
    const isInRange = segment.base >= log.start && segment.next <= before
    before = segment.base
    if (isInRange && timestampBoundOf(segment) < below) bestMs = segment.maxTimestampMs
    else bestMs = await greatestOfExtents(deps, log, { range, below, bestMs })
  }
  return bestMs
}

/**
 * Finds the first extent whose maximum timestamp is high enough, or else the end of the table. Returns that offset and
 * the number of bytes to read there.
 */
async function findCandidateExtent(
  { table }: TimestampSearchDeps,
  log: LogState,
  { from, timestampMs }: { readonly from: Offset; readonly timestampMs: number },
): Promise<{ readonly first: Offset; readonly bytes: number }> {
  for (let at = from; at < log.tableEnd;) {
    const searchFrom = at
    const segment = log.table.segments.find(
      (each) => each.next > searchFrom && timestampBoundOf(each) >= timestampMs,
    )
    if (segment === undefined) break
    at = maxOffset(at, segment.base)
    const extents = await table.extentsAt(log.logId, at, rowsPerScan)
    const found = extents.find((extent) => extent.maxTimestampMs >= timestampMs)
    if (found !== undefined && found.first < log.tableEnd)
      return { first: maxOffset(found.first, from), bytes: found.length }
    const last = extents.at(-1)
    // A row is missing. Reading this offset will report the corruption.
    if (last === undefined) return { first: at, bytes: 1 }
    at = last.next
  }
  return { first: maxOffset(from, log.tableEnd), bytes: extentBytesMax }
}

interface Search {
  readonly range: OffsetRange
  readonly below: number
  /** The highest timestamp found so far. */
  readonly bestMs: number
}

async function greatestOfExtents(
  deps: TimestampSearchDeps,
  log: LogState,
  { range, below, ...search }: Search,
): Promise<number> {
  let { bestMs } = search
  for (let at = range.from; at < range.upTo;) {
    const extents = await deps.table.extentsAt(log.logId, at, rowsPerScan)
    for (const { first, next, maxTimestampMs: headerMaxMs } of extents) {
      if (first >= range.upTo || headerMaxMs <= bestMs) continue
      const isInRange = first >= range.from && next <= range.upTo
      const part = { from: maxOffset(first, range.from), upTo: minOffset(next, range.upTo) }
      if (isInRange && headerMaxMs < below) bestMs = headerMaxMs
      else bestMs = await greatestOfBatches(deps, log, { range: part, below, bestMs })
    }
    const last = extents.at(-1)
    if (last === undefined)
      return greatestOfBatches(deps, log, { range: { ...range, from: at }, below, bestMs })
    at = last.next
  }
  return bestMs
}

async function greatestOfBatches(
  { reader }: TimestampSearchDeps,
  log: LogState,
  { range, below, ...search }: Search,
): Promise<number> {
  let { bestMs } = search
  for (let at = range.from; at < range.upTo;) {
    const { upTo } = range
    const read = await reader.read(log, {
      from: maxOffset(at, log.start),
      upTo,
      bytesMax: extentBytesMax,
    })
    for (const batch of read.slices.flatMap(batchesOf)) {
      const headerMaxMs = maxTimestampMs(batch, 0)
      if (headerMaxMs < below && headerMaxMs > bestMs) bestMs = headerMaxMs
    }
    if (read.nextOffset <= at) break
    at = read.nextOffset
  }
  return bestMs
}
