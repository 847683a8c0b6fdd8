/**
 * Receive windows, for which grpc-js 1.14's server has no option, read-ahead, and the end of a stream that
 * its peer does not read: for these this file reaches into grpc-js and into Node. `flow-control.ts` decides
 * how large windows are. A test fails when a new grpc-js breaks it.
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
  ServerWritableStream,
} from '@grpc/grpc-js'
import type { Readable } from 'node:stream'
import { present } from '../../base/assert.ts'
import { windowBytesMax } from './flow-control.ts'
import { connectionStreamCountMax } from './limits.ts'

type StreamingCall = ServerDuplexStream<unknown, unknown> | ServerWritableStream<unknown, unknown>

/** The caller's option: announces the window and raises the session's own. */
export const callerWindow: ChannelOptions = { 'grpc-node.flow_control_window': windowBytesMax }

/** The parts of grpc-js's server that have no public name. */
interface ServerInside {
  readonly commonServerOptions: { settings?: Settings }
  readonly http2Servers: ReadonlyMap<Http2Server, unknown>
}

/** Makes the sessions of a server that is not bound yet announce how many streams they take, and how long headers. */
export function announceBounds(server: Server): void {
  const options = present(inside(server).commonServerOptions, 'grpc-js: commonServerOptions')
  options.settings = {
    ...options.settings,
    maxConcurrentStreams: connectionStreamCountMax,
    maxHeaderListSize: 16 * 1024,
  }
}

/** The HTTP/2 servers of a bound server. */
export function http2ServersOf(server: Server): readonly Http2Server[] {
  return [...present(inside(server).http2Servers, 'grpc-js: http2Servers').keys()]
}

/**
 * Raises the window of a session that begins: Node gives it back for all that comes, so it holds nobody back
 * for long.
 */
export function raiseWindow(session: ServerHttp2Session): void {
  session.setLocalWindowSize(windowBytesMax)
}

/**
 * Returns a function that tells the peer of a session how much it may send on each stream before it is read.
 * One SETTINGS is under way at a time, and the newest follows: Node ends the session of a peer that owes it
 * ten acknowledgements.
 */
export function windowAnnouncer(
  session: ServerHttp2Session,
): (windowBytes: number, heard: () => void) => void {
  let wanted: { readonly windowBytes: number; readonly heard: () => void } | undefined
  let isUnderWay = false
  const send = (): void => {
    if (isUnderWay || wanted === undefined || session.destroyed || session.closed) return
    const { windowBytes, heard } = wanted
    wanted = undefined
    isUnderWay = true
    session.settings({ initialWindowSize: windowBytes }, () => {
      isUnderWay = false
      heard()
      send()
    })
  }
  return (windowBytes, heard) => {
    wanted = { windowBytes, heard }
    send()
  }
}

/**
 * Makes a stream that is paused hold one message at most: Node reads 16 ahead, of 1 MiB each. Its
 * stream's state has no public setter.
 */
export function boundReadAhead(stream: Readable): void {
  const { _readableState: state } = stream as unknown as {
    readonly _readableState: { highWaterMark: number } | undefined
  }
  present(state, 'node: _readableState').highWaterMark = 1
}

/**
 * Ends a stream at once, with RESOURCE_EXHAUSTED: a status would wait behind the answers that its peer does
 * not take.
 */
export function breakOff(call: StreamingCall): void {
  http2StreamOf(call).close(constants.NGHTTP2_ENHANCE_YOUR_CALM)
}

/** The HTTP/2 stream that carries a call. */
export function http2StreamOf(call: StreamingCall): ServerHttp2Stream {
  const { call: inner } = call as unknown as {
    readonly call?: { readonly stream?: ServerHttp2Stream }
  }
  return present(inner?.stream, 'grpc-js: the stream of a call')
}

function inside(server: Server): ServerInside {
  // grpc-js declares these fields private; they are checked where they are read.
  return server as unknown as ServerInside
}
