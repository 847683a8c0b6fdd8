/**
 * Caches the result of the last extent lookup for each log. One table seek returns more extents than a response needs,
 * so a sequential reader can serve its next few reads without another seek.
 */
import { type Offset } from '../../../base/id.ts'
import { type Extent, extentIndex } from '../table/extent.ts'
import { type LogState } from './log-state.ts'

interface RecentRows {
  readonly layout: number
  readonly extents: readonly Extent[]
}

const logCountMax = 64

export class RecentExtents {
  /** Ordered by lookup time, oldest first. */
  readonly #found = new Map<LogState, RecentRows>()

  /**
   * Returns the cached extents, starting with the one that contains `from`. Returns none if the log's layout has
   * changed.
   */
  find(log: LogState, from: Offset): readonly Extent[] {
    const recent = this.#found.get(log)
    if (recent?.layout !== log.layout) return []
    const index = extentIndex(recent.extents, from)
    return index < 0 ? [] : recent.extents.slice(index)
  }

  /** Caches extents together with the layout version at which they were looked up. */
  keep(log: LogState, recent: RecentRows): void {
    this.#found.delete(log)
    this.#found.set(log, recent)
    const [oldest] = this.#found.keys()
    if (this.#found.size > logCountMax && oldest !== undefined) this.#found.delete(oldest)
  }

  /** Forces the next read of the log to query the table. */
  forget(log: LogState): void {
    this.#found.delete(log)
  }
}
