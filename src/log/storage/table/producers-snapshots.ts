/**
 * Stores the idempotent producer snapshots of one log. It keeps the newest, the previous one, and the last snapshot of
 * a few earlier segments, so that one is available close below any recent truncation point.
 *
 * A snapshot waits in memory until the table reaches its offset, and is written in that same table batch. No crash can
 * therefore leave a snapshot of lost records. A snapshot is valid while the record before its offset has the snapshot's
 * leader epoch. At the log start there is no such record to check, so every truncation removes the snapshots above it.
 */
import { offset as offsetOf, type Offset } from '../../../base/id.ts'
import { type EpochHistory } from '../../../protocol/core/record/epoch-history.ts'
import { type KeyValueOperation } from '../../../ports/key-value-store.ts'
import { producersKey } from './keys.ts'
import { put } from './log-table.ts'
import { type ProducersSnapshot } from '../log-query.ts'
import { producersRow } from './rows.ts'

/** The log state that determines whether a snapshot is valid. */
export interface LogRange {
  readonly start: Offset
  readonly end: Offset
  readonly epochs: EpochHistory
}

/** The number of snapshots kept in addition to the newest. */
const keptCount = 4

export class ProducersSnapshots {
  readonly #logId: number
  /** The snapshots in the table, in offset order. */
  #stored: readonly ProducersSnapshot[]
  /**
   * At most two snapshots that wait for the table, in offset order: the one that it will reach first, and the newest.
   */
  #waiting: readonly ProducersSnapshot[] = []
  /** Truncated snapshots, whose rows the next table batch removes. */
  #truncated: readonly ProducersSnapshot[] = []

  /** `stored` lists the snapshots that are already in the table. */
  constructor(logId: number, stored: readonly ProducersSnapshot[] = []) {
    this.#logId = logId
    this.#stored = stored
  }

  /** Returns the newest snapshot that is valid for the log. */
  newest(log: LogRange): ProducersSnapshot | undefined {
    return [...this.#stored, ...this.#waiting].findLast((snapshot) => isValidFor(log, snapshot))
  }

  /** Queues a snapshot until `planWrites` finds that the table has reached it. */
  offer(snapshot: ProducersSnapshot): void {
    this.#waiting = [...this.#waiting.slice(0, 1), snapshot]
  }

  /**
   * Returns the operations that write the newest snapshot that the table has reached, and that remove obsolete and
   * truncated snapshots. `log` describes the log as the table sees it.
   */
  planWrites(log: LogRange, segmentBaseOf: (end: Offset) => Offset): readonly KeyValueOperation[] {
    const isReached = ({ endOffset }: ProducersSnapshot): boolean => endOffset <= log.end
    const newest = this.#waiting.findLast((each) => isReached(each) && isValidFor(log, each))
    this.#waiting = this.#waiting.filter((each) => !isReached(each))
    const truncatedRows = this.#truncated.map((each) => this.#remove(each))
    this.#truncated = []
    if (newest === undefined) return truncatedRows
    const earlier = this.#stored.filter(
      (kept) => isValidFor(log, kept) && kept.endOffset < newest.endOffset,
    )
    const lastOfSegments = earlier.filter((each, index) => {
      const next = earlier[index + 1]
      return next === undefined || segmentBaseOf(next.endOffset) !== segmentBaseOf(each.endOffset)
    })
    const kept = [...lastOfSegments.slice(-keptCount), newest]
    const gone = this.#stored.filter(
      (each) => !kept.includes(each) && each.endOffset !== newest.endOffset,
    )
    this.#stored = kept
    const removed = gone.map((each) => this.#remove(each))
    return [...truncatedRows, ...removed, put(producersRow(this.#logId, newest))]
  }

  /** True if the records below `start` are covered only by a snapshot that is not yet in the table. */
  isPendingAt(start: Offset): boolean {
    const isEnough = ({ endOffset }: ProducersSnapshot): boolean => endOffset >= start
    return this.#waiting.some(isEnough) && !this.#stored.some(isEnough)
  }

  /** Drops the snapshots beyond the truncation offset `end`. */
  truncateTo(end: Offset): void {
    const survives = ({ endOffset }: ProducersSnapshot): boolean => endOffset <= end
    this.#truncated = [...this.#truncated, ...this.#stored.filter((each) => !survives(each))]
    this.#stored = this.#stored.filter(survives)
    this.#waiting = this.#waiting.filter(survives)
  }

  #remove({ endOffset }: ProducersSnapshot): KeyValueOperation {
    return { type: 'delete', key: producersKey(this.#logId, endOffset) }
  }
}

function isValidFor(
  { start, end, epochs }: LogRange,
  { endOffset, epoch }: ProducersSnapshot,
): boolean {
  if (endOffset < start || endOffset > end) return false
  return endOffset === start || epochs.epochAt(offsetOf(endOffset - 1)) === epoch
}
