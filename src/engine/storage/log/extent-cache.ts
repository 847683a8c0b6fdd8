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

const logCountMax = 64

export class ExtentCache {
  /** Ordered by lookup time, oldest first. */
  readonly #byLog = new Map<LogState, CachedExtents>()

  /**
   * Returns the cached extents, starting with the one that contains `from`. Returns none if the log's layout has
   * changed.
   */
  find(log: LogState, from: Offset): readonly Extent[] {
    const cached = this.#byLog.get(log)
    if (cached?.layout !== log.layout) return []
    const index = extentIndex(cached.extents, from)
    return index < 0 ? [] : cached.extents.slice(index)
  }

  /** Caches extents together with the layout version at which they were looked up. */
  put(log: LogState, cached: CachedExtents): void {
    this.#byLog.delete(log)
    this.#byLog.set(log, cached)
    const [oldest] = this.#byLog.keys()
    if (this.#byLog.size > logCountMax && oldest !== undefined) this.#byLog.delete(oldest)
  }

  /** Forces the next read of the log to query the table. */
  invalidate(log: LogState): void {
    this.#byLog.delete(log)
  }
}
