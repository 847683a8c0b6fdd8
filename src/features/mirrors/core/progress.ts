/**
 * Tracks when a mirror partition was last caught up with its source. A compacted log keeps tombstones and transaction
 * markers only for `delete.retention.ms`, so a mirror that lags for longer may miss one. It would then keep a deleted
 * key indefinitely, or treat an aborted transaction as committed by the producer's next marker.
 *
 *   10:00  the source ends at 900, the mirror at 500
 *   10:20 the mirror is committed up to 900: it is current as of 10:00, and the source's end offset of 10:20 is the
 *   next goal
 */
import { Ages, type Moment, timestampOf } from '../../../base/ages.ts'
import { type Offset } from '../../../base/id.ts'
import { type Halt, type MirrorPartitionState } from '../../../protocol/core/api/mirror-state.ts'
import { isCompacted, type TopicConfig } from '../../../config/settings/topic-settings.ts'
import { firstGap } from '../../../protocol/core/record/imported-batches.ts'

/**
 * The stored timestamp is refreshed when it is stale by this fraction of `delete.retention.ms`, and at most once a
 * minute.
 */
const staleFraction = 0.1
const staleMsMin = 60_000

/** The source's end offset, according to the response to a fetch that was sent at `at`. */
interface SourceEnd {
  readonly endOffset: number
  readonly at: Moment
}

/**
 * The progress of a mirror partition under one leader. Progress under earlier leaders is known only from the stored
 * metadata.
 */
export class MirrorProgress {
  readonly #storedAge = new Ages()
  #currentAt: Moment | undefined
  #goal: SourceEnd | undefined
  #sourceEndOffset: number | undefined

  /** Call this for each fetch response, before its batches are appended. */
  onFetchResponse(
    source: SourceEnd,
    copy: { readonly highWatermark: Offset; readonly endOffset: Offset },
  ): void {
    this.#sourceEndOffset = source.endOffset
    // An empty log has no record that a missed tombstone or marker could apply to.
    const isCurrent = copy.endOffset === 0 || copy.highWatermark >= source.endOffset
    const goal = isCurrent ? source : (this.#goal ?? source)
    const isReached = isCurrent || copy.highWatermark >= goal.endOffset
    if (isReached) this.#currentAt = goal.at
    this.#goal = isReached ? source : goal
  }

  /** The monotonic time as of which the mirror has all records of the source. Undefined until this leader knows one. */
  currentAtMs(): number | undefined {
    return this.#currentAt?.nowMs
  }

  /** The end offset that the source last reported. */
  sourceEndOffset(): number | undefined {
    return this.#sourceEndOffset
  }

  /**
   * Returns the reason why these batches must not be appended at `endOffset`, or undefined if no tombstone or marker
   * can be missing from them.
   */
  checkCompaction(
    stored: MirrorPartitionState,
    config: TopicConfig,
    fetched: { readonly batches: Uint8Array; readonly endOffset: Offset; readonly now: Moment },
  ): Halt | undefined {
    const deleteRetentionMs = config['delete.retention.ms']
    const behindMs = this.#behindMs(stored, fetched.now)
    if (!isCompacted(config) || fetched.endOffset === 0 || behindMs <= deleteRetentionMs)
      return undefined
    const gap = firstGap(fetched.batches, fetched.endOffset)
    if (gap === undefined) return undefined
    const message = `the source compacted offset ${gap} or later ones while the mirror was ${Math.round(behindMs)} ms behind, and its delete.retention.ms is ${deleteRetentionMs}: tombstones and transaction markers may be missing. Raise that setting at the source`
    return { reason: 'dropped', message }
  }

  /**
   * Returns the metadata that tells later leaders of a compacted topic when it was last caught up. Returns `stored`
   * itself if it needs no update.
   */
  planUpdate(stored: MirrorPartitionState, config: TopicConfig, now: Moment): MirrorPartitionState {
    const currentAtMs = Math.floor(timestampOf(now) - this.#behindMs(stored, now))
    const staleMs = Math.max(staleMsMin, staleFraction * config['delete.retention.ms'])
    // After the clock is set back, the stored time is in the future and would let a later leader miss tombstones.
    const isStale = Math.abs(currentAtMs - (stored.currentAtMs ?? -Infinity)) > staleMs
    return isCompacted(config) && isStale ? { ...stored, currentAtMs } : stored
  }

  /**
   * Uses the larger elapsed time of the two clocks: the wall clock may be set back, and the monotonic clock stops while
   * the host is suspended.
   */
  #behindMs({ currentAtMs }: MirrorPartitionState, now: Moment): number {
    const at = this.#currentAt
    if (at !== undefined) return Math.max(now.nowMs - at.nowMs, now.wallMs - timestampOf(at))
    return currentAtMs === undefined ? 0 : this.#storedAge.at(now)('note', currentAtMs)
  }
}
