/**
 * Derives settings the way Kafka does, so that a Kafka server.properties works: the inter-broker listener and the
 * controller's advertised address. It also validates `listener.security.protocol.map`.
 */
import { listenerNameOf } from '../../base/listener-name.ts'
import { type SettingLayer, type SourcedSetting } from '../../config/parse.ts'
import { validateProtocolMap } from '../../config/security-protocol.ts'
import { type Settings } from '../../config/settings.ts'

interface Parsed {
  readonly settings: Settings
  readonly sourced: readonly SourcedSetting[]
}

type Changes = Partial<Pick<Settings, 'inter.broker.listener.name' | 'advertised.listeners'>>

/** Returns the settings with the derived values, or a one-sentence error. */
export function applyKafkaDefaults(
  { settings, sourced }: Parsed,
  layers: readonly SettingLayer[],
): ({ readonly ok: true } & Parsed) | { readonly ok: false; readonly message: string } {
  const rawOf = (key: string): string =>
    layers.find(({ values }) => values[key] !== undefined)?.values[key] ?? ''
  const names = settings.listeners.map(listenerNameOf)
  const problem = validateProtocolMap(settings, names)
  if (problem !== undefined) return { ok: false, message: `${problem}.` }
  const changes: Changes = {
    ...brokerListener({ settings, sourced }, names),
    ...controllerAddress(settings, rawOf('controller.quorum.voters')),
  }
  const isChanged = (key: string): key is keyof Changes => Object.hasOwn(changes, key)
  return {
    ok: true,
    settings: { ...settings, ...changes },
    sourced: sourced.map((one) => {
      const value = isChanged(one.key) ? changes[one.key] : undefined
      return value === undefined ? one : { ...one, value }
    }),
  }
}

/** If no inter-broker listener is set and no listener has the default name, uses the first non-controller listener. */
function brokerListener({ settings, sourced }: Parsed, names: readonly string[]): Changes {
  const key = 'inter.broker.listener.name'
  const isDefault = sourced.some((one) => one.key === key && one.source === 'default')
  if (!isDefault || names.includes(settings[key])) return {}
  const first = names.find((name) => !settings['controller.listener.names'].includes(name))
  return first === undefined ? {} : { [key]: first }
}

/** If the controller listener has no advertised address, uses this node's entry in `controller.quorum.voters`. */
function controllerAddress(settings: Settings, voters: string): Changes {
  const own = voters
    .split(',')
    .map((voter) => voter.trim())
    .find((voter) => voter.startsWith(`${settings['node.id']}@`))
  const advertised = settings['advertised.listeners']
  const name = settings['controller.listener.names'].find((one) =>
    settings.listeners.some((listener) => listenerNameOf(listener) === one),
  )
  if (own === undefined || name === undefined) return {}
  if (advertised.some((listener) => listenerNameOf(listener) === name)) return {}
  return { 'advertised.listeners': [...advertised, `${name}://${own.slice(own.indexOf('@') + 1)}`] }
}
