/**
 * Settings that a listener may have of its own, as in Kafka: `listener.name.NAME.` and the key of an `ssl.` setting, or
 * `connections.max.reauth.ms`. Before the latter may stand a way to log in: `listener.name.NAME.plain.` Such a key counts
 * for every listener of that name, in whatever case.
 */
import { findListener } from '../../base/listener-name.ts'
import { type ListenerSettingKey, type SettingKey, type Settings } from './settings.ts'
import { isSettingKey } from './topic-settings.ts'

/** The parts of such a key; the case of the listener's name does not matter. */
export interface ListenerSetting {
  /** Its name, or `NAME.MECHANISM` for one way to log in there. */
  readonly listener: string
  readonly key: SettingKey
}

/** A listener's name as keys have it. A variable cannot have a hyphen, so an underscore stands for one. */
export function listenerKeyName(listener: string): string {
  return listener.toLowerCase().replaceAll('-', '_')
}

const form =
  /^listener\.name\.([^.]+|[^.]+\.(?:plain|scram[-_]sha[-_](?:256|512))(?=\.con))\.(ssl\..+|connections\.max\.reauth\.ms)$/

/** The parts of `listener.name.NAME.KEY`; undefined for any other key. */
export function listenerSettingOf(text: string): ListenerSetting | undefined {
  const [, listener = '', key = ''] = form.exec(text) ?? []
  return isSettingKey(key) ? { listener, key } : undefined
}

/** The key under which `Settings` has the value. A node that knows both `A-B` and `A_B` keeps the hyphen, so that each has its own values. */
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

/** The names of all listeners in the settings. The map also names listeners that only other nodes have. */
export function namedListeners(settings: Settings): readonly string[] {
  return [
    ...settings.listeners.map(nameOf),
    ...settings['listener.security.protocol.map'].map((text) => text.split(':')[0] ?? ''),
    ...settings['controller.listener.names'],
  ].map((name) => name.trim())
}

/** The value that a setting has for a listener: its own, else that of the node. */
export function settingOfListener<K extends SettingKey>(
  settings: Settings,
  listener: string,
  key: K,
): Settings[K] {
  // Its own value was checked by the declaration of the same key.
  const own = settings[listenerSettingKey({ listener, key }, settings)] as Settings[K] | undefined
  return own ?? settings[key]
}

/** For how long a login counts: the value for this way to log in on the listener, else that of the listener, or the node. */
export function loginMsMaxOf(settings: Settings, listener: string, mechanism: string): number {
  const key = 'connections.max.reauth.ms'
  const own = settings[listenerSettingKey({ listener: `${listener}.${mechanism}`, key }, settings)]
  return typeof own === 'number' ? own : settingOfListener(settings, listener, key)
}

/**
 * The settings that refer to listeners, with each name spelt as `listeners` has it, so that a node compares its own names as they
 * stand. Kafka makes capitals of them instead, but nodes of older builds look for the spelling that a broker has registered before.
 */
export function respelledListeners(settings: Settings): Partial<Settings> {
  const own = settings.listeners.map(nameOf)
  const spelled = (name: string): string => findListener(own, name) ?? name
  const told = settings['advertised.listeners'].map(nameOf)
  const spelledIfUntold = (name: string): string =>
    told.includes(spelled(name)) ? name : spelled(name)
  const controllers = settings['controller.listener.names']
  // Another case takes a listener from the broker only for a controller that would have none.
  const lacksListener =
    settings['process.roles'].includes('controller') &&
    !controllers.some((name) => own.includes(name))
  return {
    'advertised.listeners': settings['advertised.listeners'].map((text) =>
      text.replace(/^[^:]+/, spelledIfUntold),
    ),
    'controller.listener.names': lacksListener ? controllers.map(spelled) : controllers,
    'inter.broker.listener.name': spelled(settings['inter.broker.listener.name']),
  }
}

/** One sentence for each group of listeners whose names differ only in case: Kafka would take them for one. */
export function remarksOnListenerCase(settings: Settings): readonly string[] {
  const names = [
    ...new Set([...settings.listeners.map(nameOf), ...settings['controller.listener.names']]),
  ]
  return [...new Set(names.map((name) => name.toLowerCase()))].flatMap((small) => {
    const alike = names.filter((name) => name.toLowerCase() === small)
    if (alike.length === 1) return []
    return `The listeners ${alike.join(' and ')} differ only in case: they are separate, but share their protocol and all of listener.name.${small}.*. Only a name spelt as in controller.listener.names serves the quorum.`
  })
}

function nameOf(listener: string): string {
  return listener.split('://')[0] ?? ''
}
