/**
 * Puts a server's bidirectional call on the fast path. A message that arrives in several chunks still passes
 * `frame-guard.ts` first, and pausing the call still pauses the HTTP/2 stream.
 */
import { Metadata, type ServerDuplexStream, type ServerWritableStream } from '@grpc/grpc-js'
import { readDirectly, type ReadTarget } from '../../../host/system/sockets/direct-reads.ts'
import { watchFlow } from '../../../host/system/sockets/skip-read-queue.ts'
import type { WireMessage } from '../codec/wire-message.ts'
import { http2StreamOf, interceptData } from '../http2-internals.ts'
import { usesFastPath } from './grpc-version.ts'
import { MessageReader } from './message-reader.ts'
import { framesOf, type SendMessage, writeDirectly, writeQueued } from './message-writer.ts'

/**
 * Call this before the call has read or written a message. `decode` must be the deserializer of its method, and
 * `messageBytesMax` the receive limit of its server.
 */
export function useFastPath<M>(
  call: ServerDuplexStream<M, WireMessage>,
  decode: (bytes: Buffer) => M,
  messageBytesMax: number,
): SendMessage {
  if (!usesFastPath) return writeQueued(call)
  const stream = http2StreamOf(call)
  call.sendMetadata(new Metadata())
  const receive = (chunk: Uint8Array): void => {
    if (!stream.closed && !call.destroyed) reader.push(chunk)
  }
  const reader: MessageReader<M> = new MessageReader({
    messageBytesMax,
    trustsLength: false,
    decode,
    deliver: (message) => {
      if (call.readableFlowing === true && call.readableLength === 0) call.emit('data', message)
      // grpc-js resumes the stream when the call requests its next message.
      else if (!call.push(message)) stream.pause()
    },
    fallBack: interceptData(call, receive),
  })
  const target: ReadTarget = {
    onChunk: (chunk) => {
      // A chunk is below every size limit, so the frame guard has nothing to reserve or reject for a whole message.
      if (reader.isNextMessage(chunk)) receive(chunk)
      else stream.emit('data', chunk)
    },
    freeSpace: reader.freeSpace.bind(reader),
    // The frame guard must see these bytes. The reader then copies them onto themselves, which costs nothing.
    onFilled: (count, space) => stream.emit('data', space.subarray(0, count)),
  }
  readDirectly(stream, target, watchFlow(stream))
  return writeDirectly(call, stream)
}

/**
 * Returns a function that sends many messages of a call with one write, where grpc-js would wait for the socket after
 * each. Call this before the call has written a message.
 */
export function messagesWriterOf<R>(
  call: ServerWritableStream<R, WireMessage>,
): (messages: readonly WireMessage[], onSent: () => void) => void {
  const stream = usesFastPath ? http2StreamOf(call) : undefined
  call.sendMetadata(new Metadata())
  return (messages, onSent) => {
    if (stream?.writable === true) stream.write(framesOf(messages), onSent)
    else
      messages.forEach((message, index) => {
        call.write(message, index === messages.length - 1 ? onSent : undefined)
      })
  }
}
