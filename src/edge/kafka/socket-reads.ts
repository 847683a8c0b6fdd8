/**
 * Reads a Kafka connection without allocating a buffer for each read. A plaintext socket reads into one buffer that all
 * connections share, and the rest of a large frame directly into that frame. Node.js offers this as the `onread` option,
 * but not for accepted sockets, so this file sets the fields that the option would set. Where they do not exist, and for
 * TLS, the socket emits chunks as usual.
 */
import { Buffer } from 'node:buffer'
import { Socket } from 'node:net'
import { Readable } from 'node:stream'
import { TLSSocket } from 'node:tls'
import { skipReadQueue } from '../listener/skip-read-queue.ts'

export interface ReadTarget {
  /** Must copy the bytes that it keeps. */
  readonly onChunk: (chunk: Uint8Array) => void
  /** Returns a buffer for the next bytes, or undefined to get them as a chunk. It must stay valid until the next call. */
  readonly freeSpace: () => Uint8Array | undefined
  /** Called when `count` bytes were read to the start of `freeSpace()`. */
  readonly onFilled: (count: number) => void
}

interface SocketInternals {
  readonly _handle?: { readonly useUserBuffer?: (buffer: Uint8Array) => void } | null
}

const sharedBuffer = new Uint8Array(64 * 1024)
/** Limits the uncounted copy that is queued if the socket is paused before the read. */
const directReadBytesMax = 256 * 1024
const socketKeys = Object.getOwnPropertySymbols(new Socket())
const [bufferKey, nextBufferKey, callbackKey] = ['kBuffer', 'kBufferGen', 'kBufferCb'].map((name) =>
  socketKeys.find(({ description }) => description === name),
)

/** The buffer of the last chunk that any socket emitted, unless it is shared. */
let lastChunk: ArrayBuffer | undefined

/** Passes all further bytes of the socket to `target`, in order, except while the socket is paused. */
export function readInto(socket: Socket, target: ReadTarget): void {
  if (!useOwnBuffers(socket, target)) skipReadQueue(socket)
  socket.on('data', (chunk: Buffer) => {
    target.onChunk(chunk)
    freePreviousChunk(chunk)
  })
}

function useOwnBuffers(socket: Socket, target: ReadTarget): boolean {
  const { _handle: handle } = socket as SocketInternals // decoder: Node defines it
  if (socket instanceof TLSSocket || handle?.useUserBuffer === undefined) return false
  if (!bufferKey || !nextBufferKey || !callbackKey) return false
  const isFlowing = (): boolean => socket.readableFlowing === true && socket.readableLength === 0
  Object.assign(socket, {
    [bufferKey]: sharedBuffer,
    [nextBufferKey]: () =>
      (isFlowing() ? target.freeSpace()?.subarray(0, directReadBytesMax) : undefined) ??
      sharedBuffer,
    [callbackKey]: (count: number, buffer: Uint8Array): boolean => {
      if (!isFlowing()) return socket.push(copyOf(buffer.subarray(0, count)))
      if (buffer === sharedBuffer) target.onChunk(buffer.subarray(0, count))
      else target.onFilled(count)
      return true
    },
    // With `onread`, a socket's own methods start and stop reading regardless of its queue. The queue could then grow
    // without a limit, and a paused socket would not notice that its client has disconnected.
    pause: Readable.prototype.pause.bind(socket),
    resume: Readable.prototype.resume.bind(socket),
    read: Readable.prototype.read.bind(socket),
  })
  handle.useUserBuffer(sharedBuffer)
  return true
}

/** Avoids Node's buffer pool, of which each queued byte could keep a whole slab alive. */
function copyOf(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}

/** Left to V8, copied chunks would cause frequent full collections. Node still uses the current chunk during its event. */
function freePreviousChunk({ buffer, byteLength }: Buffer): void {
  if (lastChunk?.detached === false) lastChunk.transfer(0)
  lastChunk = buffer instanceof ArrayBuffer && buffer.byteLength === byteLength ? buffer : undefined
}
