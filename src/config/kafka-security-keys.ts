/**
 * Handles the Kafka security keys that are not Sluice settings. A key that restricts access or determines a principal
 * prevents the node from starting if it would apply, because the operator would otherwise rely on protection that does
 * not exist. The other keys select Java components or configure unsupported SASL mechanisms, and are accepted but
 * ignored.
 */
import { listenerNameOf } from '../base/listener-name.ts'
import { accessSettings } from './settings/access-settings.ts'
import { allMechanisms } from './settings/listener-settings.ts'
import { usesSasl, isEncrypted, protocolOf } from './security-protocol.ts'
import { securitySettings } from './settings/security-settings.ts'
import { type Settings } from './settings.ts'

/** A Kafka security feature that Sluice does not support. */
interface UnsupportedFeature {
  /** The values that leave the feature off or at Kafka's default. */
  readonly defaultValues: readonly string[]
  /** Whether the feature would apply, given the node's other settings. */
  readonly applies: (settings: Settings) => boolean
  /** The end of the error message: what Sluice offers instead, and which setting to change. */
  readonly instead: string
}

const kafka = 'org.apache.kafka.common.security'

const unsupportedFeatures: Readonly<Record<string, UnsupportedFeature>> = {
  'alter.config.policy.class.name': {
    defaultValues: [''],
    applies: () => true,
    instead: 'only the AlterConfigs permission controls who can change configs. Remove the setting',
  },
  'config.providers': {
    defaultValues: [''],
    applies: () => true,
    instead:
      'a password such as ${file:…} would be used literally. Specify the value directly or in an environment variable',
  },
  'create.topic.policy.class.name': {
    defaultValues: [''],
    applies: () => true,
    instead: 'only the Create permission controls who can create topics. Remove the setting',
  },
  'principal.builder.class': {
    defaultValues: ['', `${kafka}.authenticator.DefaultKafkaPrincipalBuilder`],
    applies: (settings) => settings['authorizer.class.name'] !== '',
    instead: 'use ssl.principal.mapping.rules to map certificates to principals',
  },
  'sasl.server.callback.handler.class': {
    defaultValues: [
      '',
      `${kafka}.oauthbearer.OAuthBearerValidatorCallbackHandler`,
      `${kafka}.oauthbearer.secured.OAuthBearerValidatorCallbackHandler`,
    ],
    applies: (settings) => hasListener(settings, usesSasl),
    instead: 'users are stored in the cluster metadata. Remove the setting',
  },
  'sasl.oauthbearer.jwt.validator.class': {
    defaultValues: [
      '',
      `${kafka}.oauthbearer.DefaultJwtValidator`,
      `${kafka}.oauthbearer.BrokerJwtValidator`,
    ],
    applies: (settings) => allMechanisms(settings).includes('OAUTHBEARER'),
    instead:
      'tokens are validated by signature, validity period, issuer and audience. Remove the setting',
  },
  'ssl.engine.factory.class': {
    defaultValues: ['', `${kafka}.ssl.DefaultSslEngineFactory`],
    applies: (settings) => hasListener(settings, isEncrypted),
    instead: 'configure TLS with the ssl.keystore… and ssl.truststore… settings',
  },
}

/** The security settings. Those that cannot be set per listener apply to all listeners. */
const allSecuritySettings = { ...securitySettings, ...accessSettings }

const ignoredKeys: ReadonlySet<string> = new Set(
  `connection.failed.authentication.delay.ms early.start.listeners sasl.client.callback.handler.class sasl.mechanism
  sasl.mechanism.controller.protocol sasl.mechanism.inter.broker.protocol sasl.server.max.receive.size security.providers
  sasl.oauthbearer.allow.unverified.audience sasl.oauthbearer.allow.unverified.issuer
  sasl.oauthbearer.header.urlencode sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.scope
  sasl.oauthbearer.scope.claim.name sasl.oauthbearer.token.endpoint.url
  ssl.allow.dn.changes ssl.allow.san.changes ssl.keymanager.algorithm ssl.protocol ssl.provider
  ssl.secure.random.implementation ssl.trustmanager.algorithm`.split(/\s+/),
)

export const kafkaSecurityPrefixes = [
  'config.providers.',
  ...['delegation.token.', 'password.encoder.'],
  ...['sasl.kerberos.', 'sasl.login.'],
  // These configure how a client obtains a token. Any other OAUTHBEARER key is rejected, because it could be a
  // misspelled token check.
  ...['assertion.', 'client.credentials.', 'jwks.endpoint.retry.'].map(
    (rest) => `sasl.oauthbearer.${rest}`,
  ),
]

/** The keys that are listed by full name, used to resolve environment variables and to suggest corrections. */
export const kafkaSecurityKeys: readonly string[] = [
  ...Object.keys(unsupportedFeatures),
  ...ignoredKeys,
]

/**
 * The SASL mechanism prefix that Kafka allows after a listener prefix: `listener.name.inside.plain.sasl.jaas.config`.
 */
const mechanismPrefix = /^(?:scram-sha-256|scram-sha-512|plain|gssapi|oauthbearer)\./

/** Strips the listener prefix and the SASL mechanism prefix from a key. */
export function stripListenerPrefix(key: string): {
  readonly key: string
  readonly hasListenerPrefix: boolean
} {
  const [start = ''] = /^listener\.name\.[^.]+\./.exec(key) ?? []
  const rest = key.slice(start.length)
  return {
    key: start === '' ? rest : rest.replace(mechanismPrefix, ''),
    hasListenerPrefix: start !== '',
  }
}

/** Whether a key, with or without a listener prefix, is one that this file handles. */
export function isKafkaSecurityKey(text: string): boolean {
  const { key, hasListenerPrefix } = stripListenerPrefix(text)
  return (
    Object.hasOwn(unsupportedFeatures, key) ||
    ignoredKeys.has(key) ||
    kafkaSecurityPrefixes.some((prefix) => key.startsWith(prefix)) ||
    (hasListenerPrefix && Object.hasOwn(allSecuritySettings, key))
  )
}

/** Returns an error phrase if the value requests protection that Sluice does not provide, otherwise undefined. */
export function missingProtection(
  text: string,
  value: string,
  settings: Settings,
): string | undefined {
  const { key } = stripListenerPrefix(text)
  if (Object.hasOwn(allSecuritySettings, key))
    return value.trim() === String(settings[key as keyof typeof allSecuritySettings])
      ? undefined
      : `cannot be set per listener: use ${key} for all listeners`
  const protection = unsupportedFeatures[key]
  const isDefault = protection === undefined || protection.defaultValues.includes(value.trim())
  if (isDefault || !protection.applies(settings)) return undefined
  return `requires a feature that Sluice does not support: ${protection.instead}`
}

function hasListener(
  settings: Settings,
  predicate: (protocol: ReturnType<typeof protocolOf>) => boolean,
): boolean {
  return settings.listeners.some((text) => predicate(protocolOf(settings, listenerNameOf(text))))
}
