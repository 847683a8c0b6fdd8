/**
 * Settings that a listener may have of its own, as in Kafka: `listener.name.NAME.` and the key of an `ssl.` setting, or
 * `connections.max.reauth.ms`. Before the latter may stand a way to log in: `listener.name.NAME.plain.` The case of a listener's name
 * matters in no setting.
 */
import { isSameListener } from '../../base/listener-name.ts'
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
  return isSettingKey(key) ? { listener: listenerKeyName(listener), key } : undefined
}

export function listenerSettingKey({ listener, key }: ListenerSetting): ListenerSettingKey {
  return `listener.name.${listenerKeyName(listener)}.${key}`
}

/** The value that a setting has for a listener: its own, else that of the node. */
export function settingOfListener<K extends SettingKey>(
  settings: Settings,
  listener: string,
  key: K,
): Settings[K] {
  // Its own value was checked by the declaration of the same key.
  const own = settings[listenerSettingKey({ listener, key })] as Settings[K] | undefined
  return own ?? settings[key]
}

/** For how long a login counts: the value for this way to log in on the listener, else that of the listener, or the node. */
export function loginMsMaxOf(settings: Settings, listener: string, mechanism: string): number {
  const key = 'connections.max.reauth.ms'
  const own = settings[listenerSettingKey({ listener: `${listener}.${mechanism}`, key })]
  return typeof own === 'number' ? own : settingOfListener(settings, listener, key)
}

/**
 * The settings that name listeners, with each name spelt as it is first in `listeners`, so that a node compares its own names as they
 * stand. Kafka makes capitals of them instead, but nodes of older builds look for the spelling that a broker has registered before.
 */
export function respelledListeners(settings: Settings): Partial<Settings> {
  const own = settings.listeners.map((text) => text.split('://')[0] ?? '')
  const spelled = (name: string): string => own.find((one) => isSameListener(one, name)) ?? name
  const withAddress = (text: string): string => text.replace(/^[^:]+/, spelled)
  return {
    listeners: settings.listeners.map(withAddress),
    'advertised.listeners': settings['advertised.listeners'].map(withAddress),
    'controller.listener.names': settings['controller.listener.names'].map(spelled),
    'inter.broker.listener.name': spelled(settings['inter.broker.listener.name']),
  }
}
