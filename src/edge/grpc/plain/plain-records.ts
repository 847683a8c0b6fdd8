/** Converts between the `PlainRecord` messages of the Publish/Subscribe API and the records of a batch. */
import type { RecordView } from '../../../core/record/batch-reader.ts'
import type {
  RecordToEncode as BatchRecord,
  RecordHeader,
} from '../../../core/record/batch-writer.ts'
import { MalformedBytesError, textOf } from '../../../base/bytes.ts'
import type * as wire from '../messages.ts'
import type { Written } from '../messages.ts'

/** Converts a published record. A record without a timestamp gets `nowMs`. */
export function recordIn(message: wire.PlainRecord, nowMs: number): BatchRecord {
  const key = bytesIn(message.keyBytes, message.keyText)
  const value = bytesIn(message.valueBytes, message.valueText)
  return {
    ...(key && { key }),
    ...(value && { value }),
    headers: message.headers.map(headerIn),
    timestampMs: message.timestampMs ?? nowMs,
  }
}

/** Converts a fetched record. With `asText`, keys and values that are valid UTF-8 are returned as strings. */
export function recordOut(record: RecordView, asText: boolean): Written<wire.PlainRecord> {
  const key = fieldOut(record.key(), asText)
  const value = fieldOut(record.value(), asText)
  return {
    ...(key?.text !== undefined && { keyText: key.text }),
    ...(key?.bytes && { keyBytes: key.bytes }),
    ...(value?.text !== undefined && { valueText: value.text }),
    ...(value?.bytes && { valueBytes: value.bytes }),
    headers: record.headers().map(({ name, value: bytes }) => {
      const field = fieldOut(bytes, asText)
      return {
        name,
        ...(field?.text !== undefined && { valueText: field.text }),
        ...(field?.bytes && { valueBytes: field.bytes }),
      }
    }),
    ...(record.timestampMs >= 0 && { timestampMs: record.timestampMs }),
  }
}

function headerIn(message: wire.PlainHeader): RecordHeader {
  return { name: message.name, value: bytesIn(message.valueBytes, message.valueText) }
}

function bytesIn(bytes: Buffer | undefined, text: string | undefined): Uint8Array | undefined {
  return text === undefined ? bytes : Buffer.from(text)
}

interface FieldOut {
  readonly bytes?: Uint8Array
  readonly text?: string
}

function fieldOut(bytes: Uint8Array | undefined, asText: boolean): FieldOut | undefined {
  if (bytes === undefined) return undefined
  if (!asText) return { bytes }
  try {
    return { text: textOf(bytes) }
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause
    return { bytes }
  }
}
