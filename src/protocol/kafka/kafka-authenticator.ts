/**
 * The SASL state of one Kafka connection, like Kafka's `SaslServerAuthenticator`. SaslHandshake selects the mechanism,
 * and SaslAuthenticate carries its messages. After SaslHandshake v0, both sides send raw tokens instead: a length and
 * the bytes, without a header. Until it has authenticated, the only other request that a client may send is
 * ApiVersions.
 *
 * If sessions have a limited lifetime, the client receives it and reauthenticates as the same user before it expires
 * (KIP-368). Its other requests are still served in the meantime.
 */
import { type Outcome, reject } from '../core/api/error-code.ts'
import { errorFields, errorNumber } from './core/apis/plan.ts'
import { type Read, type Written } from './core/schema.ts'
import type { RequestHeader } from './core/header.ts'
import { apiVersionsApi } from './core/schemas/cluster.ts'
import { saslAuthenticateApi, saslHandshakeApi } from './core/schemas/security.ts'
import type { Clock } from '../../ports/clock.ts'
import type { SaslExchange, Authenticator, SaslStep } from '../../ports/security/authenticator.ts'
import { sessionLifetimeMs } from '../listener/session-lifetime.ts'
import type { ListenOptions } from '../../ports/transport.ts'

/** The result of a SASL request. */
export type SaslReply =
  | { readonly response: object; readonly isRejected: boolean }
  /** The node cannot verify credentials now. The connection is closed, and the client reconnects. */
  | 'later'

export interface KafkaAuthenticatorOptions extends Required<
  Pick<ListenOptions, 'sessionLifetimeMsMax'>
> {
  readonly authenticator: Authenticator
  readonly clock: Clock
  /** The client's address and port. */
  readonly peer: string
  /** Called when the client has authenticated. */
  readonly onAuthenticated: () => void
  /** Called when the client requests a mechanism that is not enabled. */
  readonly onUnsupportedMechanism?: () => void
}

const noBytes = new Uint8Array(0)

/** The result of a successful authentication. */
interface SaslSession {
  readonly principal: string
  readonly mechanism: string
  readonly expiresAtMs: number
  readonly isRevoked: SaslStep['isRevoked']
}

export class KafkaAuthenticator {
  readonly #options: KafkaAuthenticatorOptions
  /** The SASL exchange in progress. */
  #handshake: { readonly mechanism: string; readonly exchange: SaslExchange } | undefined
  #session: SaslSession | undefined
  #usesRawTokens = false

  constructor(options: KafkaAuthenticatorOptions) {
    this.#options = options
  }

  /** The authenticated principal, or undefined before the first authentication. */
  get principal(): string | undefined {
    return this.#session?.principal
  }

  /** True if the next frame is a raw SASL token without a request header. */
  get expectsRawToken(): boolean {
    return this.#usesRawTokens && this.#handshake !== undefined
  }

  /** True if the session lifetime has passed and the client has not reauthenticated. */
  get isExpired(): boolean {
    return this.#session !== undefined && this.#options.clock.nowMs() >= this.#session.expiresAtMs
  }

  /** True if the user has been removed, or its password changed, since the client authenticated. */
  get isRevoked(): boolean {
    return this.#session?.isRevoked?.() === true
  }

  /**
   * Returns the response to a raw token. Returns undefined if authentication failed, in which case the connection is
   * closed without a response.
   */
  async handleRawToken(message: Uint8Array): Promise<Uint8Array | undefined> {
    const outcome = await this.#step(message)
    return outcome.ok ? outcome.value.bytes : undefined
  }

  /** Handles SaslHandshake and SaslAuthenticate. Returns undefined for all other requests. */
  handle(
    { apiKey, version }: Pick<RequestHeader, 'apiKey' | 'version'>,
    request: unknown,
  ): Promise<SaslReply> | undefined {
    if (apiKey === saslHandshakeApi.key) {
      const reply = this.#onHandshake(request as Read<typeof saslHandshakeApi.request>)
      this.#usesRawTokens = version === 0 && !reply.isRejected
      return Promise.resolve(reply)
    }
    if (apiKey !== saslAuthenticateApi.key) return undefined
    return this.#onAuthenticate(request as Read<typeof saslAuthenticateApi.request>)
  }

  /** Returns true if the client may use this non-SASL API now. */
  allows(apiKey: number): boolean {
    return this.#session !== undefined || apiKey === apiVersionsApi.key
  }

  #onHandshake({ mechanism }: Read<typeof saslHandshakeApi.request>): Exclude<SaslReply, 'later'> {
    const { authenticator, peer } = this.#options
    const { mechanisms } = authenticator
    if (!mechanisms.includes(mechanism)) this.#options.onUnsupportedMechanism?.()
    const isSameMechanism = this.#session === undefined || this.#session.mechanism === mechanism
    const exchange =
      isSameMechanism && mechanisms.includes(mechanism)
        ? authenticator.begin(mechanism, peer)
        : undefined
    this.#handshake = exchange && { mechanism, exchange }
    const code = isSameMechanism ? 'UNSUPPORTED_SASL_MECHANISM' : 'ILLEGAL_SASL_STATE'
    const errorCode = exchange === undefined ? errorNumber(code) : 0
    return { response: { errorCode, mechanisms }, isRejected: exchange === undefined }
  }

  async #onAuthenticate({
    authBytes,
  }: Read<typeof saslAuthenticateApi.request>): Promise<SaslReply> {
    const outcome = await this.#step(authBytes)
    if (!outcome.ok && ['NOT_READY', 'THROTTLED'].includes(outcome.code)) return 'later'
    const isDone = outcome.ok && outcome.value.principal !== undefined
    const response: Written<typeof saslAuthenticateApi.response> = {
      ...errorFields(outcome.ok ? undefined : outcome),
      authBytes: outcome.ok ? outcome.value.bytes : noBytes,
      sessionLifetimeMs: isDone
        ? sessionLifetimeMs(
            outcome.value,
            this.#options.sessionLifetimeMsMax(this.#session?.mechanism ?? ''),
          )
        : 0,
    }
    return { response, isRejected: !outcome.ok }
  }

  async #step(message: Uint8Array): Promise<Outcome<SaslStep>> {
    const handshake = this.#handshake
    if (handshake === undefined)
      return reject('ILLEGAL_SASL_STATE', 'SaslHandshake must be sent first')
    const outcome = await handshake.exchange.evaluate(message)
    if (!outcome.ok || outcome.value.principal === undefined) return outcome
    const { principal, isRevoked } = outcome.value
    if (this.#session !== undefined && this.#session.principal !== principal)
      return reject(
        'SASL_AUTHENTICATION_FAILED',
        `This connection is authenticated as ${this.#session.principal}: a different user requires a separate connection.`,
      )
    const { clock } = this.#options
    const lifetimeMs = sessionLifetimeMs(
      outcome.value,
      this.#options.sessionLifetimeMsMax(handshake.mechanism),
    )
    const expiresAtMs = lifetimeMs === 0 ? Infinity : clock.nowMs() + lifetimeMs
    this.#session = { principal, mechanism: handshake.mechanism, expiresAtMs, isRevoked }
    this.#handshake = undefined
    this.#options.onAuthenticated()
    return outcome
  }
}
