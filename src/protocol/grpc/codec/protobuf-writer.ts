/**
 * A minimal protobuf writer for envelopes and for the messages that carry records. It encodes a message in one pass: the
 * length of a nested message is filled in when it ends. Fields that have their default value are omitted.
 *
 * It supports only what those messages need: non-negative integers, strings, bytes, nested messages, and field numbers
 * up to 15, whose tags fit in one byte.
 */
import { assert } from '../../../base/assert.ts'
import { type Attachment, EncodedMessage } from './wire-message.ts'

/** From this size, sending stored records as a separate buffer costs less than copying them into the frame. */
const referableBytesMin = 16 * 1024
const slabBytes = 16 * 1024
/** A tag, the longest varint, and the additional length bytes of the messages that enclose the field. */
const fieldBytesMax = 32
const lengthDelimited = 2
const noAttachments: readonly Attachment[] = []

/** Writes the fields of a message of type `T`. */
export type WriteFields<T> = (writer: ProtobufWriter, value: T) => void

/** Encodes consecutive messages into a shared slab, one at a time. A message keeps its whole slab alive until it is detached. */
export class ProtobufWriter {
  #slab = new Uint8Array(0)
  /** The range of the slab that the current message occupies. */
  #from = 0
  #at = 0
  #attachments: Attachment[] | undefined
  #attachedBytes = 0
  #referableBytes = 0

  /** Starts a message, and discards an unfinished one. */
  start(): this {
    this.#at = this.#from
    this.#attachments = undefined
    this.#attachedBytes = 0
    this.#referableBytes = 0
    return this
  }

  finish(): EncodedMessage {
    const message = new EncodedMessage({
      slab: this.#slab,
      from: this.#from,
      to: this.#at,
      attachments: this.#attachments ?? noAttachments,
      attachedBytes: this.#attachedBytes,
      referableBytes: this.#referableBytes,
    })
    this.#from = this.#at
    this.#attachments = undefined
    return message
  }

  /** Writes an integer field, unless it is 0. */
  int(field: number, value: number): void {
    if (value !== 0) this.#put(field << 3, value)
  }

  /** Writes an optional integer field, unless it is absent. */
  optionalInt(field: number, value: number | undefined): void {
    if (value !== undefined) this.#put(field << 3, value)
  }

  /** Writes an ASCII string field, unless it is empty. */
  ascii(field: number, text: string): void {
    if (text.length === 0) return
    this.#put((field << 3) | lengthDelimited, text.length, text.length)
    // For an ID, this loop is faster than the native call behind `Buffer.write`.
    const slab = this.#slab
    const at = this.#at
    for (let index = 0; index < text.length; index++) slab[at + index] = text.charCodeAt(index)
    this.#at = at + text.length
  }

  /** Writes a bytes field, even an empty one. The bytes must not change until the message is copied. */
  bytes(field: number, bytes: Uint8Array): void {
    this.#put((field << 3) | lengthDelimited, bytes.length)
    this.#attach(bytes, false)
  }

  /** Writes one bytes field from slices of a log, unless they are empty. Takes over the release of the slices. */
  storedRecords(field: number, slices: readonly Uint8Array[]): void {
    let length = 0
    for (const slice of slices) length += slice.length
    if (length === 0) return
    this.#put((field << 3) | lengthDelimited, length)
    for (const slice of slices) this.#attach(slice, true)
  }

  /** Writes fields that are already encoded. They must not change until the message is copied. */
  encoded(fields: Uint8Array): void {
    this.#attach(fields, false)
  }

  /** Writes a nested message, even an empty one. */
  message<T>(field: number, write: WriteFields<T>, value: T): void {
    const tag = (field << 3) | lengthDelimited
    this.#put(tag, 0)
    const contentAt = this.#at - this.#from
    const attachedBefore = this.#attachedBytes
    const attachmentCount = this.#attachments?.length ?? 0
    write(this, value)
    const content = this.#from + contentAt
    const end = this.#at
    const length = end - content + this.#attachedBytes - attachedBefore
    if (length < 128) {
      this.#slab[content - 1] = length
      return
    }
    // The length needs more than the one byte that was left for it.
    const moreBytes = Math.floor((31 - Math.clz32(length)) / 7)
    this.#slab.copyWithin(content + moreBytes, content, end)
    this.#at = content - 2
    this.#put(tag, length)
    this.#at = end + moreBytes
    const attachments = this.#attachments ?? noAttachments
    for (let index = attachmentCount; index < attachments.length; index++) {
      const attachment = attachments[index]
      if (attachment !== undefined) attachment.at += moreBytes
    }
  }

  /** Writes a tag and a varint, and makes sure that `contentBytes` fit after them. */
  #put(tag: number, value: number, contentBytes = 0): void {
    if (!(value >= 0 && value < 2 ** 64)) assert(false, `cannot encode the number ${value}`)
    if (this.#at + fieldBytesMax + contentBytes > this.#slab.length) this.#grow(contentBytes)
    const slab = this.#slab
    let at = this.#at
    slab[at++] = tag
    let rest = value
    for (; rest > 0x7fffffff; rest = Math.floor(rest / 128)) slab[at++] = (rest % 128) | 128
    for (; rest > 127; rest >>>= 7) slab[at++] = (rest & 127) | 128
    slab[at] = rest
    this.#at = at + 1
  }

  #attach(bytes: Uint8Array, isStored: boolean): void {
    const isReferable = isStored && bytes.length >= referableBytesMin
    const attachment = { at: this.#at - this.#from, bytes, isReferable, isStored }
    if (this.#attachments === undefined) this.#attachments = [attachment]
    else this.#attachments.push(attachment)
    this.#attachedBytes += bytes.length
    if (isReferable) this.#referableBytes += bytes.length
  }

  /** Moves the current message to a new slab. */
  #grow(contentBytes: number): void {
    const written = this.#slab.subarray(this.#from, this.#at)
    this.#slab = new Uint8Array(slabBytes + 2 * (written.length + contentBytes))
    this.#slab.set(written)
    this.#from = 0
    this.#at = written.length
  }
}

const shared = new ProtobufWriter()

/** Returns the process's writer at the start of a new message. Call `finish` before the next message starts. */
export function startMessage(): ProtobufWriter {
  return shared.start()
}

export function encodeMessage<T>(write: WriteFields<T>, value: T): EncodedMessage {
  const writer = startMessage()
  write(writer, value)
  return writer.finish()
}
