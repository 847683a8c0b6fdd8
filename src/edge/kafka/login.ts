/**
 * The login of one Kafka client: SaslHandshake names the mechanism, SaslAuthenticate brings its messages. After version 0
 * of SaslHandshake the messages come as bare frames: a length and the bytes, and so do the answers. Until the login
 * is done, a client may only ask for the versions of the APIs.
 *
 * Where logins count for a limited time, a client is told for how long, and logs in again in the same way before that
 * is over, as the same user (KIP-368). Its other requests are answered meanwhile.
 */
import { type Outcome, refuse } from '../../core/api/error-code.ts'
import { errorFields, errorNumber } from '../../core/wire/apis/step.ts'
import { type Read, type Written } from '../../core/wire/schema.ts'
import type { RequestHeader } from '../../core/wire/header.ts'
import { apiVersionsApi } from '../../core/wire/schemas/cluster.ts'
import { saslAuthenticateApi, saslHandshakeApi } from '../../core/wire/schemas/security.ts'
import type { Clock } from '../../engine/ports/clock.ts'
import type { Login, Logins, LoginStep } from '../../engine/ports/logins.ts'
import { loginMs } from '../listener/login-time.ts'
import type { ListenOptions } from '../../engine/ports/transport.ts'

/** The way to take a request: answer it with this, or carry it out as usual. */
export type LoginAnswer =
  | { readonly response: object; readonly isRefused: boolean }
  /** The node cannot check anybody yet: the connection ends, and the client comes back. */
  | 'later'

export interface LoginOptions extends Required<Pick<ListenOptions, 'loginMsMax'>> {
  readonly logins: Logins
  readonly clock: Clock
  /** The client's address and port. */
  readonly peer: string
  /** Told when the client is known. */
  readonly loggedIn: () => void
}

const noBytes = new Uint8Array(0)

/** A login that is done. */
interface DoneLogin {
  readonly principal: string
  readonly mechanism: string
  readonly endsAtMs: number
}

export class KafkaLogin {
  readonly #options: LoginOptions
  /** The login that is under way. */
  #talk: { readonly mechanism: string; readonly login: Login } | undefined
  #session: DoneLogin | undefined
  #hasBareMessages = false

  constructor(options: LoginOptions) {
    this.#options = options
  }

  /** The user as whom the client has logged in; undefined before that. */
  get principal(): string | undefined {
    return this.#session?.principal
  }

  /** Whether the next frame is a message of the login and nothing else. */
  get isBare(): boolean {
    return this.#hasBareMessages && this.#talk !== undefined
  }

  /** Whether the login has counted for as long as it may; until the client logs in again. */
  get isOver(): boolean {
    return this.#session !== undefined && this.#options.clock.nowMs() >= this.#session.endsAtMs
  }

  /** The answer to a bare message; undefined when the connection ends without one, as it does after a refusal. */
  async answerBare(message: Uint8Array): Promise<Uint8Array | undefined> {
    const outcome = await this.#step(message)
    return outcome.ok ? outcome.value.bytes : undefined
  }

  /** The answer to a request that belongs to a login; undefined for all others. */
  answer(
    { apiKey, version }: Pick<RequestHeader, 'apiKey' | 'version'>,
    request: unknown,
  ): Promise<LoginAnswer> | undefined {
    if (apiKey === saslHandshakeApi.key) {
      const answer = this.#begin(request as Read<typeof saslHandshakeApi.request>)
      this.#hasBareMessages = version === 0 && !answer.isRefused
      return Promise.resolve(answer)
    }
    if (apiKey !== saslAuthenticateApi.key) return undefined
    return this.#goOn(request as Read<typeof saslAuthenticateApi.request>)
  }

  /** Whether the client may ask for an API that is none of a login. */
  isOpen(apiKey: number): boolean {
    return this.#session !== undefined || apiKey === apiVersionsApi.key
  }

  #begin({ mechanism }: Read<typeof saslHandshakeApi.request>): Exclude<LoginAnswer, 'later'> {
    const { logins, peer } = this.#options
    const { mechanisms } = logins
    const isSame = this.#session === undefined || this.#session.mechanism === mechanism
    const login =
      isSame && mechanisms.includes(mechanism) ? logins.begin(mechanism, peer) : undefined
    this.#talk = login && { mechanism, login }
    const code = isSame ? 'UNSUPPORTED_SASL_MECHANISM' : 'ILLEGAL_SASL_STATE'
    const errorCode = login === undefined ? errorNumber(code) : 0
    return { response: { errorCode, mechanisms }, isRefused: login === undefined }
  }

  async #goOn({ authBytes }: Read<typeof saslAuthenticateApi.request>): Promise<LoginAnswer> {
    const outcome = await this.#step(authBytes)
    if (!outcome.ok && outcome.code === 'NOT_READY') return 'later'
    const isDone = outcome.ok && outcome.value.principal !== undefined
    const response: Written<typeof saslAuthenticateApi.response> = {
      ...errorFields(outcome.ok ? undefined : outcome),
      authBytes: outcome.ok ? outcome.value.bytes : noBytes,
      sessionLifetimeMs: isDone
        ? loginMs(outcome.value, this.#options.loginMsMax(this.#session?.mechanism ?? ''))
        : 0,
    }
    return { response, isRefused: !outcome.ok }
  }

  async #step(message: Uint8Array): Promise<Outcome<LoginStep>> {
    const talk = this.#talk
    if (talk === undefined) return refuse('ILLEGAL_SASL_STATE', 'SaslHandshake must be sent first')
    const outcome = await talk.login.answer(message)
    if (!outcome.ok || outcome.value.principal === undefined) return outcome
    const { principal } = outcome.value
    if (this.#session !== undefined && this.#session.principal !== principal)
      return refuse(
        'SASL_AUTHENTICATION_FAILED',
        `This connection is authenticated as ${this.#session.principal}: a different user requires a separate connection.`,
      )
    const { clock } = this.#options
    const lifetimeMs = loginMs(outcome.value, this.#options.loginMsMax(talk.mechanism))
    const endsAtMs = lifetimeMs === 0 ? Infinity : clock.nowMs() + lifetimeMs
    this.#session = { principal, mechanism: talk.mechanism, endsAtMs }
    this.#talk = undefined
    this.#options.loggedIn()
    return outcome
  }
}
