/**
 * Authenticates HTTP requests by their `Authorization` header. Besides the standard `Basic` and `Bearer` schemes, it
 * accepts `Key` with the one-time key that the node printed, and `Session` with a token that stands for one of the
 * other three. OAuth clients can only send `Bearer`, so a session token with a prefix is accepted there too.
 *
 * The console keeps its session token in origin-scoped storage and sends it explicitly. A cookie would be sent to every
 * port of the host, and with requests from other pages. The credentials behind a session are verified on every request,
 * so a session ends when its password changes, its user is deleted or its access token expires.
 */
import { createHash, randomBytes } from 'node:crypto'
import { firstOfBusiest } from '../../base/fair-share.ts'
import { anonymous } from '../core/api/request-context.ts'
import { bearerMessage } from '../core/security/bearer.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Authenticator, type SaslStep } from '../../ports/security/authenticator.ts'
import { HttpError } from './routes.ts'

export interface WebAuthenticatorOptions {
  readonly clock: Clock
  /** Absent if the cluster does not use SASL. */
  readonly authenticator: Authenticator | undefined
  /** Returns true if `key` is the printed key. The key is valid only once. */
  readonly consumeKey: (key: string) => boolean
}

export interface WebIdentity {
  readonly principal: string
  readonly isRevoked?: SaslStep['isRevoked']
}

interface Session extends WebIdentity {
  /** The `Authorization` header that created the session. */
  readonly authorization: string
  usedAtMs: number
}

/** No JSON Web Token starts like this. */
const bearerPrefix = 'sluice-session.'
const sessionCountMax = 1000
const idleMsMax = 12 * 3_600_000

export class WebAuthenticator {
  readonly #options: WebAuthenticatorOptions
  /**
   * Sessions in least recently used order. They are keyed by token hash, so that lookup timing reveals nothing about a
   * token.
   */
  readonly #sessions = new Map<string, Session>()

  constructor(options: WebAuthenticatorOptions) {
    this.#options = options
  }

  /**
   * Returns true if the header has the printed key, which this call consumes, or a valid session, such as one created
   * with that key.
   */
  hasKeyAccess(authorization: string): boolean {
    const { scheme, value } = parseAuthorization(authorization)
    if (scheme === 'key') return this.#options.consumeKey(value)
    return scheme === 'session' && this.#session(value) !== undefined
  }

  /** Whether a request claims an identity. An expired session does, so that it fails instead of continuing anonymously. */
  hasCredentials(authorization: string): boolean {
    const { scheme, value } = parseAuthorization(authorization)
    if (scheme !== 'session') return authorization !== '' && scheme !== 'key'
    const session = this.#session(value)
    return session === undefined || this.hasCredentials(session.authorization)
  }

  /** Throws `HttpError`. */
  async identify(authorization: string, peer: string): Promise<WebIdentity> {
    const { authenticator } = this.#options
    if (authenticator === undefined) return { principal: anonymous }
    const given = parseAuthorization(authorization)
    const { scheme, value } =
      given.scheme === 'session'
        ? parseAuthorization(this.#session(given.value)?.authorization ?? '')
        : given
    const exchange =
      scheme === 'basic'
        ? authenticator.beginByPassword?.(peer)
        : scheme === 'bearer'
          ? authenticator.begin('OAUTHBEARER', peer)
          : undefined
    if (exchange === undefined) {
      const token = authenticator.mechanisms.includes('OAUTHBEARER')
        ? ', or an access token (Bearer)'
        : ''
      const reason = scheme === 'bearer' ? 'accepts no access tokens' : 'requires authentication'
      const message = `This cluster ${reason}: send a user name and password (Basic)${token}. While a running cluster is being secured, http.anonymous.enable=true accepts requests without credentials.`
      throw HttpError.denial({ status: 401, code: 'LOGIN_REQUIRED', message })
    }
    const outcome = await exchange.evaluate(
      scheme === 'basic' ? saslPlainMessage(value) : bearerMessage(value),
    )
    if (outcome.ok)
      return { principal: outcome.value.principal ?? anonymous, isRevoked: outcome.value.isRevoked }
    const status = outcome.code === 'SASL_AUTHENTICATION_FAILED' ? 401 : 503
    throw new HttpError(status, outcome.code, outcome.message)
  }

  /**
   * Creates a session for a client that was admitted with this header, and returns its token. An existing session is
   * replaced by the new one, so a link that contains a token works only once.
   */
  createSession(header: string, principal: string, isRevoked?: () => boolean): string {
    const { scheme, value } = parseAuthorization(header)
    const authorization =
      scheme === 'session' ? (this.#session(value)?.authorization ?? '') : header
    this.endSession(header)
    const token = randomBytes(24).toString('base64url')
    this.#sessions.set(hashOf(token), {
      authorization,
      principal,
      isRevoked,
      usedAtMs: this.#options.clock.nowMs(),
    })
    if (this.#sessions.size > sessionCountMax) this.#evictOne()
    return token
  }

  /**
   * Like `createSession`, but returns a token for the `Bearer` scheme. A client that refreshes its token keeps it,
   * because its other requests may still be in flight.
   */
  createBearerToken(header: string, principal: string, isRevoked?: () => boolean): string {
    const { scheme, value } = parseAuthorization(header)
    const isLive = scheme === 'session' && this.#session(value) !== undefined
    return bearerPrefix + (isLive ? value : this.createSession(header, principal, isRevoked))
  }

  endSession(authorization: string): void {
    this.#sessions.delete(hashOf(parseAuthorization(authorization).value))
  }

  /** Ends an expired session, or else the least recently used one of the user with the most. */
  #evictOne(): void {
    const [oldest] = this.#sessions
    const isExpired = this.#options.clock.nowMs() - (oldest?.[1].usedAtMs ?? 0) > idleMsMax
    const evicted = isExpired ? oldest : firstOfBusiest(this.#sessions, ([, one]) => one.principal)
    this.#sessions.delete(evicted?.[0] ?? '')
  }

  #session(token: string): Session | undefined {
    const hash = hashOf(token)
    const session = this.#sessions.get(hash)
    const nowMs = this.#options.clock.nowMs()
    this.#sessions.delete(hash)
    if (session === undefined || nowMs - session.usedAtMs > idleMsMax) return undefined
    // It stays ended if the same password is set again.
    if (session.isRevoked?.() === true) return undefined
    session.usedAtMs = nowMs
    this.#sessions.set(hash, session)
    return session
  }
}

function parseAuthorization(authorization: string): {
  readonly scheme: string
  readonly value: string
} {
  const [, scheme = '', value = ''] = /^(\w+) +(\S+)$/.exec(authorization) ?? []
  if (scheme.toLowerCase() === 'bearer' && value.startsWith(bearerPrefix))
    return { scheme: 'session', value: value.slice(bearerPrefix.length) }
  return { scheme: scheme.toLowerCase(), value }
}

/** Converts base64 `name:password` to a SASL/PLAIN message. */
function saslPlainMessage(basic: string): Uint8Array {
  return Buffer.from(`\0${Buffer.from(basic, 'base64').toString().replace(':', '\0')}`)
}

function hashOf(token: string): string {
  return createHash('sha256').update(token).digest('base64')
}
