/**
 * Erases the deleted records of one log directory from all of its files. The broker decides when a pass runs.
 *
 * Invariant: after a pass without problems, no file has a record that was deleted before the pass began.
 */
import { StorageFault } from '../../../ports/fault.ts'
import { Semaphore, SemaphoreFullError } from '../../../runtime/semaphore.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { Throttle } from '../../../runtime/throttle.ts'
import { type FileIndex } from '../files/file-index.ts'
import { segmentHeaderBytes } from '../files/segment-files.ts'
import { type SegmentRemoval } from '../files/segment-removal.ts'
import { type SharedSpace } from '../files/shared-space.ts'
import { type SharedWriters } from '../files/shared-writer.ts'
import { type GroupCommit } from '../journal/group-commit.ts'
import { type IntervalFlush } from '../journal/interval-flush.ts'
import { type LogState } from '../log/log-state.ts'
import { type OpenLog, type OpenLogDeps } from '../log/open-log.ts'
import { idKey } from '../table/keys.ts'
import { put } from '../table/log-table.ts'
import { decodeErasureRow, erasureRow } from '../table/rows.ts'
import { type BatchTrimmer, erasePrefix } from './log-prefix.ts'
import { type ByteRange, type ZeroingDeps, zeroRanges } from './zero-ranges.ts'

interface DirectoryEraserDeps extends OpenLogDeps, Pick<ZeroingDeps, 'hasLostRows'> {
  readonly openLogs: () => readonly OpenLog[]
  readonly commits: () => readonly GroupCommit[]
  readonly interval: IntervalFlush
  readonly shared: SharedSpace
  readonly writers: SharedWriters
  readonly index: FileIndex
  readonly removal: SegmentRemoval
}

export interface ErasureTask {
  readonly trimBatch: BatchTrimmer
  readonly signal?: AbortSignal
}

const bytesPerSecond = 64 * 1024 * 1024
const pollMs = 20

export class DirectoryEraser {
  readonly #deps: DirectoryEraserDeps & ZeroingDeps
  readonly #lock = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })

  constructor(deps: DirectoryEraserDeps) {
    this.#deps = { ...deps, throttle: new Throttle(deps.clock, () => bytesPerSecond) }
  }

  /** Estimates the bytes of deleted records in segment files. */
  unerasedBytes(): number {
    const { shared, removal, openLogs } = this.#deps
    const prefixBytes = openLogs().reduce((sum, { state }) => sum + prefixBytesOf(state), 0)
    return shared.unerasedBytes() + removal.dueBytes + prefixBytes
  }

  /** Returns the wall-clock time that `saveErasedAt` stored, unless it is missing or unreadable. */
  loadErasedAt(): number | undefined {
    const key = idKey('erasure', 0)
    try {
      const value = this.#deps.table.store.getNow(key)
      return value && decodeErasureRow({ key, value })
    } catch (cause) {
      if (cause instanceof StorageFault) return undefined
      throw cause
    }
  }

  /** Stores when the broker's last complete pass started, so that a restart does not hide that erasure is overdue. */
  saveErasedAt(wallMs: number): void {
    const { guard, table } = this.#deps
    if (guard.isWritable()) table.enqueue({ rows: [put(erasureRow(wallMs))] })
  }

  /** Runs one pass, and returns why records may remain. A log or file that fails does not stop the others. */
  async erase(task: ErasureTask): Promise<readonly string[]> {
    const { lifecycle } = this.#deps
    lifecycle.begin()
    try {
      return await this.#lock.run(async () => this.#pass(task))
    } finally {
      lifecycle.end()
    }
  }

  /** Each step may move deleted records to a place that a later step erases. */
  async #pass({ trimBatch, signal }: ErasureTask): Promise<readonly string[]> {
    const { commits, openLogs, shared, table, rewriter, removal } = this.#deps
    const problems = new Set<string>()
    const step = async (work: () => Promise<void>): Promise<void> => {
      try {
        this.#assertRunning(signal)
        await work()
      } catch (cause) {
        if (!(cause instanceof StorageFault || cause instanceof SemaphoreFullError)) throw cause
        problems.add(cause.message)
      }
    }
    for (const commit of commits()) await step(async () => this.#renewJournal(commit, signal))
    await step(async () => table.flush())
    for (const log of openLogs())
      if (log.state.start > log.state.table.erasedTo)
        await step(async () => erasePrefix(this.#deps, log, trimBatch))
    await step(async () => this.#until(() => !rewriter.isCopyingDroppedLog(), signal))
    await step(async () => table.flush())
    for (const fileId of shared.filesToErase())
      await step(async () => this.#eraseShared(fileId, signal))
    await step(async () => {
      table.enqueue({ rows: [] })
      await table.flush()
      await this.#until(removal.expedite(), signal)
    })
    return [...problems]
  }

  /** Replaces every file of a journal ring, because a reused file keeps old records until they are overwritten. */
  async #renewJournal(commit: GroupCommit, signal: AbortSignal | undefined): Promise<void> {
    const { guard, checkpointer, interval, table, fileStore, path } = this.#deps
    const { ring } = commit
    await guard.run(async () => ring.expireFiles())
    commit.wake()
    await this.#until(() => {
      if (!ring.hasExpiredFiles()) return true
      checkpointer.checkpointAllSoon(ring.generations().slice(0, -1))
      if (ring.mode === 'interval') interval.expedite()
      table.expedite()
      return false
    }, signal)
    await guard.run(async () => fileStore.syncDirectory(`${path}/journal`))
  }

  /** Overwrites everything between the live extents, which includes copies that a crash left without a row. */
  async #eraseShared(fileId: number, signal: AbortSignal | undefined): Promise<void> {
    const { shared, writers, index, files } = this.#deps
    await this.#until(() => {
      writers.abandon(fileId)
      return shared.seal(fileId)
    }, signal)
    const liveBytes = shared.liveBytesOf(fileId)
    if (liveBytes === 0) return // The next table batch makes the file obsolete.
    const size = await files.sizeOf(fileId)
    if (size === segmentHeaderBytes + liveBytes) {
      shared.recordErasure(fileId, liveBytes)
      return
    }
    const { extents, bytes, isComplete } = await index.contentsOf(fileId)
    if (!isComplete)
      throw new StorageFault('corrupt', `the segment table lacks rows of ${files.pathOf(fileId)}`)
    const gaps: ByteRange[] = []
    let from = segmentHeaderBytes
    for (const { extent } of extents) {
      gaps.push({ from, to: extent.position })
      // Extents can overlap if a writer resumed a file that a hot copy had left shorter than its rows.
      from = Math.max(from, extent.position + extent.length)
    }
    await zeroRanges(this.#deps, fileId, [...gaps, { from, to: size }])
    shared.recordErasure(fileId, bytes)
  }

  /** Polls, because the conditions span several components and a pass is rare. */
  async #until(isDone: () => boolean, signal: AbortSignal | undefined): Promise<void> {
    for (;;) {
      this.#assertRunning(signal)
      if (isDone()) return
      await sleep(this.#deps.clock, pollMs, signal)
    }
  }

  /** A new journal file needs space, and so does overwriting on a copy-on-write file system. */
  #assertRunning(signal: AbortSignal | undefined): void {
    this.#deps.guard.assertAppendable()
    if (signal?.aborted === true) throw new StorageFault('closed', 'the broker is stopping')
  }
}

/** Assumes that the records of a segment have the same size. */
function prefixBytesOf(log: LogState): number {
  if (log.start <= log.table.erasedTo) return 0
  let sum = 0
  for (const { base, next, bytes } of log.segments())
    if (base < log.start) sum += Math.ceil(bytes * Math.min(1, (log.start - base) / (next - base)))
  return sum
}
