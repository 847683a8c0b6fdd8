/**
 * The logins of callers on one listener. A session belongs to the connection on which it began: its name is of
 * no use to somebody who reads it on the way, and callers who share a connection through a proxy keep apart.
 *
 * Where logins count for a limited time (`loginMsMax`), the caller prolongs its session by another login under the same
 * name, and its streams go on.
 */
import type { Metadata } from '@grpc/grpc-js'
import { type Outcome, refuse, type Refusal } from '../../../core/api/error-code.ts'
import { bearerMessage } from '../../../core/security/bearer.ts'
import type { Clock } from '../../../engine/ports/clock.ts'
import type { Login, Logins, LoginStep } from '../../../engine/ports/logins.ts'
import { systemPasswords } from '../../system/system-passwords.ts'
import { loginMs } from '../../listener/login-time.ts'
import type { LoginAnswer, LoginMessage } from './login-messages.ts'
import { sessionKey } from '../metadata-keys.ts'

/** The caller who logs in. */
export interface Identity {
  readonly ok: true
  /** Undefined where nobody logs in. */
  readonly principal: string | undefined
}

/**
 * A caller without a valid login. `isOver` says that it once had one: the call ends with a status, on which clients connect
 * and log in anew. A refusal would reach the user.
 */
export interface Stranger extends Refusal {
  readonly isOver?: true
}

interface LoginSession {
  /** The login that is under way. */
  login: Login | undefined
  /** The mechanism of the last login. */
  mechanism: string
  principal: string | undefined
  endsAtMs: number
}

/** A proxy may bring many callers over one connection. */
const sessionCountMax = 100
const sessionBytes = 18

export interface ServerLoginsOptions {
  readonly clock: Clock
  /** For how long a login by a mechanism counts, in ms; 0: as long as its connection lasts. */
  readonly loginMsMax: (mechanism: string) => number
  /** Absent: nobody has to log in. */
  readonly logins: Logins | undefined
  /** The owner of the certificate with which a peer came; undefined without one. */
  readonly ownerOf: (peer: string) => string | undefined
  /** An object that is the same for one connection, and for no other. */
  readonly connectionOf: (peer: string) => object
  /** Told when a peer has logged in. */
  readonly loggedIn: (peer: string) => void
}

export class ServerLogins {
  readonly #options: ServerLoginsOptions
  /** By connection; its sessions end with it. */
  readonly #connections = new WeakMap<object, Map<string, LoginSession>>()

  constructor(options: ServerLoginsOptions) {
    this.#options = options
  }

  /** The principal of a call by the session in its metadata. */
  identify(peer: string, metadata: Metadata): Identity | Stranger {
    const { logins, ownerOf, connectionOf, clock } = this.#options
    if (logins === undefined) return { ok: true, principal: ownerOf(peer) }
    const name = String(metadata.get(sessionKey)[0] ?? '')
    if (name === '') return notLoggedIn()
    const session = this.#connections.get(connectionOf(peer))?.get(name)
    const isValid = session !== undefined && clock.nowMs() < session.endsAtMs
    if (isValid && session.principal !== undefined)
      return { ok: true, principal: session.principal }
    // Also for a caller whose idle connection was closed: it comes back over another one, and knows nothing of it.
    return sessionOver()
  }

  /**
   * The same for a call that may have its name and password with it (`authorization: Basic …`) where PLAIN is
   * allowed, or an access token (`Bearer …`) where OAUTHBEARER is. Calls `then` at once, unless one of them has to be checked.
   */
  identifyOnce(
    peer: string,
    metadata: Metadata,
    then: (identity: Identity | Stranger) => void,
  ): void {
    const [header] = metadata.get('authorization')
    const proof = proofIn(String(header ?? ''))
    if (this.#options.logins === undefined || proof === undefined) {
      then(this.identify(peer, metadata))
      return
    }
    const login = this.#options.logins.begin(proof.mechanism, peer)
    if (login === undefined) {
      then(this.#refuseMechanism(proof.mechanism))
      return
    }
    login.answer(proof.message).then(
      (outcome) => {
        if (outcome.ok) this.#options.loggedIn(peer)
        then(outcome.ok ? { ok: true, principal: outcome.value.principal } : outcome)
      },
      (cause: unknown) => {
        then(refuse('THROTTLED', `The credentials could not be verified: ${String(cause)}.`))
      },
    )
  }

  /** Answers one message of a login. */
  async authenticate(peer: string, message: LoginMessage): Promise<LoginAnswer | Stranger> {
    const { logins, connectionOf } = this.#options
    if (logins === undefined) {
      const sentence =
        'This listener does not use SASL: omit the username and password, or use another listener.'
      return refuse('ILLEGAL_SASL_STATE', sentence)
    }
    const connection = connectionOf(peer)
    const sessions = this.#connections.get(connection) ?? new Map<string, LoginSession>()
    this.#connections.set(connection, sessions)
    const isFirst = message.session === ''
    const name = isFirst ? newName() : message.session
    const session = isFirst ? newSession() : sessions.get(name)
    if (session === undefined) return sessionOver()
    if (sessions.size >= sessionCountMax && !sessions.has(name))
      return refuse('THROTTLED', 'There are too many authentication attempts on this connection.')
    if (session.login === undefined) {
      session.login = logins.begin(message.mechanism, peer)
      if (session.login === undefined) return this.#refuseMechanism(message.mechanism)
      session.mechanism = message.mechanism
    }
    sessions.set(name, session)
    const outcome = await this.#step(session, session.login, message.authBytes)
    if (!outcome.ok) {
      session.login = undefined
      if (session.principal === undefined) sessions.delete(name)
      return outcome
    }
    const { bytes: authBytes, principal } = outcome.value
    if (principal !== undefined) this.#options.loggedIn(peer)
    const lifetimeMs =
      principal === undefined
        ? 0
        : loginMs(outcome.value, this.#options.loginMsMax(session.mechanism))
    return { ok: true, value: { authBytes, session: name, lifetimeMs } }
  }

  async #step(
    session: LoginSession,
    login: Login,
    message: Uint8Array,
  ): Promise<Outcome<LoginStep>> {
    const outcome = await login.answer(message)
    if (!outcome.ok || outcome.value.principal === undefined) return outcome
    const { principal } = outcome.value
    if (session.principal !== undefined && session.principal !== principal)
      return refuse('SASL_AUTHENTICATION_FAILED', 'A different user requires a separate session.')
    const { clock } = this.#options
    const loginMsMax = this.#options.loginMsMax(session.mechanism)
    session.login = undefined
    session.principal = principal
    const lifetimeMs = loginMs(outcome.value, loginMsMax)
    session.endsAtMs = lifetimeMs === 0 ? Infinity : clock.nowMs() + lifetimeMs
    return outcome
  }

  #refuseMechanism(mechanism: string): Refusal {
    const known = this.#options.logins?.mechanisms.join(', ') ?? ''
    const sentence = `This listener supports the SASL mechanisms ${known}, not ${mechanism.slice(0, 50)}.`
    return refuse('UNSUPPORTED_SASL_MECHANISM', sentence)
  }
}

function newSession(): LoginSession {
  return { login: undefined, mechanism: '', principal: undefined, endsAtMs: Infinity }
}

/** The login that an `authorization` header stands for. */
function proofIn(
  header: string,
): { readonly mechanism: string; readonly message: Uint8Array } | undefined {
  const [, scheme = '', value = ''] = /^(Basic|Bearer) +(\S+)$/i.exec(header) ?? []
  if (scheme === '') return undefined
  if (scheme.toLowerCase() === 'bearer')
    return { mechanism: 'OAUTHBEARER', message: bearerMessage(value) }
  const text = Buffer.from(value, 'base64').toString().replace(':', '\0')
  return { mechanism: 'PLAIN', message: Buffer.from(`\0${text}`) }
}

function newName(): string {
  return Buffer.from(systemPasswords.random(sessionBytes)).toString('base64url')
}

function notLoggedIn(): Refusal {
  const sentence =
    'This listener requires authentication: give the client a username and password (sasl), or pass --user to the CLI.'
  return refuse('SASL_AUTHENTICATION_FAILED', sentence)
}

function sessionOver(): Stranger {
  const sentence =
    'The SASL session of this connection has expired: reconnect and authenticate again'
  return { ...refuse('SASL_AUTHENTICATION_FAILED', sentence), isOver: true }
}
