/**
 * Reclaims dead space in shared segment files. The live extents of files that are at least half dead are copied to
 * another file, log by log, after which the old files are deleted. Evacuation starts once it can free a full file's
 * worth of space, so waste stays bounded and each copied byte frees at least one dead byte.
 */
import { StorageFault } from '../../ports/fault.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { SemaphoreFullError } from '../../runtime/semaphore.ts'
import { Throttle } from '../../runtime/throttle.ts'
import { TimeSlicer } from '../../runtime/time-slicer.ts'
import { type SharedSpace } from '../files/shared-space.ts'
import { type LogReader } from '../log/log-reader.ts'
import { type LogState } from '../log/log-state.ts'
import { type Extent } from '../table/extent.ts'
import { type ExtentRewriter, type ExtentRewriterDeps } from './extent-rewriter.ts'

const extentsPerScan = 256
/** A rate that does not noticeably affect producers and consumers. */
const bytesPerSecond = 64 * 1024 * 1024

interface EvacuationDeps extends ExtentRewriterDeps {
  readonly logs: ReadonlySet<LogState>
  readonly shared: SharedSpace
  readonly reader: LogReader
  readonly rewriter: ExtentRewriter
}

interface EvacuationTask {
  readonly fileIds: ReadonlySet<number>
  /** The live bytes that could not be read, by file ID. */
  readonly unreadable: Map<number, number>
  readonly signal: AbortSignal
}

export class Evacuation {
  readonly #deps: EvacuationDeps
  readonly #throttle: Throttle
  readonly #turns: TimeSlicer

  constructor(deps: EvacuationDeps) {
    this.#deps = deps
    this.#throttle = new Throttle(deps.clock, () => bytesPerSecond)
    this.#turns = new TimeSlicer(deps.clock)
  }

  /**
   * Checks for work after each table batch, which is when bytes become dead, and when the disk's space level changes.
   * Runs until `signal` aborts.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { guard, shared, writers, table, disk } = this.#deps
    while (!signal.aborted && guard.isWritable()) {
      writers.abandonWastedFiles()
      const fileIds = shared.filesToEvacuate(disk.level() === 'full')
      if (fileIds.size > 0) await this.#evacuate({ fileIds, unreadable: new Map(), signal })
      else await Notifier.any([table.written, disk.changed], { signal })
    }
  }

  async #evacuate(task: EvacuationTask): Promise<void> {
    const { shared, logs, rewriter } = this.#deps
    // Handle logs that are being compacted last, because waiting for them can take a long time.
    const rank = (log: LogState): number => (rewriter.isBusy(log) ? 1 : 0)
    for (const log of [...logs].sort((left, right) => rank(left) - rank(right)))
      await rewriter.runExclusive(log, async () => this.#evacuateLog(log, task))
    shared.recordEvacuation(task.fileIds, task.unreadable)
  }

  /** Moves one log's extents out of the task's files. */
  async #evacuateLog(
    log: LogState,
    { fileIds, unreadable, signal }: EvacuationTask,
  ): Promise<void> {
    const { table, guard, rewriter } = this.#deps
    for (let at = log.start; at < log.tableEnd && log.phase !== 'dropped';) {
      if (signal.aborted || !guard.isWritable()) return
      const copier = rewriter.beginCopy(log)
      const extents = await table.extentsAt(log.logId, at, extentsPerScan)
      const last = extents.at(-1)
      if (last === undefined) return // The row is corrupt. The next reader will quarantine the range.
      const copied: Extent[] = []
      for (const extent of extents) {
        if (!fileIds.has(extent.fileId)) continue
        const { fileId, length, segmentId } = extent
        const bytes = await this.#bytesOf(log, extent)
        if (bytes === undefined) unreadable.set(fileId, (unreadable.get(fileId) ?? 0) + length)
        else {
          await copier.add(extent, [bytes], segmentId)
          copied.push(extent)
          await this.#throttle.take(length, signal)
        }
      }
      if (copied.length > 0) await copier.replace(copied)
      at = last.next
      await this.#turns.pause()
    }
  }

  /** Returns undefined if the extent is unreadable, in which case it stays where it is. */
  async #bytesOf(log: LogState, extent: Extent): Promise<Uint8Array | undefined> {
    try {
      return await this.#deps.reader.bytesOfExtent(log, extent, true)
    } catch (cause) {
      if (cause instanceof StorageFault || cause instanceof SemaphoreFullError) return undefined
      throw cause
    }
  }
}
