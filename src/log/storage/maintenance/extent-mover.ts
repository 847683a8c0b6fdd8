/** Moves extents of a log unchanged, so that they are adjacent in a new location. Evacuation and defragmentation use it. */
import { StorageFault } from '../../../ports/fault.ts'
import { SemaphoreFullError } from '../../../runtime/semaphore.ts'
import { Throttle } from '../../../runtime/throttle.ts'
import { releaseSlice } from '../../../base/buffer-refcount.ts'
import { type LogReader } from '../log/log-reader.ts'
import { type LogState } from '../log/log-state.ts'
import { decodeExtent, type Extent } from '../table/extent.ts'
import { extentKey } from '../table/keys.ts'
import { type TableDeps } from '../table/segment-table.ts'
import { type ExtentRewriter } from './extent-rewriter.ts'

/** A rate that does not noticeably affect producers and consumers. */
const bytesPerSecond = 64 * 1024 * 1024
/** The size of one rewrite. A deletion in the log meanwhile wastes at most this much copying. */
const stepBytes = 4 * 1024 * 1024

interface ExtentMoverDeps extends TableDeps {
  readonly reader: LogReader
  readonly rewriter: ExtentRewriter
}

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
