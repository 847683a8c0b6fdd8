/** Finds the places where a mirror would send a password or a token to another host without TLS. */
import { isLoopbackHost, parseHostPort } from '../../../base/listener-name.ts'
import { type SourceAccess } from '../../../protocol/core/api/mirror-state.ts'
import { type SecurityGap } from '../../../config/security-policy.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'

/**
 * Describes what connecting to the source's broker at `host` would reveal on the network. SCRAM reveals nothing.
 * `host` defaults to the first bootstrap address that is not loopback.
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
