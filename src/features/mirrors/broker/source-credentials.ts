/**
 * Resolves the secret references in a source's credentials. Nothing is cached, so a rotated secret applies to the next
 * connection.
 */
import { type SourceCredentials, type SourceTls } from '../../../protocol/core/api/mirror-state.ts'
import { parseSecretReference } from '../../../protocol/core/security/secret-reference.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { type Secrets } from '../ports/secrets.ts'

/** Rejects with `TransportFault`. */
export async function resolveCredentials(
  login: SourceCredentials,
  secrets: Secrets | undefined,
): Promise<SourceCredentials> {
  return { ...login, password: (await valueOf(login.password, secrets)) ?? login.password }
}

/** Returns `tls` itself when it has no references, so that its parsed certificates are reused. Rejects with `TransportFault`. */
export async function resolveTls(tls: SourceTls, secrets: Secrets | undefined): Promise<SourceTls> {
  let resolved = tls
  for (const field of ['ca', 'cert', 'key', 'passphrase'] as const) {
    const value = await valueOf(tls[field], secrets)
    // PEM blocks are concatenated, so each must end with a newline.
    if (value !== undefined)
      resolved = { ...resolved, [field]: field === 'passphrase' ? value : `${value}\n` }
  }
  return resolved
}

/** Returns undefined for a literal value. */
async function valueOf(
  given: string | undefined,
  secrets: Secrets | undefined,
): Promise<string | undefined> {
  const reference = parseSecretReference(given)
  if (reference === undefined) return undefined
  if (secrets === undefined)
    throw new TransportFault('rejected', 'this cluster cannot resolve references to credentials')
  return secrets.read(reference)
}
