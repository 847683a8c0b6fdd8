/** The files and environment variables of a node that a mirror's credentials may reference. Implemented by `features/mirrors/host/system-secrets.ts`. */
import { type SecretReference } from '../../../protocol/core/security/secret-reference.ts'

export interface Secrets {
  /**
   * Reads the current value. Rejects with `TransportFault`, whose message names the reference and never contains a
   * value.
   */
  readonly read: (reference: SecretReference) => Promise<string>
}

declare module '../../../ports/ports.ts' {
  interface Ports {
    /** If absent, a mirror's credentials cannot reference secrets. */
    readonly secrets?: Secrets
  }
}
