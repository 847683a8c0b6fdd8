/**
 * Reserves memory for gRPC frames that arrive in several chunks. On its own, grpc-js buffers a frame of up to the
 * listener's size limit on every stream that a peer opens. The guard runs before grpc-js, reads the length prefix of
 * each frame, and pauses the stream until that much memory is available. Bytes that arrive anyway are counted, and too
 * many of them reset the stream (`flow-control.ts`).
 *
 * grpc-js also pauses and resumes the stream, so the guard wraps both methods. The stream flows only while grpc-js
 * wants data and memory is available.
 */
import { constants, type ServerHttp2Stream } from 'node:http2'
import type { Clock } from '../../../ports/clock.ts'
import type { ConnectionMemory } from '../../listener/memory-pool.ts'
import { skipReadQueue } from '../../../host/system/sockets/skip-read-queue.ts'
import { limitReadAhead } from '../http2-internals.ts'
import { prefixBytes } from '../fast-path/message-reader.ts'
import { type UploadMeter } from './upload-meter.ts'

export interface FrameGuardOptions {
  readonly memory: ConnectionMemory
  /** Adds to the count of unread bytes, or subtracts if negative. Returns false if the limit is exceeded. */
  readonly countUnread: (bytes: number) => boolean
  readonly frameBytesMax: number
  /** A frame longer than this resets the stream. It is lower than `frameBytesMax` for an unauthenticated client. */
  readonly callerBytesMax: number
  readonly clock: Clock
  readonly meter?: UploadMeter
}

/** Guards one stream until it closes. Call this before grpc-js sees the stream. */
export function guardFrames(stream: ServerHttp2Stream, options: FrameGuardOptions): void {
  const guard = new FrameGuard(stream, options)
  stream.on('data', (chunk: Uint8Array) => {
    guard.receive(chunk)
  })
  stream.once('close', () => {
    guard.close()
  })
}

class FrameGuard {
  readonly #stream: ServerHttp2Stream
  readonly #memory: ConnectionMemory
  readonly #countUnread: (bytes: number) => boolean
  readonly #frameBytesMax: number
  readonly #callerBytesMax: number
  readonly #clock: Clock
  readonly #meter: UploadMeter | undefined
  readonly #pause: () => unknown
  readonly #resume: () => unknown
  #prefixCount = 0
  #length = 0
  #remainingBytes = 0
  #reservedBytes = 0
  #unreadBytes = 0
  #progressAtMs = 0
  #isReadRequested = true
  #stopWaiting: (() => void) | undefined
  #untrackFrame: (() => void) | undefined

  constructor(stream: ServerHttp2Stream, options: FrameGuardOptions) {
    this.#stream = stream
    this.#memory = options.memory
    this.#countUnread = options.countUnread
    this.#frameBytesMax = options.frameBytesMax
    this.#callerBytesMax = options.callerBytesMax
    this.#clock = options.clock
    this.#meter = options.meter
    this.#pause = stream.pause.bind(stream)
    this.#resume = stream.resume.bind(stream)
    limitReadAhead(stream) // Otherwise Node accepts 64 KiB more than the window.
    skipReadQueue(stream, this.#updateUnread.bind(this))
    stream.pause = () => {
      this.#isReadRequested = false
      this.#pause()
      return stream
    }
    stream.resume = () => {
      if (!this.#isReadRequested) this.#meter?.restart()
      this.#isReadRequested = true
      this.#progressAtMs = this.#clock.nowMs()
      if (this.#stopWaiting === undefined) this.#resume()
      return stream
    }
  }

  /** Tracks the frame boundaries in a chunk, which is also delivered to its call. The bytes are valid only now. */
  receive(chunk: Uint8Array): void {
    this.#updateUnread()
    if (this.#remainingBytes > 0 && this.#remainingBytes <= chunk.length)
      this.#meter?.onChunk(0, this.#clock.nowMs())
    for (let at = 0; at < chunk.length;) {
      if (this.#remainingBytes > 0) {
        const count = Math.min(this.#remainingBytes, chunk.length - at)
        this.#remainingBytes -= count
        at += count
        if (this.#remainingBytes === 0) this.#releaseFrame()
      } else at = this.#readPrefix(chunk, at)
    }
    if (this.#remainingBytes === 0) return
    this.#progressAtMs = this.#clock.nowMs()
    this.#meter?.onChunk(this.#remainingBytes, this.#progressAtMs)
    if (this.#reservedBytes === 0 && !this.#stream.closed && !this.#tryReserve())
      this.#waitForMemory()
  }

  /** Releases the reservation and the unread count of a closed stream. */
  close(): void {
    this.#stopWaiting?.()
    this.#releaseFrame()
    this.#countUnread(-this.#unreadBytes)
    this.#unreadBytes = 0
  }

  #updateUnread(): void {
    const moreBytes = this.#stream.readableLength - this.#unreadBytes
    if (moreBytes === 0) return
    this.#unreadBytes += moreBytes
    if (!this.#countUnread(moreBytes)) this.#reset()
  }

  /** The client sees RESOURCE_EXHAUSTED. */
  #reset(): void {
    this.#stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM)
  }

  /** Consumes as much of a frame's prefix as the chunk has, and returns the position after it. */
  #readPrefix(chunk: Uint8Array, from: number): number {
    let at = from
    for (; at < chunk.length && this.#prefixCount < prefixBytes; at++, this.#prefixCount++)
      if (this.#prefixCount > 0) this.#length = this.#length * 256 + (chunk[at] ?? 0)
    if (this.#prefixCount < prefixBytes) return at
    // grpc-js rejects an oversized frame as soon as it reads this prefix.
    this.#remainingBytes = this.#length <= this.#frameBytesMax ? this.#length : 0
    if (this.#remainingBytes > this.#callerBytesMax) this.#reset()
    this.#prefixCount = 0
    this.#length = 0
    return at
  }

  #tryReserve(): boolean {
    if (!this.#memory.tryReserve(this.#remainingBytes)) return false
    this.#reservedBytes = this.#remainingBytes
    this.#untrackFrame = this.#memory.trackFrame({
      progressAtMs: () => (this.#isReadRequested ? this.#progressAtMs : Infinity),
      end: () => {
        this.#reset()
      },
    })
    return true
  }

  #waitForMemory(): void {
    this.#pause()
    this.#stopWaiting = this.#memory.wait(() => {
      // A closed stream reserves nothing, but its buffered data must be read or it never emits `close`.
      if (!this.#stream.closed && !this.#tryReserve()) return false
      this.#stopWaiting = undefined
      this.#progressAtMs = this.#clock.nowMs() // Time spent waiting for memory does not count as a stall.
      this.#meter?.restart()
      if (this.#isReadRequested) this.#resume()
      return true
    })
  }

  #releaseFrame(): void {
    this.#untrackFrame?.()
    if (this.#reservedBytes > 0) this.#memory.add(-this.#reservedBytes)
    this.#reservedBytes = 0
  }
}
