/**
 * Validates access tokens (JWTs) against their issuer's JWKS, as configured by Kafka's `sasl.oauthbearer.…` settings.
 * The JWT library is loaded for the first token. While the issuer is unreachable, the last fetched keys remain valid.
 */
import { readFile } from 'node:fs/promises'
import type * as joseModule from 'jose'
import { type Outcome, reject } from '../../../protocol/core/api/error-code.ts'
import type { Settings } from '../../../config/settings.ts'
import { readJaasOptions } from '../../../protocol/core/security/jaas-config.ts'
import type { Clock } from '../../../ports/clock.ts'
import type { Telemetry } from '../../../ports/telemetry.ts'
import type { TokenSubject, TokenValidator } from '../../../ports/security/authenticator.ts'
import { readIssuerCa } from '../../tls/issuer-truststore.ts'
import { CertificateError } from '../../tls/keystore.ts'
import { isUntrustedCa } from '../../tls/untrusted-ca.ts'
import { requestIssuer } from './issuer-request.ts'

/** Timeout for fetching the JWKS. */
const fetchMsMax = 5000
/** A token with an unknown key triggers a refetch, at most once in this interval. */
const refetchMsMin = 10_000
/** The backoff after a failed fetch. */
const retryMs = fetchMsMax

type Jose = typeof joseModule

export class JwtValidator implements TokenValidator {
  readonly #settings: Settings
  readonly #parts: { readonly clock: Clock; readonly telemetry: Telemetry }
  #keys: joseModule.JWTVerifyGetKey | undefined
  /** The last attempt to fetch the keys. */
  #lastFetch = { atMs: -Infinity, hasFailed: false }
  #fetching: Promise<void> = Promise.resolve()

  constructor(settings: Settings, parts: { readonly clock: Clock; readonly telemetry: Telemetry }) {
    this.#settings = settings
    this.#parts = parts
  }

  async check(token: string): Promise<Outcome<TokenSubject>> {
    const jose = await import('jose')
    const refreshMs = this.#settings['sasl.oauthbearer.jwks.endpoint.refresh.ms']
    const { hasFailed } = this.#lastFetch
    this.#refreshIfOlder(jose, hasFailed ? retryMs : refreshMs)
    // If the issuer is known to be down, do not wait for it when the cached keys can validate the token.
    if (!hasFailed || this.#keys === undefined) await this.#fetching
    const outcome = await this.#verify(jose, token)
    if (outcome !== 'no-key') return outcome
    this.#refreshIfOlder(jose, this.#lastFetch.hasFailed ? retryMs : refetchMsMin)
    await this.#fetching
    const retried = await this.#verify(jose, token)
    if (retried !== 'no-key') return retried
    if (!this.#lastFetch.hasFailed) return invalidToken('the issuer has no key with its key ID')
    return reject(
      'NOT_READY',
      'Cannot fetch the JWKS of the token issuer: see the log of the node.',
    )
  }

  async #verify(jose: Jose, token: string): Promise<Outcome<TokenSubject> | 'no-key'> {
    if (this.#keys === undefined) return 'no-key'
    const settings = this.#settings
    const issuer = settings['sasl.oauthbearer.expected.issuer']
    const audience = settings['sasl.oauthbearer.expected.audience']
    try {
      const { payload } = await jose.jwtVerify(token, this.#keys, {
        clockTolerance: settings['sasl.oauthbearer.clock.skew.seconds'],
        currentDate: new Date(this.#parts.clock.wallMs()),
        requiredClaims: ['exp'],
        ...(issuer !== '' && { issuer }),
        ...(audience.length > 0 && { audience: [...audience] }),
      })
      return this.#subjectOf(payload)
    } catch (cause) {
      if (cause instanceof jose.errors.JWKSNoMatchingKey) return 'no-key'
      return invalidToken(cause instanceof Error ? cause.message : String(cause))
    }
  }

  #subjectOf(payload: joseModule.JWTVerifyResult['payload']): Outcome<TokenSubject> {
    const claim = this.#settings['sasl.oauthbearer.sub.claim.name']
    const name = payload[claim]
    if (typeof name !== 'string' || name === '') return invalidToken(`it has no claim "${claim}"`)
    const validMs = (payload.exp ?? 0) * 1000 - this.#parts.clock.wallMs()
    // A token that has just expired but is within the clock skew tolerance gets a short session.
    return { ok: true, value: { name, validMs: Math.max(1000, validMs) } }
  }

  /** Starts fetching the keys if the last attempt started at least `ms` ago. */
  #refreshIfOlder(jose: Jose, ms: number): void {
    const { clock, telemetry } = this.#parts
    const atMs = clock.nowMs()
    if (atMs - this.#lastFetch.atMs < ms) return
    const url = this.#settings['sasl.oauthbearer.jwks.endpoint.url']
    this.#lastFetch = { ...this.#lastFetch, atMs }
    this.#fetching = this.#fetchKeys(url)
      .then((text) => {
        this.#keys = jose.createLocalJWKSet(JSON.parse(text) as joseModule.JSONWebKeySet)
        this.#lastFetch.hasFailed = false
      })
      .catch((cause: unknown) => {
        this.#lastFetch.hasFailed = true
        telemetry.log('error', 'token-keys-missing', { url, cause })
      })
  }

  async #fetchKeys(url: string): Promise<string> {
    if (url.startsWith('file:')) return readFile(new URL(url), 'utf8')
    const request = { timeoutMs: fetchMsMax, ca: this.#issuerCa() }
    const { status, text } = await requestIssuer(url, request).catch((cause: unknown) => {
      if (!(cause instanceof Error) || !isUntrustedCa(cause)) throw cause
      const advice = 'to trust its CA, set ssl.truststore.location in sasl.jaas.config'
      throw new Error(`${cause.message}: ${advice}`)
    })
    if (status >= 300) throw new Error(`the response has status ${status}`)
    return text
  }

  /**
   * Read for each fetch, so that a replaced truststore needs no restart. If it is unusable, the fetch falls back to the
   * CAs that Node.js trusts.
   */
  #issuerCa(): string | undefined {
    try {
      return readIssuerCa(readJaasOptions(this.#settings['sasl.jaas.config']) ?? new Map())
    } catch (cause) {
      if (!(cause instanceof CertificateError)) throw cause
      const reason = `The truststore in sasl.jaas.config is ignored. ${cause.message}`
      this.#parts.telemetry.log('warn', 'jaas-option-ignored', { reason })
      return undefined
    }
  }
}

function invalidToken(reason: string): Outcome<never> {
  return reject('SASL_AUTHENTICATION_FAILED', `The access token is not accepted: ${reason}.`)
}
