/** Logs a caller in on a connection by an access token, which the program gets from whoever issues them. */
import { type Outcome, refuse } from '../../../core/api/error-code.ts'
import { bearerMessage } from '../../../core/security/bearer.ts'
import type { CallerLogin, CallerSession, Exchange } from './caller-login.ts'

export class TokenLogin implements CallerLogin {
  readonly #token: () => Promise<string>

  /** `token` is called for every login, so that it can give a new one before the old one ends. */
  constructor(token: () => Promise<string>) {
    this.#token = token
  }

  async logIn(exchange: Exchange, session = ''): Promise<Outcome<CallerSession>> {
    let token: string
    try {
      token = await this.#token()
    } catch (cause) {
      const reason = cause instanceof Error ? cause.message : String(cause)
      return refuse('SASL_AUTHENTICATION_FAILED', `Cannot obtain an access token: ${reason}.`)
    }
    const authBytes = bearerMessage(token)
    const answer = await exchange({ mechanism: 'OAUTHBEARER', session, authBytes })
    return answer.ok ? { ok: true, value: answer.value } : answer
  }
}
