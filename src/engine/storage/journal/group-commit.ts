/**
 * Group commit for one flush mode. All appends that arrive while a group is being written form the next group, so one
 * fsync serves many appends. One group is in flight at a time, and it is acknowledged when all of its writes are
 * durable.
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
import { type Offset } from '../../../base/id.ts'
import { type Reservation, type SegmentHandle } from '../files/segment-files.ts'
import { isBehind } from '../log-query.ts'
import { type HeldEntry, type LogState } from '../log/log-state.ts'
import { extentBytesMax, extentsOf, maxTimestampOf } from '../log/placement.ts'
import { type TailCache, type TailEntry } from '../log/tail.ts'
import { type Extent, isShared } from '../table/extent.ts'
import { type TableDeps } from '../table/segment-table.ts'
import { type Checkpointer } from '../maintenance/checkpointer.ts'
import { type IntervalFlush } from './interval-flush.ts'
import {
  type TruncationEntry,
  groupHeadBytes,
  type JournalEntry,
  paddingOf,
} from './journal-group.ts'
import { type CommittedGroup, type GroupLocation, type JournalRing } from './journal-ring.ts'
import { longTermOf } from '../../runtime/skipped-time.ts'

/** At 60% of the limit on uncheckpointed bytes, all logs are checkpointed, so that appends rarely reach the limit. */
const checkpointAllFraction = 0.6

/** An append or a truncation entry that is waiting for its group. */
interface WaitingWrite {
  readonly log: LogState
  readonly entry: TailEntry | undefined
  readonly commitTruncation: TruncationEntry | undefined
  readonly resolve: (group: CommittedGroup) => void
  readonly reject: (cause: Error) => void
}

/** A write of one log that bypasses the journal and goes to a segment file. */
interface DirectWrite {
  readonly log: LogState
  readonly items: readonly WaitingWrite[]
  readonly absorbed: readonly HeldEntry[]
  readonly entries: readonly TailEntry[]
  readonly extents: readonly Extent[]
  readonly handle: SegmentHandle
}

interface SegmentReservation extends Reservation {
  readonly segmentId: number
}

interface WriteGroup {
  readonly journaled: readonly WaitingWrite[]
  readonly direct: readonly DirectWrite[]
  readonly location: GroupLocation
  readonly slices: readonly Uint8Array[]
}

export interface GroupCommitDeps extends TableDeps {
  readonly cache: TailCache
  readonly interval: IntervalFlush
  readonly checkpointer: Checkpointer
}

export class GroupCommit {
  readonly ring: JournalRing
  readonly #deps: GroupCommitDeps
  #waiting: WaitingWrite[] = []
  #isRunning = false
  #inFlight: WriteGroup | undefined

  constructor(ring: JournalRing, deps: GroupCommitDeps) {
    this.ring = ring
    this.#deps = deps
  }

  /** Commits an append. Resolves with the log's durable offset. */
  // eslint-disable-next-line @typescript-eslint/promise-function-async -- one promise a batch: async would add two
  append(log: LogState, entry: TailEntry): Promise<Offset> {
    return new Promise<Offset>((resolve, reject) => {
      const acknowledge = (): void => {
        resolve(log.durable)
      }
      this.#submit({ log, entry, commitTruncation: undefined, resolve: acknowledge, reject })
    })
  }

  /** Commits a truncation, restart, drop or start offset change. Resolves when its journal entry is durable. */
  async commitTruncation(
    log: LogState,
    commitTruncation: TruncationEntry,
  ): Promise<CommittedGroup> {
    return new Promise<CommittedGroup>((resolve, reject) => {
      this.#submit({ log, entry: undefined, commitTruncation, resolve, reject })
    })
  }

  /** Rejects every waiting and in-flight write. The outcome is unknown, because some of them may be on disk. */
  fail(cause: Error): void {
    const group = this.#inFlight
    const all = [
      ...(group?.journaled ?? []),
      ...(group?.direct.flatMap(({ items }) => items) ?? []),
      ...this.#waiting,
    ]
    this.#waiting = []
    this.#inFlight = undefined
    for (const item of all) {
      item.reject(cause)
      item.log.endOperation()
    }
    this.#deps.capacityFreed.notify()
  }

  /** Throws if the directory does not accept writes, which rejects the promise that the caller is constructing. */
  #submit(item: WaitingWrite): void {
    const { guard, lifecycle, capacityFreed } = this.#deps
    guard.assertWritable()
    item.log.beginOperation()
    this.#waiting.push(item)
    if (this.#isRunning) {
      capacityFreed.notify()
      return
    }
    this.#isRunning = true
    lifecycle.spawn('group-commit', async (signal) => {
      await this.#run(signal)
    })
  }

  async #run(signal: AbortSignal): Promise<void> {
    try {
      await Promise.resolve() // Let all appends of this tick join the same group.
      while (this.#waiting.length > 0 && !signal.aborted) {
        const group = this.#formGroup()
        if (group === undefined) await this.#deps.capacityFreed.wait({ signal })
        else await this.#write(group)
      }
    } finally {
      this.#isRunning = false
    }
  }

  /** Forms the next group from the waiting writes that fit. Returns undefined if none can start now. */
  #formGroup(): WriteGroup | undefined {
    const { journaled, direct } = this.#selectWrites(this.#isThrottled())
    if (journaled.length === 0 && direct.length === 0) return undefined
    const entries: JournalEntry[] = []
    for (const { log, extents } of direct)
      for (const run of extents) {
        const { position, fileId, segmentId } = run
        entries.push({ kind: 'extent', logId: log.logId, run, position, fileId, segmentId })
      }
    const bodies: Uint8Array[] = []
    let bodiesBytes = 0
    for (const { log, entry, commitTruncation } of journaled) {
      if (commitTruncation !== undefined) entries.push({ ...commitTruncation, logId: log.logId })
      if (entry === undefined) continue
      entries.push({ kind: 'held', logId: log.logId, run: entry.run, position: bodiesBytes })
      bodies.push(entry.bytes)
      bodiesBytes += entry.bytes.length
    }
    const { bytes, location, isNewGeneration } = this.ring.encode(entries, bodiesBytes)
    // Checkpoint every log that keeps a journal file other than the newest two in use.
    if (isNewGeneration) this.#deps.checkpointer.checkpointAllSoon(this.ring.staleGenerations())
    const slices = [bytes, ...bodies, paddingOf(bytes.length + bodiesBytes)]
    return { journaled, direct, location, slices }
  }

  /** True while appends must wait for journal capacity. Also triggers the checkpoints that free it. */
  #isThrottled(): boolean {
    const { settings, checkpointer, interval, table } = this.#deps
    const { uncheckpointedBytesMax, journalCountMax } = settings
    const { uncheckpointedBytes } = checkpointer
    const isTooLong = this.ring.generations().length > journalCountMax
    if (!isTooLong && uncheckpointedBytes < uncheckpointedBytesMax * checkpointAllFraction)
      return false
    // Checkpoint the logs of both flush modes, because their uncheckpointed bytes count against the same limit.
    if (!checkpointer.isBehind) checkpointer.checkpointAllSoon()
    if (!isTooLong && uncheckpointedBytes < uncheckpointedBytesMax) return false
    if (isTooLong && this.ring.mode === 'interval') interval.expedite()
    table.expedite()
    return true
  }

  /**
   * Decides for each log whether it writes directly, writes to the journal, or waits for a later group. Throttling does
   * not delay truncations, or the appends that a truncation is waiting for.
   */
  #selectWrites(isThrottled: boolean): {
    readonly journaled: readonly WaitingWrite[]
    readonly direct: readonly DirectWrite[]
  } {
    const byLog = this.#waitingByLog()
    const journaled: WaitingWrite[] = []
    const direct: DirectWrite[] = []
    const deferred: WaitingWrite[] = []
    const budget = { entryCount: 0, bodiesBytes: 0, bodiesMax: this.ring.bodiesBytesMax() }
    for (const [log, all] of byLog) {
      const items = withinSegment(log, all)
      if (items.length === 0) {
        this.#deps.checkpointer.checkpointSoon(log)
        deferred.push(...all)
        continue
      }
      // Only the appends before the first truncation entry can be written directly. Later writes wait.
      const appends = leadingAppends(items)
      const mustWait =
        isThrottled && items[0]?.commitTruncation === undefined && log.phase === 'open'
      const directWrite = mustWait ? undefined : this.#planDirectWrite(log, appends, budget)
      let takenCount = appends.length
      if (directWrite !== undefined) direct.push(directWrite)
      else takenCount = mustWait ? 0 : this.#fittingCount(items, budget)
      for (const item of all)
        if (takenCount-- <= 0) deferred.push(item)
        else if (directWrite === undefined) journaled.push(item)
    }
    this.#waiting = deferred
    return { journaled, direct }
  }

  /** Groups the waiting writes by log, and sets `writesDirectly` on each log that has enough bytes. */
  #waitingByLog(): ReadonlyMap<LogState, readonly WaitingWrite[]> {
    const { directBytesMin, directSyncBytesMin } = this.#deps.settings
    const byLog = new Map<LogState, WaitingWrite[]>()
    for (const item of this.#waiting) {
      const items = byLog.get(item.log)
      if (items === undefined) byLog.set(item.log, [item])
      else items.push(item)
    }
    let directBytes = 0
    for (const [log, items] of byLog) {
      let bytes = 0
      for (const { entry } of leadingAppends(items)) bytes += entry?.bytes.length ?? 0
      log.setWritesDirectly(bytes >= directBytesMin)
      if (log.writesDirectly) directBytes += bytes
    }
    // With `ack`, direct writes cost an extra fsync. For a small amount that is slower than writing it twice, to the
    // journal now and to a segment file later. Data that is too large for the journal must still be written directly.
    const isWorthSync = directBytes >= Math.min(directSyncBytesMin, this.ring.bodiesBytesMax())
    if (this.ring.mode === 'ack' && !isWorthSync)
      for (const log of byLog.keys()) log.setWritesDirectly(false)
    return byLog
  }

  /**
   * Reserves segment file space for a log's appends and for the bytes that the journal holds for it. Returns undefined
   * if the appends must go through the journal.
   */
  #planDirectWrite(
    log: LogState,
    items: readonly WaitingWrite[],
    budget: Budget,
  ): DirectWrite | undefined {
    if (!log.writesDirectly) return undefined
    if (this.#deps.checkpointer.isCheckpointing(log)) return undefined
    if (log.held.some(({ entry }) => entry === undefined)) return undefined
    const entryCount = budget.entryCount + items.length + log.held.length
    if (!this.ring.hasSpace(groupHeadBytes(entryCount) + budget.bodiesBytes)) return undefined
    const entries: TailEntry[] = []
    for (const { entry } of [...log.held, ...items])
      if (entry !== undefined && !entry.isGone) entries.push(entry)
    const reserved = this.#reserveFor(log, entries)
    if (reserved === undefined) return undefined
    budget.entryCount = entryCount
    const { handle, segmentId, position } = reserved
    const extents = extentsOf(entries, { segmentId, fileId: handle.fileId, position })
    return { log, items, absorbed: log.takeHeld(), entries, extents, handle }
  }

  /**
   * Reserves space in the log's dedicated file if that is ready and the write reaches `ownFileBytesMin` or the
   * journal's group limit. Otherwise reserves space in a shared file.
   */
  #reserveFor(log: LogState, entries: readonly TailEntry[]): SegmentReservation | undefined {
    const { writer } = log
    const bytes = entries.reduce((sum, entry) => sum + entry.bytes.length, 0)
    const request = { bytes, newestMs: maxTimestampOf(entries) }
    if (bytes >= Math.min(this.#deps.settings.ownFileBytesMin, this.ring.bodiesBytesMax())) {
      const own = writer.reserve(request)
      if (own !== undefined) return { ...own, segmentId: own.handle.fileId }
      writer.prepareSoon(request)
    }
    const segmentId = writer.readySegment(request)
    if (segmentId === undefined) {
      writer.prepareSoon()
      return undefined
    }
    const location = log.sharedAllocator.reserve(bytes)
    if (location === undefined) return undefined
    writer.fill(request)
    return { ...location, segmentId }
  }

  /** Returns how many of a log's writes fit into this journal group. */
  #fittingCount(items: readonly WaitingWrite[], budget: Budget): number {
    for (const [index, { log, entry }] of items.entries()) {
      const length = entry?.bytes.length ?? 0
      if (length > budget.bodiesMax) {
        // Too large for the journal. It is written directly once the log is checkpointed.
        this.#deps.checkpointer.checkpointSoon(log)
        return index
      }
      const bodiesBytes = budget.bodiesBytes + length
      const isFull = bodiesBytes > budget.bodiesMax
      if (isFull || !this.ring.hasSpace(groupHeadBytes(budget.entryCount + 1) + bodiesBytes))
        return index
      budget.entryCount += 1
      budget.bodiesBytes = bodiesBytes
    }
    return items.length
  }

  async #write(group: WriteGroup): Promise<void> {
    this.#inFlight = group
    const { location, direct, journaled } = group
    const directWrites = direct.length === 0 ? undefined : this.#writeDirect(direct)
    const journalWrite = location.generation.file.file.write(location.position, group.slices)
    // While the disk is busy, copy small appends out of the large network frames that they arrived in.
    for (const { entry } of journaled) if (entry !== undefined) entry.tail.detach(entry)
    await (directWrites === undefined ? journalWrite : allSettled([...directWrites, journalWrite]))
    if (this.ring.mode === 'ack') {
      this.#deps.mark.recordRing('ack', { acknowledged: location.header.number })
      if (this.#deps.markEachGroup) await this.#writeMark(group)
    }
    if (this.#inFlight !== group) return // Another write failed, and this group was already rejected.
    this.#inFlight = undefined
    this.#complete(group)
  }

  /** Issues one write per file. The appends of logs that share a file are contiguous in it. */
  #writeDirect(direct: readonly DirectWrite[]): Promise<void>[] {
    const writes = new Map<
      SegmentHandle,
      { readonly first: Extent; readonly slices: Uint8Array[] }
    >()
    for (const { handle, extents, entries } of direct) {
      let write = writes.get(handle)
      if (write === undefined) {
        write = { first: present(extents[0], 'an extent of a direct write'), slices: [] }
        writes.set(handle, write)
      }
      for (const { bytes } of entries) write.slices.push(bytes)
    }
    return Array.from(writes, async ([{ file }, { first, slices }]) => {
      await file.write(first.position, slices)
      if (isShared(first) && this.ring.mode === 'ack') await file.sync()
    })
  }

  /** Writes the commit mark. The acknowledgements of the metadata log wait for this. */
  async #writeMark({ journaled, direct }: WriteGroup): Promise<void> {
    const { mark } = this.#deps
    const items = [...journaled, ...direct.flatMap((each) => each.items)]
    const last = items.findLast(({ entry }) => entry !== undefined)?.entry
    if (last === undefined) return
    const end = { epoch: last.run.epoch, endOffset: last.run.next }
    const marked = mark.state().end
    if (marked === undefined || isBehind(marked, end)) mark.recordEnd(end)
    await mark.write()
  }

  #complete({ location, journaled, direct, slices }: WriteGroup): void {
    const { clock, checkpointer, interval, disk, settings } = this.#deps
    const { generation } = location
    const done: CommittedGroup = { number: location.header.number, generation }
    const atMs = longTermOf(clock).nowMs()
    let heldBytes = 0
    for (const item of journaled) {
      const { log, entry, commitTruncation } = item
      this.ring.hold(generation)
      if (commitTruncation?.kind === 'start') {
        this.#moveStart(log, commitTruncation.offset, done)
        continue
      }
      const bytes = entry?.bytes.length ?? 0
      log.hold({ generation, group: done.number, entry, bytes, atMs })
      heldBytes += bytes
      advanceDurable(item)
    }
    for (const each of direct) heldBytes -= this.#completeDirect(each, done)
    checkpointer.addHeldBytes(heldBytes)
    if (this.ring.mode === 'interval') interval.recordGroup(done)
    for (const slice of slices) disk.recordWrite(slice.length)
    // Schedule checkpoints only after the entire group is recorded, because the table tracks their progress by group.
    for (const { log } of journaled)
      if (log.isCheckpointDue(settings.checkpointBytes)) checkpointer.checkpointEventually(log)
    for (const item of journaled) acknowledge(item, done)
    for (const { items } of direct) for (const item of items) acknowledge(item, done)
  }

  /**
   * Applies a start offset change that is now in the journal: updates memory, and has the table drop the segments below
   * it.
   */
  #moveStart(log: LogState, offset: Offset, { generation }: CommittedGroup): void {
    log.moveStart(offset)
    // An exclusive start change has switched the log to a new segment, so the last segment may be dropped too.
    const act = { type: 'start' as const, offset, mayDropLast: log.phase === 'alone' }
    this.#deps.table.enqueue({ log, act, row: log.row, holds: [generation] })
  }

  /** Records the extents of a direct write. Returns the number of bytes that the journal no longer needs to hold. */
  #completeDirect(direct: DirectWrite, { number, generation }: CommittedGroup): number {
    const { cache, interval, disk } = this.#deps
    const { log, items, absorbed, entries, extents, handle } = direct
    log.place(extents)
    for (const entry of entries) cache.add(entry)
    for (const item of items) advanceDurable(item)
    this.ring.hold(generation)
    const holds = [generation]
    let absorbedBytes = 0
    for (const held of absorbed) {
      holds.push(held.generation)
      absorbedBytes += held.bytes
    }
    for (const { length } of extents) disk.recordWrite(length)
    const placed = { log, extents, group: number, holds }
    interval.addExtents(handle, [placed], this.ring.mode === 'ack')
    return absorbedBytes
  }
}

/** Waits for all writes, and then throws the first failure. */
async function allSettled(writes: readonly Promise<void>[]): Promise<void> {
  const failed = (await Promise.allSettled(writes)).find(({ status }) => status === 'rejected')
  if (failed?.status === 'rejected') throw failed.reason
}

/** Returns the appends that precede a log's first truncation entry. */
function leadingAppends(items: readonly WaitingWrite[]): readonly WaitingWrite[] {
  const end = items.findIndex(({ entry }) => entry === undefined)
  return end === -1 ? items : items.slice(0, end)
}

interface Budget {
  entryCount: number
  bodiesBytes: number
  readonly bodiesMax: number
}

/** Advances the log's durable offset past a committed append. */
function advanceDurable({ log, entry }: WaitingWrite): void {
  if (entry !== undefined) log.setDurable(entry.run.next)
}

function acknowledge({ log, resolve }: WaitingWrite, group: CommittedGroup): void {
  resolve(group)
  log.endOperation()
}

/**
 * Returns as many of a log's first appends as fit into one segment, or into one extent if segments are smaller. The
 * appends in a group share a segment with the bytes that the journal holds for the log. Taking an entire burst would
 * create an oversized active segment, which compaction cannot touch. Returns nothing while the held bytes leave no
 * space.
 */
function withinSegment(log: LogState, items: readonly WaitingWrite[]): readonly WaitingWrite[] {
  let leftBytes = Math.max(log.policy.segmentBytes, extentBytesMax) - log.heldBytes
  const beyond = items.findIndex(({ entry }) => (leftBytes -= entry?.bytes.length ?? 0) < 0)
  if (beyond < 0 || items.some(({ entry }) => entry === undefined)) return items
  return items.slice(0, log.heldBytes > 0 ? beyond : Math.max(1, beyond))
}
