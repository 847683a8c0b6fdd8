/**
 * A log in one life of its directory, and the operations that change more than its end. Appends and start moves
 * go straight on. A cut (truncate, restart, drop) or a change of flush mode first waits until nothing of the log
 * is on its way, then changes memory, the journal and the table, in this order. Appends that arrive meanwhile are
 * in the log at once and are committed after it, unless it has cut them off.
 */
import { assert } from '../../../base/assert.ts'
import { offset as offsetOf, type Offset } from '../../../base/id.ts'
import { StorageFault } from '../../ports/fault.ts'
import { Gate } from '../../runtime/gate.ts'
import { type GroupCommit } from '../journal/group-commit.ts'
import { type CutEntry } from '../journal/journal-group.ts'
import { type JournalLife } from '../journal/journal-ring.ts'
import { type FlushMode, type LogPolicy } from '../log-policy.ts'
import { isBehind } from '../log-query.ts'
import { type TableParts } from '../table/segment-table.ts'
import { type Mover } from '../upkeep/mover.ts'
import { type Settler } from '../upkeep/settler.ts'
import { type LogReader } from './log-reader.ts'
import { type LogState, nameOf } from './log-state.ts'
import { cutRun, runOf, type RunSummary } from './run.ts'
import { type TailEntry } from './tail.ts'

export interface OpenLogParts extends TableParts {
  readonly commitOf: (mode: FlushMode) => Promise<GroupCommit>
  readonly settler: Settler
  readonly reader: LogReader
  readonly mover: Mover
}

/** An append that is in the log and waits for the operation that has the log for itself. */
interface Deferred {
  readonly entry: TailEntry
  readonly resolve: (end: Promise<Offset>) => void
  readonly reject: (cause: StorageFault) => void
}

export class OpenLog {
  readonly state: LogState
  readonly parts: OpenLogParts
  #commit: GroupCommit
  /** The operations that want the log for themselves take turns, in the order of their calls. */
  readonly #turns = new Gate({ widthMax: 1, queueCountMax: Infinity })
  /** Appends since the last such call. */
  #deferred: Deferred[] = []

  constructor(state: LogState, commit: GroupCommit, parts: OpenLogParts) {
    this.state = state
    this.#commit = commit
    this.parts = parts
  }

  /** See `PartitionLog.append`. */
  // eslint-disable-next-line @typescript-eslint/promise-function-async -- one promise a batch: async would add two
  append(bytes: Uint8Array, mayHaveGaps: boolean): Promise<Offset> {
    const { state } = this
    try {
      this.parts.guard.assertAppendable()
      if (state.phase === 'dropped') throw this.#isCut()
      const entry = state.append(bytes, mayHaveGaps)
      if (state.phase === 'open') return this.#commit.append(state, entry)
      return new Promise((resolve, reject) => {
        this.#deferred.push({ entry, resolve, reject })
      })
    } catch (cause) {
      const fault = cause as Error
      return Promise.reject(fault)
    }
  }

  /** See `PartitionLog.truncateTo`. */
  async truncateTo(offset: Offset): Promise<void> {
    // Asked now: what is appended from here on lies beyond the offset, too.
    if (offset < this.state.end) await this.#alone(async () => this.#truncate(offset))
  }

  /** See `PartitionLog.restartAt`. */
  async restartAt(offset: Offset): Promise<void> {
    await this.#alone(async () => this.#restart(offset))
  }

  /** Drops the log; that is durable when this resolves, rows and files follow. */
  async drop(): Promise<void> {
    await this.#alone(async () => {
      const { number } = await this.#commit.cut(this.state, { kind: 'drop' })
      this.#dropTable(number)
      // The journal of this mode is not synced yet.
      if (this.state.row.flush === 'interval') await this.parts.table.flush()
    })
  }

  /** See `PartitionLog.startAt`. */
  async startAt(offset: Offset): Promise<void> {
    const { state } = this
    assert(offset <= state.end, `a start at ${offset} in a log that ends at ${state.end}`)
    while (state.phase === 'resting' || state.phase === 'alone') await state.changed.wait()
    this.parts.guard.assertWritable()
    if (offset > state.end)
      throw new StorageFault(
        'closed',
        `${nameOf(state)} was truncated before its start offset moved`,
      )
    const isEmptied = offset >= state.end && state.segments().length > 0
    if (isEmptied || state.producers.isAwaitedAt(offset))
      await this.#alone(async () => this.#settleAndStartAt(offset))
    else if (offset > state.start) await this.#commit.cut(state, { kind: 'start', offset })
    else if (state.table.droppableCount(false) > 0) this.#dropBelowStart()
  }

  /** See `PartitionLog.configure`. */
  async configure(policy: LogPolicy): Promise<void> {
    const { state } = this
    state.adopt(policy)
    if (state.row.flush === policy.flush && state.phase === 'open') return
    await this.#alone(async () => this.#changeFlush(policy.flush))
  }

  /** Has the log's tail row written anew, and the snapshots of producers that the table has reached. */
  writeTail(): void {
    if (this.parts.guard.isWritable())
      this.parts.table.enqueue({ log: this.state, act: { type: 'extents', extents: [] } })
  }

  /** Recovery replays a start move from the journal. */
  replayStart(offset: Offset, life: JournalLife): void {
    life.ring.hold(life)
    this.state.moveStart(offset)
    this.#dropBelowStart([life])
  }

  /** Recovery replays a cut from the journal: as when it was made, but without a new journal entry. */
  async replay(cut: Exclude<CutEntry, { readonly kind: 'start' }>, group: number): Promise<void> {
    const { state } = this
    await this.parts.table.flush()
    if (cut.kind === 'drop') this.#dropTable(group)
    else if (cut.kind === 'restart') this.replayRestart(cut.offset, group)
    else {
      const isWhole = cut.offset >= state.end
      const shortened = isWhole ? undefined : (await this.#boundaryOf(cut.offset)).shortened
      state.cutTo(cut.offset)
      this.#truncateTable(cut.offset, shortened, group)
    }
  }

  /** Recovery empties the log: it goes on at an offset. */
  replayRestart(offset: Offset, group: number): void {
    this.state.restartAt(offset)
    this.#restartTable(offset, group)
  }

  /** Runs `act` when the calls before it are done and nothing of the log is on its way. */
  async #alone(act: () => Promise<void>): Promise<void> {
    const { state, parts } = this
    parts.guard.assertWritable()
    const before = this.#deferred
    this.#deferred = []
    state.rest()
    await this.#turns.run(async () => {
      try {
        this.#submit(before)
        // Asked again in the same turn as `act`: a settle may have begun while `#untilQuiet` returned.
        do await this.#untilQuiet()
        while (!state.isQuiet())
        if (state.phase === 'dropped') return
        state.beAlone()
        await act()
      } finally {
        state.goOn()
        if (state.phase !== 'resting') this.#submit(this.#deferred.splice(0))
        parts.settler.settleSoon(state)
      }
    })
  }

  /** Commits appends that had to wait, in order; refuses those that were cut off. */
  #submit(deferred: readonly Deferred[]): void {
    for (const { entry, resolve, reject } of deferred)
      if (entry.isGone) reject(this.#isCut())
      else resolve(this.#commit.append(this.state, entry))
  }

  /** A failed directory cuts off all that is not durable. Its own fault tells the caller whether the disk was only full. */
  #isCut(): StorageFault {
    const message = `${nameOf(this.state)} was truncated before the append`
    return this.parts.guard.failure() ?? new StorageFault('closed', message)
  }

  async #untilQuiet(): Promise<void> {
    const { state } = this
    const { guard, settler } = this.parts
    while (!state.isQuiet()) {
      guard.assertWritable()
      if (state.inFlightCount > 0) await state.changed.wait()
      else await settler.publish(state)
    }
    guard.assertWritable()
  }

  async #truncate(wanted: Offset): Promise<void> {
    const { state } = this
    if (wanted >= state.end) return
    const { boundary, shortened } =
      wanted <= state.start
        ? { boundary: state.start, shortened: undefined }
        : await this.#boundaryOf(wanted)
    if (boundary <= state.start) {
      await this.#restart(state.start)
      return
    }
    await this.#lowerMark(boundary)
    state.cutTo(boundary)
    const { number } = await this.#commit.cut(state, { kind: 'truncate', offset: boundary })
    this.#truncateTable(boundary, shortened, number)
  }

  #truncateTable(boundary: Offset, shortened: RunSummary | undefined, group: number): void {
    const { state } = this
    state.writer.abandon()
    if (boundary >= state.table.end) return
    this.parts.table.enqueue({
      log: state,
      act: { type: 'truncate', offset: boundary, shortened },
      row: state.row, // what was damaged may be gone with it
      settledThrough: group,
      holds: this.#takeHeld(),
    })
  }

  /**
   * Where a truncation at `offset` really cuts: at the start of the batch that holds it. `shortened` is what
   * stays of the extent that holds the offset; undefined when nothing stays, or the extent has no row yet.
   */
  async #boundaryOf(
    offset: Offset,
  ): Promise<{ readonly boundary: Offset; readonly shortened: RunSummary | undefined }> {
    const { state } = this
    const { table, reader } = this.parts
    const [extent] = offset < state.table.end ? await table.extentsAt(state.logId, offset, 1) : []
    // Nothing of it stays, so it need not be readable: this is how a damaged extent is cut off.
    if (extent?.first === offset) return { boundary: offset, shortened: undefined }
    const entry = state.tail.find(offset)
    const first = extent?.first ?? entry?.run.first
    if (first === undefined)
      throw new StorageFault('corrupt', `no row for offset ${offset} of ${nameOf(state)}`)
    const bytes = extent ? await reader.bytesOfExtent(state, extent, false) : entry?.bytes
    const bound = { upTo: offset, bytesMax: Infinity, atLeastOne: true }
    const before = bytes && cutRun(bytes, first, bound)
    if (before === undefined) return { boundary: first, shortened: undefined }
    return { boundary: before.next, shortened: extent && runOf([before.slice], first) }
  }

  /**
   * Lowers the commit mark before a cut of the metadata log, so that it never names records that the log does
   * not have. A log that ends before its mark has lost records, and keeps the mark as the proof.
   */
  async #lowerMark(boundary: Offset): Promise<void> {
    const { mark, markEachGroup } = this.parts
    const { state } = this
    const marked = mark.state().end
    if (!markEachGroup || marked === undefined) return
    const lastEpoch = state.epochs.lastEpoch()
    if (marked.endOffset <= boundary || lastEpoch === undefined) return
    if (isBehind({ epoch: lastEpoch, endOffset: state.end }, marked)) return
    const epoch = state.epochs.epochAt(offsetOf(Math.max(0, boundary - 1)))
    const isEmptied = epoch === undefined || boundary <= state.start
    mark.noteEnd(isEmptied ? undefined : { epoch, endOffset: boundary })
    await mark.writeBoth()
  }

  async #restart(offset: Offset): Promise<void> {
    const { state } = this
    // A replica that begins below the start has lost its records there, and those after them are of no use: the mark proves it.
    if (offset >= state.start) await this.#lowerMark(state.start)
    state.restartAt(offset)
    const { number } = await this.#commit.cut(state, { kind: 'restart', offset })
    this.#restartTable(offset, number)
  }

  #restartTable(offset: Offset, group: number): void {
    const { state } = this
    state.writer.abandon()
    this.parts.table.enqueue({
      log: state,
      act: { type: 'restart', offset },
      row: state.row,
      settledThrough: group,
      holds: this.#takeHeld(),
    })
  }

  #dropTable(group: number): void {
    const { state } = this
    state.drop(group)
    this.#restartTable(offsetOf(0), group)
  }

  #takeHeld(): readonly JournalLife[] {
    const held = this.state.takeHeld()
    this.parts.settler.forget(held)
    return held.map(({ life }) => life)
  }

  /**
   * Settles the log before its start moves, so that the table's rows are complete up to the new start. When
   * all of them go, new records go to a new file, so that the old one can be removed.
   */
  async #settleAndStartAt(offset: Offset): Promise<void> {
    const { state } = this
    await this.parts.settler.settle([state])
    await this.#untilQuiet()
    if (offset > state.end) return
    if (offset >= state.table.end) state.writer.abandon()
    await this.#commit.cut(state, { kind: 'start', offset })
  }

  /** Drops the table's rows below the start, which was moved before. */
  #dropBelowStart(holds: readonly JournalLife[] = []): void {
    const { state } = this
    const act = { type: 'start' as const, offset: state.start, mayDropLast: false }
    this.parts.table.enqueue({ log: state, act, holds })
  }

  async #changeFlush(mode: FlushMode): Promise<void> {
    const { state } = this
    if (state.row.flush === mode) return
    await this.parts.settler.settle([state])
    await this.#untilQuiet()
    this.#commit = await this.parts.commitOf(mode)
    state.writer.abandon()
    state.change({ flush: mode })
    this.parts.table.enqueue({
      log: state,
      act: { type: 'extents', extents: [] },
      row: state.row,
      settledThrough: this.#commit.ring.lastGroup(),
    })
    await this.parts.table.flush()
  }
}
