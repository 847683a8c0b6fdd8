/**
 * Finds out who asks, by the header `Authorization`: `Basic` and `Bearer` as everywhere, `Key` with the key that the node printed, and
 * `Session` with a token that stands for one of these. A page keeps its token in the storage of its origin and sends it itself: a cookie
 * would go to every port of the host, and with requests of other pages.
 *
 * The login behind a session is checked again at each request, so a session ends with its password, its user or its token.
 */
import { createHash, randomBytes } from 'node:crypto'
import { anonymous } from '../../core/api/request-context.ts'
import { bearerMessage } from '../../core/security/bearer.ts'
import { type Clock } from '../../engine/ports/clock.ts'
import { type Logins } from '../../engine/ports/logins.ts'
import { HttpRefusal } from './routes.ts'

export interface WebLoginsOptions {
  readonly clock: Clock
  /** Absent where nobody logs in. */
  readonly logins: Logins | undefined
  /** Asks whether this is the printed key. It is that only once. */
  readonly takeKey: (key: string) => boolean
}

interface Session {
  /** The header with which it began. */
  readonly authorization: string
  usedAtMs: number
}

const sessionCountMax = 1000
const idleMsMax = 12 * 3_600_000

export class WebLogins {
  readonly #options: WebLoginsOptions
  /** By the hash of their token, so that the time of a look-up tells nothing of a token. The least recently used is first. */
  readonly #sessions = new Map<string, Session>()

  constructor(options: WebLoginsOptions) {
    this.#options = options
  }

  /** Whether a caller has the printed key, which this uses up, or a session that began with it. */
  isInvited(authorization: string): boolean {
    const { scheme, value } = partsOf(authorization)
    if (scheme === 'key') return this.#options.takeKey(value)
    return scheme === 'session' && this.#session(value) !== undefined
  }

  /** Whether a request claims an identity. An expired session does, so that it fails instead of continuing anonymously. */
  hasCredentials(authorization: string): boolean {
    const { scheme, value } = partsOf(authorization)
    if (scheme !== 'session') return authorization !== '' && scheme !== 'key'
    const session = this.#session(value)
    return session === undefined || this.hasCredentials(session.authorization)
  }

  /** The caller's principal. Throws `HttpRefusal`. */
  async identify(authorization: string, peer: string): Promise<string> {
    const { logins } = this.#options
    if (logins === undefined) return anonymous
    const given = partsOf(authorization)
    const { scheme, value } =
      given.scheme === 'session' ? partsOf(this.#session(given.value)?.authorization ?? '') : given
    const login =
      scheme === 'basic'
        ? logins.beginByPassword?.(peer)
        : scheme === 'bearer'
          ? logins.begin('OAUTHBEARER', peer)
          : undefined
    if (login === undefined) {
      const token = logins.mechanisms.includes('OAUTHBEARER') ? ', or an access token (Bearer)' : ''
      const message = `This cluster requires authentication: send a user name and password (Basic)${token}. While a running cluster is being secured, http.anonymous.enable=true accepts requests without credentials.`
      throw HttpRefusal.denial({ status: 401, code: 'LOGIN_REQUIRED', message })
    }
    const outcome = await login.answer(scheme === 'basic' ? plainOf(value) : bearerMessage(value))
    if (outcome.ok) return outcome.value.principal ?? anonymous
    const status = outcome.code === 'SASL_AUTHENTICATION_FAILED' ? 401 : 503
    throw new HttpRefusal(status, outcome.code, outcome.message)
  }

  /**
   * Begins a session for a caller that was let in with this header, and returns its token. A session is traded for a new one, so a link
   * with a token opens once.
   */
  begin(header: string): string {
    const { scheme, value } = partsOf(header)
    const authorization =
      scheme === 'session' ? (this.#session(value)?.authorization ?? '') : header
    this.end(header)
    const token = randomBytes(24).toString('base64url')
    this.#sessions.set(hashOf(token), { authorization, usedAtMs: this.#options.clock.nowMs() })
    const [oldest = ''] = this.#sessions.keys()
    if (this.#sessions.size > sessionCountMax) this.#sessions.delete(oldest)
    return token
  }

  end(authorization: string): void {
    this.#sessions.delete(hashOf(partsOf(authorization).value))
  }

  #session(token: string): Session | undefined {
    const hash = hashOf(token)
    const session = this.#sessions.get(hash)
    const nowMs = this.#options.clock.nowMs()
    this.#sessions.delete(hash)
    if (session === undefined || nowMs - session.usedAtMs > idleMsMax) return undefined
    session.usedAtMs = nowMs
    this.#sessions.set(hash, session)
    return session
  }
}

function partsOf(authorization: string): { readonly scheme: string; readonly value: string } {
  const [, scheme = '', value = ''] = /^(\w+) +(\S+)$/.exec(authorization) ?? []
  return { scheme: scheme.toLowerCase(), value }
}

/** The message of PLAIN for `name:password` in base64. */
function plainOf(basic: string): Uint8Array {
  return Buffer.from(`\0${Buffer.from(basic, 'base64').toString().replace(':', '\0')}`)
}

function hashOf(token: string): string {
  return createHash('sha256').update(token).digest('base64')
}
