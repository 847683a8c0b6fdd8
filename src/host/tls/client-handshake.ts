/**
 * The client side of the TLS handshake. It verifies that the server's certificate is trusted and matches the host name,
 * and turns TLS errors into actionable messages.
 */
import { isIP, type Socket } from 'node:net'
import { connect, type TLSSocket } from 'node:tls'
import type { CurrentCertificates } from './certificates.ts'

export interface ClientTls {
  readonly certificates: CurrentCertificates
  /** Whether the server's certificate must match the host name. */
  readonly verifiesHostname: boolean
  /** The name to verify, if it differs from the host. */
  readonly serverName?: string | undefined
}

export interface HandshakeOptions extends ClientTls {
  readonly host: string
  readonly port: number
  /** Set if the connection carries the Kafka protocol instead of gRPC. */
  readonly isKafka?: true
  /**
   * Called with an error message if the handshake fails, or if the server rejects the connection after the handshake.
   */
  readonly onFailure: (message: string) => void
  /**
   * Called after the handshake with the message that applies if the connection closes now. HTTP/2 may notice that close
   * before the socket does.
   */
  readonly onPossibleFailure?: (message: string) => void
}

/** Upgrades a connection to TLS. Rejects if the server is not trusted or does not speak TLS. */
export async function encrypt(socket: Socket, options: HandshakeOptions): Promise<TLSSocket> {
  const { certificates, verifiesHostname, serverName, host, port, onFailure } = options
  const name = serverName ?? host
  const { context, pem } = certificates.current()
  return new Promise((resolve, reject) => {
    const secured = connect({
      socket,
      secureContext: context,
      host: name,
      ...(isIP(name) === 0 && { servername: name }), // RFC 6066 does not allow IP addresses in SNI.
      ...(options.isKafka !== true && { ALPNProtocols: ['h2'] }),
      ...(!verifiesHostname && { checkServerIdentity: () => undefined }),
    })
    const fail = (cause: Error): void => {
      const message = describeTlsError(cause, { address: `${host}:${port}`, name })
      if (message !== undefined) onFailure(message)
      reject(cause)
    }
    secured.on('error', fail)
    secured.once('secureConnect', () => {
      // A node that does not trust a client certificate just closes the connection, without an alert.
      if (pem.cert !== undefined) {
        const message = `${host}:${port} closed the connection right after the TLS handshake: it may not trust the client certificate.`
        options.onPossibleFailure?.(message)
        secured.once('close', () => {
          onFailure(message)
        })
      }
      resolve(secured)
    })
  })
}

function describeTlsError(
  cause: Error,
  { address, name }: { readonly address: string; readonly name: string },
): string | undefined {
  const code = 'code' in cause ? String(cause.code) : ''
  switch (code) {
    case 'CERT_HAS_EXPIRED':
      return `The certificate of ${address} has expired.`
    case 'CERT_NOT_YET_VALID':
      return `The certificate of ${address} is not valid yet: check the clocks of both hosts.`
    case 'INVALID_PURPOSE':
      return `The certificate of ${address} is not for servers: its extendedKeyUsage must include serverAuth, and its keyUsage digitalSignature.`
    case 'ERR_TLS_CERT_ALTNAME_INVALID':
      return `The certificate of ${address} does not match the host name ${name}. It is valid for: ${cause.message.replace(/^.*altnames: /, '')}`
    case 'ERR_SSL_WRONG_VERSION_NUMBER':
    case 'ERR_SSL_PACKET_LENGTH_TOO_LONG':
      return `${address} does not speak TLS: its listener is not encrypted.`
    case 'ECONNRESET':
      return cause.message.includes('before secure TLS connection')
        ? `${address} ended the connection before the TLS handshake: its listener is probably not encrypted.`
        : undefined
  }
  if (/^ERR_SSL_.*ALERT_CERTIFICATE_REQUIRED$/.test(code))
    return `${address} requires a client certificate (ssl.client.auth), and none is configured.`
  if (/^ERR_SSL_.*ALERT/.test(code))
    return `${address} rejected the TLS handshake or the client certificate (${code}).`
  if (code === 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' || code === 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY')
    return `The certificate of ${address} is signed by an untrusted CA, or its chain is incomplete: the file must contain the server certificate first, then each intermediate certificate (${code}).`
  if (/CERT|ISSUER|SIGNATURE|CA$/.test(code))
    return `The certificate of ${address} is signed by an untrusted CA (${code}).`
  return code.startsWith('ERR_SSL')
    ? `The TLS handshake with ${address} failed (${code}).`
    : undefined
}
