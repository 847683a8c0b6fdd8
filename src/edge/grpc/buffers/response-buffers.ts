/**
 * Frees the buffer of a large response as soon as the socket has taken its bytes. grpc-js allocates a buffer per
 * response and leaves it to the garbage collector, so each response would touch fresh pages. A buffer that is freed
 * immediately can be reused for the next response.
 */
import type { ServerDuplexStream } from '@grpc/grpc-js'
import type { WireMessage } from '../codec/protobuf.ts'
import { isTestedGrpc } from './grpc-version.ts'
import { http2StreamOf } from '../http2-internals.ts'

/** Smaller responses are cheap enough to leave to the garbage collector. */
const responseBytesMin = 64 * 1024

/** Writes a response, and calls `onWritten` when the socket has taken it. */
export function writeResponse(
  call: ServerDuplexStream<unknown, WireMessage>,
  response: WireMessage,
  onWritten: () => void,
): void {
  const { length } = response
  if (length < responseBytesMin || !isTestedGrpc) {
    call.write(response, onWritten)
    return
  }
  let frameBuffer: ArrayBufferLike | undefined
  const copy = (out: Buffer, at: number): void => {
    if (out.length === out.buffer.byteLength) frameBuffer = out.buffer
    response.copy(out, at)
  }
  call.write({ length, byteLength: length, copy }, () => {
    // A destroyed stream reports its writes as complete while the socket may still reference part of them.
    if (frameBuffer instanceof ArrayBuffer && !http2StreamOf(call).destroyed)
      frameBuffer.transfer(0)
    onWritten()
  })
}
