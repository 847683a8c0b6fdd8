/**
 * Checks the batches of another cluster's log before a leader appends them at the offsets that they have. Unlike a producer's
 * claim they may have gaps, markers, times of append and delete horizons. Whatever passes here, every replica can replay.
 */
import { MalformedBytesError } from '../../base/bytes.ts'
import { int32At } from '../../base/fields.ts'
import { type Offset } from '../../base/id.ts'
import {
  baseOffset,
  baseSequence,
  batchBytes,
  hasPossiblePlace,
  isControl,
  nextOffset,
  producerEpoch,
  producerId,
  recordCount,
  unknownCodec,
  verifyBatch,
  wholeBatchBytes,
} from './batch-header.ts'
import { isProducerReset } from './producer-reset.ts'
import { markerKind } from './transaction-marker.ts'

/** Offsets whose batches had one leader epoch in the other cluster. */
export interface CopiedStretch {
  /** -1 where the batches have none. */
  readonly epoch: number
  /** The end of the batch before: a gap belongs to the stretch after it. */
  readonly startOffset: Offset
  readonly endOffset: Offset
}

/**
 * `damaged`: other bytes may come when they are asked for again. `overlapping`: a batch has offsets on both sides of the log's
 * end, so it is of another history. `unusable`: no log here can hold it.
 */
export interface WrongBatch {
  readonly ok: false
  readonly why: 'damaged' | 'overlapping' | 'unusable'
  readonly message: string
}

/** The batches to append; none when there is nothing new. */
export interface CopiedBatches {
  readonly ok: true
  readonly batches: Uint8Array
  readonly stretches: readonly CopiedStretch[]
}

const magicAt = 16

/**
 * The batches that go on at `endOffset`, up to the first wrong one; that one only when nothing comes before it. Those below
 * `endOffset` are left out, and so is a last one that is cut off, as in Kafka's answers.
 */
export function checkCopied(bytes: Uint8Array, endOffset: Offset): CopiedBatches | WrongBatch {
  const stretches: CopiedStretch[] = []
  let [from, at, end] = [0, 0, endOffset]
  while (at + magicAt < bytes.length && at + batchBytes(bytes, at) <= bytes.length) {
    const wrong = whatIsWrong(bytes, at, end)
    const isOld = wrong === undefined && nextOffset(bytes, at) <= end
    if (stretches.length > 0 && (isOld || wrong !== undefined)) break
    if (wrong !== undefined) return wrong
    if (isOld) from = at + batchBytes(bytes, at)
    else {
      const epoch = Math.max(-1, int32At(bytes, at + 12))
      const before = stretches.at(-1)?.epoch === epoch ? stretches.pop() : undefined
      const startOffset = before?.startOffset ?? end
      end = nextOffset(bytes, at)
      stretches.push({ epoch, startOffset, endOffset: end })
    }
    at += batchBytes(bytes, at)
  }
  return { ok: true, batches: bytes.subarray(from, at), stretches }
}

/** Where a log that ends at `endOffset` will end if `checkCopied` passes all of these batches. Only their headers are read. */
export function claimedEnd(bytes: Uint8Array, endOffset: Offset): Offset {
  let end = endOffset
  for (let at = 0; ; at += batchBytes(bytes, at)) {
    if (wholeBatchBytes(bytes, at) === undefined || !hasPossiblePlace(bytes, at)) return end
    if (nextOffset(bytes, at) > end) end = nextOffset(bytes, at)
  }
}

/** Where the first record is missing among sound batches that go on at `endOffset`: between two, or in the one that begins there. */
export function firstGap(batches: Uint8Array, endOffset: Offset): Offset | undefined {
  let end = endOffset
  for (let at = 0; at < batches.length; at += batchBytes(batches, at)) {
    if (nextOffset(batches, at) - end > recordCount(batches, at)) return end
    end = nextOffset(batches, at)
  }
  return undefined
}

function whatIsWrong(bytes: Uint8Array, at: number, end: Offset): WrongBatch | undefined {
  const wrong = (why: WrongBatch['why'], what: string): WrongBatch => ({
    ok: false,
    why,
    message: `the batch for offset ${end} ${what}`,
  })
  const magic = bytes[at + magicAt] ?? 0
  if (magic < 2)
    return wrong('unusable', `uses the message format of Kafka before 0.11 (magic ${magic})`)
  const unsound = verifyBatch(bytes, at)
  if (unsound === unknownCodec) return wrong('unusable', 'has an unknown codec')
  if (unsound !== undefined) return wrong('damaged', `is corrupt: ${unsound}`)
  const [base, next] = [baseOffset(bytes, at), nextOffset(bytes, at)]
  if (base < end && end < next) return wrong('overlapping', `has offsets ${base} to ${next - 1}`)
  return isReplayable(bytes, at)
    ? undefined
    : wrong('unusable', 'has a malformed producer or marker')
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
