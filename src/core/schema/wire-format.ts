/**
 * Confluent's wire format for keys and values with a schema. The header is the magic byte 0 and a four-byte schema ID.
 * For Protobuf, message indexes follow, which identify the message type within its file.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../base/bytes.ts'
import { int32At } from '../../base/big-endian.ts'

export const schemaHeaderBytes = 5

/** Reads the schema ID of the `length` bytes at `at`. Returns undefined if they do not start with a valid header. */
export function schemaIdAt(bytes: Uint8Array, at = 0, length = bytes.length): number | undefined {
  if (length < schemaHeaderBytes || bytes[at] !== 0) return undefined
  const id = int32At(bytes, at + 1)
  return id < 0 ? undefined : id
}

/** The subject for a topic's keys or values, as in Confluent's `TopicNameStrategy`. */
export function subjectOf(topic: string, side: 'key' | 'value'): string {
  return `${topic}-${side}`
}

/**
 * Encodes Protobuf message indexes: `[1, 0]` is the first message nested in the second. `[0]` is shortened to a single
 * 0 byte.
 */
export function messageIndexBytes(indexes: readonly number[]): Uint8Array {
  if (indexes.length === 1 && indexes[0] === 0) return Uint8Array.of(0)
  const writer = new ByteWriter(16).varint(indexes.length)
  for (const index of indexes) writer.varint(index)
  return writer.finish()
}

/** The top-level messages of a file, and a function that returns the nested messages of one. */
interface MessageTree<M> {
  readonly nested: (message: M) => readonly M[]
  readonly top: readonly M[]
}

/**
 * Resolves the message indexes after the header, and returns the message type and the position of its fields. The
 * KafkaJS registry client writes no indexes, so bytes that do not resolve to a message are treated as the fields of the
 * first message.
 */
export function messageAt<M>(
  bytes: Uint8Array,
  { top, nested }: MessageTree<M>,
): { readonly message: M | undefined; readonly at: number } {
  if (bytes[schemaHeaderBytes] === 0) return { message: top[0], at: schemaHeaderBytes + 1 }
  const fallback = { message: top[0], at: schemaHeaderBytes }
  try {
    const reader = new ByteReader(bytes, schemaHeaderBytes)
    let message: M | undefined
    for (let left = reader.varint(); left > 0; left--) {
      message = (message === undefined ? top : nested(message))[reader.varint()]
      if (message === undefined) return fallback
    }
    return message === undefined ? fallback : { message, at: reader.at }
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return fallback
    throw cause
  }
}
