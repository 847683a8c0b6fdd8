/**
 * The encrypted side of a port: does the TLS handshake with callers, and hands on their connections with the name that
 * their certificate gives them. A caller that does not encrypt is told so if it speaks gRPC, and else loses its
 * connection, as at a broker of Kafka; the log names both.
 */
import { createServer as createHttp2Server } from 'node:http2'
import type { Socket } from 'node:net'
import { createServer, type Server, type TLSSocket } from 'node:tls'
import { subjectOf } from '../../core/certificate/distinguished-name.ts'
import type { PrincipalNames } from '../../core/certificate/principal-rules.ts'
import type { Settings } from '../../core/config/settings.ts'
import type { Certificates, LoadedCertificates } from './certificates.ts'

export interface EntranceTls {
  readonly certificates: Certificates
  readonly clientAuth: Settings['ssl.client.auth']
  /** Gives the owner of a certificate its name; one without a name does not get in. */
  readonly nameOf: PrincipalNames
}

export interface EntranceOptions extends EntranceTls {
  readonly handshakeMsMax: number
  /** The protocol that is agreed on with callers that name some. Default: h2. */
  readonly protocol?: 'h2' | 'http/1.1'
  /** Takes over a connection after its handshake. */
  readonly taken: (socket: TLSSocket) => void
  /** Told of a caller that did not get in, with a phrase that says why. */
  readonly refused: (peer: string, why: string) => void
}

/** The first byte of a TLS handshake. */
export const handshakeByte = 0x16
/** `PRI `, with which HTTP/2 begins. */
const http2Start = 0x50524920
const failedPrecondition = '9'

export class TlsEntrance {
  readonly #options: EntranceOptions
  readonly #server: Server
  readonly #forPlainCallers = createHttp2Server()
  #loaded: LoadedCertificates

  constructor(options: EntranceOptions) {
    const { certificates, clientAuth, handshakeMsMax, refused } = options
    this.#options = options
    this.#loaded = certificates.newest()
    this.#server = createServer({
      ...this.#loaded.pem,
      ALPNProtocols: [options.protocol ?? 'h2'],
      handshakeTimeout: handshakeMsMax,
      requestCert: clientAuth !== 'none',
      rejectUnauthorized: clientAuth === 'required',
    })
    this.#server.on('secureConnection', (socket) => {
      this.#take(socket)
    })
    this.#server.on('tlsClientError', (error, socket) => {
      refused(peerOf(socket), distrustOf(socket) ?? `its TLS handshake failed (${error.message})`)
    })
    this.#forPlainCallers.on('stream', (stream) => {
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
    this.#forPlainCallers.on('sessionError', () => undefined)
  }

  /** Takes a connection of which the first four bytes were looked at, and put back. */
  accept(socket: Socket, head: Buffer): void {
    if (head[0] === handshakeByte) {
      const { certificates } = this.#options
      const loaded = certificates.newest()
      if (loaded !== this.#loaded) this.#server.setSecureContext(loaded.pem)
      this.#loaded = loaded
      this.#server.emit('connection', socket)
      return
    }
    this.#options.refused(peerOf(socket), 'it sent plaintext to a TLS listener')
    if (head.length === 4 && head.readUInt32BE(0) === http2Start) {
      this.#forPlainCallers.emit('connection', socket)
      socket.setTimeout(this.#options.handshakeMsMax, () => socket.destroy())
    } else socket.destroy()
  }

  #take(socket: TLSSocket): void {
    socket.on('error', () => undefined) // a connection that breaks is closed, and its owner hears that
    const why = this.#whyNot(socket)
    if (why === undefined) {
      this.#options.taken(socket)
      return
    }
    this.#options.refused(peerOf(socket), why)
    socket.destroy()
  }

  /** Why the certificate of a caller keeps it out; undefined for one that is taken, or that has shown none. */
  #whyNot(socket: NamedSocket): string | undefined {
    const certificate = socket.getPeerX509Certificate()
    if (certificate === undefined) return undefined
    if (!socket.authorized) return distrustOf(socket) ?? 'its certificate is not trusted'
    const subject = subjectOf(certificate.raw)
    const name = this.#options.nameOf(subject)
    if (name === undefined) return `no rule of ssl.principal.mapping.rules matches ${subject}`
    socket.principal = `User:${name}`
    return undefined
  }
}

/**
 * An HTTP/2 session gives a proxy of its socket, which hands on the fields of the socket itself: so the name is one, and
 * not in a map.
 */
interface NamedSocket extends TLSSocket {
  principal?: string
}

/** Why the certificate of a caller is not trusted. Node gives a code, or null, whatever its types say. */
function distrustOf({ authorizationError }: TLSSocket): string | undefined {
  const code: unknown = authorizationError
  return typeof code === 'string' ? `its certificate is not trusted (${code})` : undefined
}

/** Kafka's name for the owner of the certificate that a caller has shown; undefined without one, or when it is plain. */
export function principalOf(socket: Socket | NamedSocket): string | undefined {
  return (socket as Partial<NamedSocket>).principal
}

/** The address and port of a peer. */
export function peerOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress ?? ''}:${remotePort ?? 0}`
}
