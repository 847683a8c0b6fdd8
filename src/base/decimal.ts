/** Exact decimal numbers: their text, and the two's-complement bytes that Avro stores. Nothing here rounds. */
import { MalformedBytesError } from './bytes.ts'

/** The number `unscaled × 10^-scale`. */
export interface Decimal {
  readonly unscaled: bigint
  readonly scale: number
}

/** Maximum number of digits, and maximum scale. The cost of converting a `bigint` grows faster than its length. */
export const digitCountMax = 10_000

const decimalPattern = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d+))?$/

/** Parses `40.58`, `-.5` or `1e3`. Returns undefined for any other text. */
export function parseDecimal(text: string): Decimal | undefined {
  const match = text.length > digitCountMax ? null : decimalPattern.exec(text)
  if (match === null) return undefined
  const [, sign = '', whole = '', fraction = '', exponent = '0'] = match
  const scale = fraction.length - Number(exponent)
  if (Math.abs(scale) > digitCountMax) return undefined
  return { unscaled: BigInt(`${sign}${whole}${fraction}`), scale }
}

/** Prints as many fraction digits as the scale says, and no exponent. */
export function formatDecimal({ unscaled, scale }: Decimal): string {
  if (Math.abs(scale) > digitCountMax)
    throw new MalformedBytesError(`the scale ${scale} is too large`)
  if (scale <= 0) return String(unscaled * 10n ** BigInt(-scale))
  const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, '0')
  return `${unscaled < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`
}

/** The unscaled value of the same number at another scale. Undefined if that would drop a digit other than 0. */
export function unscaledAt({ unscaled, scale }: Decimal, target: number): bigint | undefined {
  const factor = 10n ** BigInt(Math.abs(target - scale))
  if (target >= scale) return unscaled * factor
  return unscaled % factor === 0n ? unscaled / factor : undefined
}

export function unscaledOf(bytes: Uint8Array): bigint {
  if (bytes.length === 0 || bytes.length > digitCountMax / 2)
    throw new MalformedBytesError(`a decimal has ${bytes.length} bytes`)
  return BigInt.asIntN(bytes.length * 8, BigInt(`0x${bytes.toHex()}`))
}

/** Uses as few bytes as possible, or exactly `size`. Undefined if the value does not fit in `size` bytes. */
export function unscaledBytes(unscaled: bigint, size?: number): Uint8Array | undefined {
  const bitCount = (unscaled < 0n ? ~unscaled : unscaled).toString(2).length + 1
  const length = size ?? Math.ceil(bitCount / 8)
  if (bitCount > length * 8 || length > digitCountMax / 2) return undefined
  const hex = BigInt.asUintN(length * 8, unscaled).toString(16)
  return Uint8Array.fromHex(hex.padStart(length * 2, '0'))
}
