/** Corrects up to two flipped bits in the value of a table row. Every value ends with a CRC32C of its key and its other bytes. */
import { uint32At } from '../../../base/big-endian.ts'
import { portableCrc32c } from '../../../base/crc32c.ts'
import { type KeyValueEntry } from '../../../ports/key-value-store.ts'

const crcBytes = 4
/** Up to this size the correction is unique, and fewer than one in 8,000 arbitrary values seem to have one. */
const valueBytesMax = 128

/** Returns undefined if the row is intact, or cannot be corrected. */
export function correctRow({ key, value: corrupt }: KeyValueEntry): KeyValueEntry | undefined {
  if (corrupt.length <= crcBytes || corrupt.length > valueBytesMax) return undefined
  const value = Uint8Array.from(corrupt)
  const [keyCrc, crcAt] = [portableCrc32c(key), value.length - crcBytes]
  const syndromeOf = (): number => portableCrc32c(value, keyCrc, 0, crcAt) ^ uint32At(value, crcAt)
  const flip = (bit: number): void => {
    value[bit >> 3] = (value[bit >> 3] ?? 0) ^ (1 << (bit & 7))
  }
  const syndrome = syndromeOf()
  if (syndrome === 0) return undefined
  // A CRC is linear, so a second flipped bit is the one whose effect is what remains after the first.
  const bitByEffect = new Map<number, number>()
  for (let bit = 0; bit < 8 * value.length; bit++) {
    flip(bit)
    const rest = syndromeOf()
    const other = bitByEffect.get(rest)
    if (other !== undefined) flip(other)
    if (rest === 0 || other !== undefined) return { key, value }
    flip(bit)
    bitByEffect.set(rest ^ syndrome, bit)
  }
  return undefined
}
