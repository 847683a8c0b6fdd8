/**
 * Group commit for one flush mode. All appends that arrive while a group is being written form the next group, so one
 * fsync serves many appends. One group is in flight at a time, and it is acknowledged when all of its writes are
 * durable. `group-planner.ts` decides what each group contains.
 *
 * Every acknowledgement passes through here, so the loop runs on callbacks: `#writeNext`, `#onPartWritten`,
 * `#onWritten`, `#writeNext`.
 */
import { present } from '../../../base/assert.ts'
import { releaseSlice } from '../../../base/buffer-refcount.ts'
import { type Offset } from '../../../base/id.ts'
import { longTermOf } from '../../../runtime/skipped-time.ts'
import { TurnBatcher } from '../../../runtime/turn-batcher.ts'
import { type AppendListener, isBehind } from '../log-query.ts'
import { type LogState } from '../log/log-state.ts'
import { type TailCache, type TailEntry } from '../log/tail.ts'
import {
  type DirectWrite,
  GroupPlanner,
  type GroupPlannerDeps,
  type WaitingWrite,
  type WriteGroup,
} from './group-planner.ts'
import { type TruncationEntry } from './journal-group.ts'
import { type CommittedGroup, type JournalRing } from './journal-ring.ts'
import { type CacheMode, type File, type WriteListener } from '../../../ports/file-store.ts'
import { padded } from '../files/page-alignment.ts'
import { type FlushMode } from '../log-policy.ts'
import { isShared } from '../table/extent.ts'

export interface GroupCommitDeps extends GroupPlannerDeps {
  readonly cache: TailCache
}

export class GroupCommit {
  readonly ring: JournalRing
  readonly #deps: GroupCommitDeps
  readonly #planner: GroupPlanner
  readonly #batcher: TurnBatcher
  readonly #endOfTick = Promise.resolve()
  /** `blocked` means that writes are waiting and none of them fits. */
  #phase: 'idle' | 'running' | 'blocked' = 'idle'
  #inFlight: WriteGroup | undefined
  /** The writes of the current group that have not completed: one to the journal, and one for each segment file. */
  #pendingCount = 0
  #firstFailure: unknown
  /** The slices that the current group writes, and that the tails have replaced with copies. */
  readonly #detached: Uint8Array[] = []

  constructor(ring: JournalRing, deps: GroupCommitDeps) {
    this.ring = ring
    this.#deps = deps
    this.#planner = new GroupPlanner(ring, deps)
    this.#batcher = new TurnBatcher(deps.clock, this.#writeNext)
  }

  /** Commits an append. Throws, and never calls `listener`, if the directory does not accept writes. */
  append(log: LogState, entry: TailEntry, listener: AppendListener): void {
    this.#submit({ log, entry, truncation: undefined, onDone: listener })
  }

  /** Commits a truncation, restart, drop or start offset change. Resolves when its journal entry is durable. */
  async commitTruncation(log: LogState, truncation: TruncationEntry): Promise<CommittedGroup> {
    return new Promise<CommittedGroup>((resolve, reject) => {
      const onDone: WaitingWrite['onDone'] = (failure, group) => {
        if (failure === undefined) resolve(present(group, 'the group of a committed write'))
        else reject(failure)
      }
      this.#submit({ log, entry: undefined, truncation, onDone })
    })
  }

  /** Fails every waiting and in-flight write. The outcome is unknown, because some of them may be on disk. */
  fail(cause: Error): void {
    const group = this.#inFlight
    const all = [...(group === undefined ? [] : writesOf(group)), ...this.#planner.takeAll()]
    this.#inFlight = undefined
    for (const { log, onDone } of all) {
      failLater(onDone, cause)
      log.endOperation()
    }
    this.#deps.capacityFreed.notify()
  }

  #submit(write: WaitingWrite): void {
    this.#deps.guard.assertWritable()
    write.log.beginOperation()
    this.#planner.add(write)
    this.wake()
  }

  /** Starts the next group, if one is due and none is in flight. */
  wake(): void {
    const { lifecycle, capacityFreed } = this.#deps
    if (this.#phase === 'blocked') capacityFreed.notify()
    if (this.#phase !== 'idle') return
    this.#phase = 'running'
    lifecycle.begin()
    // Even without load, the appends of one request join the same group.
    if (!this.#batcher.defer()) this.#endOfTick.then(this.#writeNext, this.#onFailed)
  }

  readonly #writeNext = (): void => {
    const { lifecycle, capacityFreed } = this.#deps
    if (this.#planner.isEmpty || lifecycle.isClosing) {
      this.#stop()
      return
    }
    try {
      const group = this.#planner.next()
      this.#phase = group === undefined ? 'blocked' : 'running'
      if (group !== undefined) this.#write(group)
      else capacityFreed.wait({ signal: lifecycle.signal }).then(this.#writeNext, this.#onFailed)
    } catch (cause) {
      this.#onFailed(cause)
    }
  }

  /** A failure is reported only after all writes of the group have completed, so that none outlives the directory. */
  readonly #onPartWritten = (failure?: unknown): void => {
    this.#firstFailure ??= failure
    this.#pendingCount -= 1
    if (this.#pendingCount > 0) return
    const group = this.#inFlight
    const isMarked = this.#deps.markEachGroup && this.ring.mode === 'ack'
    if (this.#firstFailure !== undefined) this.#onFailed(this.#firstFailure)
    else if (group === undefined || !isMarked) this.#onWritten()
    else this.#writeMark(group).then(this.#onWritten, this.#onFailed)
  }

  readonly #onWritten = (): void => {
    const group = this.#inFlight
    this.#inFlight = undefined
    try {
      // Without a group, another write has failed, and this one was already reported as failed.
      if (group !== undefined) this.#complete(group)
    } catch (cause) {
      this.#onFailed(cause)
      return
    }
    if (this.#planner.isEmpty || !this.#batcher.defer()) this.#writeNext()
  }

  /** Fails the directory, which calls `fail`. */
  readonly #onFailed = (cause: unknown): void => {
    this.#deps.lifecycle.fail('group-commit', cause)
    this.#stop()
  }

  #stop(): void {
    this.#phase = 'idle'
    this.#deps.lifecycle.end()
  }

  #write(group: WriteGroup): void {
    this.#inFlight = group
    const { head, direct, journaled, slices } = group
    this.#firstFailure = undefined
    this.#pendingCount = 1
    if (direct.length > 0)
      this.#pendingCount += writeDirect(direct, this.ring.mode, this.#onPartWritten)
    const { cacheMode } = this.ring
    const { file } = head.generation.file
    file.submit({ position: head.position, slices, cacheMode }, this.#onPartWritten)
    // While the disk is busy, copy small appends out of the large network frames that they arrived in.
    for (const { entry } of journaled) {
      const detached = entry?.tail.detach(entry)
      if (detached !== undefined) this.#detached.push(detached)
    }
  }

  /** Writes the commit mark. The acknowledgements of the metadata log wait for this. */
  async #writeMark(group: WriteGroup): Promise<void> {
    const { mark } = this.#deps
    mark.recordAcknowledged('ack', group.head.number)
    const last = writesOf(group).findLast(({ entry }) => entry !== undefined)?.entry
    if (last === undefined) return
    const end = { epoch: last.run.epoch, endOffset: last.run.next }
    const marked = mark.state().end
    if (marked === undefined || isBehind(marked, end)) mark.recordEnd(end)
    await mark.write()
  }

  #complete(group: WriteGroup): void {
    const { clock, checkpointer, interval, disk, mark } = this.#deps
    const { head: done, journaled, direct } = group
    const { generation } = done
    const atMs = longTermOf(clock).nowMs()
    if (this.ring.mode === 'ack') mark.recordAcknowledged('ack', done.number)
    let heldBytes = 0
    for (const item of journaled) {
      const { log, entry, truncation } = item
      this.ring.hold(generation)
      if (truncation?.kind === 'start') {
        this.#moveStart(log, truncation.offset, done)
        continue
      }
      const bytes = entry?.bytes.length ?? 0
      log.hold({ generation, group: done.number, entry, bytes, atMs })
      heldBytes += bytes
      advanceDurable(item)
    }
    for (const each of direct) heldBytes -= this.#completeDirect(each, done, atMs)
    checkpointer.addHeldBytes(heldBytes)
    if (this.ring.mode === 'interval') interval.recordGroup(done)
    disk.recordWrite(group.bytes)
    for (let slice; (slice = this.#detached.pop()) !== undefined;) releaseSlice(slice)
    // Schedule checkpoints only after the entire group is recorded, because the table tracks their progress by group.
    checkpointer.checkpointEventually(journaled)
    const writes = writesOf(group)
    let appendedBytes = 0
    for (const { log, entry } of writes) {
      log.endOperation()
      appendedBytes += entry?.run.length ?? 0
    }
    this.#batcher.recordStep(appendedBytes, !this.#planner.isEmpty)
    // The listeners come last, because they may read the logs and append to them.
    for (const write of writes) write.onDone(undefined, done)
  }

  /**
   * Applies a start offset change that is now in the journal: updates memory, and has the table drop the segments below
   * it.
   */
  #moveStart(log: LogState, offset: Offset, { generation }: CommittedGroup): void {
    log.moveStart(offset)
    // An exclusive start change has switched the log to a new segment, so the last segment may be dropped too.
    const act = { type: 'start' as const, offset, mayDropLast: log.phase === 'exclusive' }
    this.#deps.table.enqueue({ log, act, row: log.row, holds: [generation] })
  }

  /** Records the extents of a direct write. Returns the number of bytes that the journal no longer needs to hold. */
  #completeDirect(
    direct: DirectWrite,
    { number, generation }: CommittedGroup,
    atMs: number,
  ): number {
    const { cache, interval, disk } = this.#deps
    const { log, items, absorbed, entries, extents, handle, cacheMode } = direct
    log.place(extents)
    for (const entry of entries) cache.add(entry, cacheMode, atMs)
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

function writesOf({ journaled, direct }: WriteGroup): readonly WaitingWrite[] {
  if (direct.length === 0) return journaled
  const writes = journaled.slice()
  for (const { items } of direct) for (const item of items) writes.push(item)
  return writes
}

/** Advances the log's durable offset past a committed append. */
function advanceDurable({ log, entry }: WaitingWrite): void {
  if (entry !== undefined) log.setDurable(entry.run.next)
}

/** Reports a failure after the current turn, when the directory and the caller of the append have seen it. */
export function failLater(listener: AppendListener, cause: Error): void {
  Promise.reject(cause).catch(listener)
}

interface SegmentWrite {
  readonly position: number
  readonly cacheMode: CacheMode
  readonly slices: Uint8Array[]
  bytes: number
}

interface FileWrites {
  readonly file: File
  /** A dedicated file is opened for durable writes if its log needs them, but a shared one is not. */
  readonly needsSync: boolean
  /** The writes that have not started, in order. */
  readonly writes: SegmentWrite[]
}

/**
 * Writes the part of a group that bypasses the journal. Each segment file gets one write per cache mode, because those
 * appends are contiguous, and at most one sync.
 *
 * Starts the writes, and returns the number of files. `listener` is called once for each, in a later turn.
 */
function writeDirect(
  direct: readonly DirectWrite[],
  mode: FlushMode,
  listener: WriteListener,
): number {
  const byFile = new Map<File, FileWrites>()
  for (const { handle, extents, entries, cacheMode } of direct) {
    const { file } = handle
    const first = present(extents[0], 'an extent of a direct write')
    const needsSync = isShared(first) && mode === 'ack'
    const planned = byFile.get(file) ?? { file, needsSync, writes: [] }
    byFile.set(file, planned)
    let write = planned.writes.at(-1)
    if (write?.cacheMode !== cacheMode) {
      write = { position: first.position, cacheMode, slices: [], bytes: 0 }
      planned.writes.push(write)
    }
    for (const { bytes } of entries) {
      write.slices.push(bytes)
      write.bytes += bytes.length
    }
  }
  for (const planned of byFile.values()) writeFile(planned, listener)
  return byFile.size
}

function writeFile({ file, needsSync, writes }: FileWrites, listener: WriteListener): void {
  const writeNext = (failure?: unknown): void => {
    const write = writes.shift()
    if (failure !== undefined) listener(failure)
    else if (write !== undefined) {
      const { position, slices, bytes, cacheMode } = write
      file.submit({ position, slices: padded(slices, bytes, cacheMode), cacheMode }, writeNext)
    } else if (needsSync) file.sync().then(listener, listener)
    else listener()
  }
  writeNext()
}
