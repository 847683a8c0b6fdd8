/**
 * Keeps a replica's `AppendTimes` in step with its log. Retention and compaction read its segments from here.
 *
 * Nothing is dated by an unconfirmed clock. Such records, and those whose times a crash lost, get the next confirmed time.
 */
import { offset, type Offset } from '../../base/id.ts'
import {
  type AppendTime,
  appendTimeResolutionMs,
  AppendTimes,
  timesByTimestamps,
} from './core/append-times.ts'
import { type Clock } from '../../ports/clock.ts'
import { type SegmentView } from '../storage/log-query.ts'
import { type PartitionLog } from '../storage/partition-log.ts'

/** A stored format. The leader epoch of the record before `next` proves that no truncation has replaced the records. */
export type StoredAppendTime = readonly [next: number, epoch: number, atMs: number]

/** What a log's directory had at startup. `none` if the last release that used it stored no append times. */
export type FoundAppendTimes = readonly StoredAppendTime[] | 'none'

/** A segment with the times by which its first record and all of its records were appended. Infinity if unknown. */
export interface DatedSegment extends SegmentView {
  readonly firstAppendedAtMs: number
  readonly appendedAtMs: number
}

/** A segment can still end among the latest records, so their entries are kept. */
const recentCount = 32

export class AppendTimeTracker {
  readonly #log: PartitionLog
  readonly #clock: Clock
  #times: AppendTimes
  #thinAtCount = 2 * recentCount
  /** The result of `stored`, until the log changes. */
  #stored: { readonly start: Offset; readonly entries: readonly StoredAppendTime[] } | undefined

  constructor(log: PartitionLog, clock: Clock, found: FoundAppendTimes = []) {
    this.#log = log
    this.#clock = clock
    this.#times = new AppendTimes(
      found === 'none' ? timesByTimestamps(log.segments(), clock.wallMs()) : validIn(log, found),
    )
  }

  /** Must be called after each append at `from`. A follower passes the times that its leader sent with the records. */
  appended(from: Offset, leaderTimes?: readonly AppendTime[]): void {
    const end = this.#log.endOffset()
    this.#times.truncateTo(from)
    this.#stored = undefined
    if (leaderTimes !== undefined && leaderTimes.length > 0) {
      this.#dateUpTo(from)
      for (const { next, atMs } of leaderTimes) {
        this.#times.add(next < end ? next : end, atMs)
        if (next >= end) break
      }
    }
    this.#dateUpTo(end)
    if (this.#times.size >= this.#thinAtCount) this.#thin(this.#log.segments())
  }

  /** Dates the records that have no time yet. */
  catchUp(): void {
    this.#dateUpTo(this.#log.endOffset())
  }

  /** A time by which the records below `next` were appended. Infinity if it is unknown. */
  appendedByMs(next: Offset): number {
    return this.#times.appendedByMs(next)
  }

  entries(): readonly AppendTime[] {
    return this.#times.entries()
  }

  segments(): readonly DatedSegment[] {
    return this.dated(this.#log.segments())
  }

  dated(segments: readonly SegmentView[]): readonly DatedSegment[] {
    this.catchUp()
    return segments.map((segment) => ({
      ...segment,
      firstAppendedAtMs: this.#times.appendedByMs(segment.base + 1),
      appendedAtMs: this.#times.appendedByMs(segment.next),
    }))
  }

  /** The times to send with records. Undefined for new records, which the follower dates as well by itself. */
  forFollower(base: Offset, next: Offset): readonly AppendTime[] | undefined {
    const oldestMs = this.#times.appendedByMs(base + 1)
    const isOld = next > base && oldestMs < this.#clock.wallMs() - appendTimeResolutionMs
    return isOld ? this.#times.slice({ base, next }) : undefined
  }

  stored(): readonly StoredAppendTime[] {
    const log = this.#log
    const start = log.startOffset()
    if (this.#stored?.start === start && this.#times.end() <= log.endOffset())
      return this.#stored.entries
    this.#times.truncateTo(log.endOffset())
    const segments = log.segments()
    this.#thin(segments)
    const entries = this.#times.thinned(segments, 1).flatMap(({ next, atMs }) => {
      const epoch = log.epochs().epochAt(offset(next - 1))
      return epoch === undefined ? [] : [[next, epoch, atMs] as const]
    })
    this.#stored = { start, entries }
    return entries
  }

  #thin(segments: readonly SegmentView[]): void {
    this.#times = new AppendTimes(this.#times.thinned(segments, recentCount))
    this.#thinAtCount = this.#times.size + recentCount
  }

  #dateUpTo(next: Offset): void {
    if (next <= this.#times.end() || next <= this.#log.startOffset()) return
    const clock = this.#clock
    if (clock.confirmedOffsetMs !== undefined && clock.confirmedOffsetMs() === undefined) return
    this.#times.add(next, clock.wallMs())
    this.#stored = undefined
  }
}

function validIn(log: PartitionLog, stored: readonly StoredAppendTime[]): readonly AppendTime[] {
  return stored.flatMap(([next, epoch, atMs]) => {
    const isInLog = next > log.startOffset() && next <= log.endOffset()
    return isInLog && log.epochs().epochAt(offset(next - 1)) === epoch
      ? { next: offset(next), atMs }
      : []
  })
}
