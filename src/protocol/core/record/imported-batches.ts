/**
 * Validates batches imported from another cluster's log, by a mirror or a restore, before the leader appends them at
 * their original offsets. Unlike produced batches, they may have offset gaps, markers, LogAppendTime and delete
 * horizons. Every replica can replay a batch that passes.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { int32At } from '../../../base/big-endian.ts'
import { type Offset } from '../../../base/id.ts'
import {
  baseOffset,
  baseSequence,
  batchBytes,
  isControl,
  nextOffset,
  producerEpoch,
  producerId,
  recordCount,
} from './batch-header.ts'
import { isStampedBatchAt, unknownCodec, verifyBatch } from './verify-batch.ts'
import { isProducerReset } from './producer-reset.ts'
import { markerKind } from './transaction-marker.ts'

/** An offset range that was written in one leader epoch of the source cluster. */
export interface SourceEpochRange {
  /** -1 if the batches have no leader epoch. */
  readonly epoch: number
  /** The end of the previous batch. An offset gap belongs to the range that follows it. */
  readonly startOffset: Offset
  readonly endOffset: Offset
}

/**
 * Why a batch cannot be imported:
 * - `damaged`: it is corrupt, and fetching it again may help.
 * - `overlapping`: it straddles the log end offset, so the source log has diverged from this one.
 * - `unusable`: Sluice cannot store it.
 */
export interface InvalidBatch {
  readonly ok: false
  readonly why: 'damaged' | 'overlapping' | 'unusable'
  readonly message: string
}

/** The batches to append. Empty if the log already has all of them. */
export interface ImportedBatches {
  readonly ok: true
  readonly batches: Uint8Array
  readonly ranges: readonly SourceEpochRange[]
}

const magicAt = 16

/**
 * Returns the batches that continue the log at `endOffset`, up to the first invalid one. An invalid batch is reported
 * only if no valid batch precedes it. Batches below `endOffset` are skipped, and so is a trailing partial batch, which
 * Kafka's fetch responses may contain.
 */
export function validateImported(
  bytes: Uint8Array,
  endOffset: Offset,
): ImportedBatches | InvalidBatch {
  const ranges: SourceEpochRange[] = []
  let [from, at, end] = [0, 0, endOffset]
  while (at + magicAt < bytes.length && at + batchBytes(bytes, at) <= bytes.length) {
    const invalid = findProblem(bytes, at, end)
    const isDuplicate = invalid === undefined && nextOffset(bytes, at) <= end
    if (ranges.length > 0 && (isDuplicate || invalid !== undefined)) break
    if (invalid !== undefined) return invalid
    if (isDuplicate) from = at + batchBytes(bytes, at)
    else {
      const epoch = Math.max(-1, int32At(bytes, at + 12))
      const previous = ranges.at(-1)?.epoch === epoch ? ranges.pop() : undefined
      const startOffset = previous?.startOffset ?? end
      end = nextOffset(bytes, at)
      ranges.push({ epoch, startOffset, endOffset: end })
    }
    at += batchBytes(bytes, at)
  }
  return { ok: true, batches: bytes.subarray(from, at), ranges }
}

/** The log end offset after appending all of these batches, if `validateImported` accepts them. Reads only headers. */
export function declaredEndOffset(bytes: Uint8Array, endOffset: Offset): Offset {
  let end = endOffset
  for (let at = 0; ; at += batchBytes(bytes, at)) {
    if (!isStampedBatchAt(bytes, at)) return end
    if (nextOffset(bytes, at) > end) end = nextOffset(bytes, at)
  }
}

/**
 * Finds the first offset gap in valid batches that continue the log at `endOffset`. Returns the end offset before the
 * batch that has, or follows, the gap.
 */
export function firstGap(batches: Uint8Array, endOffset: Offset): Offset | undefined {
  let end = endOffset
  for (let at = 0; at < batches.length; at += batchBytes(batches, at)) {
    if (nextOffset(batches, at) - end > recordCount(batches, at)) return end
    end = nextOffset(batches, at)
  }
  return undefined
}

function findProblem(bytes: Uint8Array, at: number, end: Offset): InvalidBatch | undefined {
  const invalid = (why: InvalidBatch['why'], what: string): InvalidBatch => ({
    ok: false,
    why,
    message: `the batch for offset ${end} ${what}`,
  })
  const magic = bytes[at + magicAt] ?? 0
  if (magic < 2)
    return invalid('unusable', `uses the message format of Kafka before 0.11 (magic ${magic})`)
  const problem = verifyBatch(bytes, at)
  if (problem === unknownCodec) return invalid('unusable', 'has an unknown codec')
  if (problem !== undefined) return invalid('damaged', `is corrupt: ${problem}`)
  const [base, next] = [baseOffset(bytes, at), nextOffset(bytes, at)]
  if (base < end && end < next) return invalid('overlapping', `has offsets ${base} to ${next - 1}`)
  return isReplayable(bytes, at)
    ? undefined
    : invalid('unusable', 'has a malformed producer or marker')
}

function isReplayable(bytes: Uint8Array, at: number): boolean {
  const hasProducer = producerId(bytes, at) >= 0
  if (hasProducer && producerEpoch(bytes, at) < 0) return false
  if (!isControl(bytes, at)) return !hasProducer || baseSequence(bytes, at) >= 0
  try {
    markerKind(bytes, at)
    isProducerReset(bytes, at)
    return true
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return false
    throw cause
  }
}
