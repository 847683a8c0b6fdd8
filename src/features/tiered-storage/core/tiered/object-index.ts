/**
 * Encodes and decodes the index at the end of each record object. The index alone is enough to search the object,
 * verify it and serve `read_committed` consumers. A replica also learns from it the state of producers whose records it
 * never had.
 *
 *   object: block | block | … | index            a block holds complete batches, as they were in the log
 *   index: format u8 | blocks | epochs | aborted | producers | CRC32C of all this u32; each list is prefixed by a
 *   varint count
 *   block: next offset i64 | bytes i32 | max timestamp i64 | CRC32C u32           epoch: epoch i32 | first offset i64
 *   aborted: producer i64 | first i64 | marker i64 producers: bytes of `producer-snapshot.ts`
 */
import { clampTimestamp } from '../../../../base/timestamp.ts'
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../../base/bytes.ts'
import { crc32c } from '../../../../base/crc32c.ts'
import { uint32At } from '../../../../base/big-endian.ts'
import { epoch, offset, type Offset } from '../../../../base/id.ts'
import {
  baseOffset,
  forEachBatch,
  leaderEpoch,
  maxTimestampMs,
  nextOffset,
} from '../../../../protocol/core/record/batch-header.ts'
import { type EpochEntry } from '../../../../protocol/core/record/epoch-history.ts'
import { type RetainedSegment } from '../../../../log/partitions/core/retention-plan.ts'
import { type AbortedRange } from '../../../../log/partitions/core/producers/transactions.ts'

/** The unit in which an object is read and checksummed. */
export interface Block extends RetainedSegment {
  /** The byte position in the object. */
  readonly position: number
  readonly crc: number
}

export interface ObjectIndex {
  readonly blocks: readonly Block[]
  readonly epochs: readonly EpochEntry[]
  /** Aborted transactions with records in the object. Their markers may lie beyond it. */
  readonly aborted: readonly AbortedRange[]
  /** The producer state snapshot at the end of the last block. */
  readonly producers: Uint8Array
}

const format = 1
const crcBytes = 4

/**
 * Describes the blocks and epochs of contiguous runs of complete batches that start at `base`. Each run becomes one
 * block.
 */
export function describeBlocks(
  base: Offset,
  runs: readonly Uint8Array[],
): Pick<ObjectIndex, 'blocks' | 'epochs'> {
  const blocks: Block[] = []
  const epochs: EpochEntry[] = []
  for (const run of runs) {
    const start = nextBlockStart(blocks, base)
    let next = start.base
    let maxMs = -1
    forEachBatch(run, (at) => {
      if (epochs.at(-1)?.epoch !== leaderEpoch(run, at))
        epochs.push({ epoch: leaderEpoch(run, at), startOffset: baseOffset(run, at) })
      maxMs = Math.max(maxMs, maxTimestampMs(run, at))
      next = nextOffset(run, at)
    })
    const clampedMs = clampTimestamp(maxMs)
    blocks.push({ ...start, next, bytes: run.length, maxTimestampMs: clampedMs, crc: crc32c(run) })
  }
  return { blocks, epochs }
}

export function encodeIndex({ blocks, epochs, aborted, producers }: ObjectIndex): Uint8Array {
  const writer = new ByteWriter().uint8(format).varint(blocks.length)
  for (const block of blocks)
    writer.int64(block.next).int32(block.bytes).int64(block.maxTimestampMs).uint32(block.crc)
  writer.varint(epochs.length)
  for (const entry of epochs) writer.int32(entry.epoch).int64(entry.startOffset)
  writer.varint(aborted.length)
  for (const range of aborted) writer.int64(range.producerId).int64(range.first).int64(range.last)
  const body = writer.varint(producers.length).bytes(producers).finish()
  return new ByteWriter(body.length + crcBytes).bytes(body).uint32(crc32c(body)).finish()
}

/** Decodes the index of the object that begins at `base`. Throws `MalformedBytesError`. */
export function decodeIndex(bytes: Uint8Array, base: Offset): ObjectIndex {
  const body = bytes.subarray(0, -crcBytes)
  if (body.length === 0 || crc32c(body) !== uint32At(bytes, body.length))
    throw new MalformedBytesError('its index has a wrong checksum')
  const reader = new ByteReader(body)
  if (reader.uint8() !== format) throw new MalformedBytesError('it was written by a newer version')
  const blocks: Block[] = []
  for (let left = reader.count(24); left > 0; left--)
    blocks.push({
      ...nextBlockStart(blocks, base),
      next: offset(reader.int64()),
      bytes: reader.int32(),
      maxTimestampMs: reader.int64(),
      crc: reader.uint32(),
    })
  const epochs = Array.from({ length: reader.count(12) }, () => ({
    epoch: epoch(reader.int32()),
    startOffset: offset(reader.int64()),
  }))
  const aborted = Array.from({ length: reader.count(24) }, () => ({
    producerId: reader.int64(),
    first: offset(reader.int64()),
    last: offset(reader.int64()),
  }))
  return { blocks, epochs, aborted, producers: reader.bytes(reader.count(1)) }
}

/**
 * Returns the bytes of a block if their length and checksum match the index. Otherwise throws `MalformedBytesError`.
 */
export function checkedBlock(bytes: Uint8Array, block: Block): Uint8Array {
  if (bytes.length === block.bytes && crc32c(bytes) === block.crc) return bytes
  throw new MalformedBytesError(`offsets ${block.base} to ${block.next - 1} have a wrong checksum`)
}

function nextBlockStart(blocks: readonly Block[], base: Offset): Pick<Block, 'base' | 'position'> {
  const last = blocks.at(-1)
  return last === undefined
    ? { base, position: 0 }
    : { base: last.next, position: last.position + last.bytes }
}
