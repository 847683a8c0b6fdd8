/**
 * Selects the SASL credentials (`sasl.jaas.config`) that a node uses when it connects to the listeners of other nodes.
 */
import { findListener } from '../../../base/listener-name.ts'
import { hasLogin, protocolOf } from '../../../core/config/security-protocol.ts'
import { type Settings } from '../../../core/config/settings.ts'
import { readNodeLogin } from '../../../core/security/node-login.ts'
import { type CallerLogin, PasswordLogin } from './caller-login.ts'

/**
 * Returns a lookup by listener name, which yields undefined for a listener without SASL. A missing or unknown name
 * means the first controller listener, as it does for TLS (`edge/tls/node-tls.ts`).
 */
export function nodeCallerLogin(
  settings: Settings,
): (listener: string | undefined) => CallerLogin | undefined {
  const login = readNodeLogin(settings['sasl.jaas.config'])
  if (login === undefined) return () => undefined
  const own = new PasswordLogin(login)
  const controllers = settings['controller.listener.names']
  const known = [...settings.listeners.map((text) => text.split('://')[0] ?? ''), ...controllers]
  return (named) => {
    const listener = findListener(known, named ?? '') ?? controllers[0] ?? ''
    return hasLogin(protocolOf(settings, listener)) ? own : undefined
  }
}
