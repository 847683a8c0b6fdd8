/**
 * Makes the small extents of slowly written logs adjacent, so that a replay needs few disk reads. Such a log is
 * checkpointed before it has a full extent, because its journal files must be reused.
 *
 * Invariant: an extent is moved at most once, and never if it was written while the directory was busy.
 */
import { type Offset } from '../../../base/id.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { type LogState } from '../log/log-state.ts'
import { maxOffset, minOffset } from '../log/run.ts'
import { type Extent, isShared } from '../table/extent.ts'
import { type TableDeps } from '../table/segment-table.ts'
import { type ExtentRewriter, type ExtentMover } from './extent-rewriter.ts'

/** Above this append rate, the disk's bandwidth is left to producers. */
const busyBytesPerMs = 8 * 1024
const lingersPerRound = 5
const extentsPerScan = 1024

interface DefragmenterDeps extends TableDeps {
  readonly logs: ReadonlySet<LogState>
  readonly mover: ExtentMover
  readonly rewriter: ExtentRewriter
}

/** How far a log has been handled. */
interface Progress {
  readonly offset: Offset
  /** The log's `LogTable.addedBytes` at that offset. */
  readonly addedBytes: number
}

export class Defragmenter {
  readonly #deps: DefragmenterDeps
  readonly #progress = new WeakMap<LogState, Progress>()

  constructor(deps: DefragmenterDeps) {
    this.#deps = deps
  }

  /** Runs a round a few seconds after each table batch, until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, guard, logs, settings, table, disk } = this.#deps
    if (settings.extentBytesMin === 0) return
    const pauseMs = lingersPerRound * settings.checkpointLingerMs
    for (const log of logs) this.#skip(log)
    while (!signal.aborted && guard.isWritable()) {
      const before = this.#appendedBytes()
      if (this.#dueLogs().length === 0) await table.written.wait({ signal })
      const sinceMs = clock.nowMs()
      await sleep(clock, pauseMs, signal)
      const bytesMax = (): number => before + busyBytesPerMs * (clock.nowMs() - sinceMs)
      let isBusy = false
      for (const log of this.#dueLogs()) {
        isBusy ||= this.#appendedBytes() > bytesMax() || disk.level() !== 'roomy'
        if (isBusy) this.#skip(log)
        else await this.#defragment(log)
      }
    }
  }

  #appendedBytes(): number {
    let bytes = 0
    for (const log of this.#deps.logs) bytes += log.appendedBytes
    return bytes
  }

  #dueLogs(): readonly LogState[] {
    const { logs, settings, rewriter } = this.#deps
    const newBytes = (log: LogState): number =>
      log.table.addedBytes - (this.#progress.get(log)?.addedBytes ?? 0)
    return [...logs].filter(
      (log) => newBytes(log) >= 2 * settings.extentBytesMin && !rewriter.isBusy(log),
    )
  }

  #skip(log: LogState): void {
    this.#progress.set(log, { offset: log.tableEnd, addedBytes: log.table.addedBytes })
  }

  async #defragment(log: LogState): Promise<void> {
    const { table, mover, settings, guard } = this.#deps
    const { start, tableEnd } = log
    let at = maxOffset(start, minOffset(this.#progress.get(log)?.offset ?? start, tableEnd))
    this.#skip(log)
    while (at < tableEnd && guard.isWritable()) {
      const found = await table.extentsAt(log.logId, at, extentsPerScan)
      const extents = found.filter(({ next }) => next <= tableEnd)
      const fragments = fragmentsOf(extents, settings.extentBytesMin)
      if (fragments.length > 0) await mover.move(log, fragments)
      at = extents.at(-1)?.next ?? tableEnd
    }
  }
}

/** Returns the extents of the small spans that follow or precede another one. A span is contiguous in its file. */
function fragmentsOf(extents: readonly Extent[], bytesMin: number): readonly Extent[] {
  const spans: Extent[][] = []
  for (const extent of extents) {
    const last = spans.at(-1)?.at(-1)
    if (last?.fileId === extent.fileId && last.position + last.length === extent.position)
      spans.at(-1)?.push(extent)
    else spans.push([extent])
  }
  const isSmall = spans.map(
    (span) => span.every(isShared) && span.reduce((sum, { length }) => sum + length, 0) < bytesMin,
  )
  return spans
    .filter(
      (_, at) => isSmall[at] === true && (isSmall[at - 1] === true || isSmall[at + 1] === true),
    )
    .flat()
}
