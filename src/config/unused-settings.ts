/**
 * The string settings that a node reads only if a feature is on. While it is off, a malformed value causes a warning
 * instead of stopping the node, because a leftover line in a working configuration must not fail an upgrade.
 */
import { listenerNameOf } from '../base/listener-name.ts'
import { isEncrypted, protocolOf } from './security-protocol.ts'
import { allMechanisms } from './settings/listener-settings.ts'
import { type Settings } from './settings.ts'
import { featureSettingRules } from '../features/settings.ts'
import { type Prerequisite } from './setting-rules.ts'

const tls: Prerequisite<Settings> = {
  name: 'a TLS listener',
  isMet: (settings) =>
    [...settings.listeners.map(listenerNameOf), ...settings['controller.listener.names']].some(
      (listener) => isEncrypted(protocolOf(settings, listener)),
    ),
}

const prerequisites: Readonly<Record<string, Prerequisite<Settings>>> = {
  'super.users': {
    name: 'authorizer.class.name',
    isMet: (settings) => settings['authorizer.class.name'] !== '',
  },
  'sasl.oauthbearer.jwks.endpoint.url': {
    name: 'OAUTHBEARER in sasl.enabled.mechanisms',
    isMet: (settings) => allMechanisms(settings).includes('OAUTHBEARER'),
  },
  'ssl.enabled.protocols': tls,
  'ssl.principal.mapping.rules': tls,
  ...Object.fromEntries(
    featureSettingRules.flatMap((rules) => Object.entries(rules.prerequisites ?? {})),
  ),
}

/** Names the feature that a setting needs, if that feature is off. */
export function missingFeatureOf(key: string, settings: Settings): string | undefined {
  const prerequisite = prerequisites[key]
  return prerequisite?.isMet(settings) === false ? prerequisite.name : undefined
}
