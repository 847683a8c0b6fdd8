/**
 * Everything that a bypassed connection sends: the frames of Node's session, the DATA frames of the claimed stream, and
 * the WINDOW_UPDATE frames for the data that the session never saw.
 *
 * Invariants:
 * - Only whole frames reach the socket, so the two sources never interleave within one.
 * - The claimed stream's data follows its headers, never follows its end, and stays within the peer's windows.
 * - The session's send windows are too large by the bytes that it did not send. The peer's updates repay those first.
 */
import type { Socket } from 'node:net'
import { RecentMap } from '../../../base/recent-map.ts'
import { socketWriter, type TryWrite } from '../../../host/system/sockets/direct-writes.ts'
import { defaultWindowBytes } from '../server/flow-control.ts'
import {
  type FrameHeader,
  frameFlags,
  frameTypes,
  headerBytes,
  payloadBytesMax,
  readFrameHeader,
  settingIds,
  settingOf,
  windowUpdateFrame,
  writeFrameHeader,
} from './http2-frames.ts'

/** The flow control of the connection or of one stream, in both directions. */
class Windows {
  /** The peer's updates, less the bytes sent. The initial window is not included, because a setting can change it. */
  creditBytes = 0
  /** The bytes that were sent past the session, and that the peer has not returned to the window. */
  debtBytes = 0
  /** The bytes that were received past the session, and that this side has not returned to the peer's window. */
  unreportedBytes = 0
}

/** A stream that is claimed, or that still can be. */
export class TrackedStream {
  readonly id: number
  readonly windows = new Windows()
  /** The state of this side's half of the stream. */
  phase: 'idle' | 'open' | 'ended' = 'idle'
  /** The bytes of the DATA frames that were passed to the session. */
  forwardedBytes = 0

  constructor(id: number) {
    this.id = id
  }
}

interface QueuedMessage {
  readonly parts: Uint8Array[]
  bytes: number
  readonly onWritten: () => void
}

/** The part of the connection's window that is left to the session's other streams: probes and SASL. */
const sessionReserveBytes = 16 * 1024

export class FrameWriter {
  readonly #socket: Socket
  readonly #tryWrite: TryWrite
  readonly #receiveWindowBytes: number
  readonly #connection = new Windows()
  readonly #header = new Uint8Array(headerBytes)
  /** The peer's settings, which apply once the session has acknowledged them. */
  readonly #pendingSettings: Uint8Array[] = []
  readonly #queue: QueuedMessage[] = []
  #queuedBytes = 0
  #streamWindowBytes = defaultWindowBytes
  #payloadBytesMax: number = payloadBytesMax.initial
  /** A stream is claimed soon after it has opened, or never. */
  readonly #recent = new RecentMap<number, TrackedStream>(8)
  #streamIdMax = 0
  #claimed: TrackedStream | undefined
  #isReporting = false

  /** Neither the connection nor any of its streams may have a smaller receive window than `receiveWindowBytes`. */
  constructor(socket: Socket, receiveWindowBytes: number) {
    this.#socket = socket
    this.#tryWrite = socketWriter(socket)
    this.#receiveWindowBytes = receiveWindowBytes
  }

  /** The bytes that the kernel has not taken yet. */
  get backlogBytes(): number {
    return this.#queuedBytes + this.#socket.writableLength
  }

  /** Returns the state of a stream, unless it is neither claimed nor recent. */
  track(id: number): TrackedStream | undefined {
    if (id === this.#claimed?.id) return this.#claimed
    if (id > this.#streamIdMax) this.#recent.set(id, new TrackedStream(id))
    this.#streamIdMax = Math.max(id, this.#streamIdMax)
    return this.#recent.get(id)
  }

  /** Makes `write` send on this stream. Returns undefined if it is too late, or if another stream is claimed. */
  claim(id: number): TrackedStream | undefined {
    if (this.#claimed !== undefined) return undefined
    this.#claimed = this.track(id)
    return this.#claimed
  }

  /** Forgets the claimed stream and its unsent messages. */
  release(): void {
    this.#claimed = undefined
    this.#queue.length = 0
    this.#queuedBytes = 0
  }

  /** Like `Http2Writer.write`, for the claimed stream. `onWritten` may be called before this returns. */
  write(parts: readonly Uint8Array[], bytes: number, onWritten: () => void): void {
    const stream = this.#claimed
    if (stream === undefined) return
    if (this.#queue.length === 0 && bytes <= this.#sendableBytes(stream)) {
      this.#sendData(stream, parts, bytes, onWritten)
      return
    }
    this.#queue.push({ parts: [...parts], bytes, onWritten })
    this.#queuedBytes += bytes
    this.#flush()
  }

  /** Sends whole frames of the session, which begin at `from`. */
  writeFrames(bytes: Uint8Array, from: number, onWritten: (error?: Error | null) => void): void {
    for (let at = from; at < bytes.length;) {
      const header = readFrameHeader(bytes, at)
      this.#observe(header)
      at += headerBytes + header.length
    }
    this.#socket.write(bytes, onWritten)
    this.#flush()
  }

  settingsReceived(payload: Uint8Array): void {
    this.#pendingSettings.push(payload)
  }

  /** Applies the peer's WINDOW_UPDATE. Returns the part of it that is due to the session. */
  windowUpdated(streamId: number, bytes: number): number {
    const windows = streamId === 0 ? this.#connection : this.track(streamId)?.windows
    if (windows === undefined) return bytes
    const repaidBytes = Math.min(bytes, windows.debtBytes)
    windows.creditBytes += bytes
    windows.debtBytes -= repaidBytes
    this.#flush()
    return bytes - repaidBytes
  }

  /** Counts data that was received past the session. */
  received(stream: TrackedStream, bytes: number): void {
    stream.windows.unreportedBytes += bytes
    this.#connection.unreportedBytes += bytes
    this.#reportIfUrgent()
  }

  /**
   * Updates usually travel with the next message. The session returns its own share of a window when that reaches one
   * half, so this share must stay below the other half, or the peer could wait indefinitely.
   */
  #reportIfUrgent(): void {
    if (this.#isReporting || this.#connection.unreportedBytes < 0.4 * this.#receiveWindowBytes)
      return
    // Updates must not pile up for a peer that does not read.
    this.#isReporting = true
    this.#send(this.#takeUpdates(), () => {
      this.#isReporting = false
      this.#reportIfUrgent()
    })
  }

  #takeUpdates(): Uint8Array[] {
    const updates = [windowUpdateFrame(0, this.#connection.unreportedBytes)]
    this.#connection.unreportedBytes = 0
    const stream = this.#claimed
    if (stream === undefined || stream.windows.unreportedBytes === 0) return updates
    updates.push(windowUpdateFrame(stream.id, stream.windows.unreportedBytes))
    stream.windows.unreportedBytes = 0
    return updates
  }

  #observe({ type, flags, length, streamId }: FrameHeader): void {
    if (type === frameTypes.settings && (flags & frameFlags.ack) !== 0) this.#applySettings()
    if (type === frameTypes.data) this.#connection.creditBytes -= length
    const stream = streamId === 0 ? undefined : this.track(streamId)
    if (stream === undefined || stream.phase === 'ended') return
    if (type === frameTypes.data) stream.windows.creditBytes -= length
    const mayEnd = type === frameTypes.data || type === frameTypes.headers
    const hasHeaders = type === frameTypes.headers || type === frameTypes.continuation
    if (type === frameTypes.reset || (mayEnd && (flags & frameFlags.endStream) !== 0))
      stream.phase = 'ended'
    else if (hasHeaders && (flags & frameFlags.endHeaders) !== 0) stream.phase = 'open'
  }

  /** The session has validated the values, or it would have ended the connection instead of acknowledging them. */
  #applySettings(): void {
    const payload = this.#pendingSettings.shift()
    if (payload === undefined) return
    this.#streamWindowBytes =
      settingOf(payload, settingIds.initialWindowSize) ?? this.#streamWindowBytes
    this.#payloadBytesMax = settingOf(payload, settingIds.maxFrameSize) ?? this.#payloadBytesMax
  }

  /** The largest DATA frame that the stream may send now. */
  #sendableBytes({ phase, windows }: TrackedStream): number {
    if (phase !== 'open') return 0
    return Math.min(
      defaultWindowBytes + this.#connection.creditBytes - sessionReserveBytes,
      this.#streamWindowBytes + windows.creditBytes,
      this.#payloadBytesMax,
    )
  }

  #flush(): void {
    for (;;) {
      const [stream, message] = [this.#claimed, this.#queue[0]]
      if (stream === undefined || message === undefined) return
      const bytes = Math.min(message.bytes, this.#sendableBytes(stream))
      if (bytes <= 0) return
      message.bytes -= bytes
      this.#queuedBytes -= bytes
      if (message.bytes === 0) this.#queue.shift()
      const onWritten = message.bytes === 0 ? message.onWritten : undefined
      this.#sendData(stream, takeBytes(message.parts, bytes), bytes, onWritten)
    }
  }

  #sendData(
    { id: streamId, windows }: TrackedStream,
    parts: readonly Uint8Array[],
    length: number,
    onWritten: (() => void) | undefined,
  ): void {
    const connection = this.#connection
    windows.creditBytes -= length
    windows.debtBytes += length
    connection.creditBytes -= length
    connection.debtBytes += length
    writeFrameHeader(this.#header, 0, { length, type: frameTypes.data, flags: 0, streamId })
    const frames: Uint8Array[] = [this.#header]
    for (const part of parts) frames.push(part)
    if (connection.unreportedBytes >= this.#receiveWindowBytes / 8)
      frames.push(...this.#takeUpdates())
    this.#send(frames, onWritten)
  }

  /** Takes ownership of the array. */
  #send(parts: Uint8Array[], onWritten: (() => void) | undefined): void {
    let bytes = 0
    for (const part of parts) bytes += part.length
    const writtenBytes = this.#tryWrite(parts)
    if (writtenBytes === bytes) {
      onWritten?.()
      return
    }
    if (parts[0] === this.#header) parts[0] = this.#header.slice()
    takeBytes(parts, writtenBytes)
    const onLastPart = (error?: Error | null): void => {
      // A destroyed socket may still reference the parts.
      if (!error && !this.#socket.destroyed) onWritten?.()
    }
    this.#socket.cork()
    let leftCount = parts.length
    for (const part of parts) this.#socket.write(part, --leftCount === 0 ? onLastPart : undefined)
    this.#socket.uncork()
  }
}

/** Removes the first `bytes` bytes from a list of parts, and returns them. */
function takeBytes(parts: Uint8Array[], bytes: number): Uint8Array[] {
  let wholeCount = 0
  let leftBytes = bytes
  for (const part of parts) {
    if (part.length > leftBytes) break
    leftBytes -= part.length
    wholeCount += 1
  }
  const taken = parts.splice(0, wholeCount)
  const split = parts[0]
  if (split === undefined || leftBytes === 0) return taken
  parts[0] = split.subarray(leftBytes)
  taken.push(split.subarray(0, leftBytes))
  return taken
}
