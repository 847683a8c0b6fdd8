/** Reads the keys of fetched batches for a share group that is ordered by key. The compressor works off the event loop. */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { type ItemError } from '../../../core/api/error-code.ts'
import {
  baseOffset,
  batchBytes,
  isControl,
  lastOffset,
  recordCount,
} from '../../../core/record/batch-header.ts'
import { collectKeys, type ReadKeys } from '../../../core/replica/share/key-order.ts'
import { type Compressor, openBatch } from '../../ports/compressor.ts'
import { StorageFault } from '../../ports/fault.ts'

/** No further batch is opened once this many bytes are decompressed. */
const inflatedBytesMax = 16 * 1_048_576

/**
 * Returns the keys of up to `countMax` records from offset `from`. They end before a batch that cannot be decoded, and
 * `error` then says why: delivering its records without their keys would break the order.
 */
export async function readKeys(
  compressor: Compressor,
  slices: readonly Uint8Array[],
  { from, countMax }: { readonly from: number; readonly countMax: number },
): Promise<{ readonly keys: ReadKeys; readonly error?: ItemError }> {
  const keys: ReadKeys = { first: from, last: from - 1, offsets: [], hashes: [] }
  let [remainingCount, remainingBytes] = [countMax, inflatedBytesMax]
  for (const batch of batchesOf(slices)) {
    if (remainingCount === 0 || remainingBytes <= 0) break
    try {
      if (!isControl(batch, 0) && recordCount(batch, 0) > 0) {
        const cursor = await openBatch(compressor, batch, 0)
        remainingBytes -= cursor.bytes.length
        remainingCount -= collectKeys(cursor, keys, remainingCount)
      }
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError || cause instanceof StorageFault)) throw cause
      const message = `The keys of the batch at offset ${baseOffset(batch, 0)} cannot be read, and the group is ordered by key: ${cause.message}`
      return { keys, error: { code: 'CORRUPT_MESSAGE', message } }
    }
    if (remainingCount > 0) keys.last = Math.max(keys.last, lastOffset(batch, 0))
  }
  return { keys }
}

function* batchesOf(slices: readonly Uint8Array[]): Generator<Uint8Array> {
  for (const slice of slices)
    for (let at = 0; at < slice.length; at += batchBytes(slice, at))
      yield slice.subarray(at, at + batchBytes(slice, at))
}
