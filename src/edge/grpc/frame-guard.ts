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
import type { Clock } from '../../engine/ports/clock.ts'
import type { ConnectionShare } from '../listener/holdings.ts'
import { boundReadAhead } from './window.ts'

const prefixBytes = 5

export interface FrameGuardOptions {
  readonly share: ConnectionShare
  /** Adds to the count of unread bytes, or subtracts if negative. Returns false if the limit is exceeded. */
  readonly countUnread: (bytes: number) => boolean
  readonly frameBytesMax: number
  /** A frame longer than this resets the stream. It is lower than `frameBytesMax` for an unauthenticated client. */
  readonly callerBytesMax: number
  readonly clock: Clock
}

/** Guards one stream until it closes. Call this before grpc-js sees the stream. */
export function guardFrames(stream: ServerHttp2Stream, options: FrameGuardOptions): void {
  const guard = new FrameGuard(stream, options)
  stream.on('data', (chunk: Buffer) => {
    guard.receive(chunk)
  })
  stream.once('close', () => {
    guard.close()
  })
}

class FrameGuard {
  readonly #stream: ServerHttp2Stream
  readonly #share: ConnectionShare
  readonly #countUnread: (bytes: number) => boolean
  readonly #frameBytesMax: number
  readonly #callerBytesMax: number
  readonly #clock: Clock
  readonly #pause: () => unknown
  readonly #resume: () => unknown
  #prefixCount = 0
  #length = 0
  #leftBytes = 0
  #takenBytes = 0
  #unreadBytes = 0
  #movedAtMs = 0
  #isWanted = true
  #stopWaiting: (() => void) | undefined
  #stopArriving: (() => void) | undefined

  constructor(stream: ServerHttp2Stream, options: FrameGuardOptions) {
    this.#stream = stream
    this.#share = options.share
    this.#countUnread = options.countUnread
    this.#frameBytesMax = options.frameBytesMax
    this.#callerBytesMax = options.callerBytesMax
    this.#clock = options.clock
    this.#pause = stream.pause.bind(stream)
    this.#resume = stream.resume.bind(stream)
    boundReadAhead(stream) // Otherwise Node accepts 64 KiB more than the window.
    const push = stream.push.bind(stream)
    stream.push = (chunk: unknown, encoding?: BufferEncoding) => {
      const isWanted = push(chunk, encoding)
      this.#lookAtUnread()
      return isWanted
    }
    stream.pause = () => {
      this.#isWanted = false
      this.#pause()
      return stream
    }
    stream.resume = () => {
      this.#isWanted = true
      this.#movedAtMs = this.#clock.nowMs()
      if (this.#stopWaiting === undefined) this.#resume()
      return stream
    }
  }

  /** Tracks the frame boundaries in a chunk, which is also delivered to grpc-js. */
  receive(chunk: Buffer): void {
    this.#lookAtUnread()
    for (let at = 0; at < chunk.length;) {
      if (this.#leftBytes > 0) {
        const count = Math.min(this.#leftBytes, chunk.length - at)
        this.#leftBytes -= count
        at += count
        if (this.#leftBytes === 0) this.#finish()
      } else {
        this.#readPrefix(chunk[at] ?? 0)
        at += 1
      }
    }
    if (this.#leftBytes === 0) return
    this.#movedAtMs = this.#clock.nowMs()
    if (this.#takenBytes === 0 && !this.#stream.closed && !this.#take()) this.#hold()
  }

  /** Releases the reservation and the unread count of a closed stream. */
  close(): void {
    this.#stopWaiting?.()
    this.#finish()
    this.#countUnread(-this.#unreadBytes)
    this.#unreadBytes = 0
  }

  #lookAtUnread(): void {
    const moreBytes = this.#stream.readableLength - this.#unreadBytes
    if (moreBytes === 0) return
    this.#unreadBytes += moreBytes
    if (!this.#countUnread(moreBytes)) this.#end()
  }

  /** The client sees RESOURCE_EXHAUSTED. */
  #end(): void {
    this.#stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM)
  }

  #readPrefix(byte: number): void {
    this.#prefixCount += 1
    if (this.#prefixCount > 1) this.#length = this.#length * 256 + byte
    if (this.#prefixCount < prefixBytes) return
    // grpc-js rejects an oversized frame as soon as it reads this prefix.
    this.#leftBytes = this.#length <= this.#frameBytesMax ? this.#length : 0
    if (this.#leftBytes > this.#callerBytesMax) this.#end()
    this.#prefixCount = 0
    this.#length = 0
  }

  #take(): boolean {
    if (!this.#share.take(this.#leftBytes)) return false
    this.#takenBytes = this.#leftBytes
    this.#stopArriving = this.#share.arrive({
      movedAtMs: () => (this.#isWanted ? this.#movedAtMs : Infinity),
      end: () => {
        this.#end()
      },
    })
    return true
  }

  #hold(): void {
    this.#pause()
    this.#stopWaiting = this.#share.wait(() => {
      // A closed stream reserves nothing, but its buffered data must be read or it never emits `close`.
      if (!this.#stream.closed && !this.#take()) return false
      this.#stopWaiting = undefined
      this.#movedAtMs = this.#clock.nowMs() // Time spent waiting for memory does not count as a stall.
      if (this.#isWanted) this.#resume()
      return true
    })
  }

  #finish(): void {
    this.#stopArriving?.()
    if (this.#takenBytes > 0) this.#share.add(-this.#takenBytes)
    this.#takenBytes = 0
  }
}
