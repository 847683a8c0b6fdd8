/**
 * The ports of SASL authentication. Through `Authenticator`, a listener exchanges messages with a client until it is
 * authenticated or rejected. The host checks passwords (`Passwords`) and access tokens (`TokenValidator`).
 */
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import {
  type Digests,
  type SaltParameters,
  type ScramMechanism,
} from '../../protocol/core/security/scram.ts'

/** The server's response to one SASL message. */
export interface SaslStep {
  readonly bytes: Uint8Array
  /** Set in the final step: the authenticated principal. */
  readonly principal?: string
  /** How long the client's credentials remain valid. Absent if they do not expire. */
  readonly validMs?: number
  /** Whether the user has been removed, or its password changed, since. Absent if the credentials cannot be revoked. */
  readonly isRevoked?: () => boolean
}

/** One client's SASL exchange. Messages are processed one at a time. */
export interface SaslExchange {
  readonly evaluate: (bytes: Uint8Array) => Promise<Outcome<SaslStep>>
}

export interface Authenticator {
  /** The enabled SASL mechanisms. */
  readonly mechanisms: readonly string[]
  /**
   * Starts an exchange, or returns undefined if the mechanism is not enabled. `peer` is the client's address, for the
   * audit log.
   */
  readonly begin: (mechanism: string, peer?: string) => SaslExchange | undefined
  /** Starts a PLAIN exchange even if only SCRAM is enabled, because HTTP has no SCRAM. */
  readonly beginByPassword?: (peer?: string) => SaslExchange
}

/** The subject of a token. */
export interface TokenSubject {
  /** The principal name, without the `User:` prefix. */
  readonly name: string
  /** The token's remaining lifetime. */
  readonly validMs: number
}

/** The port that validates OAuth access tokens from an external issuer. */
export interface TokenValidator {
  /** Returns `NOT_READY` while the issuer's keys are unavailable. */
  readonly check: (token: string) => Promise<Outcome<TokenSubject>>
}

/** The port for the host's cryptographic primitives that password authentication needs. */
export interface Passwords extends Digests {
  /** Derives a salted password with PBKDF2. That is deliberately slow, so it runs off the event loop. */
  readonly salted: (
    mechanism: ScramMechanism,
    password: string,
    salting: SaltParameters,
  ) => Promise<Uint8Array>
  /** Returns cryptographically secure random bytes. */
  readonly random: (byteCount: number) => Uint8Array
}
