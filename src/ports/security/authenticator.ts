/**
 * The port through which listeners perform SASL authentication with passwords or access tokens. Client and server
 * exchange messages until the client is authenticated or rejected.
 */
import { type Outcome } from '../../protocol/core/api/error-code.ts'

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
