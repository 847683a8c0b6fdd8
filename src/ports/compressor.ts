/**
 * The port that compresses the records of a batch. `host/compression` implements it with native libraries, and the
 * simulator with synchronous ones.
 */
import { batchBytes, batchHeaderBytes, compression } from '../protocol/core/record/batch-header.ts'
import { RecordCursor } from '../protocol/core/record/batch-reader.ts'
import { type CompressionName, inflatedBytesMax } from '../protocol/core/record/compression.ts'

/** Compresses and decompresses complete blocks. */
export interface Compressor {
  /** Rejects with `StorageFault('no-codec')` if the host lacks the codec, as does `decompress`. */
  readonly compress: (codec: CompressionName, plain: Uint8Array) => Promise<Uint8Array>
  /**
   * Rejects with `StorageFault`: `corrupt` for invalid input, or `too-large` if the output would exceed
   * `plainBytesMax`. The limit is enforced before more than that is held in memory.
   */
  readonly decompress: (
    codec: CompressionName,
    compressed: Uint8Array,
    plainBytesMax: number,
  ) => Promise<Uint8Array>
  /**
   * Returns an upper limit on the decompressed size without decompressing, or Infinity if the data does not declare
   * one.
   */
  readonly boundOf: (codec: CompressionName, compressed: Uint8Array) => number
}

/** Decompresses the records section of the compressed batch at `at`. Rejects as `Compressor.decompress` does. */
export async function inflateBatch(
  compressor: Compressor,
  bytes: Uint8Array,
  at: number,
  plainBytesMax = inflatedBytesMax,
): Promise<Uint8Array> {
  const compressed = bytes.subarray(at + batchHeaderBytes, at + batchBytes(bytes, at))
  return compressor.decompress(compression(bytes, at), compressed, plainBytesMax)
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
