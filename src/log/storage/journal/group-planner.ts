/**
 * Queues the writes of one flush mode, and decides which of them form the next group and where their bytes go.
 *
 * A log's bytes in a group go to one of three destinations (with default settings):
 * - From 256 KiB: directly to the log's dedicated segment file.
 * - From 32 KiB: directly to a segment file that the logs of its topic share.
 * - Otherwise: to the journal, in a single write that also records where the direct writes went.
 *
 * A log with uncheckpointed bytes can still write directly. The direct write absorbs those bytes by writing them again
 * ahead of the new ones, which checkpoints their journal entries. Otherwise a busy log would never leave the journal.
 *
 * Invariants:
 * - The appends and truncations of a log are written in call order.
 * - Each of them is in exactly one group. If one does not fit, it waits, and so does every later write of its log.
 */
import { present } from '../../../base/assert.ts'
import { type CacheMode } from '../../../ports/file-store.ts'
import { paddingOf } from '../files/page-alignment.ts'
import { type Reservation, type SegmentHandle } from '../files/segment-files.ts'
import { type HeldEntry } from '../log/held-entries.ts'
import { type LogState } from '../log/log-state.ts'
import { extentBytesMax, extentsOf, maxTimestampOf } from '../log/placement.ts'
import { type TailEntry } from '../log/tail.ts'
import { type Checkpointer } from '../maintenance/checkpointer.ts'
import { type Extent } from '../table/extent.ts'
import { type TableDeps } from '../table/segment-table.ts'
import { type IntervalFlush } from './interval-flush.ts'
import { groupHeadBytes, type JournalEntry, type TruncationEntry } from './journal-group.ts'
import { type CommittedGroup, type GroupHead, type JournalRing } from './journal-ring.ts'

/** At 60% of the limit on uncheckpointed bytes, all logs are checkpointed, so that appends rarely reach the limit. */
const checkpointAllFraction = 0.6
const noBytes = new Uint8Array(0)

/** An append or a truncation entry that is waiting for its group. */
export interface WaitingWrite {
  readonly log: LogState
  readonly entry: TailEntry | undefined
  readonly truncation: TruncationEntry | undefined
  /** Called once, with the group or with the failure. It must not throw. */
  readonly onDone: (failure: Error | undefined, group?: CommittedGroup) => void
}

/** A write of one log that bypasses the journal and goes to a segment file. */
export interface DirectWrite {
  readonly log: LogState
  readonly items: readonly WaitingWrite[]
  readonly absorbed: readonly HeldEntry[]
  readonly entries: readonly TailEntry[]
  readonly extents: readonly Extent[]
  readonly handle: SegmentHandle
  readonly cacheMode: CacheMode
}

interface SegmentReservation extends Reservation {
  readonly segmentId: number
}

export interface WriteGroup {
  readonly journaled: readonly WaitingWrite[]
  readonly direct: readonly DirectWrite[]
  readonly head: GroupHead
  readonly slices: readonly Uint8Array[]
  /** The size of the journal write. */
  readonly bytes: number
}

export interface GroupPlannerDeps extends TableDeps {
  readonly interval: IntervalFlush
  readonly checkpointer: Checkpointer
}

/** The waiting writes of one log. */
interface LogQueue {
  readonly log: LogState
  /** Empty unless the queue is waiting for a group. */
  writes: WaitingWrite[]
  /** The number and size of the appends that precede the first truncation entry. */
  appendCount: number
  appendBytes: number
}

/** The writes that a group has taken so far. */
interface Selection {
  readonly journaled: WaitingWrite[]
  readonly direct: DirectWrite[]
  entryCount: number
  bodiesBytes: number
  readonly bodiesBytesMax: number
  /** Identifies the group's uncached write to each shared file. */
  uncachedWrite: symbol | undefined
}

export class GroupPlanner {
  readonly #ring: JournalRing
  readonly #deps: GroupPlannerDeps
  /** The queues that have writes, in the order of their first write. */
  #waiting: LogQueue[] = []
  /** A log keeps its queue, so that the table does not change for each group. */
  readonly #queues = new WeakMap<LogState, LogQueue>()

  constructor(ring: JournalRing, deps: GroupPlannerDeps) {
    this.#ring = ring
    this.#deps = deps
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0 && !this.#ring.isRollDue
  }

  add(write: WaitingWrite): void {
    const { log, entry } = write
    const queue = this.#queues.get(log) ?? this.#addQueue(log)
    if (entry !== undefined && queue.appendCount === queue.writes.length) {
      queue.appendCount += 1
      queue.appendBytes += entry.bytes.length
    }
    if (queue.writes.length > 0) queue.writes.push(write)
    else {
      queue.writes = [write]
      this.#waiting.push(queue)
    }
  }

  #addQueue(log: LogState): LogQueue {
    const queue = { log, writes: [], appendCount: 0, appendBytes: 0 }
    this.#queues.set(log, queue)
    return queue
  }

  /** Removes and returns all waiting writes. */
  takeAll(): readonly WaitingWrite[] {
    return this.#waiting.splice(0).flatMap(drain)
  }

  /** Forms the next group from the waiting writes that fit. Returns undefined if none can start now. */
  next(): WriteGroup | undefined {
    const { journaled, direct } = this.#select(this.#isThrottled())
    const hasWrites = journaled.length > 0 || direct.length > 0
    if (!hasWrites && !(this.#ring.isRollDue && this.#ring.hasSpace(groupHeadBytes(0))))
      return undefined
    const entries: JournalEntry[] = extentEntriesOf(direct)
    const bodies: Uint8Array[] = []
    let bodiesBytes = 0
    for (const write of journaled) {
      const { log, entry, truncation } = write
      const body = entry?.bytes ?? noBytes
      entries.push(
        entry === undefined
          ? {
              ...present(truncation, 'the truncation of a write without batches'),
              logId: log.logId,
            }
          : { kind: 'held', logId: log.logId, run: entry.run, position: bodiesBytes },
      )
      bodies.push(body)
      bodiesBytes += body.length
    }
    const head = this.#ring.encode(entries, bodiesBytes)
    const isNewGeneration = head.position === 0
    // Checkpoint every log that keeps an old journal file in use.
    if (isNewGeneration) this.#deps.checkpointer.checkpointAllSoon(this.#ring.staleGenerations())
    const bytes = head.bytes.length + bodiesBytes
    const padding = paddingOf(bytes)
    const slices = [head.bytes, ...bodies, padding]
    return { journaled, direct, head, slices, bytes: bytes + padding.length }
  }

  /** True while appends must wait for journal capacity. Also triggers the checkpoints that free it. */
  #isThrottled(): boolean {
    const { settings, checkpointer, interval, table } = this.#deps
    const { uncheckpointedBytesMax, journalCountMax } = settings
    const { uncheckpointedBytes } = checkpointer
    const isTooLong = this.#ring.generations().length > journalCountMax
    if (!isTooLong && uncheckpointedBytes < uncheckpointedBytesMax * checkpointAllFraction)
      return false
    // Checkpoint the logs of both flush modes, because their uncheckpointed bytes count against the same limit.
    if (!checkpointer.isBehind) checkpointer.checkpointAllSoon()
    if (!isTooLong && uncheckpointedBytes < uncheckpointedBytesMax) return false
    if (isTooLong && this.#ring.mode === 'interval') interval.expedite()
    table.expedite()
    return true
  }

  /**
   * Decides for each log whether it writes directly, writes to the journal, or waits for a later group. Throttling does
   * not delay truncations, or the appends that a truncation is waiting for.
   */
  #select(isThrottled: boolean): Selection {
    const queues = this.#waiting
    this.#waiting = []
    const bodiesBytesMax = this.#ring.bodiesBytesMax()
    const group: Selection = {
      journaled: [],
      direct: [],
      entryCount: 0,
      bodiesBytes: 0,
      bodiesBytesMax,
      uncachedWrite: undefined,
    }
    const directBytesMin = this.#directBytesMin(queues, bodiesBytesMax)
    const isDirect = this.#ring.mode === 'ack' && directBytesMin !== Infinity
    const ordered = isDirect ? uncachedFirst(queues) : queues
    for (const queue of ordered) {
      const { log, appendCount } = queue
      log.setWritesDirectly(queue.appendBytes >= directBytesMin)
      const count = countWithinSegment(queue)
      if (count === 0) this.#deps.checkpointer.checkpointSoon(log)
      const mustWait = count === 0 || (isThrottled && appendCount > 0 && log.phase === 'open')
      const takenCount = mustWait ? 0 : this.#take(queue, count, group)
      const writes = drain(queue)
      if (takenCount < writes.length) for (const write of writes.slice(takenCount)) this.add(write)
    }
    return group
  }

  /** The size from which a log's appends bypass the journal in this group. */
  #directBytesMin(queues: readonly LogQueue[], bodiesBytesMax: number): number {
    const { directBytesMin, directSyncBytesMin } = this.#deps.settings
    if (this.#ring.mode !== 'ack') return directBytesMin
    let directBytes = 0
    for (const queue of queues)
      if (queue.appendBytes >= directBytesMin) directBytes += queue.appendBytes
    // With `ack`, direct writes cost an extra fsync. For a small amount that is slower than writing it twice, to the
    // journal now and to a segment file later. Data that is too large for the journal must still be written directly.
    return directBytes >= Math.min(directSyncBytesMin, bodiesBytesMax) ? directBytesMin : Infinity
  }

  /** Adds up to `count` of a log's first writes to the group, and returns how many it added. */
  #take({ log, writes, appendCount }: LogQueue, count: number, group: Selection): number {
    if (log.writesDirectly) {
      // Only the appends before the first truncation entry can be written directly. Later writes wait.
      const direct = this.#planDirectWrite(
        log,
        writes.slice(0, Math.min(count, appendCount)),
        group,
      )
      if (direct !== undefined) {
        group.direct.push(direct)
        return direct.items.length
      }
    }
    let takenCount = 0
    for (let write; takenCount < count && (write = writes[takenCount]) !== undefined; takenCount++)
      if (!this.#addToJournal(write, group)) break
    return takenCount
  }

  /** Returns false if the write does not fit into this journal group. */
  #addToJournal(write: WaitingWrite, group: Selection): boolean {
    const length = write.entry?.bytes.length ?? 0
    // A write that is too large for the journal is written directly once the log is checkpointed.
    if (length > group.bodiesBytesMax) this.#deps.checkpointer.checkpointSoon(write.log)
    const bodiesBytes = group.bodiesBytes + length
    if (bodiesBytes > group.bodiesBytesMax) return false
    if (!this.#ring.hasSpace(groupHeadBytes(group.entryCount + 1) + bodiesBytes)) return false
    group.entryCount += 1
    group.bodiesBytes = bodiesBytes
    group.journaled.push(write)
    return true
  }

  /**
   * Reserves segment file space for a log's appends and for the bytes that the journal holds for it. Returns undefined
   * if the appends must go through the journal.
   */
  #planDirectWrite(
    log: LogState,
    items: readonly WaitingWrite[],
    group: Selection,
  ): DirectWrite | undefined {
    if (this.#deps.checkpointer.isCheckpointing(log)) return undefined
    if (log.held.some(({ entry }) => entry === undefined)) return undefined
    const entryCount = group.entryCount + items.length + log.held.length
    if (!this.#ring.hasSpace(groupHeadBytes(entryCount) + group.bodiesBytes)) return undefined
    const entries: TailEntry[] = []
    for (const { entry } of [...log.held, ...items])
      if (entry !== undefined && !entry.isGone) entries.push(entry)
    const reserved = this.#reserveFor(log, entries, group)
    if (reserved === undefined) return undefined
    group.entryCount = entryCount
    const { handle, segmentId, position } = reserved
    const extents = extentsOf(entries, { segmentId, fileId: handle.fileId, position })
    return {
      log,
      items,
      absorbed: log.takeHeld(),
      entries,
      extents,
      handle,
      cacheMode: log.cacheMode(),
    }
  }

  /**
   * Reserves space in the log's dedicated file if that is ready and the write reaches `ownFileBytesMin` or the
   * journal's group limit. Otherwise reserves space in a shared file.
   */
  #reserveFor(
    log: LogState,
    entries: readonly TailEntry[],
    group: Selection,
  ): SegmentReservation | undefined {
    const { writer } = log
    const cacheMode = log.cacheMode()
    const bytes = entries.reduce((sum, entry) => sum + entry.bytes.length, 0)
    const request = { bytes, newestMs: maxTimestampOf(entries) }
    if (bytes >= Math.min(this.#deps.settings.ownFileBytesMin, this.#ring.bodiesBytesMax())) {
      const own = writer.reserve(request, cacheMode)
      if (own !== undefined) return { ...own, segmentId: own.handle.fileId }
      writer.prepareSoon(request)
    }
    const segmentId = writer.readySegment(request)
    if (segmentId === undefined) {
      writer.prepareSoon()
      return undefined
    }
    const uncachedWrite = cacheMode === 'uncached' ? (group.uncachedWrite ??= Symbol()) : undefined
    const location = log.sharedAllocator.reserve(bytes, uncachedWrite)
    if (location === undefined) return undefined
    writer.fill(request)
    return { ...location, segmentId }
  }
}

/** Empties a queue, and returns its writes. */
function drain(queue: LogQueue): readonly WaitingWrite[] {
  const { writes } = queue
  queue.writes = []
  queue.appendCount = 0
  queue.appendBytes = 0
  return writes
}

function extentEntriesOf(direct: readonly DirectWrite[]): JournalEntry[] {
  const entries: JournalEntry[] = []
  for (const { log, extents } of direct)
    for (const run of extents) {
      const { position, fileId, segmentId } = run
      entries.push({ kind: 'extent', logId: log.logId, run, position, fileId, segmentId })
    }
  return entries
}

/** Orders the logs so that a shared file needs at most two writes, one for each cache mode. */
function uncachedFirst(queues: readonly LogQueue[]): readonly LogQueue[] {
  const uncached: LogQueue[] = []
  const cached: LogQueue[] = []
  for (const queue of queues) (queue.log.cacheMode() === 'uncached' ? uncached : cached).push(queue)
  return uncached.concat(cached)
}

/**
 * Returns how many of a log's first writes fit into one segment, or into one extent if segments are smaller. The
 * appends in a group share a segment with the bytes that the journal holds for the log. Taking an entire burst would
 * create an oversized active segment, which compaction cannot touch. Returns 0 while the held bytes leave no space.
 */
function countWithinSegment({ log, writes, appendCount, appendBytes }: LogQueue): number {
  let leftBytes = Math.max(log.policy.segmentBytes, extentBytesMax) - log.heldBytes
  if (appendBytes <= leftBytes || appendCount < writes.length) return writes.length
  const beyond = writes.findIndex(({ entry }) => (leftBytes -= entry?.bytes.length ?? 0) < 0)
  return log.heldBytes > 0 ? beyond : Math.max(1, beyond)
}
