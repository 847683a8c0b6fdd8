/**
 * Reads and writes DER, the ASN.1 encoding of certificates. Each element has a tag, a length and a value, and a value
 * can contain further elements.
 */
import { concatBytes, MalformedBytesError } from '../../../base/bytes.ts'

export interface DerElement {
  readonly tag: number
  readonly value: Uint8Array
  /** The encoded element, including its tag and length. */
  readonly encoded: Uint8Array
}

/** Parses the element at the start of `bytes`. Throws `MalformedBytesError`. */
export function firstElement(bytes: Uint8Array): DerElement {
  const [tag = 0] = bytes
  const value = valueRangeOf(bytes)
  if (value === undefined) throw new MalformedBytesError('invalid DER length')
  if (value.end > bytes.length) throw new MalformedBytesError('truncated DER')
  return {
    tag,
    value: bytes.subarray(value.start, value.end),
    encoded: bytes.subarray(0, value.end),
  }
}

/** Whether `bytes` ends before its first element does. */
export function isTruncated(bytes: Uint8Array): boolean {
  return (valueRangeOf(bytes)?.end ?? 0) > bytes.length
}

/** The byte range that the first element declares for its value, or undefined if its length field is invalid. */
function valueRangeOf(
  bytes: Uint8Array,
): { readonly start: number; readonly end: number } | undefined {
  const [, first = 0] = bytes
  const lengthBytes = first < 128 ? 0 : first - 128
  if (lengthBytes > 4) return undefined
  const start = 2 + lengthBytes
  let length = lengthBytes === 0 ? first : 0
  for (const byte of bytes.subarray(2, start)) length = length * 256 + byte
  return { start, end: start + length }
}

/** Parses the child elements of a constructed value. */
export function elementsOf(value: Uint8Array): readonly DerElement[] {
  const elements: DerElement[] = []
  for (let at = 0; at < value.length;) {
    const element = firstElement(value.subarray(at))
    elements.push(element)
    at += element.encoded.length
  }
  return elements
}

/** Decodes an object identifier (OID) to dotted notation. */
export function objectIdOf(value: Uint8Array): string {
  const parts: number[] = []
  let part = 0
  for (const byte of value) {
    part = part * 128 + (byte & 127)
    if (byte >= 128) continue
    parts.push(part)
    part = 0
  }
  const [first = 0, ...rest] = parts
  const top = Math.min(2, Math.floor(first / 40))
  return [top, first - top * 40, ...rest].join('.')
}

/** Encodes an element whose value is the concatenation of `parts`. */
export function element(tag: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const value = concatBytes(parts)
  const length = value.length < 128 ? [value.length] : digitsOf(value.length, 256)
  const head = value.length < 128 ? length : [128 + length.length, ...length]
  return concatBytes([Uint8Array.of(tag, ...head), value])
}

/** Encodes an object identifier, given in dotted notation, as an element. */
export function objectId(text: string): Uint8Array {
  const [top = 0, second = 0, ...rest] = text.split('.').map(Number)
  const bytes = [top * 40 + second, ...rest].flatMap((part) =>
    digitsOf(part, 128).map((digit, index, all) => (index < all.length - 1 ? digit + 128 : digit)),
  )
  return element(0x06, Uint8Array.from(bytes))
}

function digitsOf(value: number, base: number): readonly number[] {
  return value < base ? [value] : [...digitsOf(Math.floor(value / base), base), value % base]
}
