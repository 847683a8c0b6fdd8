/**
 * Logs a caller in on a connection, by SCRAM: the password is not sent, and the server has to prove that it
 * knows the user, too.
 */
import { type Outcome, refuse } from '../../../core/api/error-code.ts'
import type { NodeLogin } from '../../../core/security/node-login.ts'
import {
  type Salting,
  ScramClient,
  type ScramMechanism,
  scramMechanisms,
} from '../../../core/security/scram.ts'
import type { LoginAnswer, LoginMessage } from './login-messages.ts'
import { toBase64 } from '../../../base/base64.ts'
import { systemPasswords } from '../../system/system-passwords.ts'

/** One message to the server, and its answer. */
export type Exchange = (message: LoginMessage) => Promise<LoginAnswer>

/** A login that is done. */
export type CallerSession = Pick<
  Extract<LoginAnswer, { ok: true }>['value'],
  'session' | 'lifetimeMs'
>

/** A way to log in. */
export interface CallerLogin {
  /** Logs in on one connection, or prolongs a session there. The session goes with every call on the connection. */
  readonly logIn: (exchange: Exchange, session?: string) => Promise<Outcome<CallerSession>>
}

const nonceBytes = 24

export class PasswordLogin implements CallerLogin {
  readonly #login: NodeLogin
  /** Salted passwords by how they are salted: nodes have a salt each, and hashing takes milliseconds. */
  readonly #salted = new Map<string, Promise<Uint8Array>>()

  constructor(login: NodeLogin) {
    this.#login = login
  }

  async logIn(exchange: Exchange, session = ''): Promise<Outcome<CallerSession>> {
    let outcome = await this.#logInBy(scramMechanisms[0], exchange, session)
    // A user may have a password for the other mechanism only.
    if (!outcome.ok && outcome.code === 'SASL_AUTHENTICATION_FAILED')
      outcome = await this.#logInBy(scramMechanisms[1], exchange, session)
    return outcome
  }

  async #logInBy(
    mechanism: ScramMechanism,
    exchange: Exchange,
    prolonged: string,
  ): Promise<Outcome<CallerSession>> {
    const { username } = this.#login
    const nonce = toBase64(systemPasswords.random(nonceBytes))
    const client = new ScramClient(systemPasswords, { mechanism, username, nonce })
    const challenge = await exchange({
      mechanism,
      session: prolonged,
      authBytes: client.first(),
    })
    if (!challenge.ok) return challenge
    const { authBytes, session } = challenge.value
    const salting = client.salting(authBytes)
    if (salting === undefined)
      return refuse(
        'SASL_AUTHENTICATION_FAILED',
        `The server sent an invalid ${mechanism} message.`,
      )
    const proof = client.finish(authBytes, await this.#saltedBy(mechanism, salting))
    const answer = await exchange({ mechanism, session, authBytes: proof })
    if (!answer.ok) return answer
    const { lifetimeMs } = answer.value
    if (client.isGenuine(answer.value.authBytes))
      return { ok: true, value: { session, lifetimeMs } }
    const sentence = `The server failed SCRAM verification for the user ${username}: it may be an impostor.`
    return refuse('SASL_AUTHENTICATION_FAILED', sentence)
  }

  async #saltedBy(mechanism: ScramMechanism, salting: Salting): Promise<Uint8Array> {
    const key = `${mechanism} ${salting.iterations} ${toBase64(salting.salt)}`
    const known = this.#salted.get(key)
    if (known !== undefined) return known
    // One salt a user and node. More come only when passwords change often.
    if (this.#salted.size > 1000) this.#salted.clear()
    const salted = systemPasswords.salted(mechanism, this.#login.password, salting)
    this.#salted.set(key, salted)
    return salted
  }
}
