/**
 * Reads a socket or an HTTP/2 stream without a new buffer for each chunk, which would cause frequent full garbage
 * collections. Data goes to one buffer that all streams share, or in a node's process directly into its message.
 * Node.js offers this as the `onread` option, but only for outgoing sockets, so this file sets the fields that the option
 * would set.
 */
import { Buffer } from 'node:buffer'
import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { nativeHandleOf, symbolOf } from './native-handle.ts'

export interface ReadTarget {
  /** Must copy the bytes that it keeps. */
  readonly onChunk: (chunk: Uint8Array) => void
  /** Returns a buffer for the next bytes, or undefined to get them as a chunk. It must stay valid until the next read. */
  readonly freeSpace: () => Uint8Array | undefined
  /** Called when `count` bytes were read to the start of `space`, which `freeSpace` returned. */
  readonly onFilled: (count: number, space: Uint8Array) => void
}

const sharedMemory = new ArrayBuffer(64 * 1024)
const sharedBuffer = new Uint8Array(sharedMemory)
const sample = new Socket()
const [bufferKey, nextBufferKey, callbackKey, timerKey] = [
  'kBuffer',
  'kBufferGen',
  'kBufferCb',
  'kUpdateTimer',
].map((name) => symbolOf(sample, name))

let mayChangeBuffers = false

/**
 * Allows reads into a target's `freeSpace`, until the returned function is called. The process must exit on an uncaught
 * exception. If any tick throws during a read, Node's native code keeps the previous buffer, and the next read would
 * overwrite a message that was delivered or freed.
 */
export function allowReadsIntoMessages(): () => void {
  mayChangeBuffers = true
  return () => {
    mayChangeBuffers = false
  }
}

/**
 * Passes the stream's further bytes to `target`. Whenever `isFlowing` returns false, it pushes a copy to the stream's
 * read queue instead. Reads no longer restart the stream's `setTimeout`. Returns false, and changes nothing, if this
 * runtime lacks the fields.
 */
export function readDirectly(
  stream: Duplex,
  target: ReadTarget,
  isFlowing: () => boolean,
): boolean {
  const handle = nativeHandleOf(stream)
  if (!handle || !bufferKey || !nextBufferKey || !callbackKey || !timerKey) return false
  let next: Uint8Array = sharedBuffer
  const onRead = (count: number, buffer: Uint8Array): boolean => {
    next = sharedBuffer
    if (!isFlowing()) return stream.push(copyOf(buffer.subarray(0, count)))
    if (buffer === sharedBuffer) target.onChunk(new Uint8Array(sharedMemory, 0, count))
    else target.onFilled(count, buffer)
    if (mayChangeBuffers) next = target.freeSpace() ?? sharedBuffer
    return true
  }
  Object.assign(stream, {
    [bufferKey]: sharedBuffer,
    [nextBufferKey]: () => next,
    [callbackKey]: onRead,
  })
  Object.defineProperty(stream, timerKey, { value: ignore })
  handle.useUserBuffer(sharedBuffer)
  return true
}

/** Avoids Node's buffer pool, of which each queued byte could keep a whole slab alive. */
function copyOf(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}

function ignore(): void {
  // The protocol servers and clients have their own deadlines.
}
