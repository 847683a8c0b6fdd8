/** Applies a consumer's `outOfRange` policy to a fetch offset that the leader has rejected. */
import { type Offset } from '../../base/id.ts'

/** An offset is considered beyond the log end only after this many consecutive failed fetches. */
const beyondEndAttemptsMax = 8

export interface OutOfRange {
  readonly topic: string
  readonly partition: number
  /** The group or Streams application that commits the offsets. */
  readonly group: string | undefined
  readonly fetchOffset: Offset
  /** The leader's log start offset and end offset, looked up after the rejection. */
  readonly startOffset: Offset
  readonly endOffset: Offset
  readonly failureCount: number
  readonly policy: 'earliest' | 'latest' | 'fail'
}

export type OffsetReset =
  | { readonly type: 'retry' }
  | { readonly type: 'fail'; readonly message: string }
  | { readonly type: 'reset'; readonly to: Offset; readonly reason: string }

/** Either retention has deleted the offset, or it does not exist yet. */
export function planOffsetReset(input: OutOfRange): OffsetReset {
  const { topic, partition, fetchOffset, startOffset, endOffset, failureCount, policy } = input
  const partitionName = `${topic}-${partition}`
  const isGone = fetchOffset < startOffset
  // A new leader may take a moment to learn the high watermark.
  if (!isGone && (fetchOffset <= endOffset || failureCount < beyondEndAttemptsMax))
    return { type: 'retry' }
  if (isGone && policy === 'fail') return { type: 'fail', message: deletedMessage(input) }
  if (!isGone && policy !== 'latest') return { type: 'fail', message: beyondEndMessage(input) }
  const to = policy === 'earliest' ? startOffset : endOffset
  const reason = isGone
    ? `Offsets ${fetchOffset} to ${startOffset - 1} of ${partitionName} were deleted before they were consumed. Resuming at ${to}.`
    : `Offset ${fetchOffset} of ${partitionName} is beyond the end offset ${endOffset}. Resuming at ${to}.`
  return { type: 'reset', to, reason }
}

/** A shift by 0 moves only the offsets that are outside their logs, so no other partition repeats or skips a record. */
function deletedMessage({ topic, partition, group, fetchOffset, startOffset }: OutOfRange): string {
  const problem = `Offsets ${fetchOffset} to ${startOffset - 1} of ${topic}-${partition} were deleted before`
  if (group === undefined)
    return `${problem} they were read. To continue without them, seek to 'earliest', or pass outOfRange: 'earliest'`
  return `${problem} group ${group} read them. To continue without them, stop the group and run: sluice group reset-offsets ${group} --topic ${topic} --shift 0`
}

function beyondEndMessage(input: OutOfRange): string {
  const { topic, partition, group, fetchOffset, startOffset, endOffset } = input
  const problem = `Offset ${fetchOffset} of ${topic}-${partition} is out of range: the log spans offsets ${startOffset} to ${endOffset}`
  if (group === undefined) return problem
  return `${problem}. It may have been truncated. To read it again, stop the group and run: sluice group reset-offsets ${group} --topic ${topic} --partition ${partition} --to earliest`
}
