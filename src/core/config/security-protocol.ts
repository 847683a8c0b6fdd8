/**
 * The security protocol of a listener: whether its connections are encrypted, and whether clients log in. It comes
 * from `listener.security.protocol.map`, with Kafka's words. A listener that is named like a protocol has that one.
 */
import { findListener } from '../../base/listener-name.ts'
import { type Settings } from './settings.ts'

const securityProtocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const

/** How connections of a listener are protected. */
export type SecurityProtocol = (typeof securityProtocols)[number]

/** True when connections are encrypted with TLS. */
export function isEncrypted(protocol: SecurityProtocol): boolean {
  return protocol === 'SSL' || protocol === 'SASL_SSL'
}

/** True when clients have to log in before anything else. */
export function hasLogin(protocol: SecurityProtocol): boolean {
  return protocol === 'SASL_PLAINTEXT' || protocol === 'SASL_SSL'
}

type Mapped = Pick<Settings, 'listener.security.protocol.map'>

/** The protocol of a listener. Without a map, a listener of any other name is plain. */
export function protocolOf(settings: Mapped, listener: string): SecurityProtocol {
  const own = settings['listener.security.protocol.map']
    .map(pairOf)
    .find(([name]) => name === listener.toUpperCase())
  return protocolNamed(own?.[1]) ?? protocolNamed(listener) ?? 'PLAINTEXT'
}

/**
 * One sentence on what is wrong with the map, if anything is. It must tell of `listeners`, and of the controllers'
 * listeners, since every node connects to those.
 */
export function wrongProtocolMap(
  settings: Mapped & Pick<Settings, 'controller.listener.names'>,
  listeners: readonly string[],
): string | undefined {
  const key = 'listener.security.protocol.map'
  const pairs = settings[key].map(pairOf)
  const stranger = pairs.findIndex(([, protocol]) => protocolNamed(protocol) === undefined)
  if (stranger >= 0)
    return `${key} must be NAME:PROTOCOL with one of ${securityProtocols.join(', ')}, not '${settings[key][stranger] ?? ''}'`
  const names = pairs.map(([name]) => name)
  const twice = names.find((name, index) => names.indexOf(name) !== index)
  if (twice !== undefined) return `${key} lists ${twice} twice`
  // With a typo in the map, a listener that should be encrypted would otherwise be plain.
  const missing = [...listeners, ...settings['controller.listener.names']].find(
    (name) => !names.includes(name.toUpperCase()) && protocolNamed(name) === undefined,
  )
  return pairs.length === 0 || missing === undefined
    ? undefined
    : `${key} has no protocol for the listener ${missing}: add ${missing}:PLAINTEXT or ${missing}:SSL`
}

/** A phrase that says why `security.inter.broker.protocol` does not hold with the value `asked`; undefined when the listener has that protection or more. */
export function wrongBrokerProtocol(
  settings: Mapped & Pick<Settings, 'inter.broker.listener.name'>,
  asked: string,
): string | undefined {
  const listener = settings['inter.broker.listener.name']
  const protocol = protocolOf(settings, listener)
  const wanted = protocolNamed(asked)
  if (asked === '' || wanted === 'PLAINTEXT' || wanted === protocol) return undefined
  if (wanted !== undefined && protocol === 'SASL_SSL') return undefined
  // Alone, the key names the listener between brokers, also one whose name is no protocol.
  if (findListener([listener], asked) !== undefined && wanted === undefined) return undefined
  return `specifies ${asked}, but the inter-broker listener ${listener} uses ${protocol}: remove the setting, or change inter.broker.listener.name or listener.security.protocol.map`
}

/** As in Kafka, the case of a listener's name does not matter here. */
function pairOf(entry: string): readonly [name: string, protocol: string] {
  const [name = '', ...rest] = entry.split(':').map((word) => word.trim().toUpperCase())
  return [name, rest.join(':')]
}

export function protocolNamed(name: string | undefined): SecurityProtocol | undefined {
  return securityProtocols.find((protocol) => protocol === name?.toUpperCase())
}
