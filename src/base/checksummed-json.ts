/**
 * JSON objects that carry their own checksum, as a last field `"checksum":"crc32c:1a2b3c4d"`. It covers the compact
 * JSON of the other fields, so whitespace does not matter. The field is optional: older releases neither write nor
 * read it.
 */
import { MalformedBytesError, textOf, utf8 } from './bytes.ts'
import { crc32c } from './crc32c.ts'

export type JsonObject = Readonly<Record<string, unknown>>

const fieldName = 'checksum'
const valuePattern = /^crc32c:[\da-f]{8}$/

/**
 * Adds the checksum to the compact JSON of an object that has at least one field, and ends the line. `seed` is the
 * CRC32C of further data that the checksum covers.
 */
export function withChecksum(json: string, seed = 0): Uint8Array {
  return utf8(`${json.slice(0, -1)},"${fieldName}":"${checksumOf(json, seed)}"}\n`)
}

/** Throws `MalformedBytesError` if the object has a checksum that does not match. */
export function verifyChecksum({ [fieldName]: found, ...fields }: JsonObject, seed = 0): void {
  // With a corrupt field name the object would pass as one of an older release, so the value is recognized too.
  const isIntact =
    found === undefined
      ? !Object.values(fields).some((one) => typeof one === 'string' && valuePattern.test(one))
      : found === checksumOf(JSON.stringify(fields), seed)
  if (!isIntact) throw new MalformedBytesError('it has a wrong checksum')
}

/** Parses an object, and checks its `format` field and its checksum. Throws `MalformedBytesError`. */
export function parseChecksummed(bytes: Uint8Array, format: number): JsonObject {
  const fields = parseObject(bytes)
  if (fields === undefined) throw new MalformedBytesError('it is not JSON')
  const found = fields['format']
  if (typeof found !== 'number') throw new MalformedBytesError('its format is not a number')
  if (found !== format)
    throw new MalformedBytesError(`it has format ${found}, and this version reads format ${format}`)
  verifyChecksum(fields)
  return fields
}

/** Returns undefined unless the bytes are JSON. Any value but an object has no fields. A byte order mark is skipped. */
export function parseObject(bytes: Uint8Array): JsonObject | undefined {
  try {
    const parsed: unknown = JSON.parse(textOf(bytes).replace(/^\uFEFF/, ''))
    return typeof parsed === 'object' && parsed !== null ? (parsed as JsonObject) : {} // decoder
  } catch {
    return undefined
  }
}

function checksumOf(json: string, seed: number): string {
  return `crc32c:${(crc32c(utf8(json), seed) >>> 0).toString(16).padStart(8, '0')}`
}
