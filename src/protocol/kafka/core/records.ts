/**
 * Encodes and decodes coordinator log records, using tables such as `groupRecords` and `transactionRecords`. A key
 * starts with the record type, and a value with its version, each as an int16.
 */
import { assert } from '../../../base/assert.ts'
import { concatBytes } from '../../../base/bytes.ts'
import { codecOf } from './codecs.ts'
import { WireReader } from './reader.ts'
import { type Read, type RecordSchemas, type Written } from './schema.ts'
import { encodeVersioned, versionOf } from './versioned.ts'
import { readStored } from './wrapped-lengths.ts'
import { WireWriter } from './writer.ts'

/** A decoded record. A record without a value is a tombstone. */
export type CoordinatorRecord<S extends RecordSchemas> = {
  readonly [T in keyof S]: {
    readonly type: T
    readonly key: Read<S[T]['key']['fields']>
    readonly value?: Read<S[T]['value']['fields']>
  }
}[keyof S]

/** A record to encode. Fields with a default may be omitted, and a tombstone omits the value. */
export type NewCoordinatorRecord<S extends RecordSchemas> = {
  readonly [T in keyof S]: {
    readonly type: T
    readonly key: Written<S[T]['key']['fields']>
    readonly value?: Written<S[T]['value']['fields']>
  }
}[keyof S]

/** Encodes a record in Kafka's format. `version` is the value's version, and defaults to the one that Kafka writes. */
export function encodeRecord<S extends RecordSchemas>(
  schemas: S,
  record: NewCoordinatorRecord<S>,
  version?: number,
): { readonly key: Uint8Array; readonly value?: Uint8Array } {
  const schema = schemas[record.type]
  assert(schema !== undefined, 'the record type must be in the schema table')
  const to = WireWriter.forCopying('keep')
  to.int16(schema.type)
  codecOf(schema.key, schema.key.fields, 0).write(to, record.key)
  const key = concatBytes(to.finish())
  if (record.value === undefined) return { key }
  return { key, value: encodeVersioned(schema.value, version ?? schema.writes, record.value) }
}

/**
 * Decodes a record. Returns undefined if its type is not in the table, and throws `MalformedBytesError` if it is
 * corrupt.
 */
export function decodeRecord<S extends RecordSchemas>(
  schemas: S,
  { key, value }: { readonly key: Uint8Array; readonly value?: Uint8Array },
): CoordinatorRecord<S> | undefined {
  const type = new WireReader(key).int16()
  for (const name in schemas) {
    const schema = schemas[name]
    if (schema?.type !== type) continue
    const tombstone = { type: name, key: readStored(schema.key, 0, key) }
    if (value === undefined) return tombstone
    return { ...tombstone, value: readStored(schema.value, versionOf(schema.value, value), value) }
  }
  return undefined
}
