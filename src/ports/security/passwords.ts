/** The port for the host's cryptographic primitives that password authentication needs. */
import {
  type Digests,
  type SaltParameters,
  type ScramMechanism,
} from '../../protocol/core/security/scram.ts'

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
