/**
 * Confluent's wire format for keys and values with a schema. The header is the magic byte 0 and a four-byte schema ID.
 * For Protobuf, message indexes follow, which identify the message type within its file.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../base/bytes.ts'
import { depthMax } from '../../../base/step-budget.ts'
import { schemaHeaderBytes } from '../../../protocol/core/record/schema-id.ts'

/**
 * Encodes Protobuf message indexes: `[1, 0]` is the first message nested in the second. `[0]` is shortened to a single
 * 0 byte.
 *
 * `isExact` pads the count with a zero byte. Every varint decoder reads the same count, and Sluice learns from the
 * padding that the indexes are those of the registered text (see `README.md`).
 */
export function messageIndexBytes(indexes: readonly number[], isExact = false): Uint8Array {
  if (indexes.length === 1 && indexes[0] === 0) return Uint8Array.of(0)
  const writer = new ByteWriter(16)
  if (isExact && indexes.length < 64) writer.uint8(0x80 | (indexes.length * 2)).uint8(0)
  else writer.varint(indexes.length)
  for (const index of indexes) writer.varint(index)
  return writer.finish()
}

export interface MessageIndexes {
  readonly indexes: readonly number[]
  readonly isExact: boolean
  /** The position of the message's fields in the record. */
  readonly at: number
}

/** Reads the message indexes after the header. Returns undefined if the bytes there cannot be indexes. */
export function messageIndexesAt(bytes: Uint8Array): MessageIndexes | undefined {
  try {
    const reader = new ByteReader(bytes, schemaHeaderBytes)
    const count = reader.varint()
    if (count < 0 || count > depthMax) return undefined
    const isExact = count < 64 && reader.at > schemaHeaderBytes + 1
    const indexes = count === 0 ? [0] : Array.from({ length: count }, () => reader.varint())
    return { indexes, isExact, at: reader.at }
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}
