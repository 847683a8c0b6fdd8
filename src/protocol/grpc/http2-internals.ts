/**
 * Controls that grpc-js 1.14 does not expose: receive windows on the server, read-ahead, a call's raw data, and
 * resetting a stream whose peer does not read.
 * This file uses private fields of grpc-js and Node, and a test fails if a new version breaks it.
 * `flow-control.ts` decides the window sizes.
 */
import {
  constants,
  type Http2Server,
  type ServerHttp2Session,
  type ServerHttp2Stream,
  type Settings,
} from 'node:http2'
import type {
  ChannelOptions,
  Server,
  ServerDuplexStream,
  ServerUnaryCall,
  ServerWritableStream,
} from '@grpc/grpc-js'
import type { Readable } from 'node:stream'
import { present } from '../../base/assert.ts'
import { windowBytesMax } from './server/flow-control.ts'
import { connectionStreamCountMax } from './limits.ts'

type ServerCall =
  | ServerDuplexStream<unknown, unknown>
  | ServerWritableStream<unknown, unknown>
  | ServerUnaryCall<unknown, unknown>

/** The client option that announces the stream window and raises the connection window. */
export const clientWindowOptions: ChannelOptions = {
  'grpc-node.flow_control_window': windowBytesMax,
}

/** The private fields of the grpc-js server that this file uses. */
interface ServerInternals {
  readonly commonServerOptions: { settings?: Settings }
  readonly http2Servers: ReadonlyMap<Http2Server, unknown>
}

type DataHandler = (chunk: Buffer) => void

/** The private members of a grpc-js server call that this file uses. */
interface CallInternals {
  readonly stream?: ServerHttp2Stream
  handleDataFrame?: DataHandler
}

/**
 * Makes the server's sessions announce their limits on concurrent streams and header size. Call this before the server
 * is bound.
 */
export function setSessionLimits(server: Server): void {
  const options = present(internalsOf(server).commonServerOptions, 'grpc-js: commonServerOptions')
  options.settings = {
    ...options.settings,
    maxConcurrentStreams: connectionStreamCountMax,
    maxHeaderListSize: 16 * 1024,
  }
}

/** The HTTP/2 servers of a bound server. */
export function http2ServersOf(server: Server): readonly Http2Server[] {
  return [...present(internalsOf(server).http2Servers, 'grpc-js: http2Servers').keys()]
}

/**
 * Raises the connection window of a new session. Node replenishes that window for all data that arrives, so it provides
 * no lasting backpressure anyway.
 */
export function raiseWindow(session: ServerHttp2Session): void {
  session.setLocalWindowSize(windowBytesMax)
}

/** Sends a WINDOW_UPDATE of one byte: the only frame that needs no acknowledgement and that every client accepts. */
export function sendSignOfLife(session: ServerHttp2Session): void {
  if (session.destroyed) return
  const { effectiveLocalWindowSize = windowBytesMax } = session.state
  session.setLocalWindowSize(Math.min(effectiveLocalWindowSize + 1, 2 ** 31 - 1))
}

/**
 * Returns a function that announces the stream window to a session's peer. Only one SETTINGS frame is in flight at a
 * time, followed by the latest value, because Node closes a session that has ten unacknowledged ones.
 */
export function windowAnnouncer(
  session: ServerHttp2Session,
): (windowBytes: number, onAcknowledged: () => void) => void {
  let pending: { readonly windowBytes: number; readonly onAcknowledged: () => void } | undefined
  let isInFlight = false
  const send = (): void => {
    if (isInFlight || pending === undefined || session.destroyed || session.closed) return
    const { windowBytes, onAcknowledged } = pending
    pending = undefined
    isInFlight = true
    session.settings({ initialWindowSize: windowBytes }, () => {
      isInFlight = false
      onAcknowledged()
      send()
    })
  }
  return (windowBytes, onAcknowledged) => {
    pending = { windowBytes, onAcknowledged }
    send()
  }
}

/**
 * Makes a paused stream buffer at most one message. By default Node reads ahead 16 messages, which can be 1 MiB each.
 * There is no public setter for the high-water mark. If a runtime lacks the private field, the stream keeps its default.
 */
export function limitReadAhead(stream: Readable): void {
  const { _readableState: state } = stream as unknown as {
    readonly _readableState: { highWaterMark: number } | undefined
  }
  if (state !== undefined) state.highWaterMark = 1
}

/**
 * Resets a stream immediately, which the client sees as RESOURCE_EXHAUSTED. A gRPC status would be queued behind the
 * responses that the peer is not reading.
 */
export function resetStream(call: ServerCall): void {
  http2StreamOf(call).close(constants.NGHTTP2_ENHANCE_YOUR_CALM)
}

/** The HTTP/2 stream that carries a call. */
export function http2StreamOf(call: ServerCall): ServerHttp2Stream {
  return present(innerCallOf(call).stream, 'grpc-js: the stream of a call')
}

/** Sends the data of a call's stream to `receive` instead of grpc-js. Returns a function that passes data to grpc-js. */
export function interceptData(call: ServerCall, receive: (chunk: Uint8Array) => void): DataHandler {
  const inner = innerCallOf(call)
  const original = present(inner.handleDataFrame, 'grpc-js: handleDataFrame').bind(inner)
  inner.handleDataFrame = receive
  return original
}

function innerCallOf(call: ServerCall): CallInternals {
  const { call: inner } = call as unknown as { readonly call?: CallInternals }
  return present(inner, 'grpc-js: the inner call')
}

function internalsOf(server: Server): ServerInternals {
  // grpc-js declares these fields private. Each use checks that its field exists.
  return server as unknown as ServerInternals
}
