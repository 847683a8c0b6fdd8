/**
 * Makes the batches that a restore appends in place of offsets that a damaged backup has lost, for `engine/backup`.
 *
 * A lost offset may have been the marker of a transaction. Without it the producer's next marker would decide that transaction, too, and
 * aborted records would be read as committed. So each transaction that is open before a gap ends in the gap as it once did: the index of
 * every object names the aborted transactions that have records in it, and all others were committed.
 */
import { concatBytes } from '../../base/bytes.ts'
import { epoch, offset, type Offset } from '../../base/id.ts'
import { stampBatch } from '../record/batch-header.ts'
import { encodeGap } from '../record/producer-reset.ts'
import { encodeMarker } from '../record/transaction-marker.ts'
import { type AbortedRange, type OpenTransaction } from '../replica/transactions.ts'

/** The last that is known of a partition before a gap. */
export interface BeforeGap {
  readonly open: readonly OpenTransaction[]
  /** From the indexes of the last object that had a sound block, and of those in which the open transactions begin. */
  readonly aborted: readonly AbortedRange[]
  /** The time for the markers. */
  readonly timestampMs: number
}

/** Batches after which a log ends at `to`. */
export function fillGap(
  { from, to }: { readonly from: Offset; readonly to: Offset },
  { open, aborted, timestampMs }: BeforeGap,
): Uint8Array {
  const abortOf = ({ producerId, first }: OpenTransaction): AbortedRange | undefined =>
    aborted.find((one) => one.producerId === producerId && one.first <= first && first <= one.last)
  // A gap may have fewer offsets than there are open transactions. The aborts that lay in it always fit, so they go first.
  const ending = [
    ...open.filter((one) => (abortOf(one)?.last ?? to) < to),
    ...open.filter((one) => abortOf(one) === undefined),
    ...open.filter((one) => (abortOf(one)?.last ?? -1) >= to),
  ].slice(0, to - from)
  const markers = ending.map((one, index) => {
    const isCommit = abortOf(one) === undefined
    const marker = encodeMarker({ ...one, isCommit, coordinatorEpoch: 0 }, timestampMs)
    stampBatch(marker, 0, { baseOffset: offset(from + index), leaderEpoch: epoch(0) })
    return marker
  })
  return concatBytes(from + markers.length < to ? [...markers, encodeGap(to)] : markers)
}
