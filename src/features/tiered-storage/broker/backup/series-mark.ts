/**
 * Detects a store that has lost restore points, by the series' store mark (`features/tiered-storage/core/settings/store-marks.ts`). Continuing there
 * would report a working backup that is, for example, in the directory below an unmounted volume.
 */
import { nextSequence, type PointEntry } from '../../core/backup/series.ts'
import { markLevel, storeMarkKey, unsetMarkCommand } from '../../core/settings/store-marks.ts'
import { briefBudgetMs } from '../tiered/store-retries.ts'
import { type SeriesHead, type StoredSeries } from '../tiered/stored-series.ts'
import { AttemptFailure, type BackupDeps, requireStore } from './backup-deps.ts'

/** A short backup interval must not flood the metadata log. */
const markIntervalMs = 60_000

export class SeriesMark {
  readonly #deps: BackupDeps
  /** The last restore point that this broker took, while the mark lacks it. */
  #unmarked: { readonly key: string; readonly sequence: number } | undefined
  #markedAtMs = -Infinity

  constructor(deps: BackupDeps) {
    this.#deps = deps
  }

  /** Rejects with `AttemptFailure` if the head lacks a restore point that was taken, or with `ObjectStoreFault`. */
  async checkedHead(series: StoredSeries): Promise<SeriesHead> {
    const key = keyOf(series)
    const unmarked = this.#unmarked?.key === key ? this.#unmarked.sequence : 0
    const taken = Math.max(unmarked, markLevel(this.#deps.marks.get(key)))
    const head = await series.head(briefBudgetMs)
    if (nextSequence(head.points) > taken) return head
    await this.#mark()
    const found =
      head.points.length === 0 ? 'unmounted, emptied or a different one' : 'an older copy'
    throw new AttemptFailure(
      `${requireStore(this.#deps).bucket.url} is missing restore point ${taken}, and may be ${found}. Restore it, or continue without what it has lost: ${unsetMarkCommand(key)}`,
    )
  }

  async onTaken(series: StoredSeries, points: readonly PointEntry[]): Promise<void> {
    const { marks, ports } = this.#deps
    const key = keyOf(series)
    this.#unmarked = { key, sequence: nextSequence(points) - 1 }
    if (marks.get(key) === undefined || ports.clock.nowMs() - this.#markedAtMs >= markIntervalMs)
      await this.#mark()
  }

  async #mark(): Promise<void> {
    const { marks, ports } = this.#deps
    if (this.#unmarked === undefined) return
    this.#markedAtMs = ports.clock.nowMs()
    if (await marks.raise(this.#unmarked.key, String(this.#unmarked.sequence)))
      this.#unmarked = undefined
  }
}

function keyOf({ location }: StoredSeries): string {
  return storeMarkKey('series', location.seriesId)
}
