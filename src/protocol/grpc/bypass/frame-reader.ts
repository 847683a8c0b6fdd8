/**
 * Splits what a bypassed connection receives. The DATA frames of the claimed stream go directly to its reader, and all
 * other frames to Node's session, which therefore still rejects whatever is invalid.
 *
 * Invariant: a frame skips the session only while the stream is flowing and the session has delivered all of its earlier
 * data. That keeps the data in order, and leaves backpressure to the session.
 */
import { Buffer } from 'node:buffer'
import type { ReadTarget } from '../../../host/system/sockets/direct-reads.ts'
import type { FrameWriter, TrackedStream } from './frame-writer.ts'
import {
  type FrameHeader,
  frameFlags,
  frameTypes,
  headerBytes,
  payloadBytesMax,
  readFrameHeader,
  uint31At,
  windowUpdateFrame,
} from './http2-frames.ts'

/** The reader of the claimed stream. */
export interface DataReceiver {
  readonly stream: TrackedStream
  readonly target: ReadTarget
  readonly isFlowing: () => boolean
  /** The bytes that the stream has got from the session. */
  readonly deliveredBytes: () => number
  /** Takes the rest of a frame during which the stream has stopped flowing. */
  readonly enqueue: (copy: Buffer) => void
}

export interface FrameReaderOptions {
  readonly writer: FrameWriter
  /** Passes bytes to the session, which takes ownership of them. */
  readonly forward: (copy: Uint8Array) => void
  /** The number of bytes before the first frame. */
  readonly prefaceBytes: number
  /** The largest frame that this side has allowed. */
  readonly payloadBytesMax: number
}

/** A SETTINGS or WINDOW_UPDATE frame that is being received. */
interface ControlFrame {
  readonly header: FrameHeader
  /** Includes the header. */
  readonly bytes: Uint8Array
}

export class FrameReader implements ReadTarget {
  /** Undefined while no stream is claimed. */
  #receiver: DataReceiver | undefined
  readonly #options: FrameReaderOptions
  /** Collects a header that arrives in several chunks. */
  readonly #header = new Uint8Array(headerBytes)
  #headerFilledBytes = 0
  /** The rest of the current frame's payload. It goes to `#direct`, to `#control`, or else to the session. */
  #leftBytes: number
  #direct: DataReceiver | undefined
  #control: ControlFrame | undefined
  /** How much of the claimed stream's data the session is known to have delivered. */
  #deliveredBytes = 0

  constructor(options: FrameReaderOptions) {
    this.#options = options
    this.#leftBytes = options.prefaceBytes
  }

  setReceiver(receiver: DataReceiver | undefined): void {
    this.#receiver = receiver
    this.#deliveredBytes = 0
  }

  onChunk(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      if (this.#leftBytes === 0) {
        at = this.#readHeader(chunk, at)
        continue
      }
      const count = Math.min(this.#leftBytes, chunk.length - at)
      this.#readPayload(new Uint8Array(chunk.buffer, chunk.byteOffset + at, count))
      at += count
    }
  }

  freeSpace(): Uint8Array | undefined {
    if (this.#leftBytes === 0) return undefined
    const space = this.#direct?.target.freeSpace()
    return space !== undefined && space.length > this.#leftBytes
      ? space.subarray(0, this.#leftBytes)
      : space
  }

  onFilled(count: number, space: Uint8Array): void {
    const receiver = this.#direct
    if (receiver?.isFlowing() !== true) {
      this.onChunk(space.subarray(0, count))
      return
    }
    this.#leftBytes -= count
    this.#options.writer.received(receiver.stream, count)
    receiver.target.onFilled(count, space)
  }

  /** Consumes as much of a frame's header as the chunk has, and returns the position after it. */
  #readHeader(chunk: Uint8Array, from: number): number {
    if (this.#headerFilledBytes === 0 && chunk.length - from >= headerBytes) {
      this.#beginFrame(chunk, from)
      return from + headerBytes
    }
    let at = from
    while (at < chunk.length && this.#headerFilledBytes < headerBytes)
      this.#header[this.#headerFilledBytes++] = chunk[at++] ?? 0
    if (this.#headerFilledBytes < headerBytes) return at
    this.#headerFilledBytes = 0
    this.#beginFrame(this.#header, 0)
    return at
  }

  #beginFrame(bytes: Uint8Array, at: number): void {
    const header = readFrameHeader(bytes, at)
    const { type, length, streamId } = header
    this.#leftBytes = length
    this.#direct = this.#maySkipSession(header) ? this.#receiver : undefined
    if (this.#direct !== undefined) return
    const stream = streamId === 0 ? undefined : this.#options.writer.track(streamId)
    if (stream !== undefined && type === frameTypes.data) stream.forwardedBytes += length
    const frame = new Uint8Array(headerBytes + (isControl(header) ? length : 0))
    frame.set(bytes.subarray(at, at + headerBytes))
    if (!isControl(header)) this.#options.forward(frame)
    else if (length === 0) this.#onControl({ header, bytes: frame })
    else this.#control = { header, bytes: frame }
  }

  /** A frame that has padding or ends the stream is left to the session. */
  #maySkipSession({ type, flags, length, streamId }: FrameHeader): boolean {
    const receiver = this.#receiver
    if (type !== frameTypes.data || flags !== 0 || streamId !== receiver?.stream.id) return false
    if (length === 0 || length > this.#options.payloadBytesMax) return false
    const { forwardedBytes } = receiver.stream
    if (this.#deliveredBytes < forwardedBytes) this.#deliveredBytes = receiver.deliveredBytes()
    return this.#deliveredBytes === forwardedBytes && receiver.isFlowing()
  }

  #readPayload(part: Uint8Array): void {
    const receiver = this.#direct
    const control = this.#control
    control?.bytes.set(part, control.bytes.length - this.#leftBytes)
    this.#leftBytes -= part.length
    if (receiver !== undefined) {
      this.#options.writer.received(receiver.stream, part.length)
      if (receiver.isFlowing()) receiver.target.onChunk(part)
      else receiver.enqueue(Buffer.from(part.slice().buffer))
    } else if (control === undefined) this.#options.forward(part.slice())
    else if (this.#leftBytes === 0) this.#onControl(control)
  }

  #onControl({ header, bytes }: ControlFrame): void {
    const { writer, forward } = this.#options
    this.#control = undefined
    if (header.type === frameTypes.settings) {
      writer.settingsReceived(bytes.slice(headerBytes))
      forward(bytes)
      return
    }
    const increment = uint31At(bytes, headerBytes)
    const dueBytes = writer.windowUpdated(header.streamId, increment)
    // An increment of 0 is an error, which the session reports.
    if (dueBytes > 0 || increment === 0) forward(windowUpdateFrame(header.streamId, dueBytes))
  }
}

/** Whether the writer needs a frame's payload. */
function isControl({ type, flags, length }: FrameHeader): boolean {
  if (type === frameTypes.windowUpdate) return length === 4
  const isAck = (flags & frameFlags.ack) !== 0
  return type === frameTypes.settings && !isAck && length <= payloadBytesMax.initial
}
