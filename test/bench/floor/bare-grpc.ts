/**
 * A minimal grpc-js server and client for the floor measurement: two streams of raw bytes, without a codec or retries.
 * It shares only the HTTP/2 flow-control windows with Sluice's transport.
 */
import grpc from '@grpc/grpc-js'
import { windowBytesMax } from '../../../src/protocol/grpc/server/flow-control.ts'
import {
  clientWindowOptions,
  http2ServersOf,
  raiseWindow,
  windowAnnouncer,
} from '../../../src/protocol/grpc/http2-internals.ts'

/** A bidirectional stream of frames. */
export type ByteStream = Pick<grpc.ClientDuplexStream<Buffer, Buffer>, 'on' | 'write' | 'end'>

/** Returns the response to a frame. The frames of a stream may complete in any order. */
export type FrameHandler = (frame: Buffer) => Promise<Buffer>

const connectLimitMs = 30_000
/** The identity serializer and deserializer. */
export const asIs = (bytes: Buffer): Buffer => bytes

/** Defines a bidirectional streaming method of raw bytes. */
export const byteMethod = (path: string): grpc.MethodDefinition<Buffer, Buffer> => ({
  path,
  requestStream: true,
  responseStream: true,
  requestSerialize: asIs,
  requestDeserialize: asIs,
  responseSerialize: asIs,
  responseDeserialize: asIs,
})
const definition = { put: byteMethod('/floor.Floor/Put'), get: byteMethod('/floor.Floor/Get') }
const limits = { 'grpc.max_receive_message_length': -1, 'grpc.max_send_message_length': -1 }

/** Serves both streams on a free loopback port, and returns the port. */
export async function serveBytes(handlers: {
  readonly put: FrameHandler
  readonly get: FrameHandler
}): Promise<number> {
  const server = new grpc.Server(limits)
  const serve =
    (handler: FrameHandler): grpc.handleBidiStreamingCall<Buffer, Buffer> =>
    (stream) => {
      stream.on('data', (frame: Buffer) => {
        handler(frame).then(
          (bytes) => stream.write(bytes),
          (cause: unknown) => stream.destroy(cause instanceof Error ? cause : undefined),
        )
      })
      stream.on('end', () => {
        stream.end()
      })
      stream.on('error', () => undefined) // The peer disconnected.
    }
  server.addService(definition, { put: serve(handlers.put), get: serve(handlers.get) })
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (error, bound) => {
      if (error === null) resolve(bound)
      else reject(error)
    })
  })
  for (const http2 of http2ServersOf(server)) {
    http2.on('session', (session) => {
      raiseWindow(session)
      windowAnnouncer(session)(windowBytesMax, () => undefined)
    })
  }
  return port
}

/** A connection to a server started by `serveBytes`. */
export interface ByteConnection {
  readonly put: () => ByteStream
  readonly get: () => ByteStream
  readonly close: () => void
}

/** Resolves once the connection is ready. */
export async function connectBytes(port: number): Promise<ByteConnection> {
  const client = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure(), {
    ...limits,
    ...clientWindowOptions,
    'grpc.enable_retries': 0,
    'grpc.use_local_subchannel_pool': 1,
  })
  await new Promise<void>((resolve, reject) => {
    client.waitForReady(Date.now() + connectLimitMs, (error) => {
      if (error === undefined) resolve()
      else reject(error)
    })
  })
  const open = ({ path }: grpc.MethodDefinition<Buffer, Buffer>): ByteStream =>
    client.makeBidiStreamRequest(path, asIs, asIs)
  return {
    put: () => open(definition.put),
    get: () => open(definition.get),
    close: () => {
      client.close()
    },
  }
}

/** Sends frames and waits for responses. Responses may be reordered, so they are matched to requests only by count. */
export class FrameCaller {
  readonly #stream: ByteStream
  #failure: Error | undefined
  readonly #waiting: { resolve: () => void; reject: (cause: Error) => void }[] = []

  constructor(stream: ByteStream) {
    this.#stream = stream
    stream.on('data', () => this.#waiting.shift()?.resolve())
    stream.on('error', (cause: Error) => {
      this.#failure = cause
      for (const { reject } of this.#waiting.splice(0)) reject(cause)
    })
  }

  /** Sends a frame and resolves when a response arrives for it. */
  async call(frame: Buffer): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject })
      this.#stream.write(frame)
    })
  }
}
