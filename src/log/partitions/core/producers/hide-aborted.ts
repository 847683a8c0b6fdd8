/**
 * Filters aborted records on the broker, for `read_committed` consumers that cannot filter them. Each aborted batch is
 * replaced by an empty batch with the same offsets, which every client skips.
 */
import {
  baseOffset,
  batchBytes,
  isControl,
  isTransactional,
  lastOffset,
  producerId,
  recordCount,
} from '../../../../protocol/core/record/batch-header.ts'
import { sealEmpty } from '../compaction.ts'
import { type AbortedRange } from './transactions.ts'

/** Empties the aborted batches. Slices without any are returned without copying. */
export function hideAborted(
  slices: readonly Uint8Array[],
  aborted: readonly AbortedRange[],
): readonly Uint8Array[] {
  return aborted.length === 0 ? slices : slices.flatMap((slice) => hideIn(slice, aborted))
}

/**
 * Returns the aborted ranges that are safe to send with these slices. Kafka's clients skip a producer's records from
 * the start of a range until they see its marker. If compaction has removed the marker, they would also skip the
 * producer's later transactions.
 */
export function withMarkers(
  slices: readonly Uint8Array[],
  aborted: readonly AbortedRange[],
): readonly AbortedRange[] {
  if (aborted.length === 0) return aborted
  const markers = new Set<number>()
  let lastRead = -1
  for (const slice of slices) {
    for (let at = 0; at < slice.length; at += batchBytes(slice, at)) {
      lastRead = lastOffset(slice, at)
      if (isControl(slice, at) && recordCount(slice, at) > 0) markers.add(lastRead)
    }
  }
  return aborted.filter(({ last }) => last > lastRead || markers.has(last))
}

function hideIn(slice: Uint8Array, aborted: readonly AbortedRange[]): readonly Uint8Array[] {
  const visible: Uint8Array[] = []
  let from = 0
  for (let at = 0; at < slice.length;) {
    const end = at + batchBytes(slice, at)
    if (isAborted(slice, at, aborted)) {
      if (from < at) visible.push(slice.subarray(from, at))
      visible.push(sealEmpty(slice.subarray(at, end)))
      from = end
    }
    at = end
  }
  if (from === 0) return [slice]
  return from < slice.length ? [...visible, slice.subarray(from)] : visible
}

function isAborted(bytes: Uint8Array, at: number, aborted: readonly AbortedRange[]): boolean {
  if (!isTransactional(bytes, at) || isControl(bytes, at)) return false
  const [id, base] = [producerId(bytes, at), baseOffset(bytes, at)]
  return aborted.some(
    ({ producerId: by, first, last }) => by === id && first <= base && base < last,
  )
}
