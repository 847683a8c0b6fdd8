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
import { CertificateProblem, partsOfStore } from './store.ts'

/**
 * A source of certificates and keys: a file, with its password if it is PKCS12, or a PEM string that error messages
 * call `name`.
 */
export type Store =
  | { readonly path: string; readonly password: string }
  | { readonly text: string; readonly name: string }

export interface CertificateOptions {
  /** The sources of this side's certificate and key. If empty, this side presents no certificate. */
  readonly own: readonly Store[]
  /** Password of an encrypted PEM key. */
  readonly keyPassword?: string | undefined
  /** The trusted CAs. Default: the CAs that Node trusts. */
  readonly trusted?: Store | undefined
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
const lookMs = 1000
/** A certificate that expires within this time is logged as a warning. */
const endingMs = 30 * 86_400_000
/** The validity is logged again on the first connection of each day, because a node may outlive its certificate. */
const logIntervalMs = 86_400_000

export class Certificates {
  readonly #options: CertificateOptions
  readonly #surroundings: { readonly clock: Clock; readonly telemetry: Telemetry }
  #loaded: LoadedCertificates
  #state: string
  #lookedAtMs: number
  #lastLogged: { readonly shown: X509Certificate; readonly atMs: number } | undefined

  /** Throws `CertificateProblem` if the certificates are unusable. */
  constructor(
    options: CertificateOptions,
    surroundings: { readonly clock: Clock; readonly telemetry: Telemetry },
  ) {
    this.#options = options
    this.#surroundings = surroundings
    this.#lookedAtMs = surroundings.clock.nowMs()
    this.#state = stateOf(options)
    this.#loaded = this.#load()
  }

  /** Returns the latest usable certificates, and reloads them if their files have changed. */
  newest(): LoadedCertificates {
    const { clock, telemetry } = this.#surroundings
    if (clock.nowMs() - this.#lookedAtMs < lookMs) return this.#loaded
    this.#lookedAtMs = clock.nowMs()
    if (this.#lastLogged !== undefined && clock.nowMs() - this.#lastLogged.atMs >= logIntervalMs)
      this.#logValidity(this.#lastLogged.shown)
    const state = stateOf(this.#options)
    if (state === this.#state) return this.#loaded
    this.#state = state
    try {
      this.#loaded = this.#load()
    } catch (cause) {
      if (!(cause instanceof CertificateProblem)) throw cause
      telemetry.log('error', 'certificates-unusable', { reason: cause.message })
    }
    return this.#loaded
  }

  #load(): LoadedCertificates {
    const { own, keyPassword, trusted, allowed } = this.#options
    const parts = own.map(partsOf)
    const certificates = parts.flatMap((each) => each.certificates)
    const [key] = parts.flatMap((each) => each.keys)
    const names = own.map(nameOf).join(' and ')
    if (own.length > 0 && (key === undefined || certificates.length === 0)) {
      const missing = key === undefined ? 'private key' : 'certificate'
      throw new CertificateProblem(`There is no ${missing} in ${names}.`)
    }
    const authorities = trusted && partsOf(trusted).certificates
    if (trusted !== undefined && authorities?.length === 0)
      throw new CertificateProblem(`There is no certificate in ${nameOf(trusted)}.`)
    const pem = {
      ...allowed,
      ...(key !== undefined && { cert: certificates.join(''), key }),
      ...(keyPassword !== undefined && { passphrase: keyPassword }),
      ...(authorities !== undefined && { ca: [...authorities] }),
    }
    try {
      // Always pass a passphrase. Otherwise Node would prompt on the terminal for the password of an encrypted key.
      const secret =
        key === undefined ? undefined : createPrivateKey({ key, passphrase: keyPassword ?? '' })
      const shown = secret === undefined ? undefined : new X509Certificate(certificates[0] ?? '')
      if (secret !== undefined && shown?.checkPrivateKey(secret) === false)
        throw new CertificateProblem(
          `The private key in ${names} does not match the first certificate.`,
        )
      const loaded = { pem, context: createSecureContext(pem) }
      if (shown !== undefined) this.#logValidity(shown)
      return loaded
    } catch (cause) {
      if (cause instanceof CertificateProblem) throw cause
      throw new CertificateProblem(`${names} cannot be used: ${reasonOf(cause, key ?? '')}.`, {
        cause,
      })
    }
  }

  #logValidity(shown: X509Certificate): void {
    const { raw, validFromDate, validToDate } = shown
    const { clock, telemetry } = this.#surroundings
    this.#lastLogged = { shown, atMs: clock.nowMs() }
    const leftMs = validToDate.getTime() - clock.wallMs()
    const isEarly = validFromDate.getTime() > clock.wallMs()
    telemetry.log(leftMs < endingMs || isEarly ? 'warn' : 'info', 'certificate', {
      subject: subjectOf(raw),
      from: validFromDate.toISOString(),
      until: validToDate.toISOString(),
    })
  }
}

function nameOf(store: Store): string {
  return 'path' in store ? store.path : store.name
}

function partsOf(store: Store): PemParts {
  if ('text' in store) return pemPartsOf(store.text)
  try {
    return partsOfStore(store.path, readFileSync(store.path), store.password)
  } catch (cause) {
    if (cause instanceof CertificateProblem) throw cause
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new CertificateProblem(`${store.path} cannot be read: ${reason}.`, { cause })
  }
}

/** Returns a string that changes whenever one of the files is written or replaced. */
function stateOf({ own, trusted }: CertificateOptions): string {
  return [...own, trusted]
    .map((store) => {
      if (store === undefined || !('path' in store)) return ''
      const stat = statSync(store.path, { throwIfNoEntry: false })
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
