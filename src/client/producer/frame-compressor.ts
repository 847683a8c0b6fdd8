/** Compresses a producer's frames concurrently, and completes them in their original order for each broker. */
import { concatBytes } from '../../base/bytes.ts'
import { type NodeId } from '../../base/id.ts'
import { type Frame } from '../core/accumulator.ts'
import { producerOf, type Run } from '../core/partition-queue.ts'
import { batchHeaderBytes, writeBatchHeader } from '../../protocol/core/record/batch-header.ts'
import { type CompressionName } from '../../protocol/core/record/compression.ts'
import { type Compressor } from '../../ports/compressor.ts'
import { type Delivery } from './deliveries.ts'

export class FrameCompressor {
  readonly #codec: CompressionName
  readonly #compressor: Compressor
  /** Resolves when the latest frame for a broker is compressed. */
  readonly #lastByBroker = new Map<NodeId, Promise<void>>()

  constructor(codec: CompressionName, compressor: Compressor) {
    this.#codec = codec
    this.#compressor = compressor
  }

  /**
   * Compresses each run of the frame and builds its request entry. Resolves only after earlier frames for the same
   * broker.
   */
  async compress<Entry>(
    { brokerId, runs }: Frame<Delivery>,
    entryOf: (run: Run<Delivery>, records: Uint8Array) => Entry,
  ): Promise<readonly Entry[]> {
    const compressed = runs.map(async (run) =>
      entryOf(run, await compressRun(run, this.#codec, this.#compressor)),
    )
    const pending = Promise.all([Promise.all(compressed), this.#lastByBroker.get(brokerId)])
    const finished = pending.then(
      () => undefined,
      () => undefined,
    )
    this.#lastByBroker.set(brokerId, finished)
    try {
      const [entries] = await pending
      return entries
    } finally {
      if (this.#lastByBroker.get(brokerId) === finished) this.#lastByBroker.delete(brokerId)
    }
  }
}

/** Compresses the batches of a run. A batch that would not shrink is left uncompressed. */
async function compressRun(
  run: Run<Delivery>,
  codec: CompressionName,
  compressor: Compressor,
): Promise<Uint8Array> {
  const compressed = run.batches.map(async (batch) => {
    const { writer } = batch
    const records = await compressor.compress(codec, writer.records())
    const uncompressed = writer.bytes.subarray(writer.start, writer.start + writer.length)
    return records.length + batchHeaderBytes < uncompressed.length
      ? compressedBatch({ ...writer.header(), ...producerOf(batch) }, codec, records)
      : uncompressed
  })
  return concatBytes(await Promise.all(compressed))
}

function compressedBatch(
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
