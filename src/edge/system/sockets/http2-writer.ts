/**
 * Writes to the native handle of an HTTP/2 stream, which has its own queue. The stream's `write` would pass on one
 * message per socket write, and schedule a tick for each.
 */
import type { Http2Stream } from 'node:http2'
import { type NativeHandle, nativeHandleOf, type WriteRequest } from './native-handle.ts'

/** Node does not export this class, so it is unknown until Node has made one write itself. */
let WriteWrap: (new () => WriteRequest) | undefined

export class Http2Writer {
  readonly #stream: Http2Stream
  readonly #handle: NativeHandle | undefined
  #backlogBytes = 0

  constructor(stream: Http2Stream) {
    this.#stream = stream
    this.#handle = nativeHandleOf(stream)
    if (WriteWrap === undefined && this.#handle !== undefined) observeNextWrite(this.#handle)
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
    if (this.#handle === undefined || WriteWrap === undefined || stream.writableLength > 0) {
      writeToStream(stream, parts, onComplete)
      return
    }
    const request = new WriteWrap()
    request.oncomplete = onComplete
    request.buffer = parts
    const only = parts.length === 1 ? parts[0] : undefined
    const status = only
      ? this.#handle.writeBuffer(request, only)
      : this.#handle.writev(request, parts, true)
    if (status < 0) stream.destroy()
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
    const request = args[0] as WriteRequest | null // decoder: Node defines it
    if (request?.constructor.name === 'WriteWrap' && typeof request.oncomplete === 'function')
      WriteWrap = request.constructor as typeof WriteWrap // decoder: Node defines it
    return handle.writeBuffer(...args)
  }
}
