/** Reads a Kafka connection: a plaintext socket directly into its frames, and a TLS socket in chunks. */
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import { TLSSocket } from 'node:tls'
import { readDirectly, type ReadTarget } from '../../host/system/sockets/direct-reads.ts'
import { skipReadQueue } from '../../host/system/sockets/skip-read-queue.ts'
import { isTestedNode } from '../../host/system/node-version.ts'

/** Limits the uncounted copy that is queued if the socket is paused before the read. */
const directReadBytesMax = 256 * 1024

/** The buffer of the last chunk that any socket emitted, unless it is shared. */
let lastChunk: ArrayBuffer | undefined

/** Passes all further bytes of the socket to `target`, in order, except while the socket is paused. */
export function readInto(socket: Socket, target: ReadTarget): void {
  if (!useOwnBuffers(socket, target)) skipReadQueue(socket)
  socket.on('data', (chunk: Buffer) => {
    target.onChunk(chunk)
    if (isTestedNode) freePreviousChunk(chunk)
  })
}

function useOwnBuffers(socket: Socket, target: ReadTarget): boolean {
  const isFlowing = (): boolean => socket.readableFlowing === true && socket.readableLength === 0
  const freeSpace = (): Uint8Array | undefined => {
    const space = target.freeSpace()
    return space !== undefined && isFlowing() ? space.subarray(0, directReadBytesMax) : undefined
  }
  if (socket instanceof TLSSocket || !readDirectly(socket, { ...target, freeSpace }, isFlowing))
    return false
  Object.assign(socket, {
    // With `onread`, a socket's own methods start and stop reading regardless of its queue. The queue could then grow
    // without a limit, and a paused socket would not notice that its client has disconnected.
    pause: Readable.prototype.pause.bind(socket),
    resume: Readable.prototype.resume.bind(socket),
    read: Readable.prototype.read.bind(socket),
  })
  return true
}

/** Left to V8, copied chunks would cause frequent full collections. Node still uses the current chunk during its event. */
function freePreviousChunk({ buffer, byteLength }: Buffer): void {
  if (lastChunk?.detached === false) lastChunk.transfer(0)
  lastChunk = buffer instanceof ArrayBuffer && buffer.byteLength === byteLength ? buffer : undefined
}
