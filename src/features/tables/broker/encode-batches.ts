/**
 * Runs one encode request, for the worker thread and the simulator. Decompression is its only asynchronous step. A
 * broker's event loop never imports it.
 */
import { Encoding, type EncodingParts } from '../core/rows/encoding.ts'
import { type EncodeRequest, type EncodeResult } from '../core/rows/requests.ts'
import {
  compression,
  forEachBatch,
  isControl,
  nextOffset,
} from '../../../protocol/core/record/batch-header.ts'
import { type Compressor, inflateBatch } from '../../../ports/compressor.ts'
import { StorageFault } from '../../../ports/fault.ts'

export async function encodeBatches(
  request: EncodeRequest,
  compressor: Compressor,
  parts: EncodingParts,
): Promise<EncodeResult> {
  const encoding = new Encoding(request, parts)
  for (const [runIndex, run] of request.runs.entries()) {
    const { batches, fromOffset } = run
    const positions: number[] = []
    forEachBatch(batches, (at) => {
      if (!isControl(batches, at) && nextOffset(batches, at) > fromOffset) positions.push(at)
    })
    for (const at of positions) {
      const batch = { run, runIndex, at }
      if (!encoding.wants(batch)) return encoding.finish()
      const isPlain = compression(batches, at) === 'none'
      const plain = isPlain
        ? undefined
        : await inflateBatch(compressor, batches, at).catch(reasonOf)
      if (typeof plain === 'string') encoding.addUnreadable(batch, plain)
      else encoding.addBatch(batch, plain)
    }
  }
  return encoding.finish()
}

/** Only a defect of the batch makes its records invalid. A missing codec is a defect of this host. */
function reasonOf(cause: unknown): string {
  if (cause instanceof StorageFault && (cause.code === 'corrupt' || cause.code === 'too-large'))
    return cause.message
  throw cause
}
