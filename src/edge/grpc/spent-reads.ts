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
import { isTestedGrpc } from './tested-grpc.ts'

/** Length of an HTTP/2 frame header. */
const frameHeadBytes = 9
/** Length of the gRPC message prefix: a compression flag and the message length. */
const prefixBytes = 5
/** Smaller reads are cheap to collect, and their messages should not be delayed. */
const readBytesMin = 16 * 1024

let isWatching = false

/** Applies to every client stream that grpc-js opens for this package from now on. Idempotent. */
export function returnReadsOfCallers(): void {
  if (isWatching || !isTestedGrpc) return
  isWatching = true
  subscribe('http2.client.stream.created', (message) => {
    const { stream, headers } = message as {
      readonly stream: Readable
      readonly headers: IncomingHttpHeaders
    }
    if (headers['user-agent']?.startsWith('sluice grpc-node-js/') === true) returnReads(stream)
  })
}

/** Tracks one stream. Call this before grpc-js sees the stream. */
export function returnReads(stream: Readable): void {
  const reads = new SpentReads()
  stream.on('data', (piece: Buffer) => {
    reads.receive(piece)
  })
}

class SpentReads {
  /** Fully received read buffers that contain bytes of the incomplete message. */
  readonly #held: ArrayBuffer[] = []
  /** Read buffers that are no longer needed. */
  readonly #spent: ArrayBuffer[] = []
  #read: ArrayBufferLike | undefined
  /**
   * Where the next chunk of this read must start if no other stream has data in between; -1 once another stream had.
   */
  #nextAt = -1
  #prefixCount = 0
  #length = 0
  #leftBytes = 0

  /** Tracks a chunk that grpc-js receives in this event loop turn. */
  receive(piece: Buffer): void {
    if (this.#endsMessage(piece)) this.#letGo()
    const read = piece.buffer
    const isNext =
      read === this.#read ? piece.byteOffset === this.#nextAt : piece.byteOffset <= frameHeadBytes
    const end = piece.byteOffset + piece.length
    this.#read = read
    this.#nextAt = isNext ? end + frameHeadBytes : -1
    if (!isNext || end < read.byteLength) return
    this.#read = undefined
    if (read.byteLength < readBytesMin || !(read instanceof ArrayBuffer)) return
    this.#held.push(read)
    if (this.#leftBytes === 0 && this.#prefixCount === 0) this.#letGo()
  }

  /** Tracks message boundaries. Returns true if a message ends in this chunk. */
  #endsMessage(piece: Buffer): boolean {
    let hasEnded = false
    for (let at = 0; at < piece.length;) {
      if (this.#leftBytes > 0) {
        const count = Math.min(this.#leftBytes, piece.length - at)
        this.#leftBytes -= count
        at += count
      } else {
        this.#prefixCount += 1
        if (this.#prefixCount > 1) this.#length = this.#length * 256 + (piece[at] ?? 0)
        at += 1
        if (this.#prefixCount < prefixBytes) continue
        this.#leftBytes = this.#length
        this.#prefixCount = 0
        this.#length = 0
      }
      if (this.#leftBytes === 0) hasEnded = true
    }
    return hasEnded
  }

  #letGo(): void {
    if (this.#held.length === 0) return
    if (this.#spent.length === 0)
      setImmediate(() => {
        for (const read of this.#spent) if (!read.detached) read.transfer(0)
        this.#spent.length = 0
      })
    this.#spent.push(...this.#held)
    this.#held.length = 0
  }
}
