/**
 * A minimal protobuf reader and writer for the messages that carry records. A message is sized first and then written
 * directly into its outgoing frame, so record bytes are copied at most once. The reader returns views into the
 * received frame. The writer omits fields that have their default value.
 *
 * It supports only what those messages need: integers from 0 to 2^53 − 1, strings, bytes, nested messages, and field
 * numbers up to 15, whose tags fit in one byte.
 */
import { Buffer } from 'node:buffer' // The global is a getter, which would run for every message.
import { assert } from '../../../base/assert.ts'
import { releaseSlice } from '../../../base/buffer-refcount.ts'
import { MalformedBytesError } from '../../../base/bytes.ts'
import { type TopicId } from '../../../base/id.ts'
import { readTopicId } from './branded-values.ts'

/**
 * The only members that grpc-js 1.14 uses on a serialized message: `length` on the client, `byteLength` on the server,
 * and `copy`. A Buffer satisfies this interface.
 */
export interface WireMessage {
  readonly length: number
  readonly byteLength: number
  /** Writes the message into `out` at position `at`. The record bytes must not change before this call. */
  readonly copy: (out: Buffer, at: number) => void
}

/** Casts a message for the grpc-js typings, which require a Buffer although a `WireMessage` is enough. */
export function asBuffer(message: WireMessage): Buffer {
  return message as Buffer
}

/** From this size, sending stored records as a separate buffer costs less than copying them into the frame. */
const referencedBytesMin = 64 * 1024

/** Stored records that are sent from their own buffer, after the first `at` bytes of the frame. */
export interface ReferencedSlice {
  readonly at: number
  readonly slice: Uint8Array
}

/** A message of known size that is serialized only when `copy` or `writeTo` is called. */
export class SizedMessage implements WireMessage {
  readonly length: number
  readonly byteLength: number
  /** The part of `length` that a writer with a list of references does not copy. */
  readonly referencedBytes: number
  readonly #write: (writer: ProtobufWriter) => void

  constructor(length: number, write: (writer: ProtobufWriter) => void, referencedBytes = 0) {
    this.length = length
    this.byteLength = length
    this.referencedBytes = referencedBytes
    this.#write = write
  }

  copy(out: Buffer, at: number): void {
    this.writeTo(new ProtobufWriter(out, at))
  }

  writeTo(writer: ProtobufWriter): void {
    const end = writer.length + this.length
    this.#write(writer)
    assert(writer.length === end, 'the encoded message differs from its computed size')
  }
}

/** How many bytes of these slices `ProtobufWriter.storedRecords` may send by reference. */
export function referencedBytesOf(slices: readonly Uint8Array[]): number {
  let bytes = 0
  for (const { length } of slices) if (length >= referencedBytesMin) bytes += length
  return bytes
}

/** Serializes a message now, given an upper bound of its size. */
export function writtenMessage(
  bytesMax: number,
  write: (writer: ProtobufWriter) => void,
): WireMessage {
  const out = Buffer.allocUnsafe(bytesMax)
  const writer = new ProtobufWriter(out, 0)
  write(writer)
  const { length } = writer
  assert(length <= bytesMax, 'the encoded message exceeds its upper bound')
  const copy = (to: Buffer, at: number): void => {
    for (let index = 0; index < length; index++) to[at + index] = out[index] ?? 0
  }
  return { length, byteLength: length, copy }
}

function varintSize(value: number): number {
  if (value < 128) return 1
  if (value < 16_384) return 2
  if (value < 2_097_152) return 3
  if (value < 268_435_456) return 4
  let size = 4
  let rest = Math.floor(value / 268_435_456)
  while (rest > 0) {
    size += 1
    rest = Math.floor(rest / 128)
  }
  return size
}

/** Encoded size of an integer field. Zero is omitted. */
export function intSize(value: number): number {
  return value === 0 ? 0 : 1 + varintSize(value)
}

/** Encoded size of an optional integer field. An absent value is omitted. */
export function optionalIntSize(value: number | undefined): number {
  return value === undefined ? 0 : 1 + varintSize(value)
}

/** Encoded size of a bytes or ASCII field of this length. An empty value is omitted. */
export function bytesSize(length: number): number {
  return length === 0 ? 0 : 1 + varintSize(length) + length
}

export function sizeOfSlices(slices: readonly Uint8Array[]): number {
  let size = 0
  for (const slice of slices) size += slice.length
  return size
}

/** Encoded size of a message field of this length. An empty message is still written. */
export function messageSize(length: number): number {
  return 1 + varintSize(length) + length
}

/** Writes fields into a buffer that the caller has sized. */
export class ProtobufWriter {
  readonly #out: Buffer
  readonly #references: ReferencedSlice[] | undefined
  #at: number
  #referencedBytes = 0

  /** With `references`, large stored records are listed there instead of being copied. */
  constructor(out: Buffer, at: number, references?: ReferencedSlice[]) {
    this.#out = out
    this.#at = at
    this.#references = references
  }

  /** The bytes before the next field, including the referenced ones. */
  get length(): number {
    return this.#at + this.#referencedBytes
  }

  /** Writes an integer field, unless it is 0. */
  int(field: number, value: number): void {
    if (value === 0) return
    this.#out[this.#at++] = field << 3
    this.#varint(value)
  }

  /** Writes an optional integer field, unless it is absent. */
  optionalInt(field: number, value: number | undefined): void {
    if (value === undefined) return
    this.#out[this.#at++] = field << 3
    this.#varint(value)
  }

  /** Writes an ASCII string field, unless it is empty. */
  ascii(field: number, text: string): void {
    if (text.length === 0) return
    this.fieldHeader(field, text.length)
    // For an ID, this loop is faster than the native call behind `Buffer.write`.
    const out = this.#out
    const at = this.#at
    for (let index = 0; index < text.length; index++) out[at + index] = text.charCodeAt(index)
    this.#at = at + text.length
  }

  /** Writes the tag and length of a length-delimited field. The caller writes the content next. */
  fieldHeader(field: number, length: number): void {
    this.#out[this.#at++] = (field << 3) | 2
    this.#varint(length)
  }

  /** Begins a nested message of less than 128 bytes, whose length `endShort` fills in. */
  beginShort(field: number): number {
    this.fieldHeader(field, 0)
    return this.#at
  }

  endShort(from: number): void {
    assert(this.#at - from < 128, 'a short message needs a second byte for its length')
    this.#out[from - 1] = this.#at - from
  }

  /** Writes a bytes field, unless it is empty. */
  bytes(field: number, bytes: Uint8Array): void {
    if (bytes.length === 0) return
    this.fieldHeader(field, bytes.length)
    this.#raw(bytes)
  }

  /**
   * Writes one bytes field from slices of a log, whose total size is `length`, unless it is empty. Releases the slices
   * that it copies. The owner of the references releases the others once they are sent.
   */
  storedRecords(field: number, length: number, slices: readonly Uint8Array[]): void {
    if (length === 0) return
    this.fieldHeader(field, length)
    for (const slice of slices)
      if (this.#references !== undefined && slice.length >= referencedBytesMin) {
        this.#references.push({ at: this.#at, slice })
        this.#referencedBytes += slice.length
      } else {
        this.#raw(slice)
        releaseSlice(slice)
      }
  }

  /** Writes a nested message, including its tag and length. */
  message(field: number, message: WireMessage): void {
    this.fieldHeader(field, message.length)
    if (message instanceof SizedMessage) message.writeTo(this)
    else {
      message.copy(this.#out, this.#at)
      this.#at += message.length
    }
  }

  #raw(bytes: Uint8Array): void {
    this.#out.set(bytes, this.#at)
    this.#at += bytes.length
  }

  #varint(value: number): void {
    if (value < 0) assert(false, 'cannot encode a negative number')
    const out = this.#out
    let at = this.#at
    let rest = value
    for (; rest > 0x7fffffff; rest = Math.floor(rest / 128)) out[at++] = (rest % 128) | 128
    for (; rest > 127; rest >>>= 7) out[at++] = (rest & 127) | 128
    out[at] = rest
    this.#at = at + 1
  }
}

/** The topic IDs that were read last, in a slot that their first characters choose. */
const recentTopicIds = Array.from<TopicId | undefined>({ length: 256 })

/**
 * Reads the fields of an untrusted message. It never reads past the end, and throws `MalformedBytesError` for invalid
 * input.
 */
export class ProtobufReader {
  readonly #bytes: Buffer
  readonly #end: number
  #at: number

  constructor(bytes: Buffer, at = 0, end = bytes.length) {
    this.#bytes = bytes
    this.#at = at
    this.#end = end
  }

  /** Reads the next tag (field number × 8 + wire type). Returns 0 at the end of the message. */
  tag(): number {
    if (this.#at >= this.#end) return 0
    const first = this.#bytes[this.#at] ?? 0
    if (first > 127) return this.int()
    this.#at += 1
    return first
  }

  /** Reads an integer from 0 to 2^53 − 1. */
  int(): number {
    const bytes = this.#bytes
    const end = Math.min(this.#end, this.#at + 10)
    let value = 0
    for (let at = this.#at, scale = 1; at < end; at++, scale *= 128) {
      const byte = bytes[at] ?? 0
      value += (byte & 127) * scale
      if (byte > 127) continue
      if (value > Number.MAX_SAFE_INTEGER)
        throw new MalformedBytesError('a number below 0 or beyond 2^53')
      this.#at = at + 1
      return value
    }
    throw new MalformedBytesError('a number that does not end')
  }

  /** Reads a bytes field as a view, without copying it. */
  bytes(): Buffer {
    const from = this.#consumeDelimited()
    return this.#bytes.subarray(from, this.#at)
  }

  /** Reads a bytes field as a list of one view, or as an empty list if the field is empty. */
  slices(): readonly Uint8Array[] {
    const bytes = this.bytes()
    return bytes.length === 0 ? [] : [bytes]
  }

  /** Reads a topic ID. One that was read recently is not decoded, validated and hashed again. */
  topicId(): TopicId {
    const from = this.#consumeDelimited()
    const bytes = this.#bytes
    const slot = ((bytes[from] ?? 0) * 31 + (bytes[from + 1] ?? 0)) % recentTopicIds.length
    const recent = recentTopicIds[slot]
    if (recent?.length === this.#at - from) {
      let index = 0
      while (index < recent.length && recent.charCodeAt(index) === bytes[from + index]) index += 1
      if (index === recent.length) return recent
    }
    const id = readTopicId(bytes.toString('latin1', from, this.#at))
    recentTopicIds[slot] = id
    return id
  }

  /** Reads a UTF-8 string. Invalid sequences become replacement characters. */
  text(): string {
    const from = this.#consumeDelimited()
    return this.#bytes.toString('utf8', from, this.#at)
  }

  /** Returns a reader for a nested message. */
  message(): ProtobufReader {
    const from = this.#consumeDelimited()
    return new ProtobufReader(this.#bytes, from, this.#at)
  }

  /** Skips the field of an unknown tag. */
  skip(tag: number): void {
    const type = tag & 7
    if (tag < 8) throw new MalformedBytesError('a field without number')
    if (type === 0) this.#skipVarint()
    else if (type === 2) this.#consumeDelimited()
    else if (type === 5 || type === 1) this.#advance(type === 5 ? 4 : 8)
    else throw new MalformedBytesError(`a field of wire type ${type}`)
  }

  /** Skips a varint of any value. */
  #skipVarint(): void {
    for (let count = 0; count < 10; count++) {
      if (this.#at >= this.#end) break
      if ((this.#bytes[this.#at++] ?? 0) < 128) return
    }
    throw new MalformedBytesError('a number that does not end')
  }

  #consumeDelimited(): number {
    const length = this.int()
    const from = this.#at
    this.#advance(length)
    return from
  }

  #advance(length: number): void {
    if (length > this.#end - this.#at) {
      throw new MalformedBytesError(`${length} bytes wanted, ${this.#end - this.#at} left`)
    }
    this.#at += length
  }
}
