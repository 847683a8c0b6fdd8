/**
 * Divides a corrupt run of batches into its intact and corrupt parts, and fills the corrupt ones from another replica.
 * `engine/broker/repair` describes the protocol.
 *
 * Invariant: the parts of a range are in offset order, and cover it without gaps.
 */
import { type Epoch, offset, type Offset } from '../../../base/id.ts'
import {
  baseOffset,
  batchBytes,
  batchHeaderBytes,
  forEachBatch,
  leaderEpoch,
  nextOffset,
} from '../../record/batch-header.ts'
import { isStampedBatchAt, verifyBatch } from '../../record/verify-batch.ts'

export interface OffsetRange {
  readonly first: Offset
  readonly next: Offset
}

/** Offsets that one leader wrote. */
export interface EpochRange extends OffsetRange {
  readonly epoch: Epoch
}

/** An offset without a batch was removed by compaction. */
export interface IntactPart extends OffsetRange {
  readonly batches: readonly Uint8Array[]
}

export interface CorruptPart extends OffsetRange {
  readonly batches?: undefined
  /** The part's position among the bytes of its run, if it has any. */
  readonly stored?: { readonly at: number; readonly length: number }
  /** The header of its only batch, if that is intact. */
  readonly header?: Uint8Array
}

export type RangePart = IntactPart | CorruptPart

/** Divides a run whose batch headers are known to be intact. */
export function salvageBodies(bytes: Uint8Array, first: Offset): readonly RangePart[] {
  const parts: RangePart[] = []
  forEachBatch(bytes, (at, length) => {
    const range = { first: parts.at(-1)?.next ?? first, next: nextOffset(bytes, at) }
    const batch = bytes.subarray(at, at + length)
    parts.push(
      verifyBatch(batch, 0) === undefined
        ? { ...range, batches: [batch] }
        : { ...range, stored: { at, length }, header: batch.subarray(0, batchHeaderBytes) },
    )
  })
  return joinIntact(parts)
}

/**
 * Divides a run with a corrupt header. A batch's CRC does not cover its base offset, so a batch counts only if
 * consecutive offsets connect it to the start or the end of the run.
 */
export function salvageEnds(
  bytes: Uint8Array,
  run: EpochRange,
  mayHaveGaps: boolean,
): readonly RangePart[] {
  const front = validBatchesAt(bytes, 0, run.epoch)
  const head = takeChain(
    front.filter((one) => nextOffset(one, 0) > run.first),
    {
      from: run.first,
      to: run.next,
      ends: [baseOffset, nextOffset],
      mayHaveGaps,
      isCutShort: lengthOf(front) < bytes.length,
    },
  )
  const lastOfHead = head.at(-1)
  const first = lastOfHead === undefined ? run.first : nextOffset(lastOfHead, 0)
  const at = lastOfHead === undefined ? 0 : positionOf(lastOfHead, bytes) + lastOfHead.length
  const back = validSuffix(bytes, at, run.epoch)
  const tail = takeChain(back.filter((one) => baseOffset(one, 0) < run.next).toReversed(), {
    from: run.next,
    to: first,
    ends: [nextOffset, baseOffset],
    mayHaveGaps,
    isCutShort: lengthOf(back) < bytes.length - at,
  }).toReversed()
  const next = tail[0] === undefined ? run.next : baseOffset(tail[0], 0)
  const length = (tail[0] === undefined ? bytes.length : positionOf(tail[0], bytes)) - at
  const parts: readonly RangePart[] = [
    { first: run.first, next: first, batches: head },
    { first, next, ...(length > 0 && { stored: { at, length } }) },
    { first: next, next: run.next, batches: tail },
  ]
  return joinIntact(parts.filter((part) => part.first < part.next))
}

/** A walk over batches from one offset towards another, in either direction. */
interface Chain {
  readonly from: Offset
  readonly to: Offset
  /** The ends of a batch, in the order in which the walk reaches them. */
  readonly ends: readonly [typeof baseOffset, typeof baseOffset]
  readonly mayHaveGaps: boolean
  /** Invalid bytes follow the batches, which explains the corruption. */
  readonly isCutShort: boolean
}

function takeChain(batches: readonly Uint8Array[], chain: Chain): readonly Uint8Array[] {
  const {
    from,
    to,
    ends: [near, far],
    mayHaveGaps,
    isCutShort,
  } = chain
  const [min, max] = [Math.min(from, to), Math.max(from, to)]
  const linked: Uint8Array[] = []
  let reached = from
  for (const batch of batches) {
    if (near(batch, 0) !== reached || far(batch, 0) < min || far(batch, 0) > max) break
    linked.push(batch)
    reached = far(batch, 0)
  }
  // In a compacted log, a corrupt base offset can close the gap on one side of a batch. That opens one on the other.
  const isConfirmed = reached === to || (isCutShort && linked.length === batches.length)
  return mayHaveGaps && !isConfirmed ? linked.slice(0, -1) : linked
}

function lengthOf(batches: readonly Uint8Array[]): number {
  return batches.reduce((sum, { length }) => sum + length, 0)
}

function validBatchesAt(bytes: Uint8Array, from: number, epoch: Epoch): readonly Uint8Array[] {
  const batches: Uint8Array[] = []
  for (let at = from; isValidAt(bytes, at, epoch); at += batchBytes(bytes, at))
    batches.push(bytes.subarray(at, at + batchBytes(bytes, at)))
  return batches
}

/** Returns the valid batches that reach the last byte. Others may be the value of a record. */
function validSuffix(bytes: Uint8Array, from: number, epoch: Epoch): readonly Uint8Array[] {
  for (let at = from; at < bytes.length; at++) {
    if (!isValidAt(bytes, at, epoch)) continue
    const batches = validBatchesAt(bytes, at, epoch)
    at += lengthOf(batches)
    if (at === bytes.length) return batches
  }
  return []
}

const magicAt = 16

function isValidAt(bytes: Uint8Array, at: number, epoch: Epoch): boolean {
  if (bytes[at + magicAt] !== 2) return false
  if (!isStampedBatchAt(bytes, at) || leaderEpoch(bytes, at) !== epoch) return false
  return verifyBatch(bytes, at) === undefined
}

function positionOf(batch: Uint8Array, bytes: Uint8Array): number {
  return batch.byteOffset - bytes.byteOffset
}

/**
 * Replaces as much of a corrupt part as `supplied` covers. The first offsets that stay corrupt keep the part's bytes,
 * which a later attempt may be able to read.
 */
export function fillPart(part: CorruptPart, supplied: readonly IntactPart[]): readonly RangePart[] {
  const usable = supplied.flatMap((each) => clipPart(each, part) ?? [])
  if (usable.length === 0) return [part]
  const parts: RangePart[] = []
  let { stored } = part
  const skipTo = (next: Offset): void => {
    const first = parts.at(-1)?.next ?? part.first
    if (first >= next) return
    parts.push({ first, next, ...(stored && { stored }) })
    stored = undefined
  }
  for (const each of usable) {
    skipTo(each.first)
    parts.push(each)
  }
  skipTo(part.next)
  return parts
}

/** Returns what a part has of a range, without the offsets of a batch that crosses either end. */
export function clipPart(part: IntactPart, range: OffsetRange): IntactPart | undefined {
  let first = Math.max(part.first, range.first)
  let next = Math.min(part.next, range.next)
  const batches: Uint8Array[] = []
  for (const batch of part.batches) {
    const [base, end] = [baseOffset(batch, 0), nextOffset(batch, 0)]
    if (end <= first || base >= next) continue
    if (base < first) first = end
    else if (end > next) next = base
    else batches.push(batch)
  }
  return first < next ? { first: offset(first), next: offset(next), batches } : undefined
}

export function joinIntact(parts: readonly RangePart[]): readonly RangePart[] {
  const joined: (CorruptPart | { first: Offset; next: Offset; batches: Uint8Array[] })[] = []
  for (const part of parts) {
    const last = joined.at(-1)
    if (part.batches === undefined) joined.push(part)
    else if (last?.batches === undefined || last.next !== part.first)
      joined.push({ first: part.first, next: part.next, batches: [...part.batches] })
    else {
      last.next = part.next
      for (const batch of part.batches) last.batches.push(batch)
    }
  }
  return joined
}

export function isIntact(part: RangePart): part is IntactPart {
  return part.batches !== undefined
}

/** Returns what remains of `ranges` without the offsets of `removed`. */
export function subtractRange(
  ranges: readonly OffsetRange[],
  removed: OffsetRange,
): readonly OffsetRange[] {
  return ranges.flatMap(({ first, next }) =>
    [
      { first, next: offset(Math.min(next, removed.first)) },
      { first: offset(Math.max(first, removed.next)), next },
    ].filter((range) => range.first < range.next),
  )
}
