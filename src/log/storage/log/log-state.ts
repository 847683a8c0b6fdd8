/**
 * The in-memory state of one open log: which batches are in memory, in the journal, in segment files and in the table,
 * and which operations are allowed. It is fully synchronous. Other components read its fields, but only its methods
 * change them.
 *
 * The log is covered from start to end without gaps:
 *
 *     start ──── table rows ──── tableEnd ── placed extents ── placedEnd ── held and in flight ── end
 *                (LevelDB)                   (rows pending)                 (memory and journal)
 *
 * An extent is *placed* when it is written to a segment file but has no row yet. An entry is *held* while the journal
 * has its only copy on disk.
 *
 * Invariants:
 * - Everything from `placedEnd` on is in memory.
 * - `durable` <= `end`, and everything below `durable` is durable under the log's flush mode.
 */
import { assert } from '../../../base/assert.ts'
import { offset, type Offset, type PartitionIndex, type TopicId } from '../../../base/id.ts'
import { EpochHistory } from '../../../protocol/core/record/epoch-history.ts'
import { type ParsedBatches } from '../../../protocol/core/record/parsed-batches.ts'
import { subtractRange } from '../../partitions/core/repair/range-parts.ts'
import { type CacheMode } from '../../../ports/file-store.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { type IncarnationDeps } from '../directory/incarnation-deps.ts'
import { SegmentWriter, type SegmentFill, type SharedAllocator } from '../files/segment-writer.ts'
import { type LogPolicy, sizeOnlyPolicy } from '../log-policy.ts'
import { type ProducersSnapshot, type SegmentView } from '../log-query.ts'
import { extentIndex, type Extent } from '../table/extent.ts'
import { addToSegment, type LogTable, type Rewrite } from '../table/log-table.ts'
import { ProducersSnapshots } from '../table/producers-snapshots.ts'
import { emptySegment, type LogRow, type TableSegment } from '../table/rows.ts'
import { type HeldEntry, firstLateIndex } from './held-entries.ts'
import { maxOffset, minOffset, runOfParsed, type RunSummary } from './run.ts'
import { type ChunkPool, LogTail, type TailEntry } from './tail.ts'

/**
 * The lifecycle of a log:
 *
 *     replaying ──▶ open ◀──▶ draining ──▶ exclusive ──▶ dropped
 *                    ▲                         │
 *                    └─────────────────────────┘
 *
 * - `replaying`: recovery is replaying the journal. There are no background checkpoints.
 * - `open`: appends go to the group commit immediately and are checkpointed in the background.
 * - `draining`: a truncation or a flush mode change is waiting for exclusive access. New appends are deferred, while
 *   operations in flight drain and checkpoints continue.
 * - `exclusive`: the exclusive operation is running, and nothing else is in flight for the log.
 * - `dropped`: all records are gone, and appends are rejected.
 */
export type LogPhase = 'replaying' | 'open' | 'draining' | 'exclusive' | 'dropped'

const entriesPerGather = 32

export interface LogDeps {
  readonly row: LogRow
  readonly table: LogTable
  readonly producers: readonly ProducersSnapshot[]
  /** Extents whose bytes are known to be corrupt. */
  readonly quarantined: readonly CorruptRange[]
  readonly pool: ChunkPool
  readonly sharedAllocator: SharedAllocator
  readonly incarnation: IncarnationDeps
}

/** A range of offsets whose records cannot be read from disk. */
export interface CorruptRange {
  readonly first: Offset
  readonly next: Offset
}

/** The read-only view of a log's state that other components use. */
export type LogState = Readonly<MutableLogState>

/** Creates a log's state from its table rows. The log is `replaying` until `open` is called. */
export function createLogState(deps: LogDeps): LogState {
  return new MutableLogState(deps)
}

class MutableLogState {
  readonly logId: number
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly table: LogTable
  readonly tail: LogTail
  readonly epochs: EpochHistory
  readonly producers: ProducersSnapshots
  readonly writer: SegmentWriter
  readonly sharedAllocator: SharedAllocator
  /** Notified when an operation in flight completes, and when appends may resume. */
  readonly changed = new Notifier()
  phase: LogPhase = 'replaying'
  /** The log's table row, including changes that are not yet written. */
  row: LogRow
  policy: LogPolicy
  start: Offset
  end: Offset
  durable: Offset
  /** Table rows are valid below this offset. Any rows beyond it await truncation. */
  tableEnd: Offset
  placedEnd: Offset
  /**
   * A version that is incremented whenever the disk location of an offset may change: by truncations, segment drops and
   * rewrites.
   */
  layout = 0
  /** Quarantined ranges, whose data on disk differs from what was written. A repair or a truncation removes them. */
  damaged: readonly CorruptRange[] = []
  heldBytes = 0
  /** The size of all appends of this incarnation. */
  appendedBytes = 0
  /** True if the last appends were large enough to bypass the journal. The next direct write absorbs the held bytes. */
  writesDirectly = false
  /** The number of appends, truncations and checkpoints in flight. */
  inFlightCount = 0
  #isRarelyRead = false
  #held: HeldEntry[] = []
  #placed: Extent[] = []
  /** The number of table changes that are queued or being written. */
  #pendingTableChanges = 0
  /** The number of operations that want exclusive access, including the running one. */
  #exclusiveCount = 0
  /** The highest `supersededBy` of any leader that this replica has fetched from. */
  #leaderSupersededBy = offset(0)
  /** True if the row is `unclean` only because of a corrupt range found during this incarnation. */
  #isUncleanByCorruption = false

  constructor({ row, table, producers, quarantined, pool, sharedAllocator, incarnation }: LogDeps) {
    this.logId = row.logId
    this.topicId = row.topicId
    this.partition = row.partition
    this.row = row
    this.policy = sizeOnlyPolicy(row.flush, row.segmentBytes)
    this.table = table
    this.tail = new LogTail(pool)
    this.epochs = new EpochHistory(table.epochs())
    this.producers = new ProducersSnapshots(row.logId, producers)
    this.start = table.start
    this.end = table.end
    this.durable = table.end
    this.tableEnd = table.end
    this.placedEnd = table.end
    this.epochs.truncateStart(this.start, this.end)
    for (const range of quarantined) this.addCorruptRange(range)
    this.sharedAllocator = sharedAllocator
    this.writer = new SegmentWriter(this, table.segments.at(-1)?.fileId, incarnation)
  }

  /** The entries that are in the journal but not yet in a segment file, oldest first. */
  get held(): readonly HeldEntry[] {
    return this.#held
  }

  /** See `PartitionLog.setRarelyRead`. */
  setRarelyRead(isRarelyRead: boolean): void {
    this.#isRarelyRead = isRarelyRead
  }

  /** How large writes to segment files treat the page cache. `flush=interval` relies on the cache for its speed. */
  cacheMode(): CacheMode {
    return this.#isRarelyRead && this.row.flush === 'ack' ? 'uncached' : 'cached'
  }

  /** True if the log has no write, checkpoint or table change in flight. */
  isIdle(): boolean {
    return this.inFlightCount === 0 && this.#pendingTableChanges === 0 && this.#placed.length === 0
  }

  /** True if the log has held entries and may be checkpointed in the background. */
  mayCheckpoint(): boolean {
    return this.#held.length > 0 && (this.phase === 'open' || this.phase === 'draining')
  }

  /** Opens the log for appends, once recovery has replayed its journal entries. */
  open(): void {
    assert(this.phase === 'replaying', `cannot finish replay of a log in phase ${this.phase}`)
    this.phase = 'open'
  }

  /** Registers an operation that needs exclusive access. New appends are deferred from now on. */
  requestExclusive(): void {
    this.#exclusiveCount += 1
    if (this.phase === 'open') this.phase = 'draining'
  }

  /** Starts the exclusive operation. The log must be idle. */
  beginExclusive(): void {
    assert(
      this.isIdle() && this.phase === 'draining',
      `exclusive access needs an idle, draining log (phase ${this.phase})`,
    )
    this.phase = 'exclusive'
  }

  /** Ends an exclusive operation, whether it completed or was abandoned. */
  endExclusive(): void {
    this.#exclusiveCount -= 1
    if (this.phase !== 'dropped') this.phase = this.#exclusiveCount === 0 ? 'open' : 'draining'
    this.changed.notify()
  }

  /** Discards all records. `group` is the journal group that recorded the drop. */
  drop(group: number): void {
    this.restartAt(offset(0))
    this.updateRow({ droppedBy: group })
    this.phase = 'dropped'
  }

  /** Counts an append, truncation or checkpoint as in flight. */
  beginOperation(): void {
    this.inFlightCount += 1
  }

  /** Completes an operation that `beginOperation` counted. */
  endOperation(): void {
    this.inFlightCount -= 1
    this.changed.notify()
  }

  /** Updates fields of the log's row in memory. The caller writes the row. */
  updateRow(fields: Partial<LogRow>): void {
    this.row = { ...this.row, ...fields }
    if ('unclean' in fields) this.#isUncleanByCorruption = false
  }

  /**
   * Marks the log unclean because an extent row is missing, until that range is removed. The caller writes the log's
   * row.
   */
  markRowLost(): void {
    this.#isUncleanByCorruption ||= this.row.unclean === undefined
    this.row = { ...this.row, unclean: 'corrupt' }
  }

  /** Applies the settings that can change immediately, which excludes the flush mode. */
  applyPolicy(policy: LogPolicy): void {
    this.policy = policy
    if (policy.segmentBytes !== this.row.segmentBytes)
      this.updateRow({ segmentBytes: policy.segmentBytes })
  }

  /**
   * Returns the segments, oldest first. They include table rows, placed extents, and batches that are in no segment
   * file yet.
   */
  segments(): readonly SegmentView[] {
    const sums = this.#segmentTotals()
    return sums.map((sum, index) => viewOf(sum, this.end, index === sums.length - 1))
  }

  #segmentTotals(): readonly TableSegment[] {
    const { segments, end } = this.table
    const sums = segments.filter(({ base }) => base < this.end).map(copyOf)
    const add = (run: RunSummary, segmentId = sums.at(-1)?.fileId ?? 0): void => {
      const last = sums.at(-1)
      const sum = last?.fileId === segmentId ? last : emptySegment(segmentId, run.first)
      if (sum !== last) sums.push(sum)
      addToSegment(sum, run)
    }
    for (const extent of this.#placed) if (extent.first >= end) add(extent, extent.segmentId)
    for (const run of this.tail.totalsFrom(this.placedEnd)) add(run)
    return sums
  }

  /** Returns the size and age of one segment. */
  fillOf(segmentId: number): SegmentFill {
    const segment = this.#segmentTotals().find(({ fileId }) => fileId === segmentId)
    const firstMs = segment?.firstTimestampMs ?? -1
    return { bytes: segment?.bytes ?? 0, firstMs: firstMs < 0 ? undefined : firstMs }
  }

  /** Advances the log start offset to `at`. */
  moveStart(at: Offset): void {
    if (at <= this.start) return
    this.start = at
    this.epochs.truncateStart(at, this.end)
    this.#filterCorruptRanges(({ next }) => next > at)
  }

  /** Appends batches in memory. `mayHaveGaps` allows offset gaps, for batches from a compacted log. */
  append(batches: ParsedBatches, mayHaveGaps: boolean): TailEntry {
    const run = runOfParsed(batches, mayHaveGaps ? this.end : undefined)
    // The message is built only on failure, because this runs for every append.
    if (run.first !== this.end)
      assert(false, `appended at ${run.first}, the log ends at ${this.end}`)
    return this.appendRun(run, batches.bytes)
  }

  /** Like `append`, for batches that are already summarized. */
  appendRun(run: RunSummary, bytes: Uint8Array): TailEntry {
    this.epochs.assign(run.epoch, run.first)
    this.end = run.next
    this.appendedBytes += run.length
    return this.tail.push(run, bytes)
  }

  /** Records that everything below `end` is durable. */
  setDurable(end: Offset): void {
    this.durable = end
  }

  /** Records whether the log's appends in this group are large enough to bypass the journal. */
  setWritesDirectly(isLarge: boolean): void {
    this.writesDirectly = isLarge
  }

  /** Records an entry that is committed to the journal. */
  hold(held: HeldEntry): void {
    this.#held.push(held)
    this.heldBytes += held.bytes
    if (this.#held.length % entriesPerGather === 0 && !this.#isRarelyRead)
      this.tail.gather(this.#held.slice(-entriesPerGather).map(({ entry }) => entry))
  }

  /**
   * Removes and returns held entries, which are being placed or were truncated. It takes all of them, or only the
   * groups written within `withinMs` of the first.
   *
   * A truncation is always taken together with everything before it. A replay that started between them would find
   * records, or an earlier truncation, that do not match the log's end, and would mistake that for corruption.
   */
  takeHeld(withinMs = Infinity): readonly HeldEntry[] {
    const all = this.#held
    const late = firstLateIndex(all, withinMs)
    const held = late < 0 ? all : all.slice(0, late)
    this.#held = late < 0 ? [] : all.slice(late)
    this.heldBytes = this.#held.reduce((sum, { bytes }) => sum + bytes, 0)
    return held
  }

  /** Records extents that are written to a segment file and whose rows are pending. */
  place(extents: readonly Extent[]): void {
    for (const extent of extents) {
      if (extent.first !== this.placedEnd)
        assert(false, `placed at ${extent.first}, not ${this.placedEnd}`)
      this.#placed.push(extent)
      this.placedEnd = extent.next
    }
  }

  /** Like `place`, for extents that recovery found beyond the end of the log. */
  replayPlaced(extents: readonly Extent[]): void {
    this.#extendBy(extents)
    this.durable = this.placedEnd
  }

  /** Like `place`, for extents beyond the end of the log that stand for unreadable records. */
  placeHole(extents: readonly Extent[]): void {
    this.#extendBy(extents)
    for (const extent of extents) this.addCorruptRange(extent)
  }

  #extendBy(extents: readonly Extent[]): void {
    this.tail.clear()
    for (const { epoch, first } of extents) this.epochs.assign(epoch, first)
    this.place(extents)
    this.end = this.placedEnd
  }

  /** Returns placed extents, starting with the one that contains `from`. */
  placedFrom(from: Offset, countMax: number): readonly Extent[] {
    const index = extentIndex(this.#placed, from)
    return index < 0 ? [] : this.#placed.slice(index, index + countMax)
  }

  /** Counts a change of the log's rows that was queued for the table. */
  beginTableChange(): void {
    this.#pendingTableChanges += 1
  }

  /**
   * Completes a table change. `placed` lists the oldest placed extents, which now have rows. If it is absent, existing
   * rows have changed.
   */
  endTableChange(placed?: readonly Extent[]): void {
    this.#pendingTableChanges -= 1
    if (placed === undefined) this.layout += 1
    const last = placed?.at(-1)
    if (last !== undefined) {
      this.#placed = this.#placed.slice(placed?.length)
      this.tableEnd = last.next
    }
    this.changed.notify()
  }

  /** Records a quarantined range, unless it is already known. */
  addCorruptRange({ first, next }: CorruptRange): void {
    if (this.isCorruptAt(first)) return
    const after = this.damaged.findIndex((range) => range.first > first)
    const at = after < 0 ? this.damaged.length : after
    this.damaged = this.damaged.toSpliced(at, 0, { first, next })
  }

  isCorruptAt(at: Offset): boolean {
    return this.damaged.some(({ first, next }) => first <= at && at < next)
  }

  /** Returns the first offset in the log that is known to be corrupt. */
  corruptFrom(): Offset | undefined {
    if (this.damaged.length === 0) return undefined
    const range = this.damaged.find(({ next }) => next > this.start)
    if (range === undefined) return undefined
    return range.first < this.start ? this.start : range.first
  }

  /** Evicts cached batches that compaction or a repair has replaced, so that readers see the new ones. */
  applyRewrite({ isApplied, joined, from, repaired, corrupt = [] }: Rewrite): void {
    if (isApplied && repaired !== undefined) {
      this.tail.dropBefore(repaired.next)
      this.damaged = subtractRange(this.damaged, repaired)
      for (const range of corrupt) this.addCorruptRange(range)
      this.#setCorruptRanges(this.damaged.filter(({ next }) => next > this.start))
    }
    const [first] = from
    const last = from.at(-1)
    if (!isApplied || joined === undefined || first === undefined || last === undefined) return
    this.tail.dropBefore(last.next)
    // Compaction verified what it copied, so any corruption known in this range was in the old locations.
    this.#filterCorruptRanges((range) => range.next <= first.first || range.first >= last.next)
  }

  /**
   * See `PartitionLog.supersededBy`. Covers both local compaction and compaction by leaders that this replica fetched
   * from.
   */
  supersededBy(): Offset {
    return maxOffset(this.table.supersededBy, this.#leaderSupersededBy)
  }

  /** See `PartitionLog.raiseSuperseded`. Returns true if the value changed. */
  raiseSuperseded(below: Offset): boolean {
    if (below <= this.#leaderSupersededBy) return false
    this.#leaderSupersededBy = below
    return true
  }

  /** See `PartitionLog.clampSuperseded`. Returns true if the value changed. */
  clampSuperseded(): boolean {
    if (this.supersededBy() <= this.durable) return false
    this.#leaderSupersededBy = minOffset(this.#leaderSupersededBy, this.durable)
    this.table.supersededBy = minOffset(this.table.supersededBy, this.durable)
    return true
  }

  /** Truncates the in-memory state at `end`, which must be a batch boundary. The caller truncates the table. */
  truncateTo(end: Offset): void {
    const endBefore = this.end
    this.layout += 1
    this.tail.truncateTo(end)
    this.epochs.truncateTo(end)
    this.producers.truncateTo(end)
    this.end = end
    this.durable = minOffset(this.durable, end)
    this.tableEnd = minOffset(this.tableEnd, end)
    this.placedEnd = minOffset(this.placedEnd, end)
    if (this.damaged.length > 0)
      this.#setCorruptRanges(subtractRange(this.damaged, { first: end, next: endBefore }))
  }

  /** Empties the in-memory state and restarts the log at `at`. */
  restartAt(at: Offset): void {
    this.truncateTo(offset(0))
    this.start = at
    this.end = at
    this.durable = at
    this.tableEnd = at
    this.placedEnd = at
    this.#leaderSupersededBy = at
  }

  #filterCorruptRanges(isKept: (range: CorruptRange) => boolean): void {
    if (this.damaged.length > 0) this.#setCorruptRanges(this.damaged.filter(isKept))
  }

  /**
   * If no range remains, the log is clean again, unless it was already unclean when it was opened: records may then
   * also be missing at its end, which the controller must learn.
   */
  #setCorruptRanges(ranges: readonly CorruptRange[]): void {
    this.damaged = ranges
    if (this.damaged.length === 0 && this.#isUncleanByCorruption)
      this.updateRow({ unclean: undefined })
  }
}

/** Returns the name that identifies a log in messages and map keys. */
export function logName(log: { readonly topicId: string; readonly partition: number }): string {
  return `${log.topicId}-${log.partition}`
}

function copyOf(segment: TableSegment): TableSegment {
  return { ...segment, epochs: [...segment.epochs] }
}

function viewOf(sum: TableSegment, end: Offset, isActive: boolean): SegmentView {
  const { base, next, bytes, firstTimestampMs, maxTimestampMs } = sum
  const until = isActive ? end : minOffset(next, end)
  return { base, next: until, bytes, firstTimestampMs, maxTimestampMs, isActive }
}
