/**
 * Caches the result of the last extent lookup for each log. One table seek returns more extents than a response needs,
 * so a sequential reader can serve its next few reads without another seek.
 */
import { type Offset } from '../../../base/id.ts'
import { type Extent, extentIndex } from '../table/extent.ts'
import { type LogState } from './log-state.ts'

interface CachedExtents {
  readonly layout: number
  readonly extents: readonly Extent[]
}

/** About 3 MB. A consumer may read hundreds of logs in turn. */
const cachedExtentsMax = 16_384

export class ExtentCache {
  /** By log ID, and ordered by lookup time, oldest first. */
  readonly #byLog = new Map<number, CachedExtents>()
  #extentCount = 0

  /**
   * Returns the cached extents, starting with the one that contains `from`. Returns none if the log's layout has
   * changed.
   */
  find(log: LogState, from: Offset): readonly Extent[] {
    const cached = this.#byLog.get(log.logId)
    if (cached?.layout !== log.layout) return []
    const index = extentIndex(cached.extents, from)
    return index < 0 ? [] : cached.extents.slice(index)
  }

  /** Caches extents together with the layout version at which they were looked up. */
  put(log: LogState, cached: CachedExtents): void {
    this.invalidate(log)
    this.#byLog.set(log.logId, cached)
    this.#extentCount += cached.extents.length
    for (const logId of this.#byLog.keys()) {
      if (this.#extentCount <= cachedExtentsMax) return
      this.invalidate({ logId })
    }
  }

  /** Forces the next read of the log to query the table. */
  invalidate({ logId }: Pick<LogState, 'logId'>): void {
    this.#extentCount -= this.#byLog.get(logId)?.extents.length ?? 0
    this.#byLog.delete(logId)
  }
}
