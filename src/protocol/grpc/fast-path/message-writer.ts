/**
 * Writes the messages of a call directly to its HTTP/2 stream. As in grpc-js, a write to a stream that has ended never
 * completes: the status of the call reports the failure.
 */
import type { Http2Stream } from 'node:http2'
import type { Writable } from 'node:stream'
import { setInt32 } from '../../../base/big-endian.ts'
import { releaseSlice } from '../../../base/buffer-refcount.ts'
import { Http2Writer } from '../../../host/system/sockets/direct-writes.ts'
import { EncodedMessage, type ReferencedSlice, type WireMessage } from '../codec/wire-message.ts'
import { prefixBytes } from './message-reader.ts'
import { Buffer } from 'node:buffer'
import { Slab } from '../../../base/slab.ts'

/** Beyond this backlog of the stream, messages go through the call's queue, which serializes one at a time. */
const backlogBytesMax = 64 * 1024

const kib = 1024
/** Smaller frames share a buffer, which is not reused. */
const pooledBytesMin = 2 * kib
/** Slab sizes double from this one, so that one of them fits 1 MiB of records and their envelope. */
const slabBytesMin = 4.25 * kib
const freeBytesMax = 8 * kib * kib
const pooledBytesMax = freeBytesMax / 2

/**
 * Sends a message after all earlier ones, and calls `onSent` when the socket has taken it. The call's `finish` event
 * may come earlier.
 */
export type SendMessage = (message: WireMessage, onSent: () => void) => void

/** Returns a function that sends through the call's write queue, where a message may wait for a long time. */
export function writeQueued(call: Writable): SendMessage {
  return (message, onSent) => {
    if (message instanceof EncodedMessage) message.detach()
    call.write(message, onSent)
  }
}

/**
 * Returns a function that skips the call's write queue, so that small messages can share a socket write. That queue
 * releases one message at a time, and those are written directly too. grpc-js must not complete a write before it has
 * passed it to the stream.
 */
export function writeDirectly(call: Writable, stream: Http2Stream): SendMessage {
  const writer = new Http2Writer(stream)
  const enqueue = writeQueued(call)
  const writeWithGrpc = call._write.bind(call)
  call._write = (message: WireMessage, encoding, onSent) => {
    // grpc-js encounters the same closed stream or failure to copy the message, and ends the call.
    if (!stream.writable || !tryWrite(writer, message, onSent))
      writeWithGrpc(message, encoding, onSent)
  }
  return (message, onSent) => {
    const mustQueue = call.writableLength > 0 || writer.backlogBytes > backlogBytesMax
    if (mustQueue || !stream.writable || !tryWrite(writer, message, onSent))
      enqueue(message, onSent)
  }
}

/** Copies the messages, each after its prefix, into one buffer. */
export function framesOf(messages: readonly WireMessage[]): Uint8Array {
  const frames = Buffer.allocUnsafe(
    messages.reduce((sum, one) => sum + prefixBytes + one.length, 0),
  )
  let at = 0
  for (const message of messages) {
    frames[at] = 0
    setInt32(frames, at + 1, message.length)
    message.copy(frames, at + prefixBytes)
    at += prefixBytes + message.length
  }
  return frames
}

/** Returns false if the message cannot be copied. */
function tryWrite(writer: Http2Writer, message: WireMessage, onSent: () => void): boolean {
  const isEncoded = message instanceof EncodedMessage
  let frame: Uint8Array
  let references: readonly ReferencedSlice[] = []
  try {
    frame = newFrame(message.length, isEncoded ? message.referableBytes : 0)
    if (isEncoded) references = message.copy(frame, prefixBytes, true)
    else message.copy(frame, prefixBytes)
  } catch {
    return false
  }
  const parts = references.length === 0 ? [frame] : partsOf(frame, references)
  writer.write(parts, prefixBytes + message.length, () => {
    pool.release(frame)
    for (const reference of references) releaseSlice(reference.slice)
    onSent()
  })
  return true
}

/** Returns a buffer with the prefix of a message, and space for the bytes that are not sent by reference. */
function newFrame(messageBytes: number, referencedBytes: number): Uint8Array {
  const frame = pool.take(prefixBytes + messageBytes - referencedBytes)
  frame[0] = 0
  setInt32(frame, 1, messageBytes)
  return frame
}

function partsOf(frame: Uint8Array, references: readonly ReferencedSlice[]): readonly Uint8Array[] {
  // Records usually end their message.
  const only = references.length === 1 ? references[0] : undefined
  if (only?.at === frame.length) return [frame, only.slice]
  const parts: Uint8Array[] = []
  let from = 0
  for (const { at, slice } of references) {
    if (at > from) parts.push(at - from === frame.length ? frame : frame.subarray(from, at))
    parts.push(slice)
    from = at
  }
  if (from < frame.length) parts.push(frame.subarray(from))
  return parts
}

/**
 * Reusable buffers (slabs) for outgoing frames. With a new buffer for every 1 MiB frame, V8 runs a full collection
 * every 20 MB, which takes a third to a half of a producer's CPU time.
 */
export class FramePool {
  /** The free slabs, least recently used first. */
  readonly #free: ArrayBufferLike[] = []
  #freeBytes = 0
  readonly #small = new Slab()

  /** Returns an uninitialized buffer of exactly `length` bytes. */
  take(length: number): Uint8Array {
    if (length < pooledBytesMin) return this.#small.take(length)
    if (length > pooledBytesMax) return Buffer.allocUnsafe(length)
    let slabBytes = slabBytesMin
    while (slabBytes < length) slabBytes *= 2
    const index = this.#free.findLastIndex(({ byteLength }) => byteLength === slabBytes)
    return new Uint8Array(
      this.#remove(index) ?? Buffer.allocUnsafeSlow(slabBytes).buffer,
      0,
      length,
    )
  }

  /** Takes back a buffer from `take`, which nothing may reference any more. Releasing is optional. */
  release({ length, buffer }: Uint8Array): void {
    if (length < pooledBytesMin || length > pooledBytesMax) return
    this.#free.push(buffer)
    this.#freeBytes += buffer.byteLength
    while (this.#freeBytes > freeBytesMax) this.#remove(0)
  }

  #remove(index: number): ArrayBufferLike | undefined {
    const slab = index < 0 ? undefined : this.#free.splice(index, 1)[0]
    this.#freeBytes -= slab?.byteLength ?? 0
    return slab
  }
}

const pool = new FramePool()
