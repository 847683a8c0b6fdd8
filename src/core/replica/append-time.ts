/**
 * Applies LogAppendTime (KIP-32) to produced batches. Only attribute bit 3, the max timestamp and the CRC change. The
 * records stay as they were sent, because readers use the max timestamp for every record of such a batch.
 */
import { crc32c } from '../../base/crc32c.ts'
import { int16At, setInt16, setInt32, setInt64 } from '../../base/big-endian.ts'
import { batchBytes, crcFrom, forEachBatch } from '../record/batch-header.ts'

const attributesAt = 21
const logAppendTimeBit = 8
const maxTimestampAt = 35
const crcAt = 17

/** Stamps every batch in `bytes` with the append time, in place. */
export function stampAppendTime(bytes: Uint8Array, wallMs: number): void {
  forEachBatch(bytes, (at) => {
    setInt16(bytes, at + attributesAt, int16At(bytes, at + attributesAt) | logAppendTimeBit)
    setInt64(bytes, at + maxTimestampAt, wallMs)
    setInt32(bytes, at + crcAt, crc32c(bytes.subarray(at + crcFrom, at + batchBytes(bytes, at))))
  })
}
