/**
 * Turns a record into its JSON view, within a size limit. A small compressed batch can hold a record of 128 MiB, so a larger record
 * is truncated, and its view says so.
 */
import { type RecordView as Read } from '../../../protocol/core/record/batch-reader.ts'
import { type RecordHeader } from '../../../protocol/core/record/batch-writer.ts'
import { type RecordView } from '../../../protocol/http/core/views.ts'
import { jsonOf } from '../../operations/json-record.ts'

/** The most bytes of key, value and headers that are shown per record: twice the default `max.message.bytes`. */
export const shownBytesMax = 2 * 1024 * 1024
export const shownHeaderCountMax = 10_000

/** A page ends with the record that takes its JSON beyond this size. */
export const pageBytesMax = 4 * 1024 * 1024

/** The most JSON values in one decoded key or value. A larger one is shown only as bytes. */
export const decodedValueCountMax = 200_000

/** The most decoded JSON characters in one page. Later records are shown only as bytes. */
export const decodedCharactersMax = 4 * pageBytesMax

/** A record with the length of its JSON. */
export interface FoundRecord {
  readonly record: RecordView
  readonly bytes: number
}

export function shownRecord(topic: string, partition: number, read: Read): FoundRecord {
  const { offset, timestampMs } = read
  const full = { key: read.key(), value: read.value(), headers: read.headers(shownHeaderCountMax) }
  const [keyBytes, valueBytes] = [full.key?.length ?? 0, full.value?.length ?? 0]
  const headerCount = read.headerCount()
  const isComplete =
    headerCount <= shownHeaderCountMax &&
    keyBytes + valueBytes + sizeOf(full.headers) <= shownBytesMax
  const fields = isComplete
    ? full
    : {
        key: prefixOf(full.key, shownBytesMax / 4),
        value: prefixOf(full.value, shownBytesMax / 2),
        headers: firstHeaders(full.headers, shownBytesMax / 4),
      }
  const json = jsonOf({ topic, partition, offset, timestampMs, ...fields }) as RecordView
  const record = isComplete ? json : { ...json, truncated: { keyBytes, valueBytes, headerCount } }
  return { record, bytes: JSON.stringify(record).length }
}

function sizeOf(headers: readonly RecordHeader[]): number {
  return headers.reduce((sum, { name, value }) => sum + name.length + (value?.length ?? 0), 0)
}

/** Truncates at a UTF-8 character boundary, so that the prefix of a string is still shown as a string. */
function prefixOf(bytes: Uint8Array | undefined, bytesMax: number): Uint8Array | undefined {
  if (bytes === undefined) return undefined
  let end = bytesMax
  while (end > bytesMax - 3 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end -= 1
  return bytes.subarray(0, end)
}

function firstHeaders(headers: readonly RecordHeader[], bytesMax: number): readonly RecordHeader[] {
  let bytes = 0
  return headers.filter((header) => {
    bytes += sizeOf([header])
    return bytes <= bytesMax
  })
}
