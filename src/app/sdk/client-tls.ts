/** The option `tls` of the SDK's client: how it encrypts its connections. */
import type { CallerTls } from '../../edge/tls/caller.ts'
import { Certificates, type Store } from '../../edge/tls/certificates.ts'
import { CertificateProblem } from '../../edge/tls/store.ts'
import { withDefaults } from '../../engine/client/client.ts'
import { SluiceError } from '../../engine/client/errors.ts'
import { type Clock } from '../../engine/ports/clock.ts'
import { type Telemetry } from '../../engine/ports/telemetry.ts'

/** Certificates and keys are the text of PEM files: `readFileSync('ca.pem')`. */
export interface TlsOptions {
  /** Authorities whose certificates are trusted. Default: those that Node.js trusts. */
  readonly ca?: string | Uint8Array
  /** The client's own certificate, for brokers that ask for one (`ssl.client.auth`), with its `key`. */
  readonly cert?: string | Uint8Array
  readonly key?: string | Uint8Array
  /** Password of the key. */
  readonly passphrase?: string
  /** The name that the brokers' certificates must have. Default: the host that is connected to. */
  readonly serverName?: string
  /** Whether they must have it. Without, whoever has any certificate of the authorities can pose as a broker. Default true. */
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
): CallerTls | undefined {
  if (tls === undefined || tls === false) return undefined
  const options = withDefaults<TlsOptions>(defaults, tls === true ? {} : tls)
  const { passphrase, serverName, checksHost } = options
  const storeOf = (name: 'ca' | 'cert' | 'key'): readonly Store[] => {
    const text = Buffer.from(options[name]).toString()
    return text === '' ? [] : [{ text, name: `tls.${name}` }]
  }
  try {
    const certificates = new Certificates(
      {
        own: [...storeOf('cert'), ...storeOf('key')],
        trusted: storeOf('ca')[0],
        ...(passphrase !== '' && { keyPassword: passphrase }),
      },
      surroundings,
    )
    return { certificates, checksHost, ...(serverName !== '' && { serverName }) }
  } catch (cause) {
    if (!(cause instanceof CertificateProblem)) throw cause
    const isPath = cause.message.startsWith('There is no')
    const hint = isPath ? ": these options take the text of a PEM file, readFileSync('ca.pem')" : ''
    const message = `${cause.message.replace(/\.$/, '')}${hint}`
    throw new SluiceError('INVALID_ARGUMENT', message, { cause })
  }
}
