/**
 * The string settings that a node reads only if a feature is on. While it is off, a malformed value causes a warning
 * instead of stopping the node, because a leftover line in a working configuration must not fail an upgrade.
 */
import { listenerNameOf } from '../base/listener-name.ts'
import { isEncrypted, protocolOf } from './security-protocol.ts'
import { allMechanisms } from './settings/listener-settings.ts'
import { type Settings } from './settings.ts'

interface Feature {
  /** Completes "not used without …". */
  readonly name: string
  readonly isOn: (settings: Settings) => boolean
}

const tls: Feature = {
  name: 'a TLS listener',
  isOn: (settings) =>
    [...settings.listeners.map(listenerNameOf), ...settings['controller.listener.names']].some(
      (listener) => isEncrypted(protocolOf(settings, listener)),
    ),
}

const features: Readonly<Record<string, Feature>> = {
  'super.users': {
    name: 'authorizer.class.name',
    isOn: (settings) => settings['authorizer.class.name'] !== '',
  },
  'sasl.oauthbearer.jwks.endpoint.url': {
    name: 'OAUTHBEARER in sasl.enabled.mechanisms',
    isOn: (settings) => allMechanisms(settings).includes('OAUTHBEARER'),
  },
  'ssl.enabled.protocols': tls,
  'ssl.principal.mapping.rules': tls,
  'remote.log.storage.endpoint': {
    name: 'an s3:// URL in remote.log.storage.url or iceberg.warehouse.url',
    isOn: (settings) =>
      [settings['remote.log.storage.url'], settings['iceberg.warehouse.url']].some((url) =>
        url.startsWith('s3:'),
      ),
  },
}

/** Names the feature that a setting needs, if that feature is off. */
export function missingFeatureOf(key: string, settings: Settings): string | undefined {
  const feature = features[key]
  return feature === undefined || feature.isOn(settings) ? undefined : feature.name
}
