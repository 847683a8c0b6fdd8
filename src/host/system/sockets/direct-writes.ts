/**
 * Writes to an HTTP/2 stream or a plaintext socket without Node's stream machinery. Both writers fall back to `write`.
 */
import type { Http2Stream } from 'node:http2'
import { type NativeHandle, nativeHandleOf } from './native-handle.ts'
import { writevSync } from 'node:fs'
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'

/**
 * Whether a native write creates its own `WriteWrap`. That is private to Node and may change, so this stays
 * false until a write by Node itself has returned one.
 */
let createsRequests = false

/**
 * Writes to the native handle of an HTTP/2 stream, which has its own queue. The stream's `write` would pass on one
 * message per socket write, and schedule a tick for each.
 */
export class Http2Writer {
  readonly #stream: Http2Stream
  readonly #handle: NativeHandle | undefined
  #backlogBytes = 0

  constructor(stream: Http2Stream) {
    this.#stream = stream
    this.#handle = nativeHandleOf(stream)
    if (!createsRequests && this.#handle !== undefined) observeNextWrite(this.#handle)
  }

  /** The bytes that the socket has not taken yet. */
  get backlogBytes(): number {
    return this.#backlogBytes
  }

  /**
   * Sends `bytes` bytes in one or more parts, after all earlier writes. The stream must be writable and have sent its
   * headers. `onWritten` is called when the parts may be reused, and never if the stream fails first.
   */
  write(parts: readonly Uint8Array[], bytes: number, onWritten: () => void): void {
    const stream = this.#stream
    const onComplete = (status: number): void => {
      this.#backlogBytes -= bytes
      if (status < 0) stream.destroy()
      // A destroyed stream reports its writes as complete while the socket may still reference part of them.
      else if (!stream.destroyed) onWritten()
    }
    this.#backlogBytes += bytes
    if (this.#handle === undefined || !createsRequests || stream.writableLength > 0) {
      writeToStream(stream, parts, onComplete)
      return
    }
    const only = parts.length === 1 ? parts[0] : undefined
    const result = only
      ? this.#handle.writeBuffer(null, only)
      : this.#handle.writev(null, parts, true)
    if (typeof result === 'number') onComplete(result)
    else if (result.writeStatus === null) {
      result.oncomplete = onComplete
      result.buffer = parts
    } else onComplete(result.writeStatus)
  }
}

function writeToStream(
  stream: Http2Stream,
  parts: readonly Uint8Array[],
  onComplete: (status: number) => void,
): void {
  const onLastPart = (error: Error | null | undefined): void => {
    onComplete(error ? -1 : 0)
  }
  stream.cork()
  let leftCount = parts.length
  for (const part of parts) stream.write(part, --leftCount === 0 ? onLastPart : undefined)
  stream.uncork()
}

function observeNextWrite(handle: NativeHandle): void {
  handle.writeBuffer = (...args) => {
    Reflect.deleteProperty(handle, 'writeBuffer')
    const result = handle.writeBuffer(...args)
    createsRequests = typeof result === 'object' && 'writeStatus' in result
    return result
  }
}

/** Returns how many bytes the kernel has taken. The caller must pass the rest to the socket's `write`. */
export type TryWrite = (parts: readonly Uint8Array[]) => number

/**
 * Writes to the descriptor of a plaintext socket, which never blocks. The socket's `write` makes the same system call,
 * but also allocates a native request and schedules a tick.
 */
export function socketWriter(socket: Socket): TryWrite {
  const fd = socket instanceof TLSSocket ? -1 : (nativeHandleOf(socket)?.fd ?? -1)
  return (parts) => {
    // The descriptor of a closed socket may already belong to another connection or to a file.
    if (fd < 0 || !socket.writable || socket.writableLength > 0) return 0
    try {
      return writevSync(fd, parts)
    } catch {
      return 0 // The send buffer is full, or the connection has failed, which the socket's own write then reports.
    }
  }
}
