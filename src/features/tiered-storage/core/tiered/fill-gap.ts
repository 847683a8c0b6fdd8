/**
 * Builds the batches that a restore (`features/tiered-storage/restore`) appends in place of offsets lost from a corrupt backup.
 *
 * A lost offset may have held a transaction marker. Without it, the producer's next marker would also decide that
 * transaction, and aborted records could be read as committed. So each transaction that is open before a gap is ended
 * in the gap with its original outcome. Every object's index lists the aborted transactions with records in that
 * object, and all others were committed.
 */
import { concatBytes } from '../../../../base/bytes.ts'
import { epoch, offset, type Offset } from '../../../../base/id.ts'
import { stampBatch } from '../../../../protocol/core/record/batch-header.ts'
import { encodeGap } from '../../../../protocol/core/record/producer-reset.ts'
import { encodeMarker } from '../../../../protocol/core/record/transaction-marker.ts'
import {
  type AbortedRange,
  type OpenTransaction,
} from '../../../../log/partitions/core/producers/transactions.ts'

/** The last known state of a partition before a gap. */
export interface BeforeGap {
  readonly open: readonly OpenTransaction[]
  /**
   * From the index of the last object with an intact block, and the indexes of the objects in which the open
   * transactions begin.
   */
  readonly aborted: readonly AbortedRange[]
  /** The timestamp for the markers. */
  readonly timestampMs: number
}

/** Returns batches that advance a log's end offset from `from` to `to`. */
export function fillGap(
  { from, to }: { readonly from: Offset; readonly to: Offset },
  { open, aborted, timestampMs }: BeforeGap,
): Uint8Array {
  const abortOf = ({ producerId, first }: OpenTransaction): AbortedRange | undefined =>
    aborted.find((one) => one.producerId === producerId && one.first <= first && first <= one.last)
  // A gap may have fewer offsets than there are open transactions. The abort markers that were originally in the gap
  // always fit, so they go first.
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
