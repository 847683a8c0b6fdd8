/**
 * Selects the SASL credentials (`sasl.jaas.config`) that a node uses when it connects to the listeners of other nodes.
 */
import { findListener, listenerNameOf } from '../../../base/listener-name.ts'
import { usesSasl, protocolOf } from '../../../config/security-protocol.ts'
import { type Settings } from '../../../config/settings.ts'
import { readJaasCredentials } from '../../core/security/jaas-config.ts'
import { type ClientAuthenticator, ScramAuthenticator } from './client-authenticator.ts'

/**
 * Returns a lookup by listener name, which yields undefined for a listener without SASL. A missing or unknown name
 * means the first controller listener, as it does for TLS (`host/tls/node-tls.ts`).
 */
export function nodeAuthenticator(
  settings: Settings,
): (listener: string | undefined) => ClientAuthenticator | undefined {
  const credentials = readJaasCredentials(settings['sasl.jaas.config'])
  if (credentials === undefined) return () => undefined
  const authenticator = new ScramAuthenticator(credentials)
  const controllers = settings['controller.listener.names']
  const known = [...settings.listeners.map(listenerNameOf), ...controllers]
  return (name) => {
    const listener = findListener(known, name ?? '') ?? controllers[0] ?? ''
    return usesSasl(protocolOf(settings, listener)) ? authenticator : undefined
  }
}
