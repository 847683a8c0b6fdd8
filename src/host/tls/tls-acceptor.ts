/**
 * The server side of TLS for one port. It performs the handshake, maps the client certificate to a principal, and
 * passes the connection on. A plaintext gRPC client gets an error that says to use TLS. Any other plaintext client is
 * disconnected, as by a Kafka broker. Both cases are logged.
 */
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { createServer, type Server, type TLSSocket } from 'node:tls'
import { subjectOf } from '../../protocol/core/certificate/distinguished-name.ts'
import type { PrincipalMapper } from '../../protocol/core/certificate/principal-rules.ts'
import type { Settings } from '../../config/settings.ts'
import type { CurrentCertificates, LoadedCertificates } from './certificates.ts'

export interface ServerTls {
  readonly certificates: CurrentCertificates
  readonly clientAuth: Settings['ssl.client.auth']
  /** Maps a certificate subject to a principal name. A client whose subject matches no rule is rejected. */
  readonly mapPrincipal: PrincipalMapper
}

export interface TlsAcceptorOptions extends ServerTls {
  readonly handshakeMsMax: number
  /** The protocol to negotiate with clients that use ALPN. Default: h2. */
  readonly protocol?: 'h2' | 'http/1.1'
  /** Takes ownership of a connection after its handshake. */
  readonly onAccepted: (socket: TLSSocket) => void
  /** Called with the reason when a client is rejected. */
  readonly onRejected: (peer: string, reason: string) => void
}

/** The first byte of a TLS handshake. */
export const handshakeByte = 0x16
/** `PRI `, the start of the HTTP/2 connection preface. */
const http2Start = 0x50524920
const failedPrecondition = '9'

export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions
  readonly #server: Server
  readonly #plaintextResponder = createHttp2Server()
  #loaded: LoadedCertificates

  constructor(options: TlsAcceptorOptions) {
    const { certificates, clientAuth, handshakeMsMax, onRejected } = options
    this.#options = options
    this.#loaded = certificates.current()
    this.#server = createServer({
      ...this.#loaded.pem,
      ALPNProtocols: [options.protocol ?? 'h2'],
      handshakeTimeout: handshakeMsMax,
      requestCert: clientAuth !== 'none',
      rejectUnauthorized: clientAuth === 'required',
    })
    this.#server.on('secureConnection', (socket) => {
      this.#onSecureConnection(socket)
    })
    this.#server.on('tlsClientError', (error, socket) => {
      onRejected(
        peerOf(socket),
        verificationErrorOf(socket) ?? `its TLS handshake failed (${error.message})`,
      )
    })
    this.#plaintextResponder.on('stream', (stream: ServerHttp2Stream) => {
      stream.on('error', () => undefined)
      stream.respond(
        {
          ':status': 200,
          'content-type': 'application/grpc',
          'grpc-status': failedPrecondition,
          'grpc-message': 'This port is encrypted: connect with TLS.',
        },
        { endStream: true },
      )
    })
    this.#plaintextResponder.on('sessionError', () => undefined)
  }

  /** Accepts a connection. `head` is its first four bytes, which must still be unread on the socket. */
  accept(socket: Socket, head: Buffer): void {
    if (head[0] === handshakeByte) {
      const { certificates } = this.#options
      const loaded = certificates.current()
      if (loaded !== this.#loaded) this.#server.setSecureContext(loaded.pem)
      this.#loaded = loaded
      this.#server.emit('connection', socket)
      return
    }
    this.#options.onRejected(peerOf(socket), 'it sent plaintext to a TLS listener')
    if (head.length === 4 && head.readUInt32BE(0) === http2Start) {
      this.#plaintextResponder.emit('connection', socket)
      socket.setTimeout(this.#options.handshakeMsMax, () => socket.destroy())
    } else socket.destroy()
  }

  #onSecureConnection(socket: TLSSocket): void {
    socket.on('error', () => undefined) // A failed socket also emits `close`, which its owner handles.
    const reason = this.#authenticate(socket)
    if (reason === undefined) {
      this.#options.onAccepted(socket)
      return
    }
    this.#options.onRejected(peerOf(socket), reason)
    socket.destroy()
  }

  /**
   * Sets the socket's principal from the client certificate. Returns the reason if the certificate is rejected, and
   * undefined if it is accepted or there is none.
   */
  #authenticate(socket: AuthenticatedSocket): string | undefined {
    const certificate = socket.getPeerX509Certificate()
    if (certificate === undefined) return undefined
    if (!socket.authorized) return verificationErrorOf(socket) ?? 'its certificate is not trusted'
    const subject = subjectOf(certificate.raw)
    const name = this.#options.mapPrincipal(subject)
    if (name === undefined) return `no rule of ssl.principal.mapping.rules matches ${subject}`
    socket.principal = `User:${name}`
    return undefined
  }
}

/**
 * The principal is a field of the socket instead of a map entry, because an HTTP/2 session exposes only a proxy of its
 * socket. The proxy forwards fields but has a different identity.
 */
interface AuthenticatedSocket extends TLSSocket {
  principal?: string
}

/**
 * Returns the reason why a client certificate is not trusted. Despite its typings, Node provides a string code or null.
 */
function verificationErrorOf({ authorizationError }: TLSSocket): string | undefined {
  const code: unknown = authorizationError
  return typeof code === 'string' ? `its certificate is not trusted (${code})` : undefined
}

/**
 * Returns the Kafka principal of the client certificate, or undefined for a plaintext connection or a client without a
 * certificate.
 */
export function principalOf(socket: Socket | AuthenticatedSocket): string | undefined {
  return (socket as Partial<AuthenticatedSocket>).principal
}

/** The address and port of a peer. */
export function peerOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress ?? ''}:${remotePort ?? 0}`
}
