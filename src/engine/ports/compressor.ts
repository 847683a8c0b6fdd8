/**
 * Compression of a batch's records. Implemented by `edge/compression` with native libraries and by
 * the simulator with synchronous ones.
 */
import { batchBytes, batchHeaderBytes, compression } from '../../core/record/batch-header.ts'
import { RecordCursor } from '../../core/record/batch-reader.ts'
import { type CompressionName, inflatedBytesMax } from '../../core/record/compression.ts'

/** Compresses and inflates whole blocks. */
export interface Compressor {
  /** Rejects with `StorageFault('no-codec')` where the host lacks the codec, as `decompress` does. */
  readonly compress: (codec: CompressionName, plain: Uint8Array) => Promise<Uint8Array>
  /**
   * The plain bytes. Rejects with `StorageFault`: `corrupt` when the input is broken, `too-large` when it
   * would inflate to more than `plainBytesMax`, which is found out before more than that is in memory.
   */
  readonly decompress: (
    codec: CompressionName,
    packed: Uint8Array,
    plainBytesMax: number,
  ) => Promise<Uint8Array>
  /** The most bytes that `packed` may inflate to, without inflating it; Infinity when it does not say. */
  readonly boundOf: (codec: CompressionName, packed: Uint8Array) => number
}

/** Decompresses the records section of the compressed batch at `at`. Rejects as `Compressor.decompress` does. */
export async function inflateBatch(
  compressor: Compressor,
  bytes: Uint8Array,
  at: number,
  plainBytesMax = inflatedBytesMax,
): Promise<Uint8Array> {
  const packed = bytes.subarray(at + batchHeaderBytes, at + batchBytes(bytes, at))
  return compressor.decompress(compression(bytes, at), packed, plainBytesMax)
}

/** Returns a cursor before the first record of the batch at `at`, which is decompressed if necessary. */
export async function openBatch(
  compressor: Compressor,
  bytes: Uint8Array,
  at: number,
): Promise<RecordCursor> {
  if (compression(bytes, at) === 'none') return new RecordCursor().open(bytes, at)
  return new RecordCursor().openInflated(bytes, at, await inflateBatch(compressor, bytes, at))
}
