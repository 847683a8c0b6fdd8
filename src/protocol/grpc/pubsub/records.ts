/** Converts between the `PlainRecord` messages of the Publish/Subscribe API and the records of a batch. */
import type { RecordView } from '../../core/record/batch-reader.ts'
import type { RecordToEncode as BatchRecord, RecordHeader } from '../../core/record/batch-writer.ts'
import { MalformedBytesError, textOf } from '../../../base/bytes.ts'
import type * as wire from '../messages.ts'
import type { Written } from '../messages.ts'

/** Converts a published record. A record without a timestamp gets `nowMs`. */
export function recordFromWire(message: wire.PlainRecord, nowMs: number): BatchRecord {
  const key = bytesFromWire(message.keyBytes, message.keyText)
  const value = bytesFromWire(message.valueBytes, message.valueText)
  return {
    ...(key && { key }),
    ...(value && { value }),
    headers: message.headers.map(headerFromWire),
    timestampMs: message.timestampMs ?? nowMs,
  }
}

/** Converts a fetched record. With `asText`, keys and values that are valid UTF-8 are returned as strings. */
export function recordToWire(record: RecordView, asText: boolean): Written<wire.PlainRecord> {
  const key = fieldToWire(record.key(), asText)
  const value = fieldToWire(record.value(), asText)
  return {
    ...(key?.text !== undefined && { keyText: key.text }),
    ...(key?.bytes && { keyBytes: key.bytes }),
    ...(value?.text !== undefined && { valueText: value.text }),
    ...(value?.bytes && { valueBytes: value.bytes }),
    headers: record.headers().map(({ name, value: bytes }) => {
      const field = fieldToWire(bytes, asText)
      return {
        name,
        ...(field?.text !== undefined && { valueText: field.text }),
        ...(field?.bytes && { valueBytes: field.bytes }),
      }
    }),
    ...(record.timestampMs >= 0 && { timestampMs: record.timestampMs }),
  }
}

function headerFromWire(message: wire.PlainHeader): RecordHeader {
  return { name: message.name, value: bytesFromWire(message.valueBytes, message.valueText) }
}

function bytesFromWire(
  bytes: Buffer | undefined,
  text: string | undefined,
): Uint8Array | undefined {
  return text === undefined ? bytes : Buffer.from(text)
}

interface EncodedField {
  readonly bytes?: Uint8Array
  readonly text?: string
}

function fieldToWire(bytes: Uint8Array | undefined, asText: boolean): EncodedField | undefined {
  if (bytes === undefined) return undefined
  if (!asText) return { bytes }
  try {
    return { text: textOf(bytes) }
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause
    return { bytes }
  }
}
