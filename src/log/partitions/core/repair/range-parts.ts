/**
 * Divides a corrupt run of batches into its intact and corrupt parts, and fills the corrupt ones from another replica.
 * `log/repair` describes the protocol.
 *
 * Invariant: the parts of a range are in offset order, and cover it without gaps.
 */
import { type Epoch, offset, type Offset } from '../../../../base/id.ts'
import {
  baseOffset,
  batchHeaderBytes,
  forEachBatch,
  nextOffset,
} from '../../../../protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../../../protocol/core/record/verify-batch.ts'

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
  /** Valid batches among its bytes that may belong to another log. Only the header CRC of a complete run proves them. */
  readonly unproven?: readonly Uint8Array[]
}

export type RangePart = IntactPart | CorruptPart

/** Divides a run whose batch headers are known to be intact, except for that of `unreadable`, which has the right length. */
export function salvageBodies(
  bytes: Uint8Array,
  first: Offset,
  unreadable?: { readonly at: number; readonly next: Offset },
): readonly RangePart[] {
  const parts: RangePart[] = []
  forEachBatch(bytes, (at, length) => {
    const from = parts.at(-1)?.next ?? first
    if (at === unreadable?.at) {
      parts.push({ first: from, next: unreadable.next, stored: { at, length } })
      return
    }
    const range = { first: from, next: nextOffset(bytes, at) }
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
