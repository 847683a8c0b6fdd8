/**
 * Encodes and decodes standalone structures that start with an int16 version, such as the subscriptions and assignments
 * of the classic consumer protocol.
 */
import { concatBytes, MalformedBytesError } from '../../../base/bytes.ts'
import { codecOf } from './codecs.ts'
import { WireReader } from './reader.ts'
import { type Fields, hasVersion, type Read, type Schema, type Written } from './schema.ts'
import { WireWriter } from './writer.ts'

interface SchemaOf<F extends Fields> extends Schema {
  readonly fields: F
}

export function encodeVersioned<F extends Fields>(
  schema: SchemaOf<F>,
  version: number,
  value: Written<F>,
): Uint8Array {
  const to = WireWriter.forCopying('keep')
  to.int16(version)
  codecOf(schema, schema.fields, version).write(to, value)
  return concatBytes(to.finish())
}

/** Throws `MalformedBytesError` if the bytes are malformed or the schema does not have their version. */
export function decodeVersioned<F extends Fields>(schema: SchemaOf<F>, bytes: Uint8Array): Read<F> {
  return codecOf(schema, schema.fields, versionOf(schema, bytes)).read(new WireReader(bytes, 2))
}

/** Reads the version prefix. Throws `MalformedBytesError` if the schema does not have that version. */
export function versionOf(schema: Schema, bytes: Uint8Array): number {
  const version = new WireReader(bytes).int16()
  if (hasVersion(schema.versions, version)) return version
  throw new MalformedBytesError(`unsupported version ${version} (supported: ${schema.versions})`)
}
