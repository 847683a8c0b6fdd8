/**
 * Tracks the HTTP/2 sessions (connections) of a gRPC listener. It sets up memory accounting and flow control for each
 * session, guards its streams, and closes a session that does not complete the HTTP/2 handshake in time.
 */
import {
  type Http2Server,
  type Http2Session,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2'
import type { Clock } from '../../../ports/clock.ts'
import { type FlowControl, type ConnectionFlow, newConnectionFlow } from './flow-control.ts'
import { guardFrames } from './frame-guard.ts'
import type { MemoryPool, ConnectionMemory } from '../../listener/memory-pool.ts'
import { principalOf } from '../../../host/tls/tls-acceptor.ts'
import { handshakeMsMax, unauthenticatedFrameBytesMax } from '../../listener/limits.ts'
import type { PendingConnections } from '../../listener/pending-connections.ts'
import { raiseWindow, sendSignOfLife, windowAnnouncer } from '../http2-internals.ts'
import { UploadMeter } from './upload-meter.ts'

export interface Http2SessionsOptions {
  readonly clock: Clock
  readonly memoryPool: MemoryPool
  readonly flowControl: FlowControl
  readonly frameBytesMax: number
  readonly pendingConnections: PendingConnections
}

interface SessionState {
  readonly session: ServerHttp2Session
  readonly memory: ConnectionMemory
  readonly flowState: ConnectionFlow
  /** The principal of the peer's client certificate. */
  readonly principal: string | undefined
}

/** The open connections of one listener, by the peer's address and port. */
export class Http2Sessions {
  readonly #options: Http2SessionsOptions
  readonly #byPeer = new Map<string, SessionState>()

  constructor(options: Http2SessionsOptions) {
    this.#options = options
  }

  /** Starts tracking the sessions of a server. */
  watch(server: Http2Server): void {
    server.on('session', (session: ServerHttp2Session) => {
      this.#onSession(session)
    })
    // This must run before grpc-js, which starts reading a stream as soon as it is notified of it.
    server.prependListener('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      const peer = stream.session && peerOf(stream.session)
      const state = peer === undefined ? undefined : this.#byPeer.get(peer)
      if (peer === undefined || state === undefined) return
      const { clock, frameBytesMax, flowControl, pendingConnections } = this.#options
      pendingConnections.renew(peer) // Health checks do not require authentication.
      const countUnread = (bytes: number): boolean => flowControl.add(state.flowState, bytes)
      // A call may carry its own credentials together with a large Publish message.
      const isUnauthenticated = pendingConnections.has(peer) && headers.authorization === undefined
      const callerBytesMax = isUnauthenticated ? unauthenticatedFrameBytesMax : frameBytesMax
      const { memory } = state
      const meter = new UploadMeter({
        acknowledge: sendSignOfLife.bind(undefined, state.session),
        setSlow: flowControl.setSlow.bind(flowControl, state.flowState),
      })
      guardFrames(stream, { memory, countUnread, frameBytesMax, callerBytesMax, clock, meter })
    })
  }

  /**
   * Returns the memory account of a peer's connection. If the connection has just closed, returns a closed account that
   * counts nothing.
   */
  memoryOf(peer: string): ConnectionMemory {
    const known = this.#byPeer.get(peer)?.memory
    if (known !== undefined) return known
    const closed = this.#options.memoryPool.open()
    closed.close()
    return closed
  }

  /** Returns the principal of the peer's client certificate, or undefined if it presented none. */
  principalOf(peer: string): string | undefined {
    return this.#byPeer.get(peer)?.principal
  }

  /** Gives the peer's connection large flow control windows until the returned function is called. */
  widen(peer: string): () => void {
    const state = this.#byPeer.get(peer)
    return state === undefined ? () => undefined : this.#options.flowControl.widen(state.flowState)
  }

  /** Closes every connection immediately. Each peer is notified, so it stops waiting for responses. */
  destroy(): void {
    for (const { session } of this.#byPeer.values()) session.destroy()
  }

  #onSession(session: ServerHttp2Session): void {
    const { clock, memoryPool, pendingConnections } = this.#options
    const peer = peerOf(session)
    const memory = memoryPool.open({ requiresSasl: pendingConnections.has(peer) })
    const flowState = newConnectionFlow(windowAnnouncer(session))
    const principal = principalOf(session.socket)
    this.#byPeer.set(peer, { session, memory, flowState, principal })
    raiseWindow(session)
    const timer = clock.after(handshakeMsMax, () => {
      session.destroy()
    })
    session.once('remoteSettings', () => {
      timer.cancel()
    })
    session.once('close', () => {
      timer.cancel()
      memory.close()
      if (this.#byPeer.get(peer)?.session === session) this.#byPeer.delete(peer)
    })
  }
}

function peerOf(session: Http2Session): string {
  return `${session.socket.remoteAddress ?? ''}:${session.socket.remotePort ?? 0}`
}
