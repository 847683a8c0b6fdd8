/**
 * The server side of SASL authentication for one gRPC listener. A session is bound to the connection on which it was
 * created, so an intercepted session ID is useless. Clients that share a connection through a proxy have separate
 * sessions.
 *
 * If sessions have a limited lifetime (`loginMsMax`), the client renews its session by reauthenticating under the same
 * ID, and its streams stay open.
 *
 * A client behind a proxy can disappear without notice, so a connection at its limit evicts a session or an exchange
 * instead of rejecting the new one. A client that was still there reconnects and authenticates again.
 */
import type { Metadata } from '@grpc/grpc-js'
import { firstOfBusiest } from '../../../base/fair-share.ts'
import { type Outcome, reject, type Rejection } from '../../core/api/error-code.ts'
import { bearerMessage } from '../../core/security/bearer.ts'
import { readClientFirst } from '../../core/security/scram.ts'
import type { Clock } from '../../../ports/clock.ts'
import type {
  SaslExchange,
  Authenticator,
  SaslStep,
} from '../../../ports/security/authenticator.ts'
import { systemPasswords } from '../../../host/system/security/system-passwords.ts'
import { sessionLifetimeMs } from '../../listener/session-lifetime.ts'
import type { SaslResult, SaslMessage } from './sasl-messages.ts'
import { sessionKey } from '../metadata-keys.ts'
import { unknownSessionDetails } from '../status.ts'

/** The identity of an accepted client. */
export interface Identity {
  readonly ok: true
  /** Undefined if the listener does not use SASL and the client has no certificate. */
  readonly principal: string | undefined
  /** When the authentication expires. Absent or Infinity if it does not. */
  readonly expiresAtMs?: number
  readonly isRevoked?: SaslStep['isRevoked']
}

/**
 * The rejection of a client without a valid session. `isExpired` means that its session has expired or is unknown. The
 * call then ends with a gRPC status that makes clients reconnect and reauthenticate, whereas a rejection would reach
 * the application.
 */
export interface AuthenticationFailure extends Rejection {
  readonly isExpired?: true
}

interface SaslSession {
  /** The SASL exchange in progress. */
  exchange: SaslExchange | undefined
  /** The mechanism of the latest authentication. */
  mechanism: string
  principal: string | undefined
  expiresAtMs: number
  isRevoked: SaslStep['isRevoked']
  usedAtMs: number
  /** Whether the authenticator is evaluating a message. */
  isBusy: boolean
}

/** A proxy may multiplex many clients over one connection. */
const sessionCountMax = 100
/** First authentications in progress. They count separately, so that they never evict an established session. */
const exchangeCountMax = 100
const sessionIdBytes = 18

export interface SaslSessionsOptions {
  readonly clock: Clock
  /** Returns the maximum session lifetime for a mechanism. 0 means that sessions last as long as their connection. */
  readonly loginMsMax: (mechanism: string) => number
  /** Absent if the listener does not use SASL. */
  readonly authenticator: Authenticator | undefined
  /** Returns the principal of the peer's client certificate, or undefined if it presented none. */
  readonly certificatePrincipalOf: (peer: string) => string | undefined
  /** Returns an object whose identity is unique to the peer's connection. */
  readonly connectionOf: (peer: string) => object
  /** Called when a peer has authenticated. */
  readonly onAuthenticated: (peer: string) => void
}

export class SaslSessions {
  readonly #options: SaslSessionsOptions
  /** Sessions by connection. The map is weak, so sessions disappear with their connection. */
  readonly #connections = new WeakMap<object, Map<string, SaslSession>>()

  constructor(options: SaslSessionsOptions) {
    this.#options = options
  }

  /** Resolves the principal of a call from the session ID in its metadata. */
  identify(peer: string, metadata: Metadata): Identity | AuthenticationFailure {
    const { authenticator, certificatePrincipalOf, connectionOf, clock } = this.#options
    if (authenticator === undefined) return { ok: true, principal: certificatePrincipalOf(peer) }
    const sessionId = String(metadata.get(sessionKey)[0] ?? '')
    if (sessionId === '') return notAuthenticated()
    const session = this.#connections.get(connectionOf(peer))?.get(sessionId)
    const nowMs = clock.nowMs()
    if (session?.principal !== undefined && nowMs < session.expiresAtMs) {
      const { principal, expiresAtMs, isRevoked } = session
      if (isRevoked?.() === true) return sessionRevoked()
      session.usedAtMs = nowMs
      return { ok: true, principal, expiresAtMs, isRevoked }
    }
    // This also covers a client whose idle connection was closed: grpc-js reconnects silently, and the client sends its
    // old session ID.
    return session === undefined ? sessionExpired(unknownSessionDetails) : sessionExpired()
  }

  /**
   * Like `identify`, but also accepts credentials in the call's `authorization` header: `Basic` if PLAIN is enabled,
   * and `Bearer` if OAUTHBEARER is. Invokes `callback` synchronously unless such credentials must be verified.
   */
  identifyCall(
    peer: string,
    metadata: Metadata,
    callback: (identity: Identity | AuthenticationFailure) => void,
  ): void {
    const [header] = metadata.get('authorization')
    const credentials = parseAuthorization(String(header ?? ''))
    if (this.#options.authenticator === undefined || credentials === undefined) {
      callback(this.identify(peer, metadata))
      return
    }
    const exchange = this.#options.authenticator.begin(credentials.mechanism, peer)
    if (exchange === undefined) {
      callback(this.#refuseMechanism(credentials.mechanism))
      return
    }
    exchange.evaluate(credentials.message).then(
      (outcome) => {
        if (!outcome.ok) {
          callback(outcome)
          return
        }
        this.#options.onAuthenticated(peer)
        const expiresAtMs = this.#expiryOf(outcome.value, credentials.mechanism)
        const { principal, isRevoked } = outcome.value
        callback({ ok: true, principal, expiresAtMs, isRevoked })
      },
      (cause: unknown) => {
        callback(reject('THROTTLED', `The credentials could not be verified: ${String(cause)}.`))
      },
    )
  }

  /** Handles one message of a SASL exchange. */
  async authenticate(
    peer: string,
    message: SaslMessage,
  ): Promise<SaslResult | AuthenticationFailure> {
    const { authenticator, connectionOf } = this.#options
    if (authenticator === undefined) {
      const message =
        'This listener does not use SASL: omit the username and password, or use another listener.'
      return reject('ILLEGAL_SASL_STATE', message)
    }
    const connection = connectionOf(peer)
    const sessions = this.#connections.getOrInsertComputed(connection, () => new Map())
    const isFirst = message.session === ''
    const sessionId = isFirst ? newSessionId() : message.session
    const session = isFirst ? newSession() : sessions.get(sessionId)
    if (session === undefined) return sessionExpired(unknownSessionDetails)
    if (isFirst && !admitExchange(sessions))
      return reject('THROTTLED', 'There are too many authentication attempts on this connection.')
    // A client whose SCRAM renewal timed out starts again, while the old exchange still waits for its proof.
    if (session.exchange === undefined || readClientFirst(message.authBytes) !== undefined) {
      session.exchange = authenticator.begin(message.mechanism, peer)
      if (session.exchange === undefined) return this.#refuseMechanism(message.mechanism)
      session.mechanism = message.mechanism
    }
    sessions.set(sessionId, session)
    const { exchange } = session
    const outcome = await this.#step(session, exchange, message.authBytes)
    if (!outcome.ok) {
      if (session.exchange === exchange) session.exchange = undefined
      if (session.principal === undefined) sessions.delete(sessionId)
      return outcome
    }
    const { bytes: authBytes, principal } = outcome.value
    if (principal !== undefined) {
      session.usedAtMs = this.#options.clock.nowMs()
      evictExcessSession(sessions, session)
      this.#options.onAuthenticated(peer)
    }
    const lifetimeMs =
      principal === undefined
        ? 0
        : sessionLifetimeMs(outcome.value, this.#options.loginMsMax(session.mechanism))
    return { ok: true, value: { authBytes, session: sessionId, lifetimeMs } }
  }

  async #step(
    session: SaslSession,
    exchange: SaslExchange,
    message: Uint8Array,
  ): Promise<Outcome<SaslStep>> {
    session.isBusy = true
    const outcome = await exchange.evaluate(message).finally(() => {
      session.isBusy = false
    })
    if (!outcome.ok || outcome.value.principal === undefined) return outcome
    const { principal } = outcome.value
    if (session.principal !== undefined && session.principal !== principal)
      return reject('SASL_AUTHENTICATION_FAILED', 'A different user requires a separate session.')
    if (session.exchange === exchange) session.exchange = undefined
    session.principal = principal
    session.isRevoked = outcome.value.isRevoked
    session.expiresAtMs = this.#expiryOf(outcome.value, session.mechanism)
    return outcome
  }

  #expiryOf(step: SaslStep, mechanism: string): number {
    const lifetimeMs = sessionLifetimeMs(step, this.#options.loginMsMax(mechanism))
    return lifetimeMs === 0 ? Infinity : this.#options.clock.nowMs() + lifetimeMs
  }

  #refuseMechanism(mechanism: string): Rejection {
    const known = this.#options.authenticator?.mechanisms.join(', ') ?? ''
    const message = `This listener supports the SASL mechanisms ${known}, not ${mechanism.slice(0, 50)}.`
    return reject('UNSUPPORTED_SASL_MECHANISM', message)
  }
}

function newSession(): SaslSession {
  return {
    exchange: undefined,
    mechanism: '',
    principal: undefined,
    expiresAtMs: Infinity,
    isRevoked: undefined,
    usedAtMs: 0,
    isBusy: false,
  }
}

/** At the limit, evicts the oldest exchange that waits for its client. Returns false if all are being evaluated. */
function admitExchange(sessions: Map<string, SaslSession>): boolean {
  const exchanges = [...sessions].filter(([, { principal }]) => principal === undefined)
  if (exchanges.length < exchangeCountMax) return true
  const [id] = exchanges.find(([, { isBusy }]) => !isBusy) ?? []
  return id !== undefined && sessions.delete(id)
}

/**
 * Beyond the limit, evicts an expired session, or else the least recently used one of the user with the most. Until
 * then an expired session stays, so that an idle client can renew it.
 */
function evictExcessSession(sessions: Map<string, SaslSession>, newest: SaslSession): void {
  const established = [...sessions].filter(([, { principal }]) => principal !== undefined)
  if (established.length <= sessionCountMax) return
  established.sort(([, one], [, other]) => one.usedAtMs - other.usedAtMs)
  const [id = ''] =
    established.find(([, { expiresAtMs }]) => expiresAtMs <= newest.usedAtMs) ??
    firstOfBusiest(established, ([, { principal }]) => principal) ??
    []
  sessions.delete(id)
}

/** Converts an `authorization` header to the equivalent SASL mechanism and message. */
function parseAuthorization(
  header: string,
): { readonly mechanism: string; readonly message: Uint8Array } | undefined {
  const [, scheme = '', value = ''] = /^(Basic|Bearer) +(\S+)$/i.exec(header) ?? []
  if (scheme === '') return undefined
  if (scheme.toLowerCase() === 'bearer')
    return { mechanism: 'OAUTHBEARER', message: bearerMessage(value) }
  const text = Buffer.from(value, 'base64').toString().replace(':', '\0')
  return { mechanism: 'PLAIN', message: Buffer.from(`\0${text}`) }
}

function newSessionId(): string {
  return Buffer.from(systemPasswords.random(sessionIdBytes)).toString('base64url')
}

function notAuthenticated(): Rejection {
  const message =
    'This listener requires authentication: give the client a username and password (sasl), or pass --user to the CLI.'
  return reject('SASL_AUTHENTICATION_FAILED', message)
}

/** The client reconnects, and succeeds if it has the current password. */
export function sessionRevoked(): AuthenticationFailure {
  return sessionExpired('The user was removed, or has a new password: authenticate again')
}

function sessionExpired(
  message = 'The SASL session of this connection has expired: reconnect and authenticate again',
): AuthenticationFailure {
  return { ...reject('SASL_AUTHENTICATION_FAILED', message), isExpired: true }
}
