/**
 * Writes records as the JSON of `RecordView`, within a size limit. A small compressed batch can hold a record of 128 MiB, so a larger record
 * is truncated, and its view says so.
 */
import { type RecordView as Read } from '../../../protocol/core/record/batch-reader.ts'
import { type RecordHeader } from '../../../protocol/core/record/batch-writer.ts'
import { writeRecordMembers } from '../../operations/json-record.ts'
import { OutputBuffer } from '../../operations/output-buffer.ts'
import { type AbortedBatches } from './aborted-batches.ts'
import { type ThreadCodecs } from './thread-codecs.ts'

/** The most bytes of key, value and headers that are shown per record: twice the default `max.message.bytes`. */
export const shownBytesMax = 2 * 1024 * 1024
export const shownHeaderCountMax = 10_000

/** A page ends with the record that takes its JSON beyond this size. */
export const pageBytesMax = 4 * 1024 * 1024

/** The most JSON values in one decoded key or value. A larger one is shown only as bytes. */
export const decodedValueCountMax = 200_000

/** Records as JSON, in a form that passes between threads without being copied record by record. */
export interface ShownRecords {
  /** A comma follows each record. */
  readonly json: Uint8Array<ArrayBuffer>
  /** For each record: its offset, its timestamp, and the end of its comma. */
  readonly index: Float64Array
}

/** One of `ShownRecords`. Its JSON and comma are the bytes from `from` to `to`. */
export interface FoundRecord {
  readonly offset: number
  readonly timestampMs: number
  readonly json: Uint8Array
  readonly from: number
  readonly to: number
}

export function foundRecordsOf({ json, index }: ShownRecords): FoundRecord[] {
  const records: FoundRecord[] = []
  for (let at = 0, from = 0; at < index.length; at += 3) {
    const to = index[at + 2] ?? 0
    records.push({ offset: index[at] ?? 0, timestampMs: index[at + 1] ?? 0, json, from, to })
    from = to
  }
  return records
}

/** The items of a JSON array. Records that are adjacent in their buffer become one piece. */
export function jsonItemsOf(records: readonly FoundRecord[]): readonly Uint8Array[] {
  const pieces: Uint8Array[] = []
  let from: number | undefined
  records.forEach((record, at) => {
    const next = records[at + 1]
    from ??= record.from
    if (next?.json === record.json && next.from === record.to) return
    pieces.push(record.json.subarray(from, next === undefined ? record.to - 1 : record.to))
    from = undefined
  })
  return pieces
}

interface Source {
  readonly topic: string
  readonly partition: number
  readonly aborted: AbortedBatches['ranges']
}

/** A thread scans one fetch at a time, so its writers take turns with one buffer. */
const output = new OutputBuffer()

/** Collects the records of one partition. A new writer discards the records of the previous one. */
export class ShownRecordWriter {
  readonly #index: number[] = []
  readonly #source: Source
  readonly #codecs: ThreadCodecs

  constructor(source: Source, codecs: ThreadCodecs) {
    this.#source = source
    this.#codecs = codecs
    output.length = 0
  }

  get count(): number {
    return this.#index.length / 3
  }

  get bytes(): number {
    return output.length
  }

  /** Throws `MalformedBytesError`, and then writes nothing, if the headers are malformed. */
  add(read: Read): void {
    const { topic, partition, aborted } = this.#source
    const { offset, timestampMs } = read
    const key = read.key()
    const value = read.value()
    const headers = read.headers(shownHeaderCountMax)
    const keyBytes = key?.length ?? 0
    const valueBytes = value?.length ?? 0
    const headerCount = read.headerCount()
    const record = { topic, partition, offset, timestampMs, key, value, headers }
    if (
      headerCount <= shownHeaderCountMax &&
      keyBytes + valueBytes + sizeOf(headers) <= shownBytesMax
    ) {
      writeRecordMembers(output, record)
      this.#addReadable(',"readableKey":', key)
      this.#addReadable(',"readableValue":', value)
    } else {
      writeRecordMembers(output, {
        ...record,
        key: prefixOf(key, shownBytesMax / 4),
        value: prefixOf(value, shownBytesMax / 2),
        headers: firstHeaders(headers, shownBytesMax / 4),
      })
      output.text(`,"truncated":${JSON.stringify({ keyBytes, valueBytes, headerCount })}`)
    }
    if (aborted.some(([from, to]) => from <= offset && offset < to))
      output.text(',"isAborted":true')
    output.text('},')
    this.#index.push(offset, timestampMs, output.length)
  }

  finish(): ShownRecords {
    return { json: new Uint8Array(output.written()), index: new Float64Array(this.#index) }
  }

  /** The bytes are shown as well, so that a record can be sent again. */
  #addReadable(member: string, bytes: Uint8Array | undefined): void {
    const readable = bytes && this.#codecs.decode(bytes)
    if (readable !== undefined) output.text(`${member}${JSON.stringify(readable)}`)
  }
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
