/**
 * Implements `sluice start --admin-password-file`, with which a container is closed by default and still starts with one
 * command. It turns on SASL/SCRAM unless the configuration makes its own choice.
 */
import { randomBytes } from 'node:crypto'
import { existsSync, linkSync, rmSync, writeFileSync } from 'node:fs'
import { listenerNameOf } from '../../base/listener-name.ts'
import { protocolNamed } from '../../config/security-protocol.ts'
import { type Settings } from '../../config/settings.ts'
import { StartFailure } from '../../node/start-failure.ts'

/** Whether the settings say nothing about authentication. */
export function leavesSecurityOpen(settings: Settings): boolean {
  return (
    settings['listener.security.protocol.map'].length === 0 &&
    settings['sasl.jaas.config'] === '' &&
    !settings['security.exceptions'].includes('anonymous-clients') &&
    listenerNames(settings).every((name) => protocolNamed(name) === undefined)
  )
}

/** Creates the password file unless it exists. Throws `StartFailure` if that would lock out the clients of existing data. */
export function ensurePasswordFile(path: string, settings: Settings, isFormatted: boolean): void {
  if (existsSync(path)) return
  if (isFormatted && !settings['security.exceptions'].includes('none'))
    throw new StartFailure(
      'INVALID_CONFIG',
      `This node has data but no password in ${path}, so it has run without authentication. To keep it open to all, set SLUICE_SECURITY_EXCEPTIONS=anonymous-clients. To generate a password that all clients and nodes need from now on, set SLUICE_SECURITY_EXCEPTIONS=none.`,
    )
  // Nodes that share the file start at the same time. The first link wins, and nobody reads a partial file.
  const draft = `${path}.${randomBytes(8).toString('hex')}`
  try {
    writeFileSync(draft, `${randomBytes(24).toString('hex')}\n`, { mode: 0o600, flush: true })
    linkSync(draft, path)
  } catch (cause) {
    if (!existsSync(path))
      throw new StartFailure(
        'INVALID_CONFIG',
        `Cannot create the password file ${path} (${String(cause)}). Make its directory writable, or create the file.`,
        { cause },
      )
  } finally {
    rmSync(draft, { force: true })
  }
}

/** The settings, each as `key=value`, with which every listener requires a password and `admin` is the super user. */
export function adminSettings(settings: Settings, password: string): readonly string[] {
  const protocols = listenerNames(settings).map((name) => `${name}:SASL_PLAINTEXT`)
  const escaped = password.replaceAll(/["\\]/g, String.raw`\$&`)
  return [
    `listener.security.protocol.map=${protocols.join(',')}`,
    `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="${escaped}";`,
  ]
}

function listenerNames(settings: Settings): readonly string[] {
  const own = settings.listeners.map(listenerNameOf)
  return [...new Set([...own, ...settings['controller.listener.names']])]
}
