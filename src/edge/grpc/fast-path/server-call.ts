/**
 * Puts a server's bidirectional call on the fast path. Its data still passes `frame-guard.ts` first, and pausing the
 * call still pauses the HTTP/2 stream.
 */
import { Metadata, type ServerDuplexStream } from '@grpc/grpc-js'
import type { WireMessage } from '../codec/wire-message.ts'
import { http2StreamOf, interceptData } from '../http2-internals.ts'
import { isTestedGrpc } from './grpc-version.ts'
import { MessageReader } from './message-reader.ts'
import { type SendMessage, writeDirectly, writeQueued } from './message-writer.ts'
import { ReadBuffers } from './read-buffers.ts'

/**
 * Call this before the call has read or written a message. `decode` must be the deserializer of its method, and
 * `messageBytesMax` the receive limit of its server.
 */
export function useFastPath<M>(
  call: ServerDuplexStream<M, WireMessage>,
  decode: (bytes: Buffer) => M,
  messageBytesMax: number,
): SendMessage {
  if (!isTestedGrpc) return writeQueued(call)
  const stream = http2StreamOf(call)
  call.sendMetadata(new Metadata())
  const buffers = new ReadBuffers()
  const reader: MessageReader<M> = new MessageReader({
    messageBytesMax,
    trustsLength: false,
    decode,
    deliver: (message) => {
      if (call.readableFlowing === true && call.readableLength === 0) call.emit('data', message)
      // grpc-js resumes the stream when the call requests its next message.
      else if (!call.push(message)) stream.pause()
    },
    fallBack: interceptData(call, (chunk) => {
      if (stream.closed || call.destroyed) return
      reader.push(chunk)
      if (!reader.hasFallenBack) buffers.release(chunk)
    }),
  })
  return writeDirectly(call, stream)
}
