/**
 * The serdes that need no schema registry. A serde is a pair of synchronous functions that convert a key or value to
 * and from bytes. `serde.json` accepts any Standard Schema validator, which `validated-json.ts` applies
 * to both writes and reads.
 */
import { markJson } from '../base/json-key.ts'
import { textOf, utf8 } from '../base/bytes.ts'
import {
  registerWrapper,
  int64Serde,
  isReadOnlySerde,
  withFormat,
  withTextWriter,
  markReadOnly,
  windowedSerde,
  type Serde,
  type Windowed,
} from '../base/serde.ts'
import { loneSurrogateMessage } from '../base/well-formed.ts'
import { SluiceError } from './errors.ts'
import { checkedJsonText } from './json-text.ts'
import {
  type StandardSchema,
  validatedJsonWriter,
  validatedValue,
  type WrittenForm,
} from './validated-json.ts'

function present(bytes: Uint8Array | undefined): Uint8Array {
  if (bytes !== undefined) return bytes
  throw new SluiceError(
    'DESERIALIZATION_FAILED',
    'the key or value is null: read it with serde.nullable(…)',
  )
}

/** Encodes a string as UTF-8. Throws `SERIALIZATION_FAILED`, naming `what`, if it contains a lone surrogate. */
export function checkedUtf8(text: string, what: string): Uint8Array {
  const bytes = utf8(text)
  // A lone surrogate encodes to three bytes, so a string with one byte per character needs no further check.
  if (bytes.length === text.length || text.isWellFormed()) return bytes
  throw new SluiceError('SERIALIZATION_FAILED', `${what} ${loneSurrogateMessage}`)
}

const bytesSerde: Serde<Uint8Array> = { serialize: (value) => value, deserialize: present }

function checkedText(value: unknown): string {
  if (typeof value === 'string' && value.isWellFormed()) return value
  const message =
    typeof value === 'string'
      ? `the text ${loneSurrogateMessage}`
      : `serde.string requires a string, not a value of type ${typeof value}`
  throw new SluiceError('SERIALIZATION_FAILED', message)
}

const utf8Serde: Serde<string> = {
  serialize: (value) =>
    checkedUtf8(typeof value === 'string' ? value : checkedText(value), 'the text'),
  deserialize: (bytes) => decoded(bytes, textOf, 'not UTF-8 text'),
}
const stringSerde = withFormat('text', markReadOnly(withTextWriter(checkedText, utf8Serde)))

function jsonSerde<T>(schema?: StandardSchema<T>, writes?: WrittenForm): Serde<T> {
  const write =
    schema === undefined
      ? (value: T): string => checkedJsonText(value)
      : validatedJsonWriter(schema, writes)
  const created = withFormat<T>('JSON', {
    serialize: (value) => utf8(write(value)),
    deserialize: (bytes) => {
      const value = decoded(bytes, parseJson, 'not JSON')
      // Without a schema the caller vouches for the type, as with JSON.parse itself.
      return schema === undefined ? (value as T) : validatedValue(schema, value)
    },
  })
  markJson(withTextWriter(write, created), 0)
  return schema === undefined ? markReadOnly(created) : created // a validator may modify its input
}

function nullableSerde<T>(inner: Serde<T>): Serde<T | undefined> {
  const created: Serde<T | undefined> = {
    serialize: (value) => {
      const given: unknown = value // untyped callers and JSON types may pass null
      return given === undefined || given === null ? undefined : inner.serialize(value as T)
    },
    deserialize: (bytes) => (bytes === undefined ? undefined : inner.deserialize(bytes)),
  }
  registerWrapper(created, inner, nullableSerde)
  return isReadOnlySerde(inner) ? markReadOnly(created) : created
}

/** The basic serdes. `features/schemas/sdk/serde.ts` adds the schema registry serdes, and has the public documentation of each. */
export const serde = {
  bytes: bytesSerde,
  string: stringSerde,
  json: jsonSerde,
  int64: int64Serde,
  windowed: <K>(key: Serde<K>, window: { readonly sizeMs?: number } = {}): Serde<Windowed<K>> =>
    windowedSerde(key, window.sizeMs),
  nullable: nullableSerde,
} as const

/** Skips a leading byte order mark. It is not valid JSON (RFC 8259 §8.1), but some producers write one. */
function parseJson(bytes: Uint8Array): unknown {
  const text = textOf(bytes)
  return JSON.parse(text.startsWith('\uFEFF') ? text.slice(1) : text)
}

function decoded<T>(
  bytes: Uint8Array | undefined,
  decode: (bytes: Uint8Array) => T,
  what: string,
): T {
  try {
    return decode(present(bytes))
  } catch (cause) {
    if (cause instanceof SluiceError) throw cause
    throw new SluiceError('DESERIALIZATION_FAILED', `the record is ${what}`, { cause })
  }
}
