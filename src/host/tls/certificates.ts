/**
 * Loads a keystore and a truststore. A node reloads its files when they change, so new connections use new certificates
 * without a restart. If the new files are unusable or fail the node's check, the previous certificates stay in effect.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { createSecureContext, type SecureContext, type SecureVersion } from 'node:tls'
import { isDeepStrictEqual } from 'node:util'
import { subjectOf } from '../../protocol/core/certificate/distinguished-name.ts'
import { type PemParts, pemPartsOf } from '../../protocol/core/certificate/pem.ts'
import type { Clock } from '../../ports/clock.ts'
import type { Telemetry } from '../../ports/telemetry.ts'
import { CertificateError, parseKeystore } from './keystore.ts'

/**
 * A source of certificates and keys: a file, with its password if it is PKCS12, or a PEM string that error messages
 * call `name`.
 */
export type CertificateSource =
  | { readonly path: string; readonly password: string }
  | { readonly text: string; readonly name: string }

export interface CertificateOptions {
  /** The sources of this side's certificate and key. If empty, this side presents no certificate. */
  readonly keystore: readonly CertificateSource[]
  /** Password of an encrypted PEM key. */
  readonly keyPassword?: string | undefined
  /** The trusted CAs. Default: the CAs that Node trusts. */
  readonly truststore?: CertificateSource | undefined
  /** The allowed TLS versions and ciphers. Default: Node's defaults. */
  readonly allowed?: AllowedTls
}

/** In the format of Node's TLS options. */
export interface AllowedTls {
  readonly minVersion?: SecureVersion
  readonly maxVersion?: SecureVersion
  readonly ciphers?: string
}

/** The loaded certificates, in the formats that Node's TLS API takes. */
export interface LoadedCertificates {
  readonly pem: AllowedTls & {
    readonly cert?: string
    readonly key?: string
    readonly passphrase?: string
    readonly ca?: string[]
  }
  readonly context: SecureContext
}

/** Rejected files are tried again after this time, because a certificate may become valid, or a peer may come to trust it. */
const retryIntervalMs = 5000
/** A certificate that expires within this time is logged as a warning. */
const expiryWarningMs = 30 * 86_400_000
/** The validity is logged again each day, because a node may outlive its certificate. */
const logIntervalMs = 86_400_000

/** The certificates that are in effect now. */
export type CurrentCertificates = Pick<Certificates, 'current'>

type Pem = LoadedCertificates['pem']

export class Certificates {
  readonly #options: CertificateOptions
  readonly #deps: { readonly clock: Clock; readonly telemetry: Telemetry }
  #loaded: LoadedCertificates
  #fileStamp: string | undefined
  #rejection: { readonly reason: string; readonly atMs: number } | undefined
  #loggedAtMs = 0

  /** Throws `CertificateError` if the certificates are unusable. */
  constructor(
    options: CertificateOptions,
    deps: { readonly clock: Clock; readonly telemetry: Telemetry },
  ) {
    this.#options = options
    this.#deps = deps
    this.#loaded = this.#load({ ...readIdentity(options), ...readTrust(options) })
    this.#logValidity()
  }

  current(): LoadedCertificates {
    return this.#loaded
  }

  /** Why the files on disk are not in effect, if they are not. */
  rejection(): string | undefined {
    return this.#rejection?.reason
  }

  /** The files or settings that the certificates come from, for messages. */
  names(): string {
    const { keystore, truststore } = this.#options
    return [...keystore, ...(truststore ? [truststore] : [])].map(nameOf).join(' and ')
  }

  /** Adopts changed files, unless `check` returns a reason against them. Calls must not overlap. */
  async reload(check: (next: LoadedCertificates) => Promise<string | undefined>): Promise<void> {
    const { clock, telemetry } = this.#deps
    if (clock.nowMs() - this.#loggedAtMs >= logIntervalMs) this.#logValidity()
    const fileStamp = await fileStampOf(this.#options)
    const isRetryDue = clock.nowMs() - (this.#rejection?.atMs ?? Infinity) >= retryIntervalMs
    if (fileStamp === this.#fileStamp && !isRetryDue) return
    this.#fileStamp = fileStamp
    const options = this.#options
    const kept = this.#loaded.pem
    const reason = await this.#adopt(check, () => ({
      ...readIdentity(options),
      ...readTrust(options),
    }))
    // One bad store does not hold back the other. A new certificate may also pass once its CA has been adopted.
    if (reason !== undefined && options.truststore !== undefined) {
      await this.#adopt(check, () => ({ ...kept, ...readTrust(options) }))
      await this.#adopt(check, () => ({ ...this.#loaded.pem, ...readIdentity(options) }))
    }
    if (reason !== undefined && reason !== this.#rejection?.reason)
      telemetry.log('error', 'certificates-unusable', { reason })
    this.#rejection = reason === undefined ? undefined : { reason, atMs: clock.nowMs() }
  }

  async #adopt(
    check: (next: LoadedCertificates) => Promise<string | undefined>,
    read: () => Pem,
  ): Promise<string | undefined> {
    let next: LoadedCertificates
    try {
      next = this.#load(read())
    } catch (cause) {
      if (!(cause instanceof CertificateError)) throw cause
      return cause.message
    }
    const { pem } = this.#loaded
    if (isDeepStrictEqual(next.pem, pem)) return undefined
    const reason = await check(next)
    if (reason !== undefined) return `The change of ${this.names()} does not work. ${reason}`
    this.#loaded = next
    if (next.pem.cert !== pem.cert) this.#logValidity()
    return undefined
  }

  #load(stores: Pem): LoadedCertificates {
    const { keystore, keyPassword, allowed } = this.#options
    const names = keystore.map(nameOf).join(' and ')
    const { cert = '', key } = stores
    const pem = {
      ...allowed,
      ...stores,
      ...(keyPassword !== undefined && { passphrase: keyPassword }),
    }
    try {
      // Always pass a passphrase. Otherwise Node would prompt on the terminal for the password of an encrypted key.
      const privateKey =
        key === undefined ? undefined : createPrivateKey({ key, passphrase: keyPassword ?? '' })
      if (privateKey !== undefined && !new X509Certificate(cert).checkPrivateKey(privateKey))
        throw new CertificateError(
          `The private key in ${names} does not match the first certificate.`,
        )
      return { pem, context: createSecureContext(pem) }
    } catch (cause) {
      if (cause instanceof CertificateError) throw cause
      throw new CertificateError(`${names} cannot be used: ${reasonOf(cause, key ?? '')}.`, {
        cause,
      })
    }
  }

  #logValidity(): void {
    const { clock, telemetry } = this.#deps
    const { cert } = this.#loaded.pem
    if (cert === undefined) return
    const { raw, validFromDate, validToDate } = new X509Certificate(cert)
    this.#loggedAtMs = clock.nowMs()
    const leftMs = validToDate.getTime() - clock.wallMs()
    const isNotYetValid = validFromDate.getTime() > clock.wallMs()
    telemetry.log(leftMs < expiryWarningMs || isNotYetValid ? 'warn' : 'info', 'certificate', {
      subject: subjectOf(raw),
      from: validFromDate.toISOString(),
      until: validToDate.toISOString(),
    })
  }
}

function readIdentity({ keystore }: CertificateOptions): Pem {
  if (keystore.length === 0) return {}
  const parts = keystore.map(partsOf)
  const certificates = parts.flatMap((each) => each.certificates)
  const [key] = parts.flatMap((each) => each.keys)
  if (key !== undefined && certificates.length > 0) return { cert: certificates.join(''), key }
  const missing = key === undefined ? 'private key' : 'certificate'
  throw new CertificateError(`Found no ${missing} in ${keystore.map(nameOf).join(' and ')}.`)
}

function readTrust({ truststore }: CertificateOptions): Pem {
  if (truststore === undefined) return {}
  const { certificates } = partsOf(truststore)
  if (certificates.length > 0) return { ca: [...certificates] }
  throw new CertificateError(`Found no certificate in ${nameOf(truststore)}.`)
}

function nameOf(source: CertificateSource): string {
  return 'path' in source ? source.path : source.name
}

function partsOf(source: CertificateSource): PemParts {
  if ('text' in source) return pemPartsOf(source.text)
  try {
    return parseKeystore(source.path, readFileSync(source.path), source.password)
  } catch (cause) {
    if (cause instanceof CertificateError) throw cause
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new CertificateError(`${source.path} cannot be read: ${reason}.`, { cause })
  }
}

/** Returns a string that changes whenever one of the files is written or replaced. */
async function fileStampOf({ keystore, truststore }: CertificateOptions): Promise<string> {
  const stamps = [...keystore, truststore].map(async (source) => {
    if (source === undefined || !('path' in source)) return ''
    const found = await stat(source.path).catch(() => undefined)
    return `${found?.ino ?? ''}/${found?.size ?? ''}/${found?.mtimeMs ?? ''}`
  })
  return (await Promise.all(stamps)).join(' ')
}

function reasonOf(cause: unknown, key: string): string {
  const code = cause instanceof Error && 'code' in cause ? String(cause.code) : ''
  // One wrong password in 256 yields valid padding, so the error is an unsupported key format instead of a failed
  // decryption.
  const isGarbled = key.includes('ENCRYPTED') && code.endsWith('UNSUPPORTED')
  if (isGarbled || /BAD_DECRYPT|PASSPHRASE|INTERRUPTED|BAD_PASSWORD/.test(code))
    return 'the password of the key is missing or wrong'
  return cause instanceof Error ? cause.message : String(cause)
}
