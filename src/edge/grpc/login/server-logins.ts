/**
 * The server side of SASL authentication for one gRPC listener. A session is bound to the connection on which it was
 * created, so an intercepted session ID is useless. Clients that share a connection through a proxy have separate
 * sessions.
 *
 * If sessions have a limited lifetime (`loginMsMax`), the client renews its session by reauthenticating under the same
 * ID, and its streams stay open.
 */
import type { Metadata } from '@grpc/grpc-js'
import { type Outcome, reject, type Rejection } from '../../../core/api/error-code.ts'
import { bearerMessage } from '../../../core/security/bearer.ts'
import type { Clock } from '../../../engine/ports/clock.ts'
import type { SaslExchange, Authenticator, SaslStep } from '../../../engine/ports/logins.ts'
import { systemPasswords } from '../../system/system-passwords.ts'
import { sessionLifetimeMs } from '../../listener/login-time.ts'
import type { SaslResult, SaslMessage } from './login-messages.ts'
import { sessionKey } from '../metadata-keys.ts'

/** The identity of an accepted client. */
export interface Identity {
  readonly ok: true
  /** Undefined if the listener does not use SASL and the client has no certificate. */
  readonly principal: string | undefined
  /** When the authentication expires. Absent or Infinity if it does not. */
  readonly endsAtMs?: number
}

/**
 * The rejection of a client without a valid session. `isOver` means that its session has expired or is unknown. The
 * call then ends with a gRPC status that makes clients reconnect and reauthenticate, whereas a rejection would reach
 * the application.
 */
export interface AuthenticationFailure extends Rejection {
  readonly isOver?: true
}

interface SaslSession {
  /** The SASL exchange in progress. */
  exchange: SaslExchange | undefined
  /** The mechanism of the latest authentication. */
  mechanism: string
  principal: string | undefined
  endsAtMs: number
}

/** A proxy may multiplex many clients over one connection. */
const sessionCountMax = 100
const sessionBytes = 18

export interface SaslSessionsOptions {
  readonly clock: Clock
  /** Returns the maximum session lifetime for a mechanism. 0 means that sessions last as long as their connection. */
  readonly loginMsMax: (mechanism: string) => number
  /** Absent if the listener does not use SASL. */
  readonly logins: Authenticator | undefined
  /** Returns the principal of the peer's client certificate, or undefined if it presented none. */
  readonly ownerOf: (peer: string) => string | undefined
  /** Returns an object whose identity is unique to the peer's connection. */
  readonly connectionOf: (peer: string) => object
  /** Called when a peer has authenticated. */
  readonly loggedIn: (peer: string) => void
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
    const { logins, ownerOf, connectionOf, clock } = this.#options
    if (logins === undefined) return { ok: true, principal: ownerOf(peer) }
    const name = String(metadata.get(sessionKey)[0] ?? '')
    if (name === '') return notLoggedIn()
    const session = this.#connections.get(connectionOf(peer))?.get(name)
    const isValid = session !== undefined && clock.nowMs() < session.endsAtMs
    if (isValid && session.principal !== undefined)
      return { ok: true, principal: session.principal, endsAtMs: session.endsAtMs }
    // This also covers a client whose idle connection was closed: grpc-js reconnects silently, and the client sends its
    // old session ID.
    return sessionOver()
  }

  /**
   * Like `identify`, but also accepts credentials in the call's `authorization` header: `Basic` if PLAIN is enabled,
   * and `Bearer` if OAUTHBEARER is. Invokes `callback` synchronously unless such credentials must be verified.
   */
  identifyOnce(
    peer: string,
    metadata: Metadata,
    then: (identity: Identity | AuthenticationFailure) => void,
  ): void {
    const [header] = metadata.get('authorization')
    const proof = proofIn(String(header ?? ''))
    if (this.#options.logins === undefined || proof === undefined) {
      then(this.identify(peer, metadata))
      return
    }
    const exchange = this.#options.logins.begin(proof.mechanism, peer)
    if (exchange === undefined) {
      then(this.#refuseMechanism(proof.mechanism))
      return
    }
    exchange.evaluate(proof.message).then(
      (outcome) => {
        if (!outcome.ok) {
          then(outcome)
          return
        }
        this.#options.loggedIn(peer)
        const endsAtMs = this.#expiryOf(outcome.value, proof.mechanism)
        then({ ok: true, principal: outcome.value.principal, endsAtMs })
      },
      (cause: unknown) => {
        then(reject('THROTTLED', `The credentials could not be verified: ${String(cause)}.`))
      },
    )
  }

  /** Handles one message of a SASL exchange. */
  async authenticate(
    peer: string,
    message: SaslMessage,
  ): Promise<SaslResult | AuthenticationFailure> {
    const { logins, connectionOf } = this.#options
    if (logins === undefined) {
      const sentence =
        'This listener does not use SASL: omit the username and password, or use another listener.'
      return reject('ILLEGAL_SASL_STATE', sentence)
    }
    const connection = connectionOf(peer)
    const sessions = this.#connections.get(connection) ?? new Map<string, SaslSession>()
    this.#connections.set(connection, sessions)
    const isFirst = message.session === ''
    const name = isFirst ? newName() : message.session
    const session = isFirst ? newSession() : sessions.get(name)
    if (session === undefined) return sessionOver()
    if (sessions.size >= sessionCountMax && !sessions.has(name))
      return reject('THROTTLED', 'There are too many authentication attempts on this connection.')
    if (session.exchange === undefined) {
      session.exchange = logins.begin(message.mechanism, peer)
      if (session.exchange === undefined) return this.#refuseMechanism(message.mechanism)
      session.mechanism = message.mechanism
    }
    sessions.set(name, session)
    const outcome = await this.#step(session, session.exchange, message.authBytes)
    if (!outcome.ok) {
      session.exchange = undefined
      if (session.principal === undefined) sessions.delete(name)
      return outcome
    }
    const { bytes: authBytes, principal } = outcome.value
    if (principal !== undefined) this.#options.loggedIn(peer)
    const lifetimeMs =
      principal === undefined
        ? 0
        : sessionLifetimeMs(outcome.value, this.#options.loginMsMax(session.mechanism))
    return { ok: true, value: { authBytes, session: name, lifetimeMs } }
  }

  async #step(
    session: SaslSession,
    exchange: SaslExchange,
    message: Uint8Array,
  ): Promise<Outcome<SaslStep>> {
    const outcome = await exchange.evaluate(message)
    if (!outcome.ok || outcome.value.principal === undefined) return outcome
    const { principal } = outcome.value
    if (session.principal !== undefined && session.principal !== principal)
      return reject('SASL_AUTHENTICATION_FAILED', 'A different user requires a separate session.')
    session.exchange = undefined
    session.principal = principal
    session.endsAtMs = this.#expiryOf(outcome.value, session.mechanism)
    return outcome
  }

  #expiryOf(step: SaslStep, mechanism: string): number {
    const lifetimeMs = sessionLifetimeMs(step, this.#options.loginMsMax(mechanism))
    return lifetimeMs === 0 ? Infinity : this.#options.clock.nowMs() + lifetimeMs
  }

  #refuseMechanism(mechanism: string): Rejection {
    const known = this.#options.logins?.mechanisms.join(', ') ?? ''
    const sentence = `This listener supports the SASL mechanisms ${known}, not ${mechanism.slice(0, 50)}.`
    return reject('UNSUPPORTED_SASL_MECHANISM', sentence)
  }
}

function newSession(): SaslSession {
  return { exchange: undefined, mechanism: '', principal: undefined, endsAtMs: Infinity }
}

/** Converts an `authorization` header to the equivalent SASL mechanism and message. */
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

function notLoggedIn(): Rejection {
  const sentence =
    'This listener requires authentication: give the client a username and password (sasl), or pass --user to the CLI.'
  return reject('SASL_AUTHENTICATION_FAILED', sentence)
}

function sessionOver(): AuthenticationFailure {
  const sentence =
    'The SASL session of this connection has expired: reconnect and authenticate again'
  return { ...reject('SASL_AUTHENTICATION_FAILED', sentence), isOver: true }
}
