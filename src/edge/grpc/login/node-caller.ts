/** The login of a node at the listeners of others that ask for one. */
import { findListener } from '../../../base/listener-name.ts'
import { hasLogin, protocolOf } from '../../../core/config/security-protocol.ts'
import { type Settings } from '../../../core/config/settings.ts'
import { readNodeLogin } from '../../../core/security/node-login.ts'
import { type CallerLogin, PasswordLogin } from './caller-login.ts'

/**
 * By the name of a listener. Without a name, or with one that the settings do not have, it is the first listener of
 * controllers, as for encryption (`edge/tls/node-tls.ts`).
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
