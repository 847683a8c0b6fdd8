/**
 * The handshakes that a node makes with itself, in memory, before it uses a certificate. They run the node's own
 * acceptor and client, so OpenSSL decides about dates, chains, key usage and host names as it will for a peer.
 */
import { type Socket } from 'node:net'
import { duplexPair } from 'node:stream'
import { createSecureContext, getCACertificates } from 'node:tls'
import { pemPartsOf } from '../../protocol/core/certificate/pem.ts'
import { type LoadedCertificates } from './certificates.ts'
import { encrypt } from './client-handshake.ts'
import { handshakeByte, principalOf, type ServerTls, TlsAcceptor } from './tls-acceptor.ts'

/** A TLS listener that this node opens, at its advertised address. */
export interface CheckedListener extends Omit<ServerTls, 'certificates'> {
  readonly name: string
  readonly host: string
  readonly port: number
  readonly verifiesHostname: boolean
  /** Whether other nodes connect to it. */
  readonly isInterNode: boolean
  /** Whether a client's principal comes from its certificate, and not from SASL. */
  readonly usesCertificatePrincipal: boolean
}

/** Returns the reason why the certificates do not work, or undefined if they do. */
export type CertificateCheck = (certificates: LoadedCertificates) => Promise<string | undefined>

const handshakeMsMax = 10_000

/** Tests two nodes that have the same files. This must pass on a listener between nodes. */
export async function checkAsPeer(
  listener: CheckedListener,
  own: LoadedCertificates,
  isSuperUser: (principal: string) => boolean,
): Promise<string | undefined> {
  const { failure, principal } = await handshake(listener, { server: own, client: own })
  if (principal === undefined || !listener.usesCertificatePrincipal) return failure
  return isSuperUser(principal)
    ? undefined
    : `Its principal ${principal} is not in super.users. Add it there on every node first.`
}

/** Tests a peer that has not received the new files yet, in both directions. */
export function checkWithUnchangedPeer(
  listener: CheckedListener,
  current: LoadedCertificates,
): CertificateCheck {
  return async (next) => {
    const failure =
      (await handshake(listener, { server: next, client: current })).failure ??
      // Once the certificate is replaced, this is what removing the old CA looks like. The real peers decide that.
      (next.pem.cert === current.pem.cert
        ? undefined
        : (await handshake(listener, { server: current, client: next })).failure)
    return failure === undefined
      ? undefined
      : `A node that still has the previous files could not connect. To replace the CA, put both CAs into every truststore first. ${failure}`
  }
}

/**
 * Tests a listener that only clients use. Their truststores and the names that they connect to are unknown, so each of
 * these counts only if the current certificate passes it.
 */
export function checksAsClient(
  listener: CheckedListener,
  current: LoadedCertificates,
): readonly CertificateCheck[] {
  const check =
    (verifiesHostname: boolean, isPinned: boolean): CertificateCheck =>
    async (server) => {
      const { cert = '', ca = [] } = server.pem
      const trusted = isPinned
        ? pemPartsOf(cert).certificates.slice(-1)
        : [...ca, ...(current.pem.ca ?? []), ...getCACertificates()]
      const context = createSecureContext({ ca: trusted, allowPartialTrustChain: isPinned })
      const plain = { ...listener, verifiesHostname, clientAuth: 'none' as const }
      return (await handshake(plain, { server, client: { pem: {}, context } })).failure
    }
  return [check(false, true), check(true, true), check(false, false)]
}

interface HandshakeResult {
  readonly failure?: string
  readonly principal?: string | undefined
}

async function handshake(
  { host, port, verifiesHostname, clientAuth, mapPrincipal }: CheckedListener,
  { server, client }: Readonly<Record<'server' | 'client', LoadedCertificates>>,
): Promise<HandshakeResult> {
  // TLS needs only a duplex stream, although its typings ask for a socket.
  const [serverEnd, clientEnd] = duplexPair() as unknown as readonly [Socket, Socket]
  const firstResult = new Promise<HandshakeResult>((resolve) => {
    new TlsAcceptor({
      certificates: { current: () => server },
      // With `required`, Node would close the connection without a reason.
      clientAuth: clientAuth === 'none' ? 'none' : 'requested',
      mapPrincipal,
      handshakeMsMax,
      onAccepted: (socket) => {
        // The client may still reject the server's name after the server has finished.
        connected.then(() => {
          resolve({ principal: principalOf(socket) })
        }, onError)
      },
      onRejected: (_, reason) => {
        const advice = reason.includes('INVALID_PURPOSE')
          ? ' Nodes use their certificate as clients too, so its extendedKeyUsage must include clientAuth.'
          : ''
        resolve({ failure: `This node would be rejected, because ${reason}.${advice}` })
      },
    }).accept(serverEnd, Buffer.of(handshakeByte))
    const onFailure = (failure: string): void => {
      resolve({ failure })
    }
    const onError = (cause: unknown): void => {
      onFailure(`The TLS handshake failed: ${String(cause)}.`)
    }
    const certificates = { current: () => client }
    const connected = encrypt(clientEnd, { certificates, verifiesHostname, host, port, onFailure })
    connected.catch(onError)
  })
  try {
    return await firstResult
  } finally {
    serverEnd.destroy()
    clientEnd.destroy()
  }
}
