/**
 * CRC32C (Castagnoli), the checksum of record batches, index rows and journal groups.
 *
 * The portable slicing-by-8 implementation runs at about 1 GB/s. The host may install a native function, which is used
 * for inputs of 256 bytes or more, because a native call costs about half a microsecond. Both return the same values.
 */

type NativeCrc32c = (bytes: Uint8Array, seed?: number) => number

const nativeBytesMin = 256
const tables = buildTables()
let native: NativeCrc32c | undefined

function buildTables(): readonly Int32Array[] {
  const first = new Int32Array(256)
  for (let index = 0; index < 256; index++) {
    let value = index
    for (let bit = 0; bit < 8; bit++)
      value = (value & 1) === 1 ? (value >>> 1) ^ 0x82f63b78 : value >>> 1
    first[index] = value
  }
  const all = [first]
  for (let slice = 1; slice < 8; slice++) {
    const before = all[slice - 1] ?? first
    const table = new Int32Array(256)
    for (let index = 0; index < 256; index++) {
      const value = before[index] ?? 0
      table[index] = (value >>> 8) ^ (first[value & 255] ?? 0)
    }
    all.push(table)
  }
  return all
}

const [t0, t1, t2, t3, t4, t5, t6, t7] = tables as readonly [
  Int32Array, Int32Array, Int32Array, Int32Array, Int32Array, Int32Array, Int32Array, Int32Array,
] // prettier-ignore

/** Installs a faster implementation, which must return the same values. */
export function installNativeCrc32c(implementation: NativeCrc32c): void {
  native = implementation
}

/** Returns the CRC32C of `bytes` as an unsigned 32-bit integer. Pass an earlier checksum as `seed` to continue it. */
export function crc32c(bytes: Uint8Array, seed = 0): number {
  if (native !== undefined && bytes.length >= nativeBytesMin) return native(bytes, seed) >>> 0
  return portableCrc32c(bytes, seed)
}

/** The table-driven implementation. For a short range it is also cheaper than creating a view for `crc32c`. */
export function portableCrc32c(bytes: Uint8Array, seed = 0, from = 0, to = bytes.length): number {
  let crc = ~seed
  let at = from
  const wordsEnd = to - ((to - from) % 8)
  for (; at < wordsEnd; at += 8) {
    crc =
      (t7[(crc ^ (bytes[at] ?? 0)) & 255] ?? 0) ^
      (t6[((crc >>> 8) ^ (bytes[at + 1] ?? 0)) & 255] ?? 0) ^
      (t5[((crc >>> 16) ^ (bytes[at + 2] ?? 0)) & 255] ?? 0) ^
      (t4[(crc >>> 24) ^ (bytes[at + 3] ?? 0)] ?? 0) ^
      (t3[bytes[at + 4] ?? 0] ?? 0) ^
      (t2[bytes[at + 5] ?? 0] ?? 0) ^
      (t1[bytes[at + 6] ?? 0] ?? 0) ^
      (t0[bytes[at + 7] ?? 0] ?? 0)
  }
  for (; at < to; at++) crc = (t0[(crc ^ (bytes[at] ?? 0)) & 255] ?? 0) ^ (crc >>> 8)
  return ~crc >>> 0
}
