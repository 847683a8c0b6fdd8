/**
 * Reads and writes big-endian integers in byte arrays, mostly byte by byte, because creating a `DataView` costs more
 * than accessing a dozen fields. There are no bounds checks: read untrusted bytes through `ByteReader`, or check their
 * length first.
 */

const two32 = 4294967296

export function int16At(bytes: Uint8Array, at: number): number {
  return (((bytes[at] ?? 0) << 24) >> 16) | (bytes[at + 1] ?? 0)
}

export function int32At(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at] ?? 0) << 24) |
    ((bytes[at + 1] ?? 0) << 16) |
    ((bytes[at + 2] ?? 0) << 8) |
    (bytes[at + 3] ?? 0)
  )
}

export function uint32At(bytes: Uint8Array, at: number): number {
  return int32At(bytes, at) >>> 0
}

/** Reads a signed 64-bit integer. Beyond 2^53 the result is rounded to the nearest double. */
export function int64At(bytes: Uint8Array, at: number): number {
  const high = int32At(bytes, at)
  const low = int32At(bytes, at + 4)
  // V8 would box the product, and from then on every field that has stored one.
  return high === low >> 31 ? low : high * two32 + (low >>> 0)
}

/** Like `int64At`, for a structure that has enough fields to be worth a view. */
export function viewInt64At(view: DataView, at: number): number {
  const high = view.getInt32(at)
  const low = view.getInt32(at + 4)
  return high === low >> 31 ? low : high * two32 + (low >>> 0)
}

/** Writes the lower 16 bits. */
export function setInt16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 8
  bytes[at + 1] = value
}

/** Writes the lower 32 bits, so it also works for unsigned integers. */
export function setInt32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24
  bytes[at + 1] = value >>> 16
  bytes[at + 2] = value >>> 8
  bytes[at + 3] = value
}

/** Writes a safe integer in two's complement. */
export function setInt64(bytes: Uint8Array, at: number, value: number): void {
  setInt32(bytes, at, Math.floor(value / two32))
  setInt32(bytes, at + 4, value >>> 0)
}

/** Like `setInt64`, for a structure that has enough fields to be worth a view. */
export function setViewInt64(view: DataView, at: number, value: number): void {
  view.setInt32(at, value >= 0 && value < two32 ? 0 : Math.floor(value / two32))
  view.setUint32(at + 4, value >>> 0)
}
