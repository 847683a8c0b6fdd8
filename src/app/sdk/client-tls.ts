/** The `tls` option of the SDK client, and its conversion to the transport's TLS settings. */
import type { ClientTls } from '../../host/tls/client-handshake.ts'
import { Certificates, type CertificateSource } from '../../host/tls/certificates.ts'
import { CertificateError } from '../../host/tls/keystore.ts'
import { withDefaults } from '../../client/client.ts'
import { SluiceError } from '../../client/errors.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Telemetry } from '../../ports/telemetry.ts'

/** TLS options. Certificates and keys are the contents of PEM files: `readFileSync('ca.pem')`. */
export interface TlsOptions {
  /** Trusted CA certificates. Default: the CAs that Node.js trusts. */
  readonly ca?: string | Uint8Array
  /** Client certificate, for brokers that request one (`ssl.client.auth`). Requires `key`. Default: none. */
  readonly cert?: string | Uint8Array
  /** Private key of the client certificate. Default: none. */
  readonly key?: string | Uint8Array
  /** Passphrase of the private key. Default: none. */
  readonly passphrase?: string
  /** Host name that broker certificates must match. Default: the host being connected to. */
  readonly serverName?: string
  /**
   * Enables host name verification. Without it, any certificate from a trusted CA can impersonate a broker. Default
   * true.
   */
  readonly checksHost?: boolean
}

const defaults: Required<TlsOptions> = {
  ca: '',
  cert: '',
  key: '',
  passphrase: '',
  serverName: '',
  checksHost: true,
}

/** Throws `INVALID_ARGUMENT` when the certificates cannot be used. */
export function callerTlsOf(
  tls: boolean | TlsOptions | undefined,
  surroundings: { readonly clock: Clock; readonly telemetry: Telemetry },
): ClientTls | undefined {
  if (tls === undefined || tls === false) return undefined
  const options = withDefaults<TlsOptions>(defaults, tls === true ? {} : tls)
  const { passphrase, serverName, checksHost: verifiesHostname } = options
  const storeOf = (name: 'ca' | 'cert' | 'key'): readonly CertificateSource[] => {
    const text = Buffer.from(options[name]).toString()
    return text === '' ? [] : [{ text, name: `tls.${name}` }]
  }
  try {
    const certificates = new Certificates(
      {
        keystore: [...storeOf('cert'), ...storeOf('key')],
        truststore: storeOf('ca')[0],
        ...(passphrase !== '' && { keyPassword: passphrase }),
      },
      surroundings,
    )
    return { certificates, verifiesHostname, ...(serverName !== '' && { serverName }) }
  } catch (cause) {
    if (!(cause instanceof CertificateError)) throw cause
    const isPath = cause.message.startsWith('Found no ')
    const hint = isPath
      ? ": these options take the contents of a PEM file, such as readFileSync('ca.pem')"
      : ''
    const message = `${cause.message.replace(/\.$/, '')}${hint}`
    throw new SluiceError('INVALID_ARGUMENT', message, { cause })
  }
}
