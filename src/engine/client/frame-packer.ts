/** Compresses a producer's frames concurrently, and completes them in their original order for each broker. */
import { concatBytes } from '../../base/bytes.ts'
import { type NodeId } from '../../base/id.ts'
import { type Frame } from '../../core/client/accumulator.ts'
import { producerOf, type Run } from '../../core/client/partition-queue.ts'
import { batchHeaderBytes, writeBatchHeader } from '../../core/record/batch-header.ts'
import { type CompressionName } from '../../core/record/compression.ts'
import { type Compressor } from '../ports/compressor.ts'
import { type Delivery } from './deliveries.ts'

export class FramePacker {
  readonly #codec: CompressionName
  readonly #compressor: Compressor
  /** Resolves when the latest frame for a broker is compressed. */
  readonly #packing = new Map<NodeId, Promise<void>>()

  constructor(codec: CompressionName, compressor: Compressor) {
    this.#codec = codec
    this.#compressor = compressor
  }

  /**
   * Compresses each run of the frame and builds its request entry. Resolves only after earlier frames for the same
   * broker.
   */
  async pack<Entry>(
    { brokerId, runs }: Frame<Delivery>,
    entryOf: (run: Run<Delivery>, records: Uint8Array) => Entry,
  ): Promise<readonly Entry[]> {
    const packed = runs.map(async (run) =>
      entryOf(run, await packRun(run, this.#codec, this.#compressor)),
    )
    const packing = Promise.all([Promise.all(packed), this.#packing.get(brokerId)])
    const over = packing.then(
      () => undefined,
      () => undefined,
    )
    this.#packing.set(brokerId, over)
    try {
      const [entries] = await packing
      return entries
    } finally {
      if (this.#packing.get(brokerId) === over) this.#packing.delete(brokerId)
    }
  }
}

/** Compresses the batches of a run. A batch that would not shrink is left uncompressed. */
async function packRun(
  run: Run<Delivery>,
  codec: CompressionName,
  compressor: Compressor,
): Promise<Uint8Array> {
  const packed = run.batches.map(async (batch) => {
    const { writer } = batch
    const records = await compressor.compress(codec, writer.records())
    const whole = writer.bytes.subarray(writer.start, writer.start + writer.length)
    return records.length + batchHeaderBytes < whole.length
      ? packBatch({ ...writer.header(), ...producerOf(batch) }, codec, records)
      : whole
  })
  return concatBytes(await Promise.all(packed))
}

function packBatch(
  header: Parameters<typeof writeBatchHeader>[2],
  codec: CompressionName,
  records: Uint8Array,
): Uint8Array {
  const batchBytes = batchHeaderBytes + records.length
  const bytes = new Uint8Array(batchBytes)
  bytes.set(records, batchHeaderBytes)
  writeBatchHeader(bytes, 0, { ...header, batchBytes, compression: codec })
  return bytes
}
