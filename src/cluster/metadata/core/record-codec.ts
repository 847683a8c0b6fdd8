/**
 * Encodes and decodes metadata records. Each is the value of one record in a batch of the metadata log:
 *
 *     frame version u8 | record type u16 | record version u8 | body
 *
 * A build writes the oldest version that can hold a record, and reads all versions it knows. An unknown frame, type or
 * version is an error that names it, because applying only part of the log would be worse than not starting.
 */
import { present } from '../../../base/assert.ts'
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../base/bytes.ts'
import { type RecordType } from './records/layout.ts'
import { type MetadataRecord, recordTypes } from './records/record.ts'

const frameVersion = 1

const byNumber = new Map<number, RecordType>(recordTypes.map((each) => [each.number, each]))
const byName = new Map<string, RecordType>(recordTypes.map((each) => [each.type, each]))

/** A record, or a message that explains why this build cannot read it. */
export type DecodedRecord =
  | { readonly ok: true; readonly record: MetadataRecord }
  | { readonly ok: false; readonly message: string }

export function encodeRecord(record: MetadataRecord): Uint8Array {
  let type = present(byName.get(record.type), record.type)
  while (type.previous?.canHold(record as never) === true) type = type.previous
  const { number, version, write } = type
  const writer = new ByteWriter(64)
  writer.uint8(frameVersion).uint16(number).uint8(version)
  write(writer, record)
  return writer.copy()
}

export function decodeRecord(bytes: Uint8Array): DecodedRecord {
  try {
    return decodeFrame(new ByteReader(bytes))
  } catch (error) {
    if (error instanceof MalformedBytesError) {
      return decodeError(`corrupt metadata record: ${error.message}`)
    }
    throw error
  }
}

function decodeFrame(reader: ByteReader): DecodedRecord {
  const frame = reader.uint8()
  if (frame !== frameVersion)
    return decodeError(`metadata record frame version ${frame} is unknown`)
  const number = reader.uint16()
  const version = reader.uint8()
  const found = byNumber.get(number)
  if (found === undefined) return decodeError(`metadata record type ${number} is unknown`)
  if (version < 1 || version > found.version) {
    return decodeError(
      `version ${version} of metadata record ${found.type} is unknown; ` +
        `this build reads 1 to ${found.version}`,
    )
  }
  let type = found
  while (type.version > version) type = present(type.previous, 'the previous version')
  const record = type.read(reader) as MetadataRecord
  if (reader.remaining > 0) {
    return decodeError(
      `corrupt metadata record: ${reader.remaining} trailing bytes after a ${found.type}`,
    )
  }
  return { ok: true, record }
}

function decodeError(message: string): DecodedRecord {
  return { ok: false, message: `${message}.` }
}
