/**
 * Validates references that replace a mirror's credentials, in the syntax of Kafka's config providers (KIP-297). The
 * metadata log stores only the reference, and each broker resolves it when it connects or authenticates. A reference is
 * always the entire value.
 */
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { type SourceAccess } from '../../../protocol/core/api/mirror-state.ts'
import { parseSecretReference } from '../../../protocol/core/security/secret-reference.ts'

/** Returns the names of the secrets that the metadata log would store in clear text. */
export function literalSecretsOf({ login, tls }: SourceAccess): readonly string[] {
  const secrets = {
    [login?.mechanism === 'OAUTHBEARER' ? 'client secret' : 'password']: login?.password,
    'TLS key': tls?.key,
    'TLS key password': tls?.passphrase,
  }
  return Object.entries(secrets).flatMap(([name, value = '']) =>
    value === '' || parseSecretReference(value) !== undefined ? [] : [name],
  )
}

/** References in these fields are not resolved. Error messages repeat some of them, which would disclose a secret. */
export function rejectMisplacedReference({ login }: SourceAccess): Rejection | undefined {
  const fields = {
    username: login?.username,
    'token URL': login?.tokenUrl,
    scope: login?.scope,
    'token endpoint CA': login?.tokenCa,
  }
  const extensions = (login?.extensions ?? []).map(
    ({ value }) => ['SASL extension', value] as const,
  )
  const [name] =
    [...Object.entries(fields), ...extensions].find(([, value]) => parseSecretReference(value)) ??
    []
  if (name === undefined) return undefined
  return reject(
    'INVALID_CONFIG',
    `The ${name} of a mirror cannot be a secret reference: specify the value directly. Only the password and the TLS certificates, key and key password can be references.`,
  )
}
