/** Converts between the `PlainRecord` messages of the Publish/Subscribe API and the records of a batch. */
import { isUtf8 } from 'node:buffer'
import type { RecordView } from '../../core/record/batch-reader.ts'
import type { RecordHeader, RecordToEncode } from '../../core/record/batch-writer.ts'
import { utf8 } from '../../../base/bytes.ts'
import { shortLivedUtf8 } from '../../../base/short-lived-bytes.ts'
import type * as wire from '../messages.ts'
import { encodeMessage, type ProtobufWriter } from '../codec/protobuf-writer.ts'
import type { WireMessage } from '../codec/wire-message.ts'

/** Without a partition, a keyed record is hashed as in Kafka, and all records without a key go to one random partition. */
export interface NewRecord extends RecordToEncode {
  readonly partition: number | undefined
}

/** Converts a published record. A record without a timestamp gets `nowMs`. */
export function recordFromWire(
  message: wire.PlainRecord,
  nowMs: number,
  partition: number | undefined,
): NewRecord {
  return {
    key: bytesFromWire(message.keyBytes, message.keyText),
    value: bytesFromWire(message.valueBytes, message.valueText),
    headers: message.headers.map(headerFromWire),
    timestampMs: message.timestampMs ?? nowMs,
    partition,
  }
}

function headerFromWire(message: wire.PlainHeader): RecordHeader {
  return { name: message.name, value: bytesFromWire(message.valueBytes, message.valueText) }
}

function bytesFromWire(
  bytes: Buffer | undefined,
  text: string | undefined,
): Uint8Array | undefined {
  return text === undefined ? bytes : shortLivedUtf8(text)
}

export interface FetchedRecord {
  readonly partition: number
  readonly record: RecordView
  /** Keys and values that are valid UTF-8 are sent as strings. */
  readonly asText: boolean
}

/** Encodes a `SubscribeAnswer`. The record's bytes must not change until the message is copied. */
export function encodeSubscribed(fetched: FetchedRecord): WireMessage {
  return encodeMessage(writeAnswer, fetched)
}

function writeAnswer(writer: ProtobufWriter, fetched: FetchedRecord): void {
  writer.message(1, writeSubscribedRecord, fetched)
}

/** Zeros are written too, because a client of proto-loader by default has no property for an absent field. */
function writeSubscribedRecord(writer: ProtobufWriter, fetched: FetchedRecord): void {
  writer.optionalInt(1, fetched.partition)
  writer.optionalInt(2, fetched.record.offset)
  writer.message(3, writePlainRecord, fetched)
}

function writePlainRecord(writer: ProtobufWriter, { record, asText }: FetchedRecord): void {
  writeBytesOrText(writer, 1, record.key(), asText)
  writeBytesOrText(writer, 3, record.value(), asText)
  for (const header of record.headers()) writer.message(5, writeHeader, { header, asText })
  if (record.timestampMs >= 0) writer.optionalInt(6, record.timestampMs)
}

function writeHeader(
  writer: ProtobufWriter,
  { header, asText }: { readonly header: RecordHeader; readonly asText: boolean },
): void {
  writer.bytes(1, utf8(header.name))
  writeBytesOrText(writer, 2, header.value, asText)
}

/** The text form of a field has the next number. */
function writeBytesOrText(
  writer: ProtobufWriter,
  field: number,
  bytes: Uint8Array | undefined,
  asText: boolean,
): void {
  if (bytes !== undefined) writer.bytes(asText && isUtf8(bytes) ? field + 1 : field, bytes)
}
