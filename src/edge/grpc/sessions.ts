/**
 * The gRPC connections of a listener: raises their windows, and closes those that take
 * a port for something else (garbage, or silence) without harm to the rest.
 */
import {
  type Http2Server,
  type Http2Session,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2'
import type { Clock } from '../../engine/ports/clock.ts'
import { type FlowControl, type Inflow, newInflow } from './flow-control.ts'
import { guardFrames } from './frame-guard.ts'
import type { Holdings, ConnectionShare } from '../listener/holdings.ts'
import { principalOf } from '../tls/entrance.ts'
import { handshakeMsMax, strangerFrameBytesMax } from '../listener/limits.ts'
import type { Strangers } from '../listener/strangers.ts'
import { raiseWindow, windowAnnouncer } from './window.ts'

export interface SessionsOptions {
  readonly clock: Clock
  readonly holdings: Holdings
  readonly flowControl: FlowControl
  readonly frameBytesMax: number
  readonly strangers: Strangers
}

interface Connected {
  readonly session: ServerHttp2Session
  readonly share: ConnectionShare
  readonly inflow: Inflow
  /** The owner of the certificate that the peer has shown. */
  readonly principal: string | undefined
}

/** The open connections of one listener, by the peer's address and port. */
export class Sessions {
  readonly #options: SessionsOptions
  readonly #byPeer = new Map<string, Connected>()

  constructor(options: SessionsOptions) {
    this.#options = options
  }

  /** Looks after the sessions of a server. */
  watch(server: Http2Server): void {
    server.on('session', (session: ServerHttp2Session) => {
      this.#begin(session)
    })
    // In front of grpc-js, which reads a stream as soon as it hears of it.
    server.prependListener('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      const peer = stream.session && peerOf(stream.session)
      const connected = peer === undefined ? undefined : this.#byPeer.get(peer)
      if (peer === undefined || connected === undefined) return
      const { clock, frameBytesMax, flowControl, strangers } = this.#options
      strangers.renew(peer) // calls of the health service need no login
      const countUnread = (bytes: number): boolean => flowControl.add(connected.inflow, bytes)
      // A call may bring its login with it, and a long message of Publish.
      const isStranger = strangers.has(peer) && headers.authorization === undefined
      const callerBytesMax = isStranger ? strangerFrameBytesMax : frameBytesMax
      const { share } = connected
      guardFrames(stream, { share, countUnread, frameBytesMax, callerBytesMax, clock })
    })
  }

  /** The share of a peer's connection; one that has just ended counts nothing. */
  shareOf(peer: string): ConnectionShare {
    const known = this.#byPeer.get(peer)?.share
    if (known !== undefined) return known
    const ended = this.#options.holdings.open()
    ended.close()
    return ended
  }

  /** The owner of the certificate with which a peer came; undefined without one. */
  principalOf(peer: string): string | undefined {
    return this.#byPeer.get(peer)?.principal
  }

  /** Gives the connection of a peer large windows, until the returned function is called. */
  widen(peer: string): () => void {
    const connected = this.#byPeer.get(peer)
    return connected === undefined
      ? () => undefined
      : this.#options.flowControl.widen(connected.inflow)
  }

  /** Ends every connection at once, with a word to the peer: it does not wait for an answer then. */
  destroy(): void {
    for (const { session } of this.#byPeer.values()) session.destroy()
  }

  #begin(session: ServerHttp2Session): void {
    const { clock, holdings, strangers } = this.#options
    const peer = peerOf(session)
    const share = holdings.open({ mustLogIn: strangers.has(peer) })
    const inflow = newInflow(windowAnnouncer(session))
    const principal = principalOf(session.socket)
    this.#byPeer.set(peer, { session, share, inflow, principal })
    raiseWindow(session)
    const timer = clock.after(handshakeMsMax, () => {
      session.destroy()
    })
    session.once('remoteSettings', () => {
      timer.cancel()
    })
    session.once('close', () => {
      timer.cancel()
      share.close()
      if (this.#byPeer.get(peer)?.session === session) this.#byPeer.delete(peer)
    })
  }
}

function peerOf(session: Http2Session): string {
  return `${session.socket.remoteAddress ?? ''}:${session.socket.remotePort ?? 0}`
}
