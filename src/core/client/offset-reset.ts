/** Applies a consumer's `outOfRange` policy to a fetch offset that the leader has rejected. */
import { type Offset } from '../../base/id.ts'

/** An offset is considered beyond the log end only after this many consecutive failed fetches. */
const beyondEndAttemptsMax = 8

export interface OutOfRange {
  readonly partitionName: string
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
  const { partitionName, fetchOffset, startOffset, endOffset, failureCount, policy } = input
  const isGone = fetchOffset < startOffset
  // A new leader may take a moment to learn the high watermark.
  if (!isGone && (fetchOffset <= endOffset || failureCount < beyondEndAttemptsMax))
    return { type: 'retry' }
  if (policy === 'fail' || (!isGone && policy === 'earliest')) {
    const message = `offset ${fetchOffset} is out of range: the log spans offsets ${startOffset} to ${endOffset}`
    return { type: 'fail', message }
  }
  const to = policy === 'earliest' ? startOffset : endOffset
  const reason = isGone
    ? `Offsets ${fetchOffset} to ${startOffset - 1} of ${partitionName} were deleted before they were consumed. Resuming at ${to}.`
    : `Offset ${fetchOffset} of ${partitionName} is beyond the end offset ${endOffset}. Resuming at ${to}.`
  return { type: 'reset', to, reason }
}
