/** The header of a key or value with a schema, in Confluent's wire format: the magic byte 0 and a four-byte schema ID. */
import { int32At } from '../../../base/big-endian.ts'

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
