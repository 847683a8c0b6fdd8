/**
 * Whether a copy is still a beginning of its source's log. Batches get this cluster's leader epoch when they are appended, so the
 * epochs that they had at the source are noted beside the log, before the append. After every reconnect the leader asks the source
 * where the epoch of the copy's last record ends there (KIP-101, KIP-320).
 *
 *   copy     0 ── epoch 4 ── 100 ── epoch 5 ── 120      asks for epoch 5
 *   source   0 ── epoch 4 ── 100 ─ 5 ─ 110 ── 6 ── 150   answers (5, 110): the copy differs from 110 on, and stops
 *
 * A note may outlive the batches that it was made for, when they were not committed. So each names the leader that made it, and
 * counts only for what that leader and later ones appended.
 */
import { offset, type Epoch, type Offset } from '../../base/id.ts'
import { type Halt, type PartitionCopy } from '../api/mirrors.ts'
import { type CopiedStretch } from '../record/copied-batches.ts'

/** Older stretches are forgotten: they would only say more exactly from where on a copy differs. */
const stretchCountMax = 128

/** The end of a copy's log. `leaderEpoch`: of its last batch, or of the present leader when retention has left none. */
export interface CopyEnd {
  readonly endOffset: Offset
  readonly leaderEpoch: Epoch
}

/** The offset to fetch next. */
export function nextOffsetOf({ beginsAt = offset(0) }: PartitionCopy, endOffset: Offset): Offset {
  return endOffset > beginsAt ? endOffset : beginsAt
}

/** The epoch that the copy's last record had at the source; undefined when there is none. */
export function lastSourceEpoch(copy: PartitionCopy, end: CopyEnd): number | undefined {
  const found = sourceEpochAt(copy.stretches, end.endOffset - 1, end.leaderEpoch)
  return found === -1 ? undefined : found
}

/** The note that has to be stored before a leader appends these stretches; `copy` itself when it says all already. */
export function withStretches(
  copy: PartitionCopy,
  fetched: readonly CopiedStretch[],
  leaderEpoch: Epoch,
): PartitionCopy {
  let { stretches } = copy
  for (const { epoch: sourceEpoch, startOffset, endOffset } of fetched) {
    const first = sourceEpochAt(stretches, startOffset, leaderEpoch)
    const last = sourceEpochAt(stretches, endOffset - 1, leaderEpoch)
    if (first !== sourceEpoch || last !== sourceEpoch)
      stretches = [...stretches, { leaderEpoch, sourceEpoch, startOffset }]
  }
  return stretches === copy.stretches ? copy : { ...copy, stretches: trimmed(stretches, fetched) }
}

/** The offsets and epochs of one partition, as the source tells them. */
export interface SourceHistory {
  readonly startOffset: number
  /** The greatest of its epochs that is not past the one asked for, and where that ends. */
  readonly epoch: number
  readonly epochEndOffset: number
}

/** Why the copy cannot go on; undefined when the source has all its records, and the ones after them. */
export function judgeHistory(
  copy: PartitionCopy,
  end: CopyEnd,
  source: SourceHistory,
): Halt | undefined {
  const next = nextOffsetOf(copy, end.endOffset)
  const lost = copy.stretches.find(({ sourceEpoch }) => sourceEpoch > source.epoch)
  const isEpochLost = (lastSourceEpoch(copy, end) ?? -1) > source.epoch
  const agreedTo = Math.min(source.epochEndOffset, isEpochLost ? (lost?.startOffset ?? 0) : next)
  if (agreedTo < next) {
    const message = `the source has lost records that were already mirrored: the logs diverge at offset ${agreedTo}, and the mirror topic ends at ${next}`
    return { reason: 'diverged', message }
  }
  if (copy.beginsAt === undefined || source.startOffset <= next) return undefined
  const message = `the source deleted offsets ${next} to ${source.startOffset - 1} before they were mirrored`
  return { reason: 'dropped', message }
}

function sourceEpochAt(
  stretches: PartitionCopy['stretches'],
  at: number,
  appendedIn: Epoch,
): number | undefined {
  return stretches.findLast((one) => one.leaderEpoch <= appendedIn && one.startOffset <= at)
    ?.sourceEpoch
}

/** One answer may bring more stretches than are kept: all of those stay, and the one before them. */
function trimmed(
  stretches: PartitionCopy['stretches'],
  fetched: readonly CopiedStretch[],
): PartitionCopy['stretches'] {
  return stretches.slice(-(stretchCountMax + fetched.length))
}
