/**
 * Decodes the records of a batch lazily. `RecordCursor` iterates over positions without allocating, and `RecordView`
 * slices key, value and headers out of the batch on access. A valid CRC does not prove that the producer encoded its
 * records correctly, so malformed records throw `MalformedBytesError`, and never anything else.
 */
import { decodeVarint, lenientTextOf, MalformedBytesError } from '../../../base/bytes.ts'
import { type Offset } from '../../../base/id.ts'
import {
  baseOffset,
  baseTimestampMs,
  batchBytes,
  batchHeaderBytes,
  compression,
  deleteHorizonMs,
  hasLogAppendTime,
  maxTimestampMs,
  recordCount,
} from './batch-header.ts'
import { type RecordHeader } from './batch-writer.ts'
import { type ParsedHeader } from './parsed-batches.ts'

const noBytes = new Uint8Array(0)
const varintBytesMax = 10
/** Kafka's Java client reads every varint of a record but its timestamp as 32 bits, and throws if one is longer. */
export const int32VarintBytesMax = 5

/** The most headers that a broker decodes for one record. A hostile batch could declare one for every two bytes. */
export const headerCountMax = 100_000

/** The header fields that the records of a batch depend on. */
type CursorHeader = Pick<
  ParsedHeader,
  | 'at'
  | 'length'
  | 'recordCount'
  | 'baseOffset'
  | 'baseTimestampMs'
  | 'maxTimestampMs'
  | 'hasLogAppendTime'
  | 'hasDeleteHorizon'
>

/** The range of timestamp deltas that every version can read. */
export const deltaMsMin = -(2 ** 52)
export const deltaMsMax = 2 ** 52 - 1

/** A reusable iterator over the records of a batch. Its public fields describe the current record. */
export class RecordCursor {
  /**
   * Keeps the hidden classes alive. If a garbage collection discards them before V8 has fixed the size of the instances,
   * all later cursors store their fields in a hash table.
   */
  static readonly sample = new RecordCursor()
  /** The buffer that the positions refer to. */
  bytes: Uint8Array = noBytes
  /** Relative to the batch's base offset. */
  offsetDelta: number
  /** Relative to `baseTimestampMs`. */
  timestampDeltaMs: number
  /** With LogAppendTime, this is the timestamp of every record. */
  baseTimestampMs: number
  keyAt = 0
  /** -1 for a null key. */
  keyBytes = -1
  valueAt = 0
  /** -1 for a null value. */
  valueBytes = -1
  /** The position of the header count, which precedes the headers. */
  headersAt = 0
  recordEnd = 0
  #at = 0
  #end = 0
  #remainingCount = 0
  #baseOffset: number
  #usesMaxTimestamp = false
  readonly #intBytesMax: number

  /** `intBytesMax` limits the varints other than timestamps. Stored records may exceed Java's limit. */
  constructor(intBytesMax = varintBytesMax) {
    this.#intBytesMax = intBytesMax
    // These fields start as undefined, so V8 lets them hold any value. A field that starts as 0 would change the layout
    // of all cursors at its first value beyond 32 bits, after which their private fields stay on a slow path.
    this.offsetDelta = 0
    this.timestampDeltaMs = 0
    this.baseTimestampMs = 0
    this.#baseOffset = 0
  }

  get offset(): number {
    return this.#baseOffset + this.offsetDelta
  }

  get timestampMs(): number {
    return this.baseTimestampMs + this.timestampDeltaMs
  }

  /** Positions the cursor before the first record of the verified, uncompressed batch at `at`. */
  open(bytes: Uint8Array, at: number): this {
    if (compression(bytes, at) !== 'none') throw new MalformedBytesError('the batch is compressed')
    return this.openParsed(bytes, cursorHeaderAt(bytes, at))
  }

  /** Like `open`, for a batch whose records section was decompressed into `plain`. */
  openInflated(bytes: Uint8Array, at: number, plain: Uint8Array): this {
    return this.openParsed(bytes, cursorHeaderAt(bytes, at), plain)
  }

  /** Like `open`, for a header that is already parsed. A compressed batch requires `plain`. */
  openParsed(bytes: Uint8Array, header: CursorHeader, plain?: Uint8Array): this {
    this.bytes = plain ?? bytes
    this.#at = plain === undefined ? header.at + batchHeaderBytes : 0
    this.#end = plain?.length ?? header.at + header.length
    this.#remainingCount = header.recordCount
    this.#baseOffset = header.baseOffset
    this.#usesMaxTimestamp = usesMaxTimestamp(header)
    this.baseTimestampMs = this.#usesMaxTimestamp ? header.maxTimestampMs : header.baseTimestampMs
    return this
  }

  /** Advances to the next record. Returns false at the end of the batch. */
  next(): boolean {
    if (this.#remainingCount === 0) {
      if (this.#at !== this.#end) throw new MalformedBytesError('bytes after the last record')
      return false
    }
    this.#remainingCount -= 1
    const intBytesMax = this.#intBytesMax
    const length = this.#varint(intBytesMax)
    const recordEnd = this.#at + length
    this.#at += 1 // The attributes byte is unused.
    let timestampDeltaMs = 0
    if (this.#usesMaxTimestamp) this.#at = afterVarint(this.bytes, this.#at)
    else timestampDeltaMs = this.#varint(varintBytesMax)
    const offsetDelta = this.#varint(intBytesMax)
    const keyBytes = this.#varint(intBytesMax)
    const keyAt = this.#at
    if (keyBytes > 0) this.#at += keyBytes
    const valueBytes = this.#varint(intBytesMax)
    const valueAt = this.#at
    const headersAt = valueBytes > 0 ? valueAt + valueBytes : valueAt
    if (recordEnd > this.#end)
      throw new MalformedBytesError('a record extends past the end of its batch')
    if (headersAt >= recordEnd)
      throw new MalformedBytesError('a field extends past the end of its record')
    if (offsetDelta < 0 || keyBytes < -1 || valueBytes < -1)
      throw new MalformedBytesError('a negative offset delta or length')
    this.offsetDelta = offsetDelta
    this.timestampDeltaMs = timestampDeltaMs
    this.keyAt = keyAt
    this.keyBytes = keyBytes
    this.valueAt = valueAt
    this.valueBytes = valueBytes
    this.headersAt = headersAt
    this.recordEnd = recordEnd
    this.#at = recordEnd
    return true
  }

  /** Like `varintAt` and `afterVarint` at the cursor, but reads the bytes of a short varint only once. */
  #varint(bytesMax: number): number {
    const { bytes } = this
    const at = this.#at
    const first = bytes[at] ?? 0
    if (first < 128) {
      this.#at = at + 1
      return (first >>> 1) ^ -(first & 1)
    }
    const second = bytes[at + 1] ?? 0
    if (second > 127) {
      this.#at = afterLongVarint(bytes, at, bytesMax)
      return longVarintAt(bytes, at)
    }
    this.#at = at + 2
    const value = (first & 127) | (second << 7)
    return (value >>> 1) ^ -(value & 1)
  }

  /** A view of the current record that outlives the cursor. It is valid until the batch's buffer is reused. */
  view(): RecordView {
    return new RecordView(this)
  }
}

/**
 * Whether every record has the batch's max timestamp. That is the meaning of LogAppendTime. It also applies to a delete
 * horizon that is 2^52 ms ahead, for which versions up to 0.4.0 wrote invalid deltas.
 */
export function usesMaxTimestamp(header: CursorHeader): boolean {
  if (header.hasLogAppendTime && header.maxTimestampMs >= 0) return true
  return header.hasDeleteHorizon && header.baseTimestampMs - header.maxTimestampMs > deltaMsMax
}

export function cursorHeaderAt(bytes: Uint8Array, at: number): CursorHeader {
  return {
    at,
    length: batchBytes(bytes, at),
    recordCount: recordCount(bytes, at),
    baseOffset: baseOffset(bytes, at),
    baseTimestampMs: baseTimestampMs(bytes, at),
    maxTimestampMs: maxTimestampMs(bytes, at),
    hasLogAppendTime: hasLogAppendTime(bytes, at),
    hasDeleteHorizon: deleteHorizonMs(bytes, at) !== undefined,
  }
}

/** Decodes a zigzag varint, with a fast path for one and two bytes. Bytes past the end of the buffer read as 0. */
export function varintAt(bytes: Uint8Array, at: number): number {
  const first = bytes[at] ?? 0
  if (first < 128) return (first >>> 1) ^ -(first & 1)
  const second = bytes[at + 1] ?? 0
  if (second > 127) return longVarintAt(bytes, at)
  const value = (first & 127) | (second << 7)
  return (value >>> 1) ^ -(value & 1)
}

function longVarintAt(bytes: Uint8Array, at: number): number {
  return decodeVarint(bytes, at, afterVarint(bytes, at))
}

/** The position after the varint at `at`. */
export function afterVarint(bytes: Uint8Array, at: number, bytesMax = varintBytesMax): number {
  return (bytes[at] ?? 0) < 128 ? at + 1 : afterLongVarint(bytes, at, bytesMax)
}

function afterLongVarint(bytes: Uint8Array, at: number, bytesMax: number): number {
  for (let last = at + 1; last < at + bytesMax; last++)
    if ((bytes[last] ?? 0) < 128) return last + 1
  throw new MalformedBytesError(`a varint of more than ${bytesMax} bytes`)
}

/** One record, whose key, value and headers are sliced out of the batch on access. */
export class RecordView {
  readonly offset: Offset
  /** Milliseconds since the Unix epoch, or -1 if the record has no timestamp. */
  readonly timestampMs: number
  readonly #bytes: Uint8Array
  readonly #keyAt: number
  readonly #keyBytes: number
  readonly #valueAt: number
  readonly #valueBytes: number
  readonly #headersAt: number
  readonly #recordEnd: number

  constructor(cursor: RecordCursor) {
    this.offset = cursor.offset as Offset // decoder: the batch header was verified
    this.timestampMs = cursor.timestampMs
    this.#bytes = cursor.bytes
    this.#keyAt = cursor.keyAt
    this.#keyBytes = cursor.keyBytes
    this.#valueAt = cursor.valueAt
    this.#valueBytes = cursor.valueBytes
    this.#headersAt = cursor.headersAt
    this.#recordEnd = cursor.recordEnd
  }

  /** Undefined for a null key. */
  key(): Uint8Array | undefined {
    if (this.#keyBytes < 0) return undefined
    return this.#bytes.subarray(this.#keyAt, this.#keyAt + this.#keyBytes)
  }

  /** Undefined for a null value. */
  value(): Uint8Array | undefined {
    if (this.#valueBytes < 0) return undefined
    return this.#bytes.subarray(this.#valueAt, this.#valueAt + this.#valueBytes)
  }

  /** Decodes up to `countMax` headers, in order. Throws `MalformedBytesError` if they are malformed. */
  headers(countMax = Infinity): readonly RecordHeader[] {
    return readHeaders(this.#bytes, this.#headersAt, this.#recordEnd, countMax)
  }

  /** The declared number of headers, which is not validated. */
  headerCount(): number {
    return varintAt(this.#bytes, this.#headersAt)
  }
}

/** Returns all records of a verified, uncompressed batch. Not for hot paths. */
export function readRecords(bytes: Uint8Array, at: number): readonly RecordView[] {
  const cursor = new RecordCursor().open(bytes, at)
  const records: RecordView[] = []
  while (cursor.next()) records.push(cursor.view())
  return records
}

/**
 * Decodes the headers between a cursor's `headersAt` and `recordEnd`. Throws `MalformedBytesError` if they are
 * malformed.
 */
export function readHeaders(
  bytes: Uint8Array,
  from: number,
  to: number,
  countMax: number,
): readonly RecordHeader[] {
  const headers: RecordHeader[] = []
  if (bytes[from] === 0 && from + 1 === to) return headers
  walkHeaders(bytes, from, to, (name, value) => {
    // Kafka accepts any bytes as a name, so one that is not UTF-8 must not make its record unreadable.
    if (headers.length < countMax) headers.push({ name: lenientTextOf(name), value })
    return headers.length < countMax
  })
  return headers
}

/**
 * Walks the headers between a cursor's `headersAt` and `recordEnd`, until `visit` returns false. Without `visit` it
 * validates produced headers: it allocates nothing, and accepts only varints that Java can read. Throws
 * `MalformedBytesError` if they are malformed.
 */
export function walkHeaders(
  bytes: Uint8Array,
  from: number,
  to: number,
  visit?: (name: Uint8Array, value: Uint8Array | undefined) => boolean,
): void {
  const intBytesMax = visit === undefined ? int32VarintBytesMax : varintBytesMax
  const count = varintAt(bytes, from)
  if (count < 0) throw new MalformedBytesError('a negative number of headers')
  let at = afterVarint(bytes, from, intBytesMax)
  for (let index = 0; index < count; index++) {
    const nameAt = afterVarint(bytes, at, intBytesMax)
    const nameEnd = nameAt + varintAt(bytes, at)
    const valueAt = afterVarint(bytes, nameEnd, intBytesMax)
    const valueBytes = varintAt(bytes, nameEnd)
    if (nameEnd < nameAt || valueBytes < -1)
      throw new MalformedBytesError('a header of negative length')
    at = valueBytes > 0 ? valueAt + valueBytes : valueAt
    if (at > to) throw new MalformedBytesError('a header extends past the end of its record')
    if (visit === undefined) continue
    const value = valueBytes < 0 ? undefined : bytes.subarray(valueAt, at)
    if (!visit(bytes.subarray(nameAt, nameEnd), value) && index + 1 < count) return
  }
  if (at !== to) throw new MalformedBytesError('bytes after the last header')
}
