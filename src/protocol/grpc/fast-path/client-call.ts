/**
 * Opens a client's bidirectional call on the fast path. Node announces each new HTTP/2 stream on a diagnostics channel,
 * and a metadata entry identifies its call. On a runtime without that channel, grpc-js carries the messages.
 */
import { randomUUID } from 'node:crypto'
import { subscribe } from 'node:diagnostics_channel'
import type { Http2Stream, OutgoingHttpHeaders } from 'node:http2'
import type { Readable } from 'node:stream'
import type { ChannelOptions, Client, ClientDuplexStream, Metadata } from '@grpc/grpc-js'
import { readDirectly } from '../../../host/system/sockets/direct-reads.ts'
import { asBuffer, type WireMessage } from '../codec/wire-message.ts'
import { frameBytesMax } from '../limits.ts'
import { callIdKey } from '../metadata-keys.ts'
import { usesFastPath } from './grpc-version.ts'
import { MessageReader } from './message-reader.ts'
import { type SendMessage, writeDirectly, writeQueued } from './message-writer.ts'

/**
 * The options that a client needs for the fast path. A retry would move the call to another stream, and a message in
 * the retry buffer counts as written, so a direct write could overtake it.
 */
export const fastPathOptions: ChannelOptions = {
  'grpc.enable_retries': 0,
  'grpc.per_rpc_retry_buffer_size': 0,
}

interface StreamCreated {
  readonly stream: Http2Stream
  readonly headers: OutgoingHttpHeaders
}

export interface OpenCall<M> {
  readonly call: ClientDuplexStream<WireMessage, M>
  readonly send: SendMessage
}

/** The calls that have no stream yet, by ID. */
const connecting = new Map<string, (stream: Http2Stream) => void>()
let isSubscribed = false

/** The caller must listen for `data` immediately, and must never pause the call. */
export function openCall<M>(
  client: Client,
  path: string,
  metadata: Metadata,
  decode: (bytes: Buffer) => M,
): OpenCall<M> {
  if (usesFastPath && !isSubscribed) subscribe('http2.client.stream.created', onStreamCreated)
  isSubscribed = true
  const id = randomUUID()
  metadata.set(callIdKey, id)
  const call = client.makeBidiStreamRequest(path, asBuffer, decode, metadata)
  let send = writeQueued(call)
  connecting.set(id, (stream) => {
    send = writeDirectly(call, stream)
    readMessages(call, stream, decode)
  })
  call.once('status', () => connecting.delete(id))
  return {
    call,
    send: (message, onSent) => {
      send(message, onSent)
    },
  }
}

function onStreamCreated(message: unknown): void {
  const { stream, headers } = message as StreamCreated // decoder: Node defines it
  const id = String(headers[callIdKey])
  connecting.get(id)?.(stream)
  connecting.delete(id)
}

function readMessages(
  call: Readable,
  stream: Http2Stream,
  decode: (bytes: Buffer) => unknown,
): void {
  const push = stream.push.bind(stream)
  const reader = new MessageReader({
    messageBytesMax: frameBytesMax,
    trustsLength: true,
    decode,
    deliver: (message) => call.emit('data', message),
    fallBack: push,
  })
  const target = {
    onChunk: reader.push.bind(reader),
    freeSpace: reader.freeSpace.bind(reader),
    onFilled: reader.fill.bind(reader),
  }
  if (readDirectly(stream, target, () => !reader.hasFallenBack)) return
  stream.push = (chunk: Buffer | null) => {
    if (chunk === null || reader.hasFallenBack) return push(chunk)
    reader.push(chunk)
    return true
  }
}
