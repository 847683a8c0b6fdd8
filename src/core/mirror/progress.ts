/**
 * When a copy last had everything that its source had. A compacted log keeps deletions and the markers of transactions only for
 * `delete.retention.ms`, so a copy that is behind for longer may never see one: it would keep a deleted key for ever, or take an
 * aborted transaction for committed by its producer's next marker.
 *
 *   10:00  the source ends at 900, the copy at 500
 *   10:20  the copy is committed up to 900: it is current as of 10:00, and the source's end of 10:20 is the next goal
 */
import { Ages, type Moment } from '../../base/ages.ts'
import { type Offset } from '../../base/id.ts'
import { type Halt, type PartitionCopy } from '../api/mirrors.ts'
import { isCompacted, type TopicConfig } from '../config/topic-settings.ts'
import { firstGap } from '../record/copied-batches.ts'

/** The time in a note is renewed when it is older than this share of `delete.retention.ms`, and at most once a minute. */
const staleShare = 0.1
const staleMsMin = 60_000

/** Where the source's log ended, by an answer to a fetch that was sent `at` that moment. */
interface SourceEnd {
  readonly endOffset: number
  readonly at: Moment
}

/** The progress of a copy under one leader, which learns about earlier leaders only from the note. */
export class CopyProgress {
  readonly #noteAge = new Ages()
  #currentAt: Moment | undefined
  #goal: SourceEnd | undefined
  #sourceEndOffset: number | undefined

  /** Takes an answer of the source, before its batches are appended. */
  heard(
    source: SourceEnd,
    copy: { readonly highWatermark: Offset; readonly endOffset: Offset },
  ): void {
    this.#sourceEndOffset = source.endOffset
    // An empty copy holds nothing that a missed deletion or marker could be about.
    const isCurrent = copy.endOffset === 0 || copy.highWatermark >= source.endOffset
    const goal = isCurrent ? source : (this.#goal ?? source)
    const isReached = isCurrent || copy.highWatermark >= goal.endOffset
    if (isReached) this.#currentAt = goal.at
    this.#goal = isReached ? source : goal
  }

  /** As the source told it last. */
  sourceEndOffset(): number | undefined {
    return this.#sourceEndOffset
  }

  /** Why these batches must not be appended at `endOffset`; undefined when no deletion or marker can be missing among them. */
  judge(
    noted: PartitionCopy,
    config: TopicConfig,
    fetched: { readonly batches: Uint8Array; readonly endOffset: Offset; readonly now: Moment },
  ): Halt | undefined {
    const keptMs = config['delete.retention.ms']
    const behindMs = this.#behindMs(noted, fetched.now)
    if (!isCompacted(config) || fetched.endOffset === 0 || behindMs <= keptMs) return undefined
    const gap = firstGap(fetched.batches, fetched.endOffset)
    if (gap === undefined) return undefined
    const message = `the source compacted offset ${gap} or later ones while the mirror was ${Math.round(behindMs)} ms behind, and its delete.retention.ms is ${keptMs}: tombstones and transaction markers may be missing. Raise that setting at the source`
    return { reason: 'dropped', message }
  }

  /** The note that tells later leaders of a compacted topic how current it is; `noted` itself when that says enough. */
  planNote(noted: PartitionCopy, config: TopicConfig, now: Moment): PartitionCopy {
    const currentAtMs = Math.floor(now.wallMs - this.#behindMs(noted, now))
    const staleMs = Math.max(staleMsMin, staleShare * config['delete.retention.ms'])
    // After the clock was set back the noted time lies ahead, and would let a later leader miss deletions.
    const isStale = Math.abs(currentAtMs - (noted.currentAtMs ?? -Infinity)) > staleMs
    return isCompacted(config) && isStale ? { ...noted, currentAtMs } : noted
  }

  /** The greater count of the two clocks: the time of day may be set back, and the monotonic clock stands still in a machine's sleep. */
  #behindMs({ currentAtMs }: PartitionCopy, now: Moment): number {
    const at = this.#currentAt
    if (at !== undefined) return Math.max(now.nowMs - at.nowMs, now.wallMs - at.wallMs)
    return currentAtMs === undefined ? 0 : this.#noteAge.at(now)('note', currentAtMs)
  }
}
