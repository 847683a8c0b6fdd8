/**
 * Detects whether a mirror partition is still a prefix of the source's log. Batches get this cluster's leader epoch
 * when they are appended, so their source epochs are stored in the metadata log before the append. After every
 * reconnect, the leader asks the source for the end offset of the last mirrored record's epoch (KIP-101, KIP-320).
 *
 *   mirror   0 ── epoch 4 ── 100 ── epoch 5 ── 120      requests the end of epoch 5
 *   source   0 ── epoch 4 ── 100 ─ 5 ─ 110 ── 6 ── 150   returns (5, 110): the logs diverge at 110, and mirroring stops
 *
 * A stored epoch range can outlive its batches if they were never committed. Each range therefore records the local
 * leader epoch that stored it, and applies only to batches appended in that epoch or later.
 */
import { offset, type Epoch, type Offset } from '../../../base/id.ts'
import { type Halt, type MirrorPartitionState } from '../../../protocol/core/api/mirror-state.ts'
import { type SourceEpochRange } from '../../../protocol/core/record/imported-batches.ts'

/** Older ranges are dropped. They would only locate a divergence more precisely. */
const epochRangeCountMax = 128

/**
 * The end of a mirror partition's log. `leaderEpoch` is the epoch of its last batch, or the current leader's if
 * retention has deleted all batches.
 */
export interface MirrorLogEnd {
  readonly endOffset: Offset
  readonly leaderEpoch: Epoch
}

/** The offset to fetch next. */
export function nextOffsetOf(
  { beginsAt = offset(0) }: MirrorPartitionState,
  endOffset: Offset,
): Offset {
  return endOffset > beginsAt ? endOffset : beginsAt
}

/** Returns the source's leader epoch of the last mirrored record, or undefined if there is no record. */
export function lastSourceEpoch(copy: MirrorPartitionState, end: MirrorLogEnd): number | undefined {
  const found = sourceEpochAt(copy.stretches, end.endOffset - 1, end.leaderEpoch)
  return found === -1 ? undefined : found
}

/**
 * Returns the metadata that must be stored before a leader appends the `fetched` ranges. Returns `copy` itself if it
 * already covers them.
 */
export function withEpochRanges(
  copy: MirrorPartitionState,
  fetched: readonly SourceEpochRange[],
  leaderEpoch: Epoch,
): MirrorPartitionState {
  let { stretches: ranges } = copy
  for (const { epoch: sourceEpoch, startOffset, endOffset } of fetched) {
    const first = sourceEpochAt(ranges, startOffset, leaderEpoch)
    const last = sourceEpochAt(ranges, endOffset - 1, leaderEpoch)
    if (first !== sourceEpoch || last !== sourceEpoch)
      ranges = [...ranges, { leaderEpoch, sourceEpoch, startOffset }]
  }
  return ranges === copy.stretches ? copy : { ...copy, stretches: trimmed(ranges, fetched) }
}

/** The offsets and epoch that the source reports for one partition. */
export interface SourceHistory {
  readonly startOffset: number
  /** The source's largest epoch that does not exceed the requested one. `epochEndOffset` is where it ends. */
  readonly epoch: number
  readonly epochEndOffset: number
}

/**
 * Returns the reason to stop mirroring, or undefined if the source has every mirrored record and the records that
 * follow.
 */
export function checkHistory(
  copy: MirrorPartitionState,
  end: MirrorLogEnd,
  source: SourceHistory,
): Halt | undefined {
  const next = nextOffsetOf(copy, end.endOffset)
  const lost = copy.stretches.find(({ sourceEpoch }) => sourceEpoch > source.epoch)
  const isEpochLost = (lastSourceEpoch(copy, end) ?? -1) > source.epoch
  const matchingEnd = Math.min(source.epochEndOffset, isEpochLost ? (lost?.startOffset ?? 0) : next)
  if (matchingEnd < next) {
    const message = `the source has lost records that were already mirrored: the logs diverge at offset ${matchingEnd}, and the mirror topic ends at ${next}`
    return { reason: 'diverged', message }
  }
  if (copy.beginsAt === undefined || source.startOffset <= next) return undefined
  const message = `the source deleted offsets ${next} to ${source.startOffset - 1} before they were mirrored`
  return { reason: 'dropped', message }
}

function sourceEpochAt(
  ranges: MirrorPartitionState['stretches'],
  at: number,
  appendedIn: Epoch,
): number | undefined {
  return ranges.findLast((one) => one.leaderEpoch <= appendedIn && one.startOffset <= at)
    ?.sourceEpoch
}

/**
 * One fetch response may contain more ranges than the limit. All of them are kept, as well as the range before them.
 */
function trimmed(
  ranges: MirrorPartitionState['stretches'],
  fetched: readonly SourceEpochRange[],
): MirrorPartitionState['stretches'] {
  return ranges.slice(-(epochRangeCountMax + fetched.length))
}
