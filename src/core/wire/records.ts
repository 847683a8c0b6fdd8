/**
 * Reads and writes the records of a coordinator's log by the tables `groupRecords`, `transactionRecords` and
 * the like. The first two bytes of a key are the record's type, those of a value its version.
 */
import { assert } from '../../base/assert.ts'
import { concatBytes } from '../../base/bytes.ts'
import { codecOf } from './codecs.ts'
import { WireReader } from './reader.ts'
import { type Read, type RecordSchemas, type Written } from './schema.ts'
import { encodeVersioned, versionOf } from './versioned.ts'
import { readStored } from './wrapped-lengths.ts'
import { WireWriter } from './writer.ts'

/** A record that was read. Without a value it is a tombstone. */
export type CoordinatorRecord<S extends RecordSchemas> = {
  readonly [T in keyof S]: {
    readonly type: T
    readonly key: Read<S[T]['key']['fields']>
    readonly value?: Read<S[T]['value']['fields']>
  }
}[keyof S]

/** A record to write. Fields with a default may be left out; a tombstone leaves out the value. */
export type NewCoordinatorRecord<S extends RecordSchemas> = {
  readonly [T in keyof S]: {
    readonly type: T
    readonly key: Written<S[T]['key']['fields']>
    readonly value?: Written<S[T]['value']['fields']>
  }
}[keyof S]

/** The key and value in Kafka's form. `version` is that of the value; absent: the one that Kafka writes. */
export function encodeRecord<S extends RecordSchemas>(
  schemas: S,
  record: NewCoordinatorRecord<S>,
  version?: number,
): { readonly key: Uint8Array; readonly value?: Uint8Array } {
  const schema = schemas[record.type]
  assert(schema !== undefined, 'a record of a type that the table lacks')
  const to = new WireWriter(128, 'keep')
  to.int16(schema.type)
  codecOf(schema.key, schema.key.fields, 0).write(to, record.key)
  const key = concatBytes(to.finish())
  if (record.value === undefined) return { key }
  return { key, value: encodeVersioned(schema.value, version ?? schema.writes, record.value) }
}

/**
 * The record in these bytes; undefined for a type that the table lacks. Throws `MalformedBytesError` when the
 * bytes are damaged.
 */
export function decodeRecord<S extends RecordSchemas>(
  schemas: S,
  { key, value }: { readonly key: Uint8Array; readonly value?: Uint8Array },
): CoordinatorRecord<S> | undefined {
  const type = new WireReader(key).int16()
  const found = Object.entries(schemas).find(([, schema]) => schema.type === type)
  if (found === undefined) return undefined
  const [name, schema] = found
  return {
    type: name,
    key: readStored(schema.key, 0, key),
    ...(value !== undefined && {
      value: readStored(schema.value, versionOf(schema.value, value), value),
    }),
  }
}
