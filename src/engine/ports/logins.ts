/**
 * The check of passwords and access tokens, for listeners that ask for a login (SASL). A login is a conversation: the
 * caller sends bytes and gets bytes, until it is known or refused.
 */
import { type Outcome } from '../../core/api/error-code.ts'

/** The answer to one message of a caller. */
export interface LoginStep {
  readonly bytes: Uint8Array
  /** Set with the last answer: the caller is this principal from now on. */
  readonly principal?: string
  /** How long the caller's proof is valid from now on; absent: for ever. */
  readonly validMs?: number
}

/** One login of one caller. Messages are answered one after the other. */
export interface Login {
  readonly answer: (bytes: Uint8Array) => Promise<Outcome<LoginStep>>
}

export interface Logins {
  /** The mechanisms that the settings allow. */
  readonly mechanisms: readonly string[]
  /** Begins a login; undefined for a mechanism that is not allowed. `peer` is the caller's address, for the audit. */
  readonly begin: (mechanism: string, peer?: string) => Login | undefined
  /** Begins a login by PLAIN also where the settings allow only SCRAM, which HTTP does not have. */
  readonly beginByPassword?: (peer?: string) => Login
}
