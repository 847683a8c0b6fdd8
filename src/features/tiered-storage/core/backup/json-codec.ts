/** Encodes the documents of a restore point as JSON, and validates them against their shapes. Bytes are base64. */
import { fromBase64 } from '../../../../base/base64.ts'
import { MalformedBytesError } from '../../../../base/bytes.ts'
import {
  type JsonObject,
  parseChecksummed,
  withChecksum,
} from '../../../../base/checksummed-json.ts'
import { isUuid } from '../../../../base/id.ts'
import { type Kind } from '../../../../protocol/core/api/shape.ts'

const format = 1

export function encodeDocument(document: object): Uint8Array {
  return withChecksum(JSON.stringify({ format, ...document }, withBase64))
}

/** Throws `MalformedBytesError`. Unknown fields are ignored. */
export function decodeDocument<T>(kind: Kind<T>, bytes: Uint8Array): T {
  const parsed = parseChecksummed(bytes, format)
  return decodeValue(kind, parsed, 'document') as T // decoder: checked against the kind
}

/** Reads the value from its holder, because a `Buffer` has already been converted by its `toJSON`. */
function withBase64(this: JsonObject, key: string, value: unknown): unknown {
  const original = this[key]
  return original instanceof Uint8Array ? original.toBase64() : value
}

function decodeValue(kind: Kind, value: unknown, name: string): unknown {
  if (value === undefined && 'isOptional' in kind) return undefined
  const decoded = isObject(value) ? decodeContainer(kind, value, name) : decodeScalar(kind, value)
  if (decoded === undefined) throw new MalformedBytesError(`its ${name} is missing or invalid`)
  return decoded
}

function decodeContainer(kind: Kind, value: JsonObject, name: string): unknown {
  if (kind.is === 'list' && Array.isArray(value))
    return value.map((item) => decodeValue(kind.of, item, name))
  if (kind.is === 'dictionary')
    return Object.fromEntries(
      Object.entries(value).map(([key, item]) => [key, decodeValue(kind.of, item, name)]),
    )
  if (kind.is !== 'shape') return undefined
  const fields = Object.entries(kind.fields).map(
    ([key, field]) => [key, decodeValue(field, value[key], key)] as const,
  )
  return Object.fromEntries(fields.filter(([, field]) => field !== undefined))
}

function decodeScalar(kind: Kind, value: unknown): unknown {
  if (typeof value === 'number') {
    const isValid = kind.is === 'number' && value >= kind.min && value <= kind.max
    return isValid && Number.isInteger(value) ? value : undefined
  }
  if (typeof value === 'boolean')
    return kind.is === 'flag' || (kind.is === 'mark' && value) ? value : undefined
  return typeof value === 'string' ? decodeString(kind, value) : undefined
}

function decodeString(kind: Kind, value: string): unknown {
  if (kind.is === 'bytes' || kind.is === 'own-bytes') return fromBase64(value)
  if (kind.is === 'word') return kind.words.includes(value) ? value : undefined
  return kind.is === 'text' || (kind.is === 'id' && isUuid(value)) ? value : undefined
}

function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null
}
