/**
 * An in-memory summary of one log's rows in the segment table: its offset range, tail row and segments. Each `plan`
 * method updates the summary and returns the row operations for that change. Plans are created and written in the same
 * order, so the summary is always the state that the next table batch starts from.
 *
 * Invariants:
 * - Only the last segment is unsealed.
 * - The extents are gapless from the first one up to `end`.
 * - `start` is at or after the first offset of the first extent.
 */
import { assert, present } from '../../../base/assert.ts'
import { offset as offsetOf, type Offset } from '../../../base/id.ts'
import { type EpochEntry } from '../../../protocol/core/record/epoch-history.ts'
import { type OffsetRange } from '../../partitions/core/repair/range-parts.ts'
import { type KeyValueEntry, type KeyValueOperation } from '../../../ports/key-value-store.ts'
import { correctedExtent, extentRow, type Extent } from './extent.ts'
import { lastOffsetOf, segmentKey } from './keys.ts'
import { obsoleteFileRow, emptySegment, segmentRow, tailRow, type TableSegment } from './rows.ts'
import { type RunSummary } from '../log/run.ts'
import { type SharedTally } from '../files/shared-tally.ts'

/**
 * The last segment's row is rewritten with updated totals every 128 extents, so that recovery reads only the extents
 * added since.
 */
const summaryInterval = 128

/** Replaces extents of a log with copies in another location. Compaction may have removed records from the copies. */
export interface Rewrite {
  /** The `LogTable.version` at which the rows were read. The rewrite is discarded if the version has changed. */
  readonly version: number
  readonly from: readonly Extent[]
  readonly to: readonly Extent[]
  /** The operations that replace the rows. They are built before the rewrite is queued, because that can be slow. */
  readonly rows: readonly KeyValueOperation[]
  /** The sealed segments that compaction merged. Absent if the copies stay in their original segments. */
  readonly joined?: MergedSegments
  /** True if `from` are the log's first extents, and `to` is their part from the log start offset on. */
  readonly isPrefix?: boolean
  /** The range that a repair replaces. It lies in one segment, and may lack rows. */
  readonly repaired?: OffsetRange & { readonly supersededBy: Offset | undefined }
  /** The parts of `from` that stay where they are, with new rows. */
  readonly kept?: readonly Extent[]
  /** The extents of `to` and `kept` that are quarantined. */
  readonly corrupt?: readonly Extent[]
  /** Everything below this offset is compacted. The last rewrite of a compaction raises it, and a repair may lower it. */
  readonly cleanedTo?: Offset | undefined
  /** True if the table applied the rewrite. */
  isApplied: boolean
}

interface MergedSegments {
  readonly segments: readonly TableSegment[]
  /** The ID of the merged segment. */
  readonly segmentId: number
  /** Every removed record was superseded by a record below this offset. */
  readonly supersededBy: Offset
}

/** The row operations of a change, and the files that it makes obsolete. */
export interface TablePlan {
  readonly operations: readonly KeyValueOperation[]
  readonly obsolete: readonly number[]
  /** True if the change is incomplete and continues in the next table batch. */
  readonly isPartial?: boolean
}

export class LogTable {
  readonly logId: number
  start: Offset
  end: Offset
  extentCount = 0
  settledThrough = 0
  segments: TableSegment[] = []
  /** Everything below this offset is compacted. */
  cleanedTo: Offset
  /** See `PartitionLog.supersededBy`. */
  supersededBy: Offset
  /** The records below this offset have no rows, and are not in the dedicated file of a remaining segment. */
  erasedTo = offsetOf(0)
  /** The size of the extents that this process has appended. */
  addedBytes = 0
  /** A segment that gets no more extents, although it may be the last one. A restart forgets this. */
  rolledSegmentId: number | undefined
  /**
   * Incremented by every change other than an append, both when it is planned and when it is written. A reader of rows
   * uses it to detect that they are stale.
   */
  version = 0
  /** The number of extents that the last segment's row summarizes, as far as this process knows. */
  #summarizedCount = 0

  constructor(logId: number, start: Offset) {
    this.logId = logId
    this.start = start
    this.end = start
    this.cleanedTo = start
    this.supersededBy = start
  }

  /** Appends extents. The first extent of a new segment seals the previous segment. */
  planExtents(extents: readonly Extent[], shared: SharedTally): TablePlan {
    const operations: KeyValueOperation[] = []
    for (const extent of extents) {
      assert(extent.first === this.end, `extent at ${extent.first}, the table ends at ${this.end}`)
      operations.push(put(extentRow(this.logId, extent)))
      shared.add(extent)
      shared.list(this.logId, extent)
      this.addedBytes += extent.length
      let segment = this.segments.at(-1)
      if (segment?.fileId !== extent.segmentId) {
        if (segment !== undefined) operations.push(put(this.#sealedRow(segment)))
        segment = emptySegment(extent.segmentId, extent.first)
        this.segments.push(segment)
        operations.push(put(this.#unsealedRow(segment)))
      }
      addToSegment(segment, extent)
      this.end = extent.next
      this.extentCount += 1
    }
    const last = this.segments.at(-1)
    if (last !== undefined && last.extentCount - this.#summarizedCount >= summaryInterval)
      operations.push(put(this.#unsealedRow(last)))
    return { operations, obsolete: [] }
  }

  /** Adds an extent that already has its row, when recovery rebuilds the summary. */
  restoreExtent(extent: Extent): void {
    if (this.segments.at(-1)?.fileId !== extent.segmentId)
      this.segments.push(emptySegment(extent.segmentId, extent.first))
    addToSegment(present(this.segments.at(-1), 'a segment'), extent)
    this.end = extent.next
    this.extentCount += 1
  }

  segmentRows(): readonly KeyValueEntry[] {
    return this.segments.map((segment) => this.#rowOf(segment))
  }

  /** Empties the log and restarts it at `offset`. `rows` must be all of its extent rows. */
  planRestart(offset: Offset, rows: readonly KeyValueEntry[], shared: SharedTally): TablePlan {
    for (const row of rows) removeShared(row, shared)
    const obsolete = this.segments.map((segment) => segment.fileId)
    const operations = [...rows.map(remove), ...obsolete.flatMap((id) => this.#markObsolete(id))]
    this.segments = []
    this.extentCount = 0
    this.start = offset
    this.end = offset
    this.cleanedTo = offset
    this.supersededBy = offset
    this.erasedTo = offset
    return { operations, obsolete }
  }

  /**
   * Points the rows at the copied extents, provided that `mayApply` is set and no row of the log has changed since they
   * were read. Otherwise the copies become dead bytes.
   */
  planRewrite(rewrite: Rewrite, mayApply: boolean, shared: SharedTally): TablePlan {
    const { version, from, to, kept = [], rows, joined, cleanedTo } = rewrite
    const isApplied = mayApply && version === this.version
    rewrite.isApplied = isApplied
    for (const extent of to) shared.add(extent)
    const keptBytes = isApplied ? kept.reduce((sum, { length }) => sum + length, 0) : 0
    assert(keptBytes === 0 || from.length === 1, 'a rewrite keeps parts of several extents')
    for (const extent of isApplied ? from : to) shared.remove(extent, keptBytes)
    if (!isApplied) return { operations: [], obsolete: [] }
    for (const extent of [...to, ...kept]) shared.list(this.logId, extent)
    this.cleanedTo = cleanedTo ?? this.cleanedTo
    this.extentCount += to.length - from.length
    return joined === undefined ? { operations: rows, obsolete: [] } : this.#merge(joined, to, rows)
  }

  /** Like `planRewrite`, for a prefix. `remainder` has the new totals of the first segment, if the rewrite may be applied. */
  planPrefix(
    rewrite: Rewrite,
    remainder: TableSegment | undefined,
    shared: SharedTally,
  ): TablePlan {
    const plan = this.planRewrite(rewrite, remainder !== undefined, shared)
    if (remainder === undefined || !rewrite.isApplied) return plan
    assert(remainder.base <= this.start, 'erasure removes live records')
    this.segments[0] = remainder
    return { ...plan, operations: [...plan.operations, put(this.#rowOf(remainder))] }
  }

  /** Like `planRewrite`, for a repair. `rows` are all extent rows of the segment, and `stale` the range's quarantine rows. */
  planRepair(
    rewrite: Rewrite,
    found: { readonly rows: readonly KeyValueEntry[]; readonly stale: readonly KeyValueEntry[] },
    mayApply: boolean,
    shared: SharedTally,
  ): TablePlan {
    const { first, next, supersededBy } = present(rewrite.repaired, 'a repaired range')
    const { extentCount } = this
    const plan = this.planRewrite(rewrite, mayApply, shared)
    if (!rewrite.isApplied) return plan
    const before = present(
      this.segments.find((each) => each.next >= next),
      'a repaired segment',
    )
    const isReplaced = ({ key }: KeyValueEntry): boolean =>
      first <= lastOffsetOf(key) && lastOffsetOf(key) < next
    const extents = found.rows
      .flatMap((row) => (isReplaced(row) ? [] : (correctedExtent(row) ?? [])))
      .concat(rewrite.to, rewrite.kept ?? [])
      .sort((left, right) => left.first - right.first)
    const sum = emptySegment(before.fileId, before.base)
    for (const extent of extents) addToSegment(sum, extent)
    // Other rows of the segment may be lost too.
    const segment = { ...sum, next: before.next, epochs: before.epochs }
    this.segments[this.segments.indexOf(before)] = segment
    this.extentCount = extentCount - before.extentCount + segment.extentCount
    if (supersededBy !== undefined) this.supersede(supersededBy)
    const removed = [...found.rows.filter(isReplaced), ...found.stale].map(remove)
    return { ...plan, operations: [...removed, ...plan.operations, put(this.#rowOf(segment))] }
  }

  #merge(
    { segments, segmentId, supersededBy }: MergedSegments,
    extents: readonly Extent[],
    rows: readonly KeyValueOperation[],
  ): TablePlan {
    const [first, last] = [present(segments[0], 'a segment to join'), segments.at(-1)]
    const segment = emptySegment(segmentId, first.base)
    for (const extent of extents) addToSegment(segment, extent)
    assert(segment.next === last?.next, 'compaction left out the end of a segment')
    this.segments.splice(this.segments.indexOf(first), segments.length, segment)
    this.supersede(supersededBy)
    const obsolete = segments.map(({ fileId }) => fileId)
    const obsoleteRows = obsolete.flatMap((id) => this.#markObsolete(id))
    return { operations: [...rows, ...obsoleteRows, put(this.#rowOf(segment))], obsolete }
  }

  /**
   * Truncates the log at `offset`. `rows` are the extent rows from `segmentBaseBefore(offset)` on. `shortened` is what
   * remains of the extent that spans the offset, if there is one.
   */
  planTruncation(
    offset: Offset,
    rows: readonly KeyValueEntry[],
    shortened: RunSummary | undefined,
    shared: SharedTally,
  ): TablePlan {
    const operations: KeyValueOperation[] = []
    const kept = this.segments.filter((segment) => segment.base < offset)
    const obsolete = this.segments.slice(kept.length).map((segment) => segment.fileId)
    for (const fileId of obsolete) operations.push(...this.#markObsolete(fileId))
    const last = kept.at(-1)
    const rebuilt = last === undefined ? undefined : emptySegment(last.fileId, last.base)
    for (const row of rows) {
      const extent = correctedExtent(row)
      if (extent !== undefined && extent.next <= offset) {
        if (rebuilt !== undefined) addToSegment(rebuilt, extent)
        continue
      }
      operations.push(remove(row))
      const left = extent !== undefined && extent.first < offset ? shortened : undefined
      if (extent !== undefined) shared.remove(extent, left?.length)
      this.extentCount -= 1
      if (extent === undefined || left === undefined) continue
      assert(left.first === extent.first, 'a truncation shortens another extent')
      const { segmentId, fileId, position } = extent
      const rest: Extent = { ...left, segmentId, fileId, position }
      operations.push(put(extentRow(this.logId, rest)))
      shared.list(this.logId, rest)
      this.extentCount += 1
      if (rebuilt !== undefined) addToSegment(rebuilt, rest)
    }
    this.segments = rebuilt === undefined ? [] : [...kept.slice(0, -1), rebuilt]
    if (rebuilt !== undefined) operations.push(put(this.#unsealedRow(rebuilt)))
    this.end = rebuilt?.next ?? offset
    if (this.cleanedTo > this.end) this.cleanedTo = this.end
    return { operations, obsolete }
  }

  /** Returns the segments that get no more extents. */
  sealedSegments(): readonly TableSegment[] {
    const isRolled = this.segments.at(-1)?.fileId === this.rolledSegmentId
    return isRolled ? this.segments : this.segments.slice(0, -1)
  }

  /** Raises `supersededBy` to `offset`. */
  supersede(offset: Offset): void {
    if (offset > this.supersededBy) this.supersededBy = offset
  }

  /** Advances the log start offset to `offset`. */
  moveStart(offset: Offset): void {
    if (offset > this.start) this.start = offset
    if (offset > this.cleanedTo) this.cleanedTo = offset
  }

  /**
   * Counts the segments that are entirely below the start offset. The last segment may still receive appends, so it is
   * excluded unless `mayDropLast`.
   */
  droppableCount(mayDropLast: boolean): number {
    const kept = this.segments.findIndex(({ next }) => next > this.start)
    const count = kept < 0 ? this.segments.length : kept
    return mayDropLast ? count : Math.min(count, this.segments.length - 1)
  }

  /**
   * Removes some of the oldest extents, all from segments that are being dropped. Each call leaves the rows consistent.
   * `isLast` means that no such extents remain, so the `count` oldest segments are now empty.
   */
  planDrop(
    rows: readonly KeyValueEntry[],
    { count, isLast }: { readonly count: number; readonly isLast: boolean },
    shared: SharedTally,
  ): TablePlan {
    const operations = rows.map(remove)
    const obsolete: number[] = []
    const dropFirst = (first: TableSegment): void => {
      this.extentCount -= first.extentCount
      this.segments.shift()
      obsolete.push(first.fileId)
      operations.push(...this.#markObsolete(first.fileId))
    }
    for (const row of rows) {
      const [first] = this.segments
      if (first === undefined) break
      first.extentCount -= 1
      first.bytes -= removeShared(row, shared)
      first.base = offsetOf(lastOffsetOf(row.key) + 1)
      this.extentCount -= 1
      if (first.base >= first.next) dropFirst(first)
    }
    const left = isLast ? count - obsolete.length : 0
    for (const first of this.segments.slice(0, left)) dropFirst(first)
    const [first] = this.segments
    if (!isLast && first !== undefined) operations.push(put(this.#rowOf(first)))
    return { operations, obsolete }
  }

  /** Encodes the tail row as of the plans so far. */
  tail(): KeyValueEntry {
    return tailRow(this)
  }

  /**
   * Returns the base offset of the segment that contains the record before `offset`. A truncation reads rows from
   * there.
   */
  segmentBaseBefore(offset: Offset): Offset {
    return this.segments.findLast((segment) => segment.base < offset)?.base ?? this.start
  }

  /** Returns the leader epoch history of the records in the table. */
  epochs(): readonly EpochEntry[] {
    return this.segments.flatMap((segment) => segment.epochs)
  }

  #markObsolete(fileId: number): KeyValueOperation[] {
    return [{ type: 'delete', key: segmentKey(this.logId, fileId) }, put(obsoleteFileRow(fileId))]
  }

  #rowOf(segment: TableSegment): KeyValueEntry {
    return segment === this.segments.at(-1) ? this.#unsealedRow(segment) : this.#sealedRow(segment)
  }

  #sealedRow(segment: TableSegment): KeyValueEntry {
    return segmentRow(this.logId, { segment, isSealed: true })
  }

  #unsealedRow(segment: TableSegment): KeyValueEntry {
    this.#summarizedCount = segment.extentCount
    return segmentRow(this.logId, { segment, isSealed: false })
  }
}

/** Adds an extent to a segment's totals. */
export function addToSegment(segment: TableSegment, extent: RunSummary): void {
  segment.next = extent.next
  if (segment.extentCount === 0) segment.firstTimestampMs = extent.maxTimestampMs
  segment.extentCount += 1
  segment.bytes += extent.length
  if (extent.maxTimestampMs > segment.maxTimestampMs) {
    segment.maxTimestampMs = extent.maxTimestampMs
    segment.maxTimestampAt = extent.first
  }
  if (segment.epochs.at(-1)?.epoch !== extent.epoch)
    segment.epochs.push({ epoch: extent.epoch, startOffset: extent.first })
}

/** Subtracts a row's extent from its shared file. Returns the extent's length, or 0 if the row is corrupt. */
function removeShared(row: KeyValueEntry, shared: SharedTally): number {
  const extent = correctedExtent(row)
  if (extent !== undefined) shared.remove(extent)
  return extent?.length ?? 0
}

export function put(row: KeyValueEntry): KeyValueOperation {
  return { type: 'put', key: row.key, value: row.value }
}

export function remove(row: { readonly key: Uint8Array }): KeyValueOperation {
  return { type: 'delete', key: row.key }
}
