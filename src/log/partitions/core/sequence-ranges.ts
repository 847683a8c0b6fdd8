/** The latest sequence numbers of one producer in one partition, and the offsets at which they were appended. */
import { type Offset, offset } from '../../../base/id.ts'
import { sequenceDistance, sequencePlus } from '../../../protocol/core/record/sequence.ts'

/** Consecutive sequence numbers at consecutive offsets: one batch, or several that were appended back to back. */
export interface SequenceRange {
  readonly firstSequence: number
  readonly recordCount: number
  readonly baseOffset: Offset
  /** The LogAppendTime, or -1 for CreateTime. */
  readonly appendTimeMs: number
}

/** Where a retried batch was appended. */
export interface Duplicate {
  readonly type: 'duplicate'
  readonly baseOffset: Offset
  readonly appendTimeMs: number
}

/** The maximum number of requests that a producer may have in flight for a partition (KIP-98). */
export const sequenceRangeCountMax = 5
/** Far below 2^31, so that wraparound never makes a sequence number both a duplicate and the next expected one. */
const rangeRecordsMax = 1 << 30

/** Finds the original offset of a retry. One range must contain all of its records. */
export function duplicateOf(
  append: Pick<SequenceRange, 'firstSequence' | 'recordCount'>,
  ranges: readonly SequenceRange[],
): Duplicate | undefined {
  for (const range of ranges) {
    const distance = sequenceDistance(range.firstSequence, append.firstSequence)
    if (distance + append.recordCount > range.recordCount) continue
    const { appendTimeMs } = range
    return { type: 'duplicate', baseOffset: offset(range.baseOffset + distance), appendTimeMs }
  }
  return undefined
}

/** Extends the latest range if the batch continues it. Otherwise adds a range, evicting the oldest if necessary. */
export function withRange(
  ranges: readonly SequenceRange[],
  next: SequenceRange,
): readonly SequenceRange[] {
  const last = ranges.at(-1)
  if (last === undefined || !continues(last, next))
    return [...ranges.slice(1 - sequenceRangeCountMax), next]
  const count = last.recordCount + next.recordCount
  const dropped = Math.max(0, count - rangeRecordsMax)
  return ranges.with(-1, {
    firstSequence: sequencePlus(last.firstSequence, dropped),
    recordCount: count - dropped,
    baseOffset: offset(last.baseOffset + dropped),
    appendTimeMs: last.appendTimeMs,
  })
}

function continues(last: SequenceRange, next: SequenceRange): boolean {
  return (
    last.baseOffset + last.recordCount === next.baseOffset &&
    sequencePlus(last.firstSequence, last.recordCount) === next.firstSequence &&
    last.appendTimeMs === next.appendTimeMs
  )
}
