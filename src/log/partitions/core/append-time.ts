/**
 * Applies LogAppendTime (KIP-32) to produced batches. Only attribute bit 3, the max timestamp and the CRC change. The
 * records stay as they were sent, because readers use the max timestamp for every record of such a batch.
 */
import { int16At, setInt16 } from '../../../base/big-endian.ts'
import { forEachBatch, setMaxTimestamp } from '../../../protocol/core/record/batch-header.ts'

const attributesAt = 21
const logAppendTimeBit = 8

/** Stamps every batch in `bytes` with the append time, in place. */
export function stampAppendTime(bytes: Uint8Array, wallMs: number): void {
  forEachBatch(bytes, (at) => {
    setInt16(bytes, at + attributesAt, int16At(bytes, at + attributesAt) | logAppendTimeBit)
    setMaxTimestamp(bytes, at, wallMs)
  })
}
