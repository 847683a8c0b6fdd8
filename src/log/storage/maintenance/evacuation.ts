/**
 * Reclaims dead space in shared segment files. The live extents of files that are at least half dead are copied to
 * another file, log by log, after which the old files are deleted. Evacuation starts once it can free a full file's
 * worth of space, so waste stays bounded and each copied byte frees at least one dead byte.
 */
import { StorageFault } from '../../../ports/fault.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { type FileIndex } from '../files/file-index.ts'
import { type SharedSpace } from '../files/shared-space.ts'
import { type LogState } from '../log/log-state.ts'
import { type Extent } from '../table/extent.ts'
import {
  type ExtentRewriter,
  type ExtentRewriterDeps,
  type ExtentMover,
} from './extent-rewriter.ts'

/** Files are evacuated together, because each log costs two fsyncs. This limits the extents in memory. */
const filesPerRound = 16

interface EvacuationDeps extends ExtentRewriterDeps {
  readonly logs: ReadonlySet<LogState>
  readonly shared: SharedSpace
  readonly index: FileIndex
  readonly mover: ExtentMover
  readonly rewriter: ExtentRewriter
}

export class Evacuation {
  readonly #deps: EvacuationDeps

  constructor(deps: EvacuationDeps) {
    this.#deps = deps
  }

  /**
   * Checks for work after each table batch, which is when bytes become dead, and when the disk's space level changes.
   * Runs until `signal` aborts.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { guard, shared, writers, table, disk } = this.#deps
    let due: number[] = []
    try {
      while (!signal.aborted && guard.isWritable()) {
        writers.abandonWastedFiles()
        if (due.length === 0) due = [...shared.filesToEvacuate(disk.level() === 'full')]
        if (due.length > 0) await this.#evacuate(new Set(due.splice(0, filesPerRound)))
        else await Notifier.any([table.written, disk.changed], { signal })
      }
    } catch (cause) {
      // A shutdown interrupts a scan of the table.
      if (guard.isWritable() || !(cause instanceof StorageFault) || cause.code !== 'closed')
        throw cause
    }
  }

  async #evacuate(fileIds: ReadonlySet<number>): Promise<void> {
    const { shared, logs, index, mover, rewriter } = this.#deps
    const byLog = new Map<number, Extent[]>()
    for (const fileId of fileIds)
      for (const { logId, extent } of (await index.contentsOf(fileId)).extents) {
        byLog.getOrInsert(logId, []).push(extent)
      }
    // Handle logs that are being compacted last, because waiting for them can take a long time.
    const rank = (log: LogState): number => (rewriter.isBusy(log) ? 1 : 0)
    const owners = [...logs].filter(({ logId }) => byLog.has(logId))
    const leftBytes = new Map<number, number>()
    for (const log of owners.sort((left, right) => rank(left) - rank(right)))
      for (const { fileId, length } of await mover.move(log, byLog.get(log.logId) ?? []))
        leftBytes.set(fileId, (leftBytes.get(fileId) ?? 0) + length)
    shared.recordEvacuation(fileIds, leftBytes)
  }
}
