/**
 * Encodes records directly into a region of a buffer as one record batch v2, like Kafka's MemoryRecordsBuilder. It
 * retains no object per record, and `seal` writes the header and CRC once. The producer's accumulator uses it, and so
 * does the metadata quorum through `encodeBatch`.
 *
 * Invariants:
 * - The bytes from `start` to `position` are the space for the header followed by complete records.
 * - Offset deltas are consecutive.
 * - Nothing is written outside [start, end).
 */
import { assert } from '../../../base/assert.ts'
import { encodeVarint, utf8, varintBytes } from '../../../base/bytes.ts'
import { type Epoch, type Offset } from '../../../base/id.ts'
import { Slab } from '../../../base/slab.ts'
import { batchHeaderBytes, stampBatch, writeBatchHeader, type BatchHeader } from './batch-header.ts'

/** A record header. Names may repeat, and order is preserved. */
export interface RecordHeader {
  /** Name of the header. A record may have several headers with the same name. */
  readonly name: string
  /** Value of the header, or undefined if it is null. */
  readonly value: Uint8Array | undefined
}

const fixedBytesMax = 36 // length 5, attributes 1, timestamp 10, offset, key, value and header count 5 each
/** Up to this size, a loop copies faster than `set`. */
const shortFieldBytesMax = 16
const noHeaders: readonly RecordHeader[] = []
const scratchBuffers = new Slab()

/** An upper limit on the encoded size of a record. */
export function recordBytesMax(
  key: Uint8Array | undefined,
  value: Uint8Array | undefined,
  headers: readonly RecordHeader[] = noHeaders,
): number {
  let bytes = fixedBytesMax + (key?.length ?? 0) + (value?.length ?? 0)
  if (headers.length === 0) return bytes
  for (const header of headers) bytes += 10 + header.name.length * 3 + (header.value?.length ?? 0)
  return bytes
}

export class BatchWriter {
  readonly bytes: Uint8Array
  readonly start: number
  readonly end: number
  #position: number
  #recordCount = 0
  #baseTimestampMs = -1
  #maxTimestampMs = -1

  /** Writes into the range [start, end) of `bytes`. */
  constructor(bytes: Uint8Array, start: number, end: number) {
    assert(
      start >= 0 && start + batchHeaderBytes <= end && end <= bytes.length,
      'the buffer is too small for a batch header',
    )
    this.bytes = bytes
    this.start = start
    this.end = end
    this.#position = start + batchHeaderBytes
  }

  get recordCount(): number {
    return this.#recordCount
  }

  /** The current size of the batch, including its header. */
  get length(): number {
    return this.#position - this.start
  }

  /** Whether a record fits, given its `recordBytesMax`. */
  fits(bytesMax: number): boolean {
    return this.#position + bytesMax <= this.end
  }

  /** Appends a record, which must fit, and returns its offset delta. An undefined key or value is encoded as null. */
  append(
    key: Uint8Array | undefined,
    value: Uint8Array | undefined,
    timestampMs: number,
    headers: readonly RecordHeader[] = noHeaders,
  ): number {
    const delta = this.#recordCount
    if (delta === 0) this.#baseTimestampMs = timestampMs
    if (timestampMs > this.#maxTimestampMs) this.#maxTimestampMs = timestampMs
    const timestampDelta = timestampMs - this.#baseTimestampMs
    const names = headers.length === 0 ? undefined : namesOf(headers)
    const length =
      1 +
      varintBytesOf(timestampDelta) +
      varintBytesOf(delta) +
      fieldBytes(key) +
      fieldBytes(value) +
      (names === undefined ? 1 : headersBytes(names, headers))
    const bytes = this.bytes
    let at = writeVarint(bytes, this.#position, length)
    assert(at + length <= this.end, 'a record that does not fit was appended')
    bytes[at++] = 0
    at = writeVarint(bytes, at, timestampDelta)
    at = writeVarint(bytes, at, delta)
    at = writeField(bytes, at, key)
    at = writeField(bytes, at, value)
    if (names === undefined) bytes[at++] = 0
    else at = writeHeaders(bytes, at, names, headers)
    this.#position = at
    this.#recordCount = delta + 1
    return delta
  }

  /** The records section so far, which is the input to compression. */
  records(): Uint8Array {
    return this.bytes.subarray(this.start + batchHeaderBytes, this.#position)
  }

  /** The header for the records so far. `batchBytes` is the uncompressed size. */
  header(): BatchHeader {
    return {
      batchBytes: this.length,
      lastOffsetDelta: this.#recordCount - 1,
      recordCount: this.#recordCount,
      baseTimestampMs: this.#baseTimestampMs,
      maxTimestampMs: this.#maxTimestampMs,
    }
  }

  /** Writes the header and CRC, and returns the size of the batch. The writer must not be used afterwards. */
  seal(extra: Pick<BatchHeader, 'isControl' | 'isTransactional' | 'producer'> = {}): number {
    assert(this.#recordCount > 0, 'an empty batch was sealed')
    writeBatchHeader(this.bytes, this.start, { ...this.header(), ...extra })
    return this.length
  }
}

export interface RecordToEncode {
  readonly key?: Uint8Array | undefined
  readonly value?: Uint8Array | undefined
  readonly headers?: readonly RecordHeader[]
  /** Milliseconds since the Unix epoch. */
  readonly timestampMs: number
}

/** Encodes one stamped batch into a new buffer, for the metadata log, coordinators, control records and tests. */
export function encodeBatch(batch: {
  readonly records: readonly RecordToEncode[]
  readonly baseOffset: Offset
  readonly leaderEpoch: Epoch
  readonly isControl?: boolean
  readonly isTransactional?: boolean
  readonly producer?: NonNullable<BatchHeader['producer']>
}): Uint8Array {
  let bytesMax = batchHeaderBytes
  for (const { key, value, headers } of batch.records) {
    bytesMax += recordBytesMax(key, value, headers)
  }
  const writer = new BatchWriter(scratchBuffers.take(bytesMax), 0, bytesMax)
  for (const { key, value, timestampMs, headers } of batch.records) {
    writer.append(key, value, timestampMs, headers)
  }
  const { isControl = false, isTransactional = false, producer } = batch
  const length = writer.seal({ isControl, isTransactional, ...(producer && { producer }) })
  stampBatch(writer.bytes, 0, batch)
  return writer.bytes.slice(0, length)
}

/** The names of the latest record with one header. Consecutive records mostly have the same header. */
let soleName = { text: '', names: [utf8('')] }

function namesOf(headers: readonly RecordHeader[]): readonly Uint8Array[] {
  const text = headers.length === 1 ? headers[0]?.name : undefined
  if (text === undefined) return headers.map((header) => utf8(header.name))
  if (text !== soleName.text) soleName = { text, names: [utf8(text)] }
  return soleName.names
}

function headersBytes(names: readonly Uint8Array[], headers: readonly RecordHeader[]): number {
  let length = varintBytesOf(headers.length)
  for (let index = 0; index < headers.length; index++)
    length += fieldBytes(names[index]) + fieldBytes(headers[index]?.value)
  return length
}

function writeHeaders(
  bytes: Uint8Array,
  from: number,
  names: readonly Uint8Array[],
  headers: readonly RecordHeader[],
): number {
  let at = writeVarint(bytes, from, headers.length)
  for (let index = 0; index < headers.length; index++) {
    at = writeField(bytes, at, names[index])
    at = writeField(bytes, at, headers[index]?.value)
  }
  return at
}

function fieldBytes(field: Uint8Array | undefined): number {
  return field === undefined ? 1 : varintBytesOf(field.length) + field.length
}

function writeField(bytes: Uint8Array, from: number, field: Uint8Array | undefined): number {
  if (field === undefined) {
    bytes[from] = 1 // zigzag of -1: null
    return from + 1
  }
  const { length } = field
  const at = writeVarint(bytes, from, length)
  if (length > shortFieldBytesMax) bytes.set(field, at)
  else for (let index = 0; index < length; index++) bytes[at + index] = field[index] ?? 0
  return at + length
}

/** The encoded size of a zigzag varint. Each record has several short ones, so they have a fast path. */
export function varintBytesOf(value: number): number {
  if (value >= 0 && value < 8192) return value < 64 ? 1 : 2
  return varintBytes(value)
}

/** Writes a zigzag varint at `from` and returns the position after it. */
export function writeVarint(bytes: Uint8Array, from: number, value: number): number {
  if (value < 0 || value >= 8192) return encodeVarint(bytes, from, value)
  if (value < 64) {
    bytes[from] = value << 1
    return from + 1
  }
  bytes[from] = ((value & 63) << 1) | 128
  bytes[from + 1] = value >> 6
  return from + 2
}
