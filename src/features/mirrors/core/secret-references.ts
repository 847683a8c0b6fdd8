/**
 * Keeps a mirror's credentials secret: validates the references that replace them, and finds where they would be sent
 * without TLS. A reference has the syntax of Kafka's config providers (KIP-297). The metadata log stores only the
 * reference, and each broker resolves it when it connects or authenticates. A reference is always the entire value.
 */
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { type SourceAccess } from '../../../protocol/core/api/mirror-state.ts'
import { parseSecretReference } from '../../../protocol/core/security/secret-reference.ts'
import { isLoopbackHost, parseHostPort } from '../../../base/listener-name.ts'
import { type SecurityGap } from '../../../config/security-policy.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'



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

/**
 * Describes what connecting to the source's broker at `host` would reveal on the network. SCRAM reveals nothing. `host`
 * defaults to the first bootstrap address that is not loopback.
 */
export function plaintextCredentialsOf(
  { from, login, tls }: SourceAccess,
  host = from
    .split(',')
    .map((address) => parseHostPort(address)?.host ?? address)
    .find((one) => !isLoopbackHost(one)),
): string | undefined {
  if (login === undefined || login.mechanism.startsWith('SCRAM-')) return undefined
  const isOauth = login.mechanism === 'OAUTHBEARER'
  if (tls === undefined && host !== undefined && !isLoopbackHost(host))
    return `${isOauth ? 'an access token' : 'a password'} without TLS`
  const [, issuer] = /^http:\/\/(?:[^/?#]*@)?(\[[^\]]*\]|[^:/?#]*)/.exec(login.tokenUrl ?? '') ?? []
  return isOauth && issuer !== undefined && !isLoopbackHost(issuer)
    ? 'a client secret for its token endpoint without HTTPS'
    : undefined
}

/** The running mirrors that need the security exception `plaintext-credentials`. */
export function plaintextMirrors(image: MetadataImage): readonly SecurityGap[] {
  return [...image.mirrors.sources.values()].flatMap(({ settings }) => {
    const what = plaintextCredentialsOf(settings)
    if (what === undefined) return []
    const message = `The mirror of ${settings.from} sends ${what}, and would stop.`
    return [{ exception: 'plaintext-credentials', message }]
  })
}
