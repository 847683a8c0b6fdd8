/**
 * The state of one open log: which of its batches are in memory, in the journal, in segment files and in the
 * table, and what may be done with it now. Purely synchronous. All others read its fields; only its methods
 * change them.
 *
 * From the start of the log to its end, without a gap:
 *
 *   start ──── table rows ──── tableEnd ── placed extents ── placedEnd ── held and in flight ── end
 *              (LevelDB)                   (rows follow)                   (memory and journal)
 *
 * Invariants:
 * - memory has everything from `placedEnd` on;
 * - `durable` <= `end`, and everything below it would survive.
 */
import { assert } from '../../../base/assert.ts'
import { offset, type Offset, type PartitionIndex, type TopicId } from '../../../base/id.ts'
import { EpochHistory } from '../../../core/record/epoch-history.ts'
import { Bell } from '../../runtime/bell.ts'
import { type LifeParts } from '../directory/life-parts.ts'
import { SegmentWriter, type SegmentFill, type SharedRoom } from '../files/segment-writer.ts'
import { type JournalLife } from '../journal/journal-ring.ts'
import { type LogPolicy, plainPolicy } from '../log-policy.ts'
import { type ProducersSnapshot, type SegmentView } from '../log-query.ts'
import { extentIndex, type Extent } from '../table/extent.ts'
import { addToSegment, type LogTable, type Rewrite } from '../table/log-table.ts'
import { ProducersSnapshots } from '../table/producers-snapshots.ts'
import { emptySegment, type LogRow, type TableSegment } from '../table/rows.ts'
import { greater, lesser, runOf, type RunSummary } from './run.ts'
import { type ChunkPool, LogTail, type TailEntry } from './tail.ts'

/**
 * The settler leaves a log that writes straight to files alone until the journal holds 16 × `settleBytes` of
 * it: the log's next write takes these bytes along.
 */
const patience = 16

/**
 * The steps of a log's life:
 *
 *   replaying ──▶ open ◀──▶ resting ──▶ alone ──▶ dropped
 *                  ▲                      │
 *                  └──────────────────────┘
 *
 * - `replaying`: recovery brings back what the journal holds of it. Nothing is settled in the background.
 * - `open`: appends go to the group commit at once, and are settled in the background.
 * - `resting`: a cut or a change of mode wants the log for itself. New appends wait for it; what is on its way
 *   ends, and is settled.
 * - `alone`: that operation runs, and nothing else of the log is on its way.
 * - `dropped`: all its records are gone, and it takes no new ones.
 */
export type LogPhase = 'replaying' | 'open' | 'resting' | 'alone' | 'dropped'

/** An entry of the journal that no table batch reflects yet. */
export interface HeldEntry {
  readonly life: JournalLife
  readonly group: number
  /** Absent for a truncation or restart. */
  readonly entry: TailEntry | undefined
  /** Bytes of it that the journal holds, whatever was cut off since. */
  readonly bytes: number
  /** When its group was written, by the monotonic clock; absent for one that recovery brought back. */
  readonly atMs?: number
}

export interface LogParts {
  readonly row: LogRow
  readonly table: LogTable
  readonly producers: readonly ProducersSnapshot[]
  /** Extents whose bytes are known to be damaged. */
  readonly quarantined: readonly DamagedRange[]
  readonly pool: ChunkPool
  readonly sharedRoom: SharedRoom
  readonly life: LifeParts
}

/** Offsets whose records cannot be read from disk. */
export interface DamagedRange {
  readonly first: Offset
  readonly next: Offset
}

/** The state of a log as all others see it. */
export type LogState = Readonly<OwnState>

/** Takes a log up as the table has it; it is `replaying` until `open` is called. */
export function logStateOf(parts: LogParts): LogState {
  return new OwnState(parts)
}

class OwnState {
  readonly logId: number
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly table: LogTable
  readonly tail: LogTail
  readonly epochs: EpochHistory
  readonly producers: ProducersSnapshots
  readonly writer: SegmentWriter
  readonly sharedRoom: SharedRoom
  /** Rings when something of the log that was on its way has ended, and when appends may go on. */
  readonly changed = new Bell()
  phase: LogPhase = 'replaying'
  /** Its row in the table, as it is or soon will be. */
  row: LogRow
  policy: LogPolicy
  start: Offset
  end: Offset
  durable: Offset
  /** Rows of the table are good below this; the rest of the table waits for its truncation. */
  tableEnd: Offset
  placedEnd: Offset
  /** Raised by everything that changes where on disk an offset lies: cuts, drops of segments and rewrites. */
  layout = 0
  /** Quarantined ranges: the disk returned other bytes than were written there. A cut of the range removes it. */
  damaged: readonly DamagedRange[] = []
  heldBytes = 0
  /** Its last appends were large and went straight to a file: the next such write takes the held bytes along. */
  goesStraight = false
  /** Appends, cuts and settles on their way. */
  inFlightCount = 0
  #held: HeldEntry[] = []
  #placed: Extent[] = []
  /** Table works on their way. */
  #tableWorkCount = 0
  /** Operations that want the log for themselves, the one that runs included. */
  #restCount = 0
  /** The greatest `supersededBy` of the leaders from which records were fetched. */
  #fetchedUnder = offset(0)
  /** Its row says `unclean` for no other reason than a damaged range that this life has found. */
  #isUncleanByDamage = false

  constructor({ row, table, producers, quarantined, pool, sharedRoom, life }: LogParts) {
    this.logId = row.logId
    this.topicId = row.topicId
    this.partition = row.partition
    this.row = row
    this.policy = plainPolicy(row.flush, row.segmentBytes)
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
    for (const range of quarantined) this.foundDamage(range)
    this.sharedRoom = sharedRoom
    this.writer = new SegmentWriter(this, table.segments.at(-1)?.fileId, life)
  }

  /** Records that the journal has and the table does not, oldest first. */
  get held(): readonly HeldEntry[] {
    return this.#held
  }

  /** True while nothing of this log is on its way anywhere. */
  isQuiet(): boolean {
    return this.inFlightCount === 0 && this.#tableWorkCount === 0 && this.#placed.length === 0
  }

  /** True while the settler may place it in the background. */
  maySettle(): boolean {
    return this.#held.length > 0 && (this.phase === 'open' || this.phase === 'resting')
  }

  /** Recovery has brought back all that the journal held of it. */
  open(): void {
    assert(this.phase === 'replaying', `a log that is ${this.phase} was replayed`)
    this.phase = 'open'
  }

  /** An operation wants the log for itself. */
  rest(): void {
    this.#restCount += 1
    if (this.phase === 'open') this.phase = 'resting'
  }

  /** The operation's turn has come. */
  beAlone(): void {
    assert(this.isQuiet() && this.phase === 'resting', `a log that is ${this.phase} does not rest`)
    this.phase = 'alone'
  }

  /** The operation has ended, or was given up. */
  goOn(): void {
    this.#restCount -= 1
    if (this.phase !== 'dropped') this.phase = this.#restCount === 0 ? 'open' : 'resting'
    this.changed.ring()
  }

  /** All its records are gone, by an entry of this journal group. */
  drop(group: number): void {
    this.restartAt(offset(0))
    this.change({ droppedBy: group })
    this.phase = 'dropped'
  }

  /** An append, cut or settle begins. */
  begin(): void {
    this.inFlightCount += 1
  }

  /** An append, cut or settle has ended. */
  finish(): void {
    this.inFlightCount -= 1
    this.changed.ring()
  }

  /** Changes fields of its row; who calls it has the row written. */
  change(fields: Partial<LogRow>): void {
    this.row = { ...this.row, ...fields }
    if ('unclean' in fields) this.#isUncleanByDamage = false
  }

  /** The row of a range is missing: the log is unclean until that range is gone. Who calls it has the row written. */
  lostRow(): void {
    this.#isUncleanByDamage ||= this.row.unclean === undefined
    this.row = { ...this.row, unclean: 'corrupt' }
  }

  /** Takes over what can be changed at once; the flush mode cannot. */
  adopt(policy: LogPolicy): void {
    this.policy = policy
    if (policy.segmentBytes !== this.row.segmentBytes)
      this.change({ segmentBytes: policy.segmentBytes })
  }

  /** Its segments, oldest first: those of the table, then extents whose rows follow, then what only memory has. */
  segments(): readonly SegmentView[] {
    const sums = this.#sums()
    return sums.map((sum, index) => viewOf(sum, this.end, index === sums.length - 1))
  }

  #sums(): readonly TableSegment[] {
    const { segments, end } = this.table
    const sums = segments.filter(({ base }) => base < this.end).map(copyOf)
    const add = (run: RunSummary, segmentId = sums.at(-1)?.fileId ?? 0): void => {
      const last = sums.at(-1)
      const sum = last?.fileId === segmentId ? last : emptySegment(segmentId, run.first)
      if (sum !== last) sums.push(sum)
      addToSegment(sum, run)
    }
    for (const extent of this.#placed) if (extent.first >= end) add(extent, extent.segmentId)
    for (const run of this.tail.runsFrom(this.placedEnd)) add(run)
    return sums
  }

  /** Size and age of one of its segments. */
  fillOf(segmentId: number): SegmentFill {
    const segment = this.#sums().find(({ fileId }) => fileId === segmentId)
    const firstMs = segment?.firstTimestampMs ?? -1
    return { bytes: segment?.bytes ?? 0, firstMs: firstMs < 0 ? undefined : firstMs }
  }

  /** Moves the start of the log up to `at`. */
  moveStart(at: Offset): void {
    if (at <= this.start) return
    this.start = at
    this.epochs.truncateStart(at, this.end)
    this.#keepDamage(({ next }) => next > at)
  }

  /** Takes bytes in at the end. `mayHaveGaps`: they come from a log that was compacted. */
  append(bytes: Uint8Array, mayHaveGaps: boolean): TailEntry {
    const run = runOf([bytes], mayHaveGaps ? this.end : undefined)
    assert(run.first === this.end, `appended at ${run.first}, the log ends at ${this.end}`)
    return this.appendRun(run, bytes)
  }

  /** As `append`, for bytes whose headers were read already. */
  appendRun(run: RunSummary, bytes: Uint8Array): TailEntry {
    this.epochs.assign(run.epoch, run.first)
    this.end = run.next
    return this.tail.push(run, bytes)
  }

  /** Everything below `end` would survive. */
  survives(end: Offset): void {
    this.durable = end
  }

  /** Notes whether its appends in this group are large enough to go straight to a file. */
  goStraight(isLarge: boolean): void {
    this.goesStraight = isLarge
  }

  /** Whether the journal holds enough of this log to settle it; see `patience`. */
  isSettleDue(settleBytes: number): boolean {
    return this.heldBytes >= (this.goesStraight ? patience * settleBytes : settleBytes)
  }

  /** The journal holds an entry, durably. */
  hold(held: HeldEntry): void {
    this.#held.push(held)
    this.heldBytes += held.bytes
  }

  /**
   * Takes out what the journal holds, all of it or the groups that were written within so many ms of the first: it is
   * being placed, or was cut off. All that came before a cut goes together with it: a replay that began between them
   * would find records, or an earlier cut, that do not fit the log's end, and take that for damage.
   */
  takeHeld(withinMs = Infinity): readonly HeldEntry[] {
    const all = this.#held
    const firstAtMs = all[0]?.atMs ?? Infinity
    const cut = all.findLast(({ entry }) => entry?.isGone !== false)
    const late = all.findIndex(
      ({ atMs = 0, group }) => atMs - firstAtMs > withinMs && group > (cut?.group ?? -1),
    )
    const held = late < 0 ? all : all.slice(0, late)
    this.#held = late < 0 ? [] : all.slice(late)
    this.heldBytes = this.#held.reduce((sum, { bytes }) => sum + bytes, 0)
    return held
  }

  /** Extents lie in their file; their rows follow. */
  place(extents: readonly Extent[]): void {
    for (const extent of extents) {
      assert(extent.first === this.placedEnd, `placed at ${extent.first}, not ${this.placedEnd}`)
      this.#placed.push(extent)
      this.placedEnd = extent.next
    }
  }

  /** As `place`, for what recovery found behind the end of the log. */
  replayPlaced(extents: readonly Extent[]): void {
    this.tail.clear()
    for (const { epoch, first } of extents) this.epochs.assign(epoch, first)
    this.place(extents)
    this.end = this.placedEnd
    this.durable = this.placedEnd
  }

  /** Placed extents from the one that holds an offset on. */
  placedFrom(from: Offset, countMax: number): readonly Extent[] {
    const index = extentIndex(this.#placed, from)
    return index < 0 ? [] : this.#placed.slice(index, index + countMax)
  }

  /** A change of its rows is on its way to the table. */
  rowsFollow(): void {
    this.#tableWorkCount += 1
  }

  /** That change is made. `placed`: the oldest placed extents have their rows; absent: other rows have changed. */
  rowsAreWritten(placed?: readonly Extent[]): void {
    this.#tableWorkCount -= 1
    if (placed === undefined) this.layout += 1
    const last = placed?.at(-1)
    if (last !== undefined) {
      this.#placed = this.#placed.slice(placed?.length)
      this.tableEnd = last.next
    }
    this.changed.ring()
  }

  /** Notes a quarantined range, unless it is known. */
  foundDamage({ first, next }: DamagedRange): void {
    if (this.isDamagedAt(first)) return
    const after = this.damaged.findIndex((range) => range.first > first)
    const at = after < 0 ? this.damaged.length : after
    this.damaged = this.damaged.toSpliced(at, 0, { first, next })
  }

  /** Whether a known damage covers this offset. */
  isDamagedAt(at: Offset): boolean {
    return this.damaged.some(({ first, next }) => first <= at && at < next)
  }

  /** Where known damage starts. */
  damagedFrom(): Offset | undefined {
    const range = this.damaged.find(({ next }) => next > this.start)
    if (range === undefined) return undefined
    return range.first < this.start ? this.start : range.first
  }

  /** Compaction replaced records: readers get what it left, not what memory still has of before. */
  wasRewritten({ isTaken, joined, from }: Rewrite): void {
    const [first] = from
    const last = from.at(-1)
    if (!isTaken || joined === undefined || first === undefined || last === undefined) return
    this.tail.dropBefore(last.next)
    // Compaction proved what it copied: damage that is known there lay in the old places.
    this.#keepDamage((range) => range.next <= first.first || range.first >= last.next)
  }

  /** See `PartitionLog.supersededBy`: by compaction here, or at a leader from which records were fetched. */
  supersededBy(): Offset {
    return greater(this.table.supersededBy, this.#fetchedUnder)
  }

  /** See `PartitionLog.noteSuperseded`; true when this changed anything. */
  noteSuperseded(below: Offset): boolean {
    if (below <= this.#fetchedUnder) return false
    this.#fetchedUnder = below
    return true
  }

  /** See `PartitionLog.noteWhole`; true when this changed anything. */
  noteWhole(): boolean {
    if (this.supersededBy() <= this.durable) return false
    this.#fetchedUnder = lesser(this.#fetchedUnder, this.durable)
    this.table.supersededBy = lesser(this.table.supersededBy, this.durable)
    return true
  }

  /** Drops what is at or after `end`, the start of a batch, from memory; rows follow. */
  cutTo(end: Offset): void {
    this.layout += 1
    this.tail.cutTo(end)
    this.epochs.truncateTo(end)
    this.producers.cutTo(end)
    this.end = end
    this.durable = lesser(this.durable, end)
    this.tableEnd = lesser(this.tableEnd, end)
    this.placedEnd = lesser(this.placedEnd, end)
    this.#keepDamage(({ first }) => first < end)
  }

  /** Empties the log in memory; it goes on at `at`. */
  restartAt(at: Offset): void {
    this.cutTo(offset(0))
    this.start = at
    this.end = at
    this.durable = at
    this.tableEnd = at
    this.placedEnd = at
    this.#fetchedUnder = at
  }

  /**
   * Keeps the damaged ranges for which `isKept` is true. Without any the log is clean again, unless it was unclean
   * at the open: records may be missing at its end too, and the controller has to hear of that.
   */
  #keepDamage(isKept: (range: DamagedRange) => boolean): void {
    if (this.damaged.length === 0) return
    this.damaged = this.damaged.filter(isKept)
    if (this.damaged.length === 0 && this.#isUncleanByDamage) this.change({ unclean: undefined })
  }
}

/** The name of a log in messages, and in lists of logs. */
export function nameOf(log: { readonly topicId: string; readonly partition: number }): string {
  return `${log.topicId}-${log.partition}`
}

function copyOf(segment: TableSegment): TableSegment {
  return { ...segment, epochs: [...segment.epochs] }
}

function viewOf(sum: TableSegment, end: Offset, isActive: boolean): SegmentView {
  const { base, next, bytes, firstTimestampMs, maxTimestampMs } = sum
  const until = isActive ? end : lesser(next, end)
  return { base, next: until, bytes, firstTimestampMs, maxTimestampMs, isActive }
}
