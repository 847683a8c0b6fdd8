/**
 * The head of a key or value that was written by a schema: a byte 0, then the schema's id in four bytes. Protobuf adds
 * which message of the file it is. Source: Confluent's wire format.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../base/bytes.ts'
import { int32At } from '../../base/fields.ts'

export const headBytes = 5

/** The id at the head of `length` bytes from `at` on; undefined when they have no such head. */
export function schemaIdAt(bytes: Uint8Array, at = 0, length = bytes.length): number | undefined {
  if (length < headBytes || bytes[at] !== 0) return undefined
  const id = int32At(bytes, at + 1)
  return id < 0 ? undefined : id
}

/** The subject of a topic's keys or values. */
export function subjectOf(topic: string, side: 'key' | 'value'): string {
  return `${topic}-${side}`
}

/** Writes where a message stands in its file: `[1, 0]` is the first message within the second. `[0]` is one byte 0. */
export function messageIndexBytes(indexes: readonly number[]): Uint8Array {
  if (indexes.length === 1 && indexes[0] === 0) return Uint8Array.of(0)
  const writer = new ByteWriter(16).varint(indexes.length)
  for (const index of indexes) writer.varint(index)
  return writer.finish()
}

/** A message of a file, with those within it. */
interface Nested<M> {
  readonly nested: (message: M) => readonly M[]
  readonly top: readonly M[]
}

/**
 * The message that the bytes after the head name, and where its fields begin. kafkajs's registry client names none: then
 * the bytes lead to no message, and they are the fields of the first one.
 */
export function messageAt<M>(
  bytes: Uint8Array,
  { top, nested }: Nested<M>,
): { readonly message: M | undefined; readonly at: number } {
  if (bytes[headBytes] === 0) return { message: top[0], at: headBytes + 1 }
  const unnamed = { message: top[0], at: headBytes }
  try {
    const reader = new ByteReader(bytes, headBytes)
    let message: M | undefined
    for (let left = reader.varint(); left > 0; left--) {
      message = (message === undefined ? top : nested(message))[reader.varint()]
      if (message === undefined) return unnamed
    }
    return message === undefined ? unnamed : { message, at: reader.at }
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return unnamed
    throw cause
  }
}
