/** Removes the deleted records from the batch that spans a log start offset, as compaction would. */
import { MalformedBytesError } from '../../base/bytes.ts'
import { type Offset } from '../../base/id.ts'
import { batchHeaderBytes, compression } from '../../protocol/core/record/batch-header.ts'
import { type FilterResult, retainRecords, sealEmpty, sealFiltered } from './core/compaction.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { TimeSlicer } from '../../runtime/time-slicer.ts'
import { inflatedBytesMax } from '../../protocol/core/record/compression.ts'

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
    const filter = retainRecords({ batch, records }, ({ offset }) => offset >= start)
    return await sealResult(compressor, batch, await new TimeSlicer(clock).run(filter))
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause
    throw new StorageFault('corrupt', `the batch at log start offset ${start} is malformed`, {
      cause,
    })
  }
}

/** Builds what remains of a filtered batch. An emptied batch keeps its header. */
export async function sealResult(
  compressor: Ports['compressor'],
  batch: Uint8Array,
  result: FilterResult,
): Promise<Uint8Array> {
  if (result.type === 'whole') return batch
  if (result.type === 'empty') return sealEmpty(batch)
  return sealFiltered(
    batch,
    result,
    await compressor.compress(compression(batch, 0), result.records),
  )
}
