/**
 * Pads writes to whole pages. A write that ends inside a page must first read that page from disk, unless it is cached,
 * and only a write of whole pages can bypass the page cache. Nothing ever refers to the padding.
 */
import { type CacheMode, pageBytes } from '../../../ports/file-store.ts'

const zeros = new Uint8Array(pageBytes)

/** Rounds up to the next page boundary. */
export function aligned(bytes: number): number {
  return bytes + ((pageBytes - (bytes % pageBytes)) % pageBytes)
}

/** Returns the zeros that extend this many bytes to the next page boundary. */
export function paddingOf(bytes: number): Uint8Array {
  return zeros.subarray(0, aligned(bytes) - bytes)
}

/** Returns the slices of a segment write of this size, with padding if it is uncached. */
export function padded(
  slices: readonly Uint8Array[],
  bytes: number,
  cacheMode: CacheMode,
): readonly Uint8Array[] {
  if (cacheMode === 'cached') return slices
  return [...slices, paddingOf(bytes)]
}
