/**
 * A log within one incarnation of its directory. This class orders its appends, truncations and configuration changes.
 *
 * Appends, and most start offset changes, go to the group commit immediately. A truncation, restart, drop or flush mode
 * change needs exclusive access: it waits until the log is idle, then updates memory, the journal and the table, in
 * that order. Appends that arrive meanwhile enter the log immediately and are committed afterwards, unless the
 * operation truncated them.
 */
import { assert } from '../../../base/assert.ts'
import { offset as offsetOf, type Offset } from '../../../base/id.ts'
import { type ParsedBatches } from '../../../protocol/core/record/parsed-batches.ts'
import { type EpochRange } from '../../partitions/core/repair/range-parts.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { Semaphore } from '../../../runtime/semaphore.ts'
import { failLater, type GroupCommit } from '../journal/group-commit.ts'
import { type TruncationEntry } from '../journal/journal-group.ts'
import { type JournalGeneration } from '../journal/journal-ring.ts'
import { type FlushMode, type LogPolicy } from '../log-policy.ts'
import { type AppendListener, isBehind } from '../log-query.ts'
import { correctedExtent, quarantineRow } from '../table/extent.ts'
import { put } from '../table/log-table.ts'
import { dropRowsMax, type TableDeps } from '../table/segment-table.ts'
import { type ExtentRewriter } from '../maintenance/extent-rewriter.ts'
import { type Checkpointer } from '../maintenance/checkpointer.ts'
import { type LogReader } from './log-reader.ts'
import { type LogState, logName } from './log-state.ts'
import { maxOffset, sliceRun, runOf, type RunSummary, unreadableRun } from './run.ts'
import { type TailEntry } from './tail.ts'

export interface OpenLogDeps extends TableDeps {
  readonly groupCommitFor: (mode: FlushMode) => Promise<GroupCommit>
  readonly checkpointer: Checkpointer
  readonly reader: LogReader
  readonly rewriter: ExtentRewriter
}

/** An append that is in the log but is not committed until the exclusive operation completes. */
interface DeferredAppend {
  readonly entry: TailEntry
  readonly listener: AppendListener
}

export class OpenLog {
  readonly state: LogState
  readonly deps: OpenLogDeps
  #commit: GroupCommit
  /** Runs exclusive operations one at a time, in call order. */
  readonly #exclusiveLock = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  /** The appends since the last exclusive operation was requested. */
  #deferred: DeferredAppend[] = []

  constructor(state: LogState, commit: GroupCommit, deps: OpenLogDeps) {
    this.state = state
    this.#commit = commit
    this.deps = deps
  }

  /** See `PartitionLog.submit`. */
  append(batches: ParsedBatches, mayHaveGaps: boolean, listener: AppendListener): void {
    const { state } = this
    try {
      this.deps.guard.assertAppendable()
      if (state.phase === 'dropped') throw this.#truncatedFault()
      const entry = state.append(batches, mayHaveGaps)
      if (state.phase === 'open') this.#commit.append(state, entry, listener)
      else this.#deferred.push({ entry, listener })
    } catch (cause) {
      failLater(listener, cause as Error)
    }
  }

  /** See `PartitionLog.truncateTo`. */
  async truncateTo(offset: Offset): Promise<void> {
    // Check now, not when the operation runs: later appends also lie beyond the offset, and must not be removed.
    if (offset < this.state.end) await this.#runExclusive(async () => this.#truncate(offset))
  }

  /** See `PartitionLog.restartAt`. */
  async restartAt(offset: Offset): Promise<void> {
    await this.#runExclusive(async () => this.#restart(offset))
  }

  /** See `PartitionLog.appendHole`. It bypasses the journal, which holds only valid batches. */
  async appendHole(range: EpochRange): Promise<void> {
    const { state } = this
    const { checkpointer, rewriter, mark, table } = this.deps
    await this.#runExclusive(async () => {
      await checkpointer.checkpoint([state])
      await this.#untilIdle()
      const copier = rewriter.beginCopy(state)
      await copier.addHole(unreadableRun(range), await mark.allocateId('file'))
      const extents = await copier.take()
      this.deps.guard.assertWritable()
      assert(state.end === range.first, `a hole at ${range.first}, the log ends at ${state.end}`)
      state.writer.abandon()
      state.placeHole(extents)
      const settledThrough = this.#commit.ring.lastGroup()
      table.enqueue({ rows: extents.map((extent) => put(quarantineRow(state.logId, extent))) })
      table.enqueue({ log: state, act: { type: 'extents', extents }, settledThrough })
      await table.flushMarked()
      state.setDurable(range.next)
    })
  }

  /** Drops the log. The drop is durable when this resolves, and the rows and files are removed later. */
  async drop(): Promise<void> {
    await this.#runExclusive(async () => {
      const isLarge = this.#isLarge()
      if (isLarge) await this.#changeFlush('ack')
      // A close must wait, or its checkpoint would retire the journal entry before the table has the drop.
      this.state.beginOperation()
      try {
        const { number } = await this.#commit.commitTruncation(this.state, { kind: 'drop' })
        if (isLarge) await this.#dropSealedSegments()
        this.#dropTable(number)
      } finally {
        this.state.endOperation()
      }
      // In this mode the journal entry is not synced yet, so make the drop durable through the table.
      if (this.state.row.flush === 'interval') await this.deps.table.flush()
    })
  }

  /** See `PartitionLog.startAt`. */
  async startAt(offset: Offset): Promise<void> {
    const { state } = this
    assert(offset <= state.end, `start offset ${offset} is beyond the log end offset ${state.end}`)
    while (state.phase === 'draining' || state.phase === 'exclusive') await state.changed.wait()
    this.deps.guard.assertWritable()
    if (offset > state.end)
      throw new StorageFault(
        'closed',
        `${logName(state)} was truncated before its start offset moved`,
      )
    const isEmptied = offset >= state.end && state.segments().length > 0
    if (isEmptied || state.producers.isPendingAt(offset))
      await this.#runExclusive(async () => this.#checkpointAndStartAt(offset))
    else if (offset > state.start)
      await this.#commit.commitTruncation(state, { kind: 'start', offset })
    else if (state.table.droppableCount(false) > 0) this.#dropBelowStart()
  }

  /** See `PartitionLog.configure`. */
  async configure(policy: LogPolicy): Promise<void> {
    const { state } = this
    state.applyPolicy(policy)
    if (state.row.flush === policy.flush && state.phase === 'open') return
    await this.#runExclusive(async () => this.#changeFlush(policy.flush))
  }

  /**
   * Gives every earlier append its row, and drops the segments below the start offset. With `roll`, later appends go to a
   * new segment.
   */
  async checkpoint(mode?: 'roll'): Promise<void> {
    const { state, deps } = this
    await this.#runExclusive(async () => {
      await deps.checkpointer.checkpoint([state])
      await this.#untilIdle()
      const { table, start } = state
      const mayDropLast = mode === 'roll' || start >= table.end
      if (mayDropLast) {
        state.writer.abandon()
        table.rolledSegmentId = table.segments.at(-1)?.fileId
      }
      if (table.droppableCount(mayDropLast) > 0)
        deps.table.enqueue({ log: state, act: { type: 'start', offset: start, mayDropLast } })
    })
    await deps.table.flush()
  }

  /** Queues a rewrite of the log's tail row, and of any producer snapshot that the table has reached. */
  writeTail(): void {
    if (this.deps.guard.isWritable())
      this.deps.table.enqueue({ log: this.state, act: { type: 'extents', extents: [] } })
  }

  /** Replays a start offset change from the journal during recovery. */
  replayStart(offset: Offset, generation: JournalGeneration): void {
    generation.ring.hold(generation)
    this.state.moveStart(offset)
    this.#dropBelowStart([generation])
  }

  /**
   * Replays a truncation, restart or drop during recovery. It has the original effect, but writes no new journal entry.
   */
  async replay(
    truncation: Exclude<TruncationEntry, { readonly kind: 'start' }>,
    group: number,
  ): Promise<void> {
    const { state } = this
    await this.deps.table.flush()
    if (truncation.kind === 'drop' && this.#isLarge()) await this.#dropSealedSegments()
    if (truncation.kind === 'drop') this.#dropTable(group)
    else if (truncation.kind === 'restart') this.replayRestart(truncation.offset, group)
    else {
      const removesNothing = truncation.offset >= state.end
      const shortened = removesNothing
        ? undefined
        : (await this.#boundaryOf(truncation.offset)).shortened
      state.truncateTo(truncation.offset)
      this.#truncateTable(truncation.offset, shortened, group)
    }
  }

  /** Empties the log during recovery and restarts it at `offset`. */
  replayRestart(offset: Offset, group: number): void {
    this.state.restartAt(offset)
    this.#restartTable(offset, group)
  }

  /** Runs `act` once earlier exclusive operations have completed and the log is idle. */
  async #runExclusive(act: () => Promise<void>): Promise<void> {
    const { state, deps } = this
    deps.guard.assertWritable()
    const before = this.#deferred
    this.#deferred = []
    state.requestExclusive()
    await this.#exclusiveLock.run(async () => {
      try {
        this.#submit(before)
        // Check again in the same tick as `act`, because a checkpoint may have started while `#untilIdle` was
        // returning.
        do await this.#untilIdle()
        while (!state.isIdle())
        if (state.phase === 'dropped') return
        state.beginExclusive()
        await act()
      } finally {
        state.endExclusive()
        if (state.phase !== 'draining') this.#submit(this.#deferred.splice(0))
        deps.checkpointer.checkpointSoon(state)
      }
    })
  }

  /** Commits deferred appends in order, and rejects those that were truncated. */
  #submit(deferred: readonly DeferredAppend[]): void {
    for (const { entry, listener } of deferred)
      try {
        if (entry.isGone) throw this.#truncatedFault()
        this.#commit.append(this.state, entry, listener)
      } catch (cause) {
        failLater(listener, cause as Error)
      }
  }

  /**
   * Returns the error for a truncated append. A failed directory truncates everything that is not durable, and its
   * fault takes precedence, because it shows the caller whether the disk was merely full.
   */
  #truncatedFault(): StorageFault {
    const message = `${logName(this.state)} was truncated before the append`
    return this.deps.guard.failure() ?? new StorageFault('closed', message)
  }

  async #untilIdle(): Promise<void> {
    const { state } = this
    const { guard, checkpointer } = this.deps
    while (!state.isIdle()) {
      guard.assertWritable()
      if (state.inFlightCount > 0) await state.changed.wait()
      else await checkpointer.publish(state)
    }
    guard.assertWritable()
  }

  async #truncate(requested: Offset): Promise<void> {
    const { state } = this
    if (requested >= state.end) return
    const { boundary, shortened } =
      requested <= state.start
        ? { boundary: state.start, shortened: undefined }
        : await this.#boundaryOf(requested)
    if (boundary <= state.start) {
      await this.#restart(state.start)
      return
    }
    await this.#lowerMark(boundary)
    state.truncateTo(boundary)
    const { number } = await this.#commit.commitTruncation(state, {
      kind: 'truncate',
      offset: boundary,
    })
    this.#truncateTable(boundary, shortened, number)
  }

  #truncateTable(boundary: Offset, shortened: RunSummary | undefined, group: number): void {
    const { state } = this
    state.writer.abandon()
    if (boundary >= state.table.end) return
    this.deps.table.enqueue({
      log: state,
      act: { type: 'truncate', offset: boundary, shortened },
      row: state.row, // The truncation may have removed the corruption and cleared `unclean`.
      settledThrough: group,
      holds: this.#takeHeld(),
    })
  }

  /**
   * Finds where a truncation at `offset` takes effect: at the start of the batch that contains it. `shortened`
   * describes what remains of the extent that contains the offset. It is undefined if nothing remains or the extent has
   * no row yet.
   */
  async #boundaryOf(
    offset: Offset,
  ): Promise<{ readonly boundary: Offset; readonly shortened: RunSummary | undefined }> {
    const { state } = this
    const { table, reader } = this.deps
    const [extent] =
      offset < state.table.end ? await table.extentsAt(state.logId, offset, 1, correctedExtent) : []
    // None of the extent remains, so it need not be readable.
    if (extent?.first === offset) return { boundary: offset, shortened: undefined }
    const entry = state.tail.find(offset)
    const first = extent?.first ?? entry?.run.first
    if (first === undefined)
      throw new StorageFault('corrupt', `no row for offset ${offset} of ${logName(state)}`)
    const bytes = extent
      ? await reader.bytesOfExtent(state, extent, false).catch(unlessCorrupt)
      : entry?.bytes
    // The batch boundaries of a corrupt extent are unknown. What remains of it needs a repair.
    if (extent !== undefined && bytes === undefined) {
      const rest = unreadableRun({ ...extent, next: offset }, extent.maxTimestampMs)
      return { boundary: offset, shortened: { ...rest, length: extent.length } }
    }
    const limit = { upTo: offset, bytesMax: Infinity, atLeastOne: true }
    const before = bytes && sliceRun(bytes, first, limit)
    if (before === undefined) return { boundary: first, shortened: undefined }
    return { boundary: before.next, shortened: extent && runOf([before.slice], first) }
  }

  /**
   * Lowers the commit mark before the metadata log is truncated, so that the mark never refers to records that the log
   * lacks. A log that already ends before its mark has lost records, and keeps the mark as evidence.
   */
  async #lowerMark(boundary: Offset): Promise<void> {
    const { mark, markEachGroup } = this.deps
    const { state } = this
    const marked = mark.state().end
    if (!markEachGroup || marked === undefined) return
    const lastEpoch = state.epochs.lastEpoch()
    if (marked.endOffset <= boundary || lastEpoch === undefined) return
    if (isBehind({ epoch: lastEpoch, endOffset: state.end }, marked)) return
    const epoch = state.epochs.epochAt(offsetOf(Math.max(0, boundary - 1)))
    const isEmptied = epoch === undefined || boundary <= state.start
    mark.recordEnd(isEmptied ? undefined : { epoch, endOffset: boundary })
    await mark.writeBoth()
  }

  async #restart(offset: Offset): Promise<void> {
    const { state } = this
    // `#restartTable` loads all rows that remain. These records are below the new start, so a crash may leave them deleted.
    if (offset > state.end && this.#isLarge())
      await this.#checkpointAndStartAt(
        maxOffset(state.start, state.table.segmentBaseBefore(state.table.end)),
      )
    // A restart below the start offset means that the replica lost its records there, and the later ones are useless.
    // The mark is kept as evidence.
    if (offset >= state.start) await this.#lowerMark(state.start)
    state.restartAt(offset)
    const { number } = await this.#commit.commitTruncation(state, { kind: 'restart', offset })
    this.#restartTable(offset, number)
  }

  #restartTable(offset: Offset, group: number): void {
    const { state } = this
    state.writer.abandon()
    this.deps.table.enqueue({
      log: state,
      act: { type: 'restart', offset },
      row: state.row,
      settledThrough: group,
      holds: this.#takeHeld(),
    })
  }

  #isLarge(): boolean {
    return this.state.table.extentCount > dropRowsMax
  }

  /**
   * Removes most rows of a dropped log in small table batches, because `#dropTable` loads all that remain. The journal
   * must have synced the drop, or a power loss would bring back a log that lacks its first records.
   */
  async #dropSealedSegments(): Promise<void> {
    const { state } = this
    state.moveStart(state.table.segmentBaseBefore(state.table.end))
    this.#dropBelowStart()
    await this.deps.table.flush()
  }

  #dropTable(group: number): void {
    const { state } = this
    state.drop(group)
    this.#restartTable(offsetOf(0), group)
  }

  #takeHeld(): readonly JournalGeneration[] {
    const held = this.state.takeHeld()
    this.deps.checkpointer.forget(held)
    return held.map(({ generation }) => generation)
  }

  /**
   * Checkpoints the log before advancing its start, so that the table's rows are complete up to the new start. If all
   * rows are dropped, new records go to a new segment so that the old file can be deleted.
   */
  async #checkpointAndStartAt(offset: Offset): Promise<void> {
    const { state } = this
    await this.deps.checkpointer.checkpoint([state])
    await this.#untilIdle()
    if (offset > state.end) return
    if (offset >= state.table.end) state.writer.abandon()
    await this.#commit.commitTruncation(state, { kind: 'start', offset })
  }

  /** Drops the table's rows below the current start offset. */
  #dropBelowStart(holds: readonly JournalGeneration[] = []): void {
    const { state } = this
    const act = { type: 'start' as const, offset: state.start, mayDropLast: false }
    this.deps.table.enqueue({ log: state, act, holds })
  }

  async #changeFlush(mode: FlushMode): Promise<void> {
    const { state } = this
    if (state.row.flush === mode) return
    await this.deps.checkpointer.checkpoint([state])
    await this.#untilIdle()
    this.#commit = await this.deps.groupCommitFor(mode)
    state.writer.abandon()
    state.updateRow({ flush: mode })
    this.deps.table.enqueue({
      log: state,
      act: { type: 'extents', extents: [] },
      row: state.row,
      settledThrough: this.#commit.ring.lastGroup(),
    })
    await this.deps.table.flush()
  }
}

function unlessCorrupt(cause: unknown): undefined {
  if (cause instanceof StorageFault && cause.code === 'corrupt') return undefined
  throw cause
}
