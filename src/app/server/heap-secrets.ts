/**
 * Decides whether the heap of this process may contain a secret, in which case `/debug/heap` is denied to every caller.
 * Once a secret may have entered the process, the result holds until a restart, because nothing proves that it has been
 * collected.
 */
import { listenerNameOf } from '../../base/listener-name.ts'
import { type ApiName } from '../../protocol/core/api/apis.ts'
import { protocolOf } from '../../config/security-protocol.ts'
import { type Settings, settings as settingTable } from '../../config/settings.ts'
import { isSecret } from '../../config/value.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { type SystemNode } from './system-node.ts'
import { nodeFeatures } from '../../features/node.ts'

const userCredentials = 'the credentials of users'

/** Requests that carry credentials, even if they are rejected and never reach the metadata. */
const secretRequests: Readonly<Partial<Record<ApiName, string>>> = {
  ...nodeFeatures.reduce((all, feature) => ({ ...all, ...feature.secretRequests }), {}),
  'alter-users': userCredentials,
}

/** Returns a function that names the kind of secret that the heap may contain, if any. */
export function watchHeapSecrets(
  { node, settings }: SystemNode,
  signal: AbortSignal,
): () => string | undefined {
  const { metadata } = node.internals()
  let found = secretInSettings(settings)
  const check = (): boolean => {
    found ??= secretInMetadata(metadata.current())
    return found !== undefined
  }
  metadata.published.until(check, { signal }).catch(() => undefined)
  return () => {
    check()
    return found ?? Object.entries(secretRequests).find(([api]) => node.hasReceived(api))?.[1]
  }
}

function secretInSettings(settings: Settings): string | undefined {
  const values: Readonly<Record<string, unknown>> = settings
  const names = settings.listeners.map(listenerNameOf)
  const isSecured =
    settings['authorizer.class.name'] !== '' ||
    names.some((name) => protocolOf(settings, name) !== 'PLAINTEXT') ||
    Object.entries(settingTable).some(([key, setting]) => isSecret(setting) && values[key] !== '')
  if (isSecured) return 'passwords or private keys'
  if (!settings['http.records.enable']) return 'records, which http.records.enable=false hides'
  return nodeFeatures.flatMap((feature) => feature.secretInSettings?.(settings) ?? [])[0]
}

function secretInMetadata({ mirrors, users }: MetadataImage): string | undefined {
  if (mirrors.sources.size > 0) return 'the credentials of a mirror'
  return users.size > 0 ? userCredentials : undefined
}
