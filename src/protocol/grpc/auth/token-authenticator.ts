/**
 * The client side of SASL/OAUTHBEARER over gRPC. The application obtains the access tokens from its identity provider.
 */
import { type Outcome, reject } from '../../core/api/error-code.ts'
import { bearerMessage } from '../../core/security/bearer.ts'
import type { ClientAuthenticator, ClientSession, Exchange } from './client-authenticator.ts'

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
