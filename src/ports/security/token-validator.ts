/** The port that validates OAuth access tokens from an external issuer. */
import { type Outcome } from '../../protocol/core/api/error-code.ts'

/** The subject of a token. */
export interface TokenSubject {
  /** The principal name, without the `User:` prefix. */
  readonly name: string
  /** The token's remaining lifetime. */
  readonly validMs: number
}

export interface TokenValidator {
  /** Returns `NOT_READY` while the issuer's keys are unavailable. */
  readonly check: (token: string) => Promise<Outcome<TokenSubject>>
}
