/** Removes the deleted records from the batch that spans a log start offset, as compaction would. */
import { MalformedBytesError } from '../../base/bytes.ts'
import { type Offset } from '../../base/id.ts'
import { batchHeaderBytes, compression } from '../../core/record/batch-header.ts'
import { dropRecordsBelow, sealEmpty, sealFiltered } from '../../core/replica/compaction.ts'
import { StorageFault } from '../ports/fault.ts'
import { type Ports } from '../ports/ports.ts'
import { TimeSlicer } from '../runtime/time-slicer.ts'
import { inflatedBytesMax } from '../../core/record/compression.ts'

/** Rejects with a `StorageFault` if the batch cannot be decoded. */
export async function trimBatch(
  { clock, compressor }: Pick<Ports, 'clock' | 'compressor'>,
  batch: Uint8Array,
  start: Offset,
): Promise<Uint8Array> {
  const packed = batch.subarray(batchHeaderBytes)
  const codec = compression(batch, 0)
  try {
    const records =
      codec === 'none' ? packed : await compressor.decompress(codec, packed, inflatedBytesMax)
    const kept = await new TimeSlicer(clock).run(dropRecordsBelow({ batch, records }, start))
    if (kept.type === 'whole') return batch
    if (kept.type === 'empty') return sealEmpty(batch)
    return sealFiltered(batch, kept, await compressor.compress(codec, kept.records))
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause
    throw new StorageFault('corrupt', `the batch at log start offset ${start} is malformed`, {
      cause,
    })
  }
}
