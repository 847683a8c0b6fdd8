/**
 * Loads the segment table during recovery: each log's row, tail and segments, and the extents that its last segment row
 * does not yet summarize. Up to two flipped bits of a row are corrected. The offsets of lost extent rows stay in the log
 * for a repair, if their leader epoch is certain. Otherwise the log is truncated at its first gap and reported. The extents
 * after the gap are then quarantined, and their bytes are kept.
 */
import { equalBytes, compareBytes } from '../../../base/bytes.ts'
import { offset, type Offset } from '../../../base/id.ts'
import { type OffsetRange } from '../../partitions/core/repair/range-parts.ts'
import { StorageFault } from '../../../ports/fault.ts'
import {
  type KeyValueEntry,
  type KeyValueOperation,
  type KeyValueStore,
  type KeyRange,
} from '../../../ports/key-value-store.ts'
import {
  correctedExtent,
  decodeExtent,
  type Extent,
  extentRow,
  quarantineRow,
} from '../table/extent.ts'
import {
  batchNumberOf,
  extentKey,
  extentsFrom,
  idKey,
  idOf,
  fileIdOf,
  lastOffsetOf,
  rangeOfKind,
  rangeOfLog,
  type RowKind,
} from '../table/keys.ts'
import { addToSegment, LogTable, put, remove } from '../table/log-table.ts'
import { type ProducersSnapshot } from '../log-query.ts'
import {
  decodeBatchRow,
  decodeProducersRow,
  decodeLogRow,
  decodeSegmentRow,
  decodeTailRow,
  decodeSharedRow,
  emptySegment,
  isObsoleteFileRow,
  missingLogsRow,
  segmentRow,
  sharedRow,
  type LogRow,
  type SegmentRow,
  type SharedUsage,
  type TableSegment,
  type TailRow,
  correctRow,
} from '../table/rows.ts'
import { allRows, forEachRow } from '../table/scan-rows.ts'
import { type RecoveredTable } from '../table/segment-table.ts'
import { segmentHeaderBytes } from '../files/segment-files.ts'
import { unreadableRun } from '../log/run.ts'
import { SharedTally } from '../files/shared-tally.ts'

/** Small, because the rest of a page is wasted if the next range is far away. */
const pageRowCount = 128

/** One log, as loaded from the table. */
export interface TableLog {
  readonly row: LogRow
  readonly table: LogTable
  readonly producers: readonly ProducersSnapshot[]
  /** True if rows were corrupt or missing. The log then ends at its first gap. */
  readonly isDamaged: boolean
  /** Extents whose bytes are known to be corrupt. Their offsets remain part of the log. */
  readonly quarantined: readonly Extent[]
  /** Offsets of the log whose rows were lost. */
  readonly lostRanges?: readonly OffsetRange[]
}

/** The contents of the table. */
export interface TableImage extends RecoveredTable {
  readonly logs: readonly TableLog[]
  /** True if LevelDB lost a table batch, which makes every log unclean. */
  readonly hasGap: boolean
  /**
   * True if this or an earlier recovery found that entire logs may be missing, and the controller has not yet recorded
   * it.
   */
  readonly mayMissLogs: boolean
  /** True if rows were missing or are discarded now. Bytes without a row may then be acknowledged records. */
  readonly hasLostRows: boolean
  readonly correctedRowCount: number
  /** The live and written bytes of each shared file, by file ID. */
  readonly sharedFiles: ReadonlyMap<number, SharedUsage>
  /** The IDs of all logs that have a row, and of their segments. This includes dropped logs. */
  readonly usedIds: { readonly log: readonly number[]; readonly file: readonly number[] }
  /** The operations that repair the table, including quarantining the discarded extents. */
  readonly repairs: readonly KeyValueOperation[]
}

interface TableLocation {
  readonly path: string
  /** The table batch number recorded in the commit mark. */
  readonly lastNumberMin: number
  /** Other replicas can repair a range of these logs. */
  readonly repairsRanges?: boolean
}

type RowDecoder = <T>(
  entry: KeyValueEntry,
  decode: (entry: KeyValueEntry) => T | undefined,
) => T | undefined

/** Loads the entire table. */
export async function readTable(store: KeyValueStore, where: TableLocation): Promise<TableImage> {
  const corrections = new Map<string, KeyValueOperation>()
  const decodeRow = correctingDecoder(corrections)
  const rows = await readLogRows(store, where.path, decodeRow)
  const tails = await byLog(store, 'tail', (entry) => decodeRow(entry, decodeTailRow))
  const segments = await byLog(store, 'segment', (entry) => decodeRow(entry, decodeSegmentRow))
  // If a log has no valid snapshot, its producer state is rebuilt from its batches.
  const producers = await byLog(store, 'producers', decodeProducersRow)
  const quarantine = await byLog(store, 'quarantine', (entry) => entry)
  const known = new Set(rows.map(({ logId }) => logId))
  const lost = [...tails.keys()].filter((logId) => !known.has(logId))
  const numberRows = await allRows(store, rangeOfKind('batch'))
  const numbers = checkBatchNumbers(numberRows, where.lastNumberMin)
  const hasGap = numbers.hasGap || lost.length > 0
  const wasHoled = (await allRows(store, rangeOfKind('missing'))).length > 0
  const obsolete = (await allRows(store, rangeOfKind('obsolete'))).filter(isObsoleteFileRow)
  const { files: sharedFiles, isRecounted } = await readShared(store, hasGap)
  const live = rows.filter((row) => row.droppedBy === undefined)
  const discarded = new SharedTally()
  const extents = new RangeReader(store, rangeOfKind('extent'))
  const read: LoadedLog[] = []
  for (const row of live) {
    const loaded = await readLog(store, row, {
      discarded,
      extents,
      decodeRow,
      // A lost batch may have held a truncation, so the rows before a gap could be of another history.
      keepsGaps: where.repairsRanges === true && row.role !== 'future' && !hasGap,
      tail: tails.get(row.logId)?.[0],
      hasTail: tails.has(row.logId),
      segments: segments.get(row.logId) ?? [],
      quarantine: quarantine.get(row.logId) ?? [],
    })
    read.push(loaded)
  }
  return {
    logs: read.map(({ log }) => {
      const found = producers.get(log.row.logId) ?? []
      return { ...log, producers: found.filter((each) => each !== undefined) }
    }),
    dropped: rows.filter((row) => row.droppedBy !== undefined),
    ...numbers,
    hasGap,
    mayMissLogs: hasGap || wasHoled,
    hasLostRows:
      hasGap || wasHoled || read.some(({ log }) => log.isDamaged || log.lostRanges !== undefined),
    correctedRowCount: corrections.size,
    obsolete: obsolete.map(({ key }) => idOf(key)),
    sharedFiles,
    usedIds: {
      log: [...known, ...lost],
      file: [...segments.values()].flat().flatMap((row) => row?.segment.fileId ?? []),
    },
    repairs: [
      ...corrections.values(),
      ...(hasGap ? [put(missingLogsRow())] : []),
      ...(numbers.hasGap ? numberRows.map(remove) : []),
      ...lost.map((logId) => remove({ key: idKey('tail', logId) })),
      ...read.flatMap(({ repairs }) => repairs),
      ...subtractDiscarded(discarded, sharedFiles),
      ...(isRecounted
        ? Array.from(sharedFiles, ([fileId, use]) => put(sharedRow(fileId, use)))
        : []),
    ],
  }
}

async function readLogRows(
  store: KeyValueStore,
  path: string,
  decodeRow: RowDecoder,
): Promise<readonly LogRow[]> {
  const rows: LogRow[] = []
  await forEachRow(store, rangeOfKind('log'), (entry) => {
    const row = decodeRow(entry, decodeLogRow)
    if (row === undefined)
      throw new StorageFault('corrupt', `the row of log ${idOf(entry.key)} in ${path}`)
    rows.push(row)
  })
  return rows
}

/** Adds each corrected row to `corrections`, by its key. */
function correctingDecoder(corrections: Map<string, KeyValueOperation>): RowDecoder {
  return (entry, decode) => {
    const intact = decode(entry)
    const corrected = intact === undefined ? correctRow(entry) : undefined
    const row = corrected && decode(corrected)
    if (corrected === undefined || row === undefined) return intact
    corrections.set(entry.key.join(), put(corrected))
    return row
  }
}

/** Reads the live bytes of each shared file. Recounts them from the extents if a row is corrupt or a batch was lost. */
async function readShared(
  store: KeyValueStore,
  hasGap: boolean,
): Promise<{ readonly files: Map<number, SharedUsage>; readonly isRecounted: boolean }> {
  const found = new Map<number, SharedUsage>()
  let isKnown = !hasGap
  for (const entry of await allRows(store, rangeOfKind('shared'))) {
    const use = decodeSharedRow(entry)
    isKnown &&= use !== undefined
    found.set(idOf(entry.key), use ?? { live: 0, written: 0 })
  }
  if (isKnown) return { files: found, isRecounted: false }
  const counted = new SharedTally()
  await forEachRow(store, rangeOfKind('extent'), (entry) => {
    const extent = correctedExtent(entry)
    if (extent !== undefined) counted.add(extent)
  })
  for (const fileId of new Set([...found.keys(), ...counted.added.keys()])) {
    const live = counted.added.get(fileId) ?? 0
    if (live !== found.get(fileId)?.live)
      found.set(fileId, { live, written: Math.max(live, found.get(fileId)?.written ?? 0) })
  }
  return { files: found, isRecounted: true }
}

/** Subtracts the discarded extents from their shared files, and returns the updated rows. */
function subtractDiscarded(
  { removed }: SharedTally,
  sharedFiles: Map<number, SharedUsage>,
): readonly KeyValueOperation[] {
  return [...removed].map(([fileId, bytes]) => {
    const { live, written } = sharedFiles.get(fileId) ?? { live: bytes, written: bytes }
    sharedFiles.set(fileId, { live: live - bytes, written })
    return put(sharedRow(fileId, { live: live - bytes, written }))
  })
}

/** Reads all rows of one kind, grouped by log ID. */
async function byLog<T>(
  store: KeyValueStore,
  kind: RowKind,
  decode: (entry: KeyValueEntry) => T,
): Promise<ReadonlyMap<number, readonly T[]>> {
  const found = new Map<number, T[]>()
  await forEachRow(store, rangeOfKind(kind), (entry) => {
    const logId = idOf(entry.key)
    const rows = found.get(logId)
    if (rows === undefined) found.set(logId, [decode(entry)])
    else rows.push(decode(entry))
  })
  return found
}

function checkBatchNumbers(
  entries: readonly KeyValueEntry[],
  lastNumberMin: number,
): Pick<TableImage, 'lastNumber' | 'denseFrom' | 'hasGap'> {
  const last = entries.at(-1)
  if (last === undefined)
    return { lastNumber: lastNumberMin, denseFrom: lastNumberMin + 1, hasGap: lastNumberMin > 0 }
  const lastNumber = batchNumberOf(last.key)
  const denseFrom = decodeBatchRow(last)?.denseFrom ?? lastNumber
  const first = entries[0]
  const isDense =
    entries.length === lastNumber - denseFrom + 1 &&
    first !== undefined &&
    batchNumberOf(first.key) === denseFrom &&
    entries.every((entry) => decodeBatchRow(entry) !== undefined)
  const hasGap = !isDense || lastNumber < lastNumberMin
  // After a gap, the contiguous range restarts, so that the next open does not report the gap again.
  const resumeAt = Math.max(lastNumber, lastNumberMin)
  return { lastNumber: resumeAt, denseFrom: hasGap ? resumeAt + 1 : denseFrom, hasGap }
}

interface LogRows {
  readonly tail: TailRow | undefined
  readonly hasTail: boolean
  readonly segments: readonly (SegmentRow | undefined)[]
  readonly quarantine: readonly KeyValueEntry[]
  /** Collects the discarded extents that are in shared files. */
  readonly discarded: SharedTally
  /** Shared by all logs, which are loaded in key order. */
  readonly extents: RangeReader
  readonly decodeRow: RowDecoder
  /** Whether offsets without a row may stay in the log. */
  readonly keepsGaps: boolean
}

/** A log's invalid extent rows, and the holes that take the place of those and of missing ones. */
interface Gaps {
  readonly holes: Extent[]
  readonly rows: KeyValueEntry[]
}

interface LoadedLog {
  readonly log: Omit<TableLog, 'producers'>
  readonly repairs: readonly KeyValueOperation[]
}

async function readLog(store: KeyValueStore, row: LogRow, rows: LogRows): Promise<LoadedLog> {
  const { logId } = row
  if (!rows.hasTail && rows.segments.length === 0)
    return intactLog(row, new LogTable(logId, offset(0)), [])
  // An empty quarantine row has only the last offset of a range without a row. Its repair finds the rest.
  const missing = rows.quarantine
    .filter(({ value }) => value.length === 0)
    .map(({ key }) => lastOffsetOf(key))
  const gaps: Gaps = { holes: [], rows: [] }
  const table =
    missing.length > 0 && !rows.keepsGaps ? undefined : await readIntact(logId, rows, gaps)
  const quarantined = await currentQuarantine(store, rows.quarantine)
  if (table === undefined) return readCorrupt(store, row, { ...rows, quarantined })
  const { log } = intactLog(row, table, quarantined)
  const lostRanges = [
    ...gaps.holes,
    ...missing
      .filter((at) => at >= table.start && at < table.end)
      .map((at) => ({ first: at, next: offset(at + 1) })),
  ]
  if (lostRanges.length === 0) return { log, repairs: [] }
  const added = gaps.holes.flatMap((hole) => [extentRow(logId, hole), quarantineRow(logId, hole)])
  return {
    log: { ...log, lostRanges },
    repairs: [...gaps.rows.map(remove), ...[...added, table.tail()].map(put)],
  }
}

function intactLog(row: LogRow, table: LogTable, quarantined: readonly Extent[]): LoadedLog {
  return { log: { row, table, isDamaged: false, quarantined }, repairs: [] }
}

/** Returns the quarantined extents that are still part of their log. */
async function currentQuarantine(
  store: KeyValueStore,
  quarantine: readonly KeyValueEntry[],
): Promise<readonly Extent[]> {
  const extents: Extent[] = []
  for (const { key, value } of quarantine) {
    const row = { key: extentKey('extent', idOf(key), lastOffsetOf(key)), value }
    const extent = decodeExtent(row)
    const now = await store.get(row.key)
    // A row with the same key but a different location was written later, when the log was rebuilt.
    if (extent !== undefined && now !== undefined && equalBytes(now, value)) extents.push(extent)
  }
  return extents
}

/** Builds a log's table state. Returns undefined if its segment, extent and tail rows are inconsistent. */
async function readIntact(logId: number, rows: LogRows, gaps: Gaps): Promise<LogTable | undefined> {
  const { tail, segments } = rows
  if (tail === undefined) return undefined
  const table = new LogTable(logId, tail.start)
  let next: Offset | undefined
  const sorted = inOrder(segments)
  if (sorted === undefined) return undefined
  for (const [index, { segment, isSealed }] of sorted.entries()) {
    if (next !== undefined && segment.base !== next) return undefined
    if (isSealed !== index < sorted.length - 1) return undefined
    if (!isSealed && !(await addRemainingExtents(table, segment, rows, gaps))) return undefined
    table.segments.push(segment)
    table.extentCount += segment.extentCount
    next = segment.next
  }
  table.end = next ?? tail.end
  table.settledThrough = tail.settledThrough
  table.cleanedTo = tail.cleanedTo
  table.supersededBy = tail.supersededBy
  table.erasedTo = tail.erasedTo ?? offset(0)
  const agrees =
    table.end === tail.end && (gaps.holes.length > 0 || table.extentCount === tail.extentCount)
  return agrees ? table : undefined
}

/**
 * Sorts segments by offset, because file IDs need not follow offset order. Omits empty segments that exist only to keep
 * their file.
 */
function inOrder(segments: LogRows['segments']): readonly SegmentRow[] | undefined {
  const valid: SegmentRow[] = []
  for (const row of segments) {
    if (row === undefined) return undefined
    if (!row.isSealed || row.segment.extentCount > 0) valid.push(row)
  }
  return valid.sort((left, right) => left.segment.base - right.segment.base)
}

/**
 * Adds the extents that follow those summarized in a segment's row. Returns false if they do not continue the segment.
 */
async function addRemainingExtents(
  table: LogTable,
  segment: TableSegment,
  { extents, decodeRow, keepsGaps }: LogRows,
  gaps: Gaps,
): Promise<boolean> {
  for (const entry of await extents.rows(extentsFrom(table.logId, segment.next))) {
    const extent = decodeRow(entry, decodeExtent)
    if (extent === undefined) {
      gaps.rows.push(entry)
      continue
    }
    if (extent.first < segment.next || extent.segmentId !== segment.fileId) return false
    if (extent.first > segment.next) {
      // Epochs never decrease, so the gap has the epoch that both of its neighbors have.
      const before = segment.epochs.at(-1) ?? table.segments.at(-1)?.epochs.at(-1)
      if (!keepsGaps || (before?.epoch ?? 0) !== extent.epoch) return false
      const run = unreadableRun({ first: segment.next, next: extent.first, epoch: extent.epoch })
      // Every row refers to some bytes, and those of a dedicated file are not counted.
      const hole = {
        ...run,
        segmentId: segment.fileId,
        fileId: segment.fileId,
        position: segmentHeaderBytes,
      }
      gaps.holes.push(hole)
      addToSegment(segment, hole)
    }
    addToSegment(segment, extent)
  }
  return gaps.rows.length === 0 || gaps.holes.length > 0
}

/** Builds a log's table state up to its first gap, and quarantines everything after the gap. */
async function readCorrupt(
  store: KeyValueStore,
  row: LogRow,
  {
    tail,
    quarantine,
    quarantined,
    discarded,
    decodeRow,
  }: LogRows & { readonly quarantined: readonly Extent[] },
): Promise<LoadedLog> {
  const { logId } = row
  const table = new LogTable(logId, tail?.start ?? offset(0))
  const bad: KeyValueEntry[] = []
  await forEachRow(store, rangeOfLog('extent', logId), (entry) => {
    const extent = decodeRow(entry, decodeExtent)
    const isNext = table.extentCount === 0 || extent?.first === table.end
    if (extent !== undefined && isNext && bad.length === 0) table.restoreExtent(extent)
    else bad.push(entry)
  })
  const start = tail?.start ?? table.segments[0]?.base ?? offset(0)
  table.moveStart(start)
  table.settledThrough = tail?.settledThrough ?? 0
  table.supersededBy = tail?.supersededBy ?? start
  const repairs: KeyValueOperation[] = table.segmentRows().map(put)
  for (const { key } of await allRows(store, rangeOfLog('segment', logId))) {
    const fileId = fileIdOf(key)
    if (table.segments.some((segment) => segment.fileId === fileId)) continue
    // All extents of this segment are quarantined. Keep an empty segment row so that its file is retained.
    const segment = emptySegment(fileId, offset(0))
    repairs.push(put(segmentRow(logId, { segment, isSealed: true })))
  }
  // An empty quarantine row stands for a missing extent. It is no longer needed, because the log is now truncated
  // there.
  for (const { key, value } of quarantine)
    if (value.length === 0) repairs.push({ type: 'delete', key })
  for (const entry of bad) {
    const extent = correctedExtent(entry)
    if (extent !== undefined) discarded.remove(extent)
    const key = extentKey('quarantine', logId, lastOffsetOf(entry.key))
    repairs.push({ type: 'delete', key: entry.key }, { type: 'put', key, value: entry.value })
  }
  repairs.push(put(table.tail()))
  // If every extent is valid and the tail agrees, the corruption was confined to rows that could be rebuilt.
  const agrees = tail?.end === table.end && tail.extentCount === table.extentCount
  const isDamaged = bad.length > 0 || !agrees
  const inside = quarantined.filter(({ next }) => next <= table.end)
  return { log: { row, table, isDamaged, quarantined: inside }, repairs }
}

/**
 * Reads many short key ranges of a store that does not change meanwhile. It reads a page ahead, so ranges that are
 * close together and requested in key order share one scan. A scan for each log would dominate the recovery of small
 * logs.
 */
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
