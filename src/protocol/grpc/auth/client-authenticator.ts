/**
 * The client side of SASL authentication over gRPC, with SCRAM or an access token, for the SDK and between nodes. SCRAM
 * never sends the password, and the server must prove that it also knows the user's credential.
 */
import { type Outcome, reject } from '../../core/api/error-code.ts'
import { type PasswordCredentials, readJaasCredentials } from '../../core/security/jaas-config.ts'
import {
  type SaltParameters,
  ScramClient,
  type ScramMechanism,
  scramMechanisms,
} from '../../core/security/scram.ts'
import type { SaslResult, SaslMessage } from './sasl-messages.ts'
import { systemPasswords } from '../../../host/system/security/system-passwords.ts'
import { bearerMessage } from '../../core/security/bearer.ts'
import { findListener, listenerNameOf } from '../../../base/listener-name.ts'
import { usesSasl, protocolOf } from '../../../config/security-protocol.ts'
import { type Settings } from '../../../config/settings.ts'

/** Sends one SASL message to the server and returns its response. */
export type Exchange = (message: SaslMessage) => Promise<SaslResult>

/** The result of a successful authentication. */
export type ClientSession = Pick<
  Extract<SaslResult, { ok: true }>['value'],
  'session' | 'lifetimeMs'
>

/** A SASL mechanism together with the client's credentials. */
export interface ClientAuthenticator {
  /**
   * Authenticates on one connection, or renews `session` there. Every later call on the connection carries the session
   * ID.
   */
  readonly authenticate: (exchange: Exchange, session?: string) => Promise<Outcome<ClientSession>>
}

const nonceBytes = 24

export class ScramAuthenticator implements ClientAuthenticator {
  readonly #credentials: PasswordCredentials
  /**
   * Caches salted passwords by mechanism, iteration count and salt. Each node has its own salt, and hashing takes
   * milliseconds.
   */
  readonly #saltedPasswords = new Map<string, Promise<Uint8Array>>()

  constructor(credentials: PasswordCredentials) {
    this.#credentials = credentials
  }

  async authenticate(exchange: Exchange, session = ''): Promise<Outcome<ClientSession>> {
    let outcome = await this.#authenticateWith(scramMechanisms[0], exchange, session)
    // The user may have a credential for the other SCRAM mechanism only.
    if (!outcome.ok && outcome.code === 'SASL_AUTHENTICATION_FAILED')
      outcome = await this.#authenticateWith(scramMechanisms[1], exchange, session)
    return outcome
  }

  async #authenticateWith(
    mechanism: ScramMechanism,
    exchange: Exchange,
    renewedSession: string,
  ): Promise<Outcome<ClientSession>> {
    const { username } = this.#credentials
    const nonce = systemPasswords.random(nonceBytes).toBase64()
    const client = new ScramClient(systemPasswords, { mechanism, username, nonce })
    const challenge = await exchange({
      mechanism,
      session: renewedSession,
      authBytes: client.first(),
    })
    if (!challenge.ok) return challenge
    const { authBytes, session } = challenge.value
    const salting = client.salting(authBytes)
    if (salting === undefined)
      return reject(
        'SASL_AUTHENTICATION_FAILED',
        `The server sent an invalid ${mechanism} message.`,
      )
    const proof = client.finish(authBytes, await this.#saltedPassword(mechanism, salting))
    const response = await exchange({ mechanism, session, authBytes: proof })
    if (!response.ok) return response
    const { lifetimeMs } = response.value
    if (client.verifyServer(response.value.authBytes))
      return { ok: true, value: { session, lifetimeMs } }
    const message = `The server failed SCRAM verification for the user ${username}: it may be an impostor.`
    return reject('SASL_AUTHENTICATION_FAILED', message)
  }

  async #saltedPassword(mechanism: ScramMechanism, salting: SaltParameters): Promise<Uint8Array> {
    const key = `${mechanism} ${salting.iterations} ${salting.salt.toBase64()}`
    const cached = this.#saltedPasswords.get(key)
    if (cached !== undefined) return cached
    // There is one salt per user and node, so the cache grows only if passwords change often.
    if (this.#saltedPasswords.size > 1000) this.#saltedPasswords.clear()
    const salted = systemPasswords.salted(mechanism, this.#credentials.password, salting)
    this.#saltedPasswords.set(key, salted)
    return salted
  }
}

/**
 * The client side of SASL/OAUTHBEARER over gRPC. The application obtains the access tokens from its identity provider.
 */
export class TokenAuthenticator implements ClientAuthenticator {
  readonly #token: () => Promise<string>

  /** `token` is called for every authentication, so it can return a new token before the old one expires. */
  constructor(token: () => Promise<string>) {
    this.#token = token
  }

  async authenticate(exchange: Exchange, session = ''): Promise<Outcome<ClientSession>> {
    let token: string
    try {
      token = await this.#token()
    } catch (cause) {
      const reason = cause instanceof Error ? cause.message : String(cause)
      return reject('SASL_AUTHENTICATION_FAILED', `Cannot obtain an access token: ${reason}.`)
    }
    const authBytes = bearerMessage(token)
    const response = await exchange({ mechanism: 'OAUTHBEARER', session, authBytes })
    return response.ok ? { ok: true, value: response.value } : response
  }
}

/**
 * Selects the SASL credentials (`sasl.jaas.config`) that a node uses when it connects to the listeners of other nodes.
 *
 * Returns a lookup by listener name, which yields undefined for a listener without SASL. A missing or unknown name
 * means the first controller listener, as it does for TLS (`host/tls/node-tls.ts`).
 */
export function nodeAuthenticator(
  settings: Settings,
): (listener: string | undefined) => ClientAuthenticator | undefined {
  const credentials = readJaasCredentials(settings['sasl.jaas.config'])
  if (credentials === undefined) return () => undefined
  const authenticator = new ScramAuthenticator(credentials)
  const controllers = settings['controller.listener.names']
  const known = [...settings.listeners.map(listenerNameOf), ...controllers]
  return (name) => {
    const listener = findListener(known, name ?? '') ?? controllers[0] ?? ''
    return usesSasl(protocolOf(settings, listener)) ? authenticator : undefined
  }
}
