/**
 * Writes the messages of a call directly to its HTTP/2 stream. The call stays an ordinary `Writable`, so it keeps its
 * order, its callbacks and its `end`. As in grpc-js, a write to a stream that has ended never completes: the status of
 * the call reports the failure.
 */
import type { Http2Stream } from 'node:http2'
import type { Writable } from 'node:stream'
import { setInt32 } from '../../../base/big-endian.ts'
import type { WireMessage } from '../codec/protobuf.ts'
import { FramePool } from './frame-pool.ts'
import { prefixBytes } from './message-reader.ts'

const pool = new FramePool()

/** Applies to all later writes of `call`. grpc-js must not complete a write before it has passed it to the stream. */
export function writeDirectly(call: Writable, stream: Http2Stream): void {
  const writeWithGrpc = call._write.bind(call)
  call._write = (message: WireMessage, encoding, onWritten) => {
    const frame = stream.writable ? frameOf(message) : undefined
    // grpc-js encounters the same closed stream or serialization error, and ends the call.
    if (frame === undefined) writeWithGrpc(message, encoding, onWritten)
    else
      stream.write(frame, (error) => {
        // A destroyed stream reports its writes as complete while the socket may still reference part of them.
        if (error instanceof Error || stream.destroyed) return
        pool.release(frame)
        onWritten()
      })
  }
}

/** Serializes a message with its prefix. Returns undefined if that fails. */
function frameOf(message: WireMessage): Buffer | undefined {
  try {
    const frame = pool.take(prefixBytes + message.length)
    frame[0] = 0
    setInt32(frame, 1, message.length)
    message.copy(frame, prefixBytes)
    return frame
  } catch {
    return undefined
  }
}
