/**
 * Gives back the memory of a large answer as soon as the socket has its bytes. grpc-js allocates every answer anew and
 * leaves it to the garbage collector, so each one would come in fresh pages; memory that is freed at once serves the next.
 */
import type { ServerDuplexStream } from '@grpc/grpc-js'
import type { WireMessage } from './codec/wire-bytes.ts'
import { isTestedGrpc } from './tested-grpc.ts'
import { http2StreamOf } from './window.ts'

/** Smaller answers cost the collector little. */
const answerBytesMin = 64 * 1024

/** Writes an answer, and calls `taken` when the socket has it. */
export function writeAnswer(
  call: ServerDuplexStream<unknown, WireMessage>,
  answer: WireMessage,
  taken: () => void,
): void {
  const { length } = answer
  if (length < answerBytesMin || !isTestedGrpc) {
    call.write(answer, taken)
    return
  }
  let own: ArrayBufferLike | undefined
  const copy = (out: Buffer, at: number): void => {
    if (out.length === out.buffer.byteLength) own = out.buffer
    answer.copy(out, at)
  }
  call.write({ length, byteLength: length, copy }, () => {
    // A stream that was destroyed calls its writes done while the socket may still hold a part of them.
    if (own instanceof ArrayBuffer && !http2StreamOf(call).destroyed) own.transfer(0)
    taken()
  })
}
