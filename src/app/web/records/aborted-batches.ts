/**
 * Finds the aborted batches in the result of an uncommitted fetch. A leader does not name them. It can only empty them,
 * so the fetch is repeated that way, and only if it has returned transactional records.
 */
import { releaseSlice } from '../../../base/buffer-refcount.ts'
import { type PartitionFetched } from '../../../protocol/core/api/fetch.ts'
import {
  baseOffset,
  forEachBatch,
  isControl,
  isTransactional,
  nextOffset,
  recordCount,
} from '../../../protocol/core/record/batch-header.ts'

type Slices = PartitionFetched['records']

export interface AbortedBatches {
  /** The offsets of aborted batches, and of those that compaction has emptied. */
  readonly ranges: readonly (readonly [from: number, to: number])[]
  /** Nothing is known about the offsets from here on. */
  readonly knownTo: number
}

export const noAbortedBatches: AbortedBatches = { ranges: [], knownTo: Infinity }

/** If the second fetch returns nothing, as at a corrupt marker, the records are shown unmarked instead of not at all. */
export async function findAbortedBatches(
  fetched: Slices,
  fetchWithoutAborted: () => Promise<Slices>,
): Promise<AbortedBatches> {
  if (!batchesIn(fetched).some(({ isInTransaction }) => isInTransaction)) return noAbortedBatches
  const slices = await fetchWithoutAborted()
  const batches = batchesIn(slices)
  for (const slice of slices) releaseSlice(slice)
  return {
    ranges: batches.filter(({ isEmpty }) => isEmpty).map(({ from, to }) => [from, to]),
    knownTo: batches.at(-1)?.to ?? Infinity,
  }
}

interface Batch {
  readonly from: number
  readonly to: number
  readonly isInTransaction: boolean
  readonly isEmpty: boolean
}

function batchesIn(slices: Slices): readonly Batch[] {
  const batches: Batch[] = []
  for (const bytes of slices)
    forEachBatch(bytes, (at) => {
      batches.push({
        from: baseOffset(bytes, at),
        to: nextOffset(bytes, at),
        isInTransaction: isTransactional(bytes, at) && !isControl(bytes, at),
        isEmpty: recordCount(bytes, at) === 0,
      })
    })
  return batches
}
