/**
 * Copies a log's extents to a new location, for compaction, repairs and the evacuation of mostly dead files. The copies are
 * written to shared files and synced. One table batch then points the rows at them, which makes the old bytes dead. A
 * crash before that batch leaves the old rows intact and the copies dead.
 *
 * Invariant: the copies replace the originals only if no row of the log has changed since it was read, apart from
 * appends.
 */
import { type Offset } from '../../../base/id.ts'
import { type KeyValueOperation } from '../../../ports/key-value-store.ts'
import { TimeSlicer } from '../../../runtime/time-slicer.ts'
import { type SegmentHandle } from '../files/segment-files.ts'
import { type SharedWriters } from '../files/shared-writer.ts'
import { type LogState } from '../log/log-state.ts'
import { extentBytesMax } from '../log/placement.ts'
import { type RunSummary } from '../log/run.ts'
import { extentRow, type Extent, quarantineRow, decodeExtent } from '../table/extent.ts'
import { extentKey } from '../table/keys.ts'
import { put, remove, type Rewrite } from '../table/log-table.ts'
import { type TableDeps } from '../table/segment-table.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { SemaphoreFullError } from '../../../runtime/semaphore.ts'
import { Throttle } from '../../../runtime/throttle.ts'
import { releaseSlice } from '../../../base/buffer-refcount.ts'
import { type LogReader } from '../log/log-reader.ts'

/** A rate that does not noticeably affect producers and consumers. */
const bytesPerSecond = 64 * 1024 * 1024
/** The size of one rewrite. A deletion in the log meanwhile wastes at most this much copying. */
const stepBytes = 4 * 1024 * 1024

export interface ExtentRewriterDeps extends TableDeps {
  readonly writers: SharedWriters
}

export class ExtentRewriter {
  readonly #deps: ExtentRewriterDeps
  readonly #busy = new Set<LogState>()

  constructor(deps: ExtentRewriterDeps) {
    this.#deps = deps
  }

  /** Runs `work` once no other rewrite of the log is running. */
  async runExclusive<T>(log: LogState, work: () => Promise<T>): Promise<T> {
    while (this.#busy.has(log)) await log.changed.wait()
    this.#busy.add(log)
    try {
      await this.#deps.table.flush() // Make the rows of earlier changes readable.
      return await work()
    } finally {
      this.#busy.delete(log)
      log.changed.notify()
    }
  }

  /** True while a rewrite of the log is running. */
  isBusy(log: LogState): boolean {
    return this.#busy.has(log)
  }

  /** True while a rewrite may still write records of a log that no longer exists. */
  isCopyingDroppedLog(): boolean {
    return [...this.#busy].some(({ phase }) => phase === 'dropped')
  }

  /** Starts a copy. Call this before reading the rows to be replaced, because it captures the table version. */
  beginCopy(log: LogState): ExtentCopier {
    return new ExtentCopier(this.#deps, log)
  }
}

/** Collects the copied runs of one log until `replace` or `discard` is called. */
export class ExtentCopier {
  readonly #deps: ExtentRewriterDeps
  readonly #log: LogState
  readonly #version: number
  readonly #handles = new Set<SegmentHandle>()
  readonly #to: Extent[] = []
  /** The first offsets of the copies that stand for unreadable records. */
  readonly #holes = new Set<Offset>()
  readonly #corrupt: Extent[] = []
  #runs: { readonly run: RunSummary; readonly segmentId: number }[] = []
  #slices: Uint8Array[] = []
  #bytes = 0

  constructor(deps: ExtentRewriterDeps, log: LogState) {
    this.#deps = deps
    this.#log = log
    this.#version = log.table.version
  }

  /** Copies a run and assigns it to the given segment. */
  async add(run: RunSummary, slices: readonly Uint8Array[], segmentId: number): Promise<void> {
    if (this.#bytes + run.length > extentBytesMax) await this.#write()
    this.#runs.push({ run, segmentId })
    this.#slices.push(...slices)
    this.#bytes += run.length
  }

  /** Gives bytes to an `unreadableRun`, because every row refers to some. */
  async addHole(run: RunSummary, segmentId: number): Promise<void> {
    this.#holes.add(run.first)
    await this.add(run, [new Uint8Array(run.length)], segmentId)
  }

  /** Leaves a corrupt part of a replaced extent where it is. */
  keepCorrupt(extent: Extent): void {
    this.#corrupt.push(extent)
  }

  /** Makes the copies durable and returns them. The caller must give them their rows. */
  async take(): Promise<readonly Extent[]> {
    await this.#sync()
    this.#release()
    return this.#to
  }

  /**
   * Replaces the extents in `from` with the copies. Returns false, and changes nothing, if the log's rows have changed.
   */
  async replace(
    from: readonly Extent[],
    options: Pick<Rewrite, 'joined' | 'cleanedTo' | 'isPrefix' | 'repaired'> = {},
  ): Promise<boolean> {
    await this.#sync()
    const { logId } = this.#log
    const turns = new TimeSlicer(this.#deps.clock)
    const corrupt = [...this.#corrupt, ...this.#to.filter(({ first }) => this.#holes.has(first))]
    const rows: KeyValueOperation[] = corrupt.map((extent) => put(quarantineRow(logId, extent)))
    const kept = new Set<Offset>()
    for (const extent of [...this.#to, ...this.#corrupt]) {
      kept.add(extent.next)
      rows.push(put(extentRow(logId, extent)))
      await turns.pause()
    }
    for (const { next } of from) {
      if (!kept.has(next)) rows.push(remove({ key: extentKey('extent', logId, next - 1) }))
      await turns.pause()
    }
    return this.#finish({
      version: this.#version,
      from,
      to: this.#to,
      rows,
      kept: this.#corrupt,
      corrupt,
      ...options,
      isApplied: false,
    })
  }

  /** Marks the copies as dead. Does nothing after `replace`. */
  async discard(): Promise<void> {
    if (this.#handles.size === 0 || !this.#deps.guard.isWritable()) return
    await this.#finish({ version: -1, from: [], to: this.#to, rows: [], isApplied: false })
  }

  async #finish(rewrite: Rewrite): Promise<boolean> {
    const { table } = this.#deps
    this.#release()
    table.enqueue({ log: this.#log, act: { type: 'rewrite', rewrite } })
    await table.flush()
    return rewrite.isApplied
  }

  #release(): void {
    for (const handle of this.#handles) this.#deps.files.release(handle)
    this.#handles.clear()
  }

  async #sync(): Promise<void> {
    await this.#write()
    for (const { file } of this.#handles) await this.#deps.guard.run(async () => file.sync())
  }

  async #write(): Promise<void> {
    if (this.#slices.length === 0) return
    const { writers, files } = this.#deps
    const [runs, slices] = [this.#runs, this.#slices]
    this.#runs = []
    this.#slices = []
    this.#bytes = 0
    const { handle, position } = await writers.forRewrites.write(slices, false)
    if (this.#handles.has(handle)) files.release(handle)
    this.#handles.add(handle)
    let at = position
    for (const { run, segmentId } of runs) {
      this.#to.push({ ...run, segmentId, fileId: handle.fileId, position: at })
      at += run.length
    }
  }
}

interface ExtentMoverDeps extends TableDeps {
  readonly reader: LogReader
  readonly rewriter: ExtentRewriter
}

/**
 * Moves extents of a log unchanged, so that they are adjacent in a new location. Evacuation and defragmentation use it.
 */
export class ExtentMover {
  readonly #deps: ExtentMoverDeps
  readonly #throttle: Throttle

  constructor(deps: ExtentMoverDeps) {
    this.#deps = deps
    this.#throttle = new Throttle(deps.clock, () => bytesPerSecond)
  }

  /** Skips extents whose rows have changed. Returns those that stay because they are unreadable or deleted. */
  async move(log: LogState, extents: readonly Extent[]): Promise<readonly Extent[]> {
    const { guard, rewriter } = this.#deps
    const waiting = extents.toSorted((left, right) => right.first - left.first)
    const left: Extent[] = []
    await rewriter.runExclusive(log, async () => {
      while (waiting.length > 0 && guard.isWritable() && log.phase !== 'dropped')
        await this.#moveStep(log, waiting, left)
    })
    return left
  }

  /** Takes extents from the end of `waiting`. */
  async #moveStep(log: LogState, waiting: Extent[], left: Extent[]): Promise<void> {
    const { rewriter, lifecycle } = this.#deps
    const copier = rewriter.beginCopy(log)
    const copied = new Map<Extent, Uint8Array>()
    for (
      let copiedBytes = 0, extent;
      copiedBytes < stepBytes && (extent = waiting.pop()) !== undefined;
    ) {
      if (!(await this.#isCurrent(log, extent))) continue
      const bytes = extent.next <= log.start ? undefined : await this.#bytesOf(log, extent)
      if (bytes === undefined) left.push(extent)
      else {
        await copier.add(extent, [bytes], extent.segmentId)
        copied.set(extent, bytes)
        copiedBytes += extent.length
        await this.#throttle.take(extent.length, lifecycle.signal)
      }
    }
    if (copied.size > 0) await copier.replace([...copied.keys()])
    for (const bytes of copied.values()) releaseSlice(bytes)
  }

  async #isCurrent(
    { logId }: LogState,
    { first, next, fileId, position }: Extent,
  ): Promise<boolean> {
    const key = extentKey('extent', logId, next - 1)
    const value = await this.#deps.table.store.get(key)
    const now = value && decodeExtent({ key, value })
    return now?.first === first && now.fileId === fileId && now.position === position
  }

  async #bytesOf(log: LogState, extent: Extent): Promise<Uint8Array | undefined> {
    try {
      return await this.#deps.reader.bytesOfExtent(log, extent, true)
    } catch (cause) {
      if (cause instanceof StorageFault || cause instanceof SemaphoreFullError) return undefined
      throw cause
    }
  }
}
