/**
 * Reads and writes structures outside a message, which begin with two bytes for their version: the
 * subscriptions and assignments that members of a classic group tell each other.
 */
import { concatBytes, MalformedBytesError } from '../../base/bytes.ts'
import { codecOf } from './codecs.ts'
import { WireReader } from './reader.ts'
import { type Fields, hasVersion, type Read, type Schema, type Written } from './schema.ts'
import { WireWriter } from './writer.ts'

interface SchemaOf<F extends Fields> extends Schema {
  readonly fields: F
}

/** The bytes of a structure in this version. */
export function encodeVersioned<F extends Fields>(
  schema: SchemaOf<F>,
  version: number,
  value: Written<F>,
): Uint8Array {
  const to = new WireWriter(128, 'keep')
  to.int16(version)
  codecOf(schema, schema.fields, version).write(to, value)
  return concatBytes(to.finish())
}

/**
 * The structure in these bytes. Throws `MalformedBytesError` when they are not one, or have a version that
 * the schema lacks.
 */
export function decodeVersioned<F extends Fields>(schema: SchemaOf<F>, bytes: Uint8Array): Read<F> {
  return codecOf(schema, schema.fields, versionOf(schema, bytes)).read(new WireReader(bytes, 2))
}

/** The version in the first two bytes. Throws `MalformedBytesError` for one that the schema lacks. */
export function versionOf(schema: Schema, bytes: Uint8Array): number {
  const version = new WireReader(bytes).int16()
  if (hasVersion(schema.versions, version)) return version
  throw new MalformedBytesError(`version ${version} where ${schema.versions} are known`)
}
