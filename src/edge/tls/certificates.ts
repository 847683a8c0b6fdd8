/**
 * Loads a keystore and a truststore. Files are reloaded when they change, so new connections use new certificates
 * without a restart. If the new files are unusable, for example because one is half written or the key has not been
 * replaced yet, the previous certificates stay in effect.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { createSecureContext, type SecureContext, type SecureVersion } from 'node:tls'
import { subjectOf } from '../../core/certificate/distinguished-name.ts'
import { type PemParts, pemPartsOf } from '../../core/certificate/pem.ts'
import type { Clock } from '../../engine/ports/clock.ts'
import type { Telemetry } from '../../engine/ports/telemetry.ts'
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

/** Files are checked for changes at most once in this interval. */
const checkIntervalMs = 1000
/** A certificate that expires within this time is logged as a warning. */
const expiryWarningMs = 30 * 86_400_000
/** The validity is logged again on the first connection of each day, because a node may outlive its certificate. */
const logIntervalMs = 86_400_000

export class Certificates {
  readonly #options: CertificateOptions
  readonly #deps: { readonly clock: Clock; readonly telemetry: Telemetry }
  #loaded: LoadedCertificates
  #fileStamp: string
  #checkedAtMs: number
  #lastLogged: { readonly certificate: X509Certificate; readonly atMs: number } | undefined

  /** Throws `CertificateError` if the certificates are unusable. */
  constructor(
    options: CertificateOptions,
    deps: { readonly clock: Clock; readonly telemetry: Telemetry },
  ) {
    this.#options = options
    this.#deps = deps
    this.#checkedAtMs = deps.clock.nowMs()
    this.#fileStamp = fileStampOf(options)
    this.#loaded = this.#load()
  }

  /** Returns the latest usable certificates, and reloads them if their files have changed. */
  current(): LoadedCertificates {
    const { clock, telemetry } = this.#deps
    if (clock.nowMs() - this.#checkedAtMs < checkIntervalMs) return this.#loaded
    this.#checkedAtMs = clock.nowMs()
    if (this.#lastLogged !== undefined && clock.nowMs() - this.#lastLogged.atMs >= logIntervalMs)
      this.#logValidity(this.#lastLogged.certificate)
    const fileStamp = fileStampOf(this.#options)
    if (fileStamp === this.#fileStamp) return this.#loaded
    this.#fileStamp = fileStamp
    try {
      this.#loaded = this.#load()
    } catch (cause) {
      if (!(cause instanceof CertificateError)) throw cause
      telemetry.log('error', 'certificates-unusable', { reason: cause.message })
    }
    return this.#loaded
  }

  #load(): LoadedCertificates {
    const { keystore, keyPassword, truststore, allowed } = this.#options
    const parts = keystore.map(partsOf)
    const certificates = parts.flatMap((each) => each.certificates)
    const [key] = parts.flatMap((each) => each.keys)
    const names = keystore.map(nameOf).join(' and ')
    if (keystore.length > 0 && (key === undefined || certificates.length === 0)) {
      const missing = key === undefined ? 'private key' : 'certificate'
      throw new CertificateError(`Found no ${missing} in ${names}.`)
    }
    const caCertificates = truststore && partsOf(truststore).certificates
    if (truststore !== undefined && caCertificates?.length === 0)
      throw new CertificateError(`Found no certificate in ${nameOf(truststore)}.`)
    const pem = {
      ...allowed,
      ...(key !== undefined && { cert: certificates.join(''), key }),
      ...(keyPassword !== undefined && { passphrase: keyPassword }),
      ...(caCertificates !== undefined && { ca: [...caCertificates] }),
    }
    try {
      // Always pass a passphrase. Otherwise Node would prompt on the terminal for the password of an encrypted key.
      const privateKey =
        key === undefined ? undefined : createPrivateKey({ key, passphrase: keyPassword ?? '' })
      const certificate =
        privateKey === undefined ? undefined : new X509Certificate(certificates[0] ?? '')
      if (privateKey !== undefined && certificate?.checkPrivateKey(privateKey) === false)
        throw new CertificateError(
          `The private key in ${names} does not match the first certificate.`,
        )
      const loaded = { pem, context: createSecureContext(pem) }
      if (certificate !== undefined) this.#logValidity(certificate)
      return loaded
    } catch (cause) {
      if (cause instanceof CertificateError) throw cause
      throw new CertificateError(`${names} cannot be used: ${reasonOf(cause, key ?? '')}.`, {
        cause,
      })
    }
  }

  #logValidity(certificate: X509Certificate): void {
    const { raw, validFromDate, validToDate } = certificate
    const { clock, telemetry } = this.#deps
    this.#lastLogged = { certificate, atMs: clock.nowMs() }
    const leftMs = validToDate.getTime() - clock.wallMs()
    const isNotYetValid = validFromDate.getTime() > clock.wallMs()
    telemetry.log(leftMs < expiryWarningMs || isNotYetValid ? 'warn' : 'info', 'certificate', {
      subject: subjectOf(raw),
      from: validFromDate.toISOString(),
      until: validToDate.toISOString(),
    })
  }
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
function fileStampOf({ keystore, truststore }: CertificateOptions): string {
  return [...keystore, truststore]
    .map((source) => {
      if (source === undefined || !('path' in source)) return ''
      const stat = statSync(source.path, { throwIfNoEntry: false })
      return `${stat?.ino ?? ''}/${stat?.size ?? ''}/${stat?.mtimeMs ?? ''}`
    })
    .join(' ')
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
