/**
 * Per-listener overrides, as in Kafka: `listener.name.NAME.` followed by an `ssl.` key, `sasl.enabled.mechanisms`,
 * `max.connections`, `max.connection.creation.rate` or `connections.max.reauth.ms`. The last can also have a SASL
 * mechanism prefix, as in `listener.name.NAME.plain.`. An override applies to every listener with that name, ignoring case.
 */
import { findListener, listenerNameOf } from '../../base/listener-name.ts'
import { type ListenerSettingKey, type SettingKey, type Settings } from '../settings.ts'
import { isSettingKey } from './topic-settings.ts'

/** A parsed per-listener key. The listener name is case-insensitive. */
export interface ListenerSetting {
  /** The listener name, or `NAME.MECHANISM` for one SASL mechanism on that listener. */
  readonly listener: string
  readonly key: SettingKey
}

/**
 * Normalizes a listener name for use in keys. Hyphens become underscores, because an environment variable cannot
 * contain a hyphen.
 */
export function listenerKeyName(listener: string): string {
  return listener.toLowerCase().replaceAll('-', '_')
}

const keyPattern =
  /^listener\.name\.([^.]+|[^.]+\.(?:plain|scram[-_]sha[-_](?:256|512))(?=\.con))\.(ssl\..+|sasl\.enabled\.mechanisms|max\.connections|max\.connection\.creation\.rate|connections\.max\.reauth\.ms)$/

/** Parses `listener.name.NAME.KEY`. Returns undefined for any other key. */
export function parseListenerKey(text: string): ListenerSetting | undefined {
  const [, listener = '', key = ''] = keyPattern.exec(text) ?? []
  return isSettingKey(key) ? { listener, key } : undefined
}

/**
 * The key of an override in `Settings`. If the node knows both `A-B` and `A_B`, the hyphen is kept so that each has
 * separate values.
 */
export function listenerSettingKey(
  { listener, key }: ListenerSetting,
  settings: Settings,
): ListenerSettingKey {
  const [name = '', ...mechanism] = listener.toLowerCase().split('.')
  const alike = namedListeners(settings)
    .map((one) => one.toLowerCase())
    .filter((one) => listenerKeyName(one) === listenerKeyName(name))
  const own = new Set(alike).size > 1 ? name : listenerKeyName(name)
  return `listener.name.${[own, ...mechanism.map(listenerKeyName)].join('.')}.${key}`
}

/** The names of all listeners in the settings. The protocol map can also name listeners that only other nodes have. */
export function namedListeners(settings: Settings): readonly string[] {
  return [
    ...settings.listeners.map(listenerNameOf),
    ...settings['listener.security.protocol.map'].map((text) => text.split(':')[0] ?? ''),
    ...settings['controller.listener.names'],
  ].map((name) => name.trim())
}

/** The value of a setting for a listener: its override, or else the node's value. */
export function settingOfListener<K extends SettingKey>(
  settings: Settings,
  listener: string,
  key: K,
): Settings[K] {
  // The override was validated against the declaration of the same key.
  const own = settings[listenerSettingKey({ listener, key }, settings)] as Settings[K] | undefined
  return own ?? settings[key]
}

/** The overrides of `sasl.enabled.mechanisms`, each with its key. */
export function mechanismOverrides(
  settings: Settings,
): readonly { readonly key: string; readonly mechanisms: readonly string[] }[] {
  return Object.keys(settings).flatMap((key) => {
    const parsed = parseListenerKey(key)
    return parsed?.key === 'sasl.enabled.mechanisms'
      ? [{ key, mechanisms: settingOfListener(settings, parsed.listener, parsed.key) }]
      : []
  })
}

/** The SASL mechanisms that are enabled for the node or for any listener. */
export function allMechanisms(settings: Settings): readonly string[] {
  const overridden = mechanismOverrides(settings).flatMap(({ mechanisms }) => mechanisms)
  return [...settings['sasl.enabled.mechanisms'], ...overridden]
}

/**
 * The lifetime of a SASL session. The override for the mechanism takes precedence, then that for the listener, then the
 * node's value.
 */
export function maxReauthMsOf(settings: Settings, listener: string, mechanism: string): number {
  const key = 'connections.max.reauth.ms'
  const own = settings[listenerSettingKey({ listener: `${listener}.${mechanism}`, key }, settings)]
  return typeof own === 'number' ? own : settingOfListener(settings, listener, key)
}

/**
 * Rewrites the settings that refer to listeners to use the spelling in `listeners`, so that a node can compare its
 * listener names exactly. Kafka converts the names to upper case instead, but nodes of older releases look up the
 * spelling that a broker registered earlier.
 */
export function respelledListeners(settings: Settings): Partial<Settings> {
  const own = settings.listeners.map(listenerNameOf)
  const spelled = (name: string): string => findListener(own, name) ?? name
  const advertised = settings['advertised.listeners'].map(listenerNameOf)
  const spelledIfUnadvertised = (name: string): string =>
    advertised.includes(spelled(name)) ? name : spelled(name)
  const controllers = settings['controller.listener.names']
  // A name that differs in case turns a broker listener into a controller listener only if the controller would
  // otherwise have none.
  const lacksListener =
    settings['process.roles'].includes('controller') &&
    !controllers.some((name) => own.includes(name))
  return {
    'advertised.listeners': settings['advertised.listeners'].map((text) =>
      text.replace(/^[^:]+/, spelledIfUnadvertised),
    ),
    'controller.listener.names': lacksListener ? controllers.map(spelled) : controllers,
    'inter.broker.listener.name': spelled(settings['inter.broker.listener.name']),
  }
}

// @warning kafka: Listener names that differ only in case share their settings.
/**
 * Returns a warning for each set of listeners whose names differ only in case. Kafka would treat them as one listener.
 */
export function listenerCaseWarnings(settings: Settings): readonly string[] {
  const names = [
    ...new Set([
      ...settings.listeners.map(listenerNameOf),
      ...settings['controller.listener.names'],
    ]),
  ]
  return [...new Set(names.map((name) => name.toLowerCase()))].flatMap((lowerCase) => {
    const alike = names.filter((name) => name.toLowerCase() === lowerCase)
    if (alike.length === 1) return []
    return `The listeners ${alike.join(' and ')} differ only in case: they are separate, but share their protocol and all of listener.name.${lowerCase}.*. Only a name spelt as in controller.listener.names serves the quorum.`
  })
}
