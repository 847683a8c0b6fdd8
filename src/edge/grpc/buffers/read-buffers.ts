/**
 * Frees socket read buffers as soon as grpc-js has copied the messages out of them. Node allocates a Buffer of up to 64
 * KiB per read and leaves it to the garbage collector. V8 counts those bytes and ran a full collection every 25 MB,
 * which took a third of a consumer's CPU time.
 *
 * One read can contain HTTP/2 frames of several streams, and Node delivers it in chunks. A read buffer is freed only
 * when all of these hold:
 * - This stream's chunks cover it from start to end, with gaps of only one frame header. No other stream then has a
 *   byte in it.
 * - Every message with bytes in it is complete. Until then grpc-js keeps the chunks.
 * - The event loop turn in which Node's parser used it is over.
 *
 * Any other buffer is left to the garbage collector.
 */
import { subscribe } from 'node:diagnostics_channel'
import type { IncomingHttpHeaders } from 'node:http2'
import type { Readable } from 'node:stream'
import { isTestedGrpc } from './grpc-version.ts'

/** Length of an HTTP/2 frame header. */
const frameHeaderBytes = 9
/** Length of the gRPC message prefix: a compression flag and the message length. */
const prefixBytes = 5
/** Smaller reads are cheap to collect, and their messages should not be delayed. */
const readBytesMin = 16 * 1024

let isWatching = false

/** Applies to every client stream that grpc-js opens for this package from now on. Idempotent. */
export function freeClientReadBuffers(): void {
  if (isWatching || !isTestedGrpc) return
  isWatching = true
  subscribe('http2.client.stream.created', (message) => {
    const { stream, headers } = message as {
      readonly stream: Readable
      readonly headers: IncomingHttpHeaders
    }
    if (headers['user-agent']?.startsWith('sluice grpc-node-js/') === true) freeReadBuffers(stream)
  })
}

/** Tracks one stream. Call this before grpc-js sees the stream. */
export function freeReadBuffers(stream: Readable): void {
  const reads = new ReadBufferTracker()
  stream.on('data', (chunk: Buffer) => {
    reads.receive(chunk)
  })
}

class ReadBufferTracker {
  /** Fully received read buffers that contain bytes of the incomplete message. */
  readonly #held: ArrayBuffer[] = []
  /** Read buffers that are no longer needed. */
  readonly #freeable: ArrayBuffer[] = []
  #read: ArrayBufferLike | undefined
  /**
   * Where the next chunk of this read must start if no other stream has data in between; -1 once another stream had.
   */
  #nextAt = -1
  #prefixCount = 0
  #length = 0
  #remainingBytes = 0

  /** Tracks a chunk that grpc-js receives in this event loop turn. */
  receive(chunk: Buffer): void {
    if (this.#endsMessage(chunk)) this.#scheduleFree()
    const read = chunk.buffer
    const isNext =
      read === this.#read ? chunk.byteOffset === this.#nextAt : chunk.byteOffset <= frameHeaderBytes
    const end = chunk.byteOffset + chunk.length
    this.#read = read
    this.#nextAt = isNext ? end + frameHeaderBytes : -1
    if (!isNext || end < read.byteLength) return
    this.#read = undefined
    if (read.byteLength < readBytesMin || !(read instanceof ArrayBuffer)) return
    this.#held.push(read)
    if (this.#remainingBytes === 0 && this.#prefixCount === 0) this.#scheduleFree()
  }

  /** Tracks message boundaries. Returns true if a message ends in this chunk. */
  #endsMessage(chunk: Buffer): boolean {
    let hasEnded = false
    for (let at = 0; at < chunk.length;) {
      if (this.#remainingBytes > 0) {
        const count = Math.min(this.#remainingBytes, chunk.length - at)
        this.#remainingBytes -= count
        at += count
      } else {
        this.#prefixCount += 1
        if (this.#prefixCount > 1) this.#length = this.#length * 256 + (chunk[at] ?? 0)
        at += 1
        if (this.#prefixCount < prefixBytes) continue
        this.#remainingBytes = this.#length
        this.#prefixCount = 0
        this.#length = 0
      }
      if (this.#remainingBytes === 0) hasEnded = true
    }
    return hasEnded
  }

  #scheduleFree(): void {
    if (this.#held.length === 0) return
    if (this.#freeable.length === 0)
      setImmediate(() => {
        for (const read of this.#freeable) if (!read.detached) read.transfer(0)
        this.#freeable.length = 0
      })
    this.#freeable.push(...this.#held)
    this.#held.length = 0
  }
}
