/**
 * Derives the security of the HTTP port from the node's strictest client listener, so that HTTP cannot bypass SASL or
 * mutual TLS. A controller-only node uses its controller listeners instead.
 */
import { hostname } from 'node:os'
import { hasException } from '../../config/security-policy.ts'
import { type AdmissionRules } from '../../protocol/http/core/admission.ts'
import { type ServerTls } from '../../host/tls/tls-acceptor.ts'
import { type Authenticator } from '../../ports/security/authenticator.ts'
import { type OpenedListener } from './system-ports.ts'
import { type SystemNode } from './system-node.ts'

export interface HttpProtection {
  readonly rules: AdmissionRules
  readonly authenticator: Authenticator | undefined
  readonly tls: ServerTls | undefined
}

export function httpProtection({ node, settings, listeners }: SystemNode): HttpProtection {
  const forClients = listeners.filter(({ listen }) => listen.topics !== undefined)
  const candidates = forClients.length > 0 ? forClients : listeners
  // Among listeners with the same authentication, prefer one with TLS.
  const sorted = candidates.toSorted((one, other) => Number(!!other.tls) - Number(!!one.tls))
  const strictest =
    sorted.find(({ listen }) => listen.authenticator !== undefined) ??
    sorted.find(({ tls }) => tls?.clientAuth === 'required') ??
    sorted[0]
  const other = listeners.find(({ tls }) => tls !== undefined)?.tls
  const tls = strictest?.tls ?? (other && { ...other, clientAuth: 'none' as const })
  const authenticator = strictest?.listen.authenticator
  const names = [...settings['http.host.names'], ...node.endpoints().map(({ host }) => host)]
  return {
    authenticator,
    tls,
    rules: {
      requiresCredentials: authenticator !== undefined,
      requiresCertificate: tls?.clientAuth === 'required',
      allowsAnonymous: settings['http.anonymous.enable'] && candidates.some(allowsAnonymous),
      hasTls: tls !== undefined,
      allowsRemoteAccess: settings['http.remote.access.enable'],
      allowsPlaintextAuth: settings['http.plaintext.auth.enable'],
      hasPublicMetrics: hasException(settings, 'public-metrics'),
      hostNames: [...names, hostname(), settings['http.listener'].replace(/:\d+$/, '')].map(
        (name) => name.toLowerCase(),
      ),
    },
  }
}

function allowsAnonymous({ listen, tls }: OpenedListener): boolean {
  return listen.authenticator === undefined && tls?.clientAuth !== 'required'
}
