/**
 * Resolves and validates the security protocol of a listener, which determines whether it uses TLS and SASL. The
 * protocol comes from `listener.security.protocol.map`, as in Kafka. A listener that is named after a protocol defaults
 * to that protocol.
 */
import { findListener } from '../base/listener-name.ts'
import { type Settings } from './settings.ts'

const securityProtocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const

export type SecurityProtocol = (typeof securityProtocols)[number]

/** Whether the protocol uses TLS. */
export function isEncrypted(protocol: SecurityProtocol): boolean {
  return protocol === 'SSL' || protocol === 'SASL_SSL'
}

/** Whether clients must authenticate with SASL before they send other requests. */
export function usesSasl(protocol: SecurityProtocol): boolean {
  return protocol === 'SASL_PLAINTEXT' || protocol === 'SASL_SSL'
}

type ProtocolMapSettings = Pick<Settings, 'listener.security.protocol.map'>

/** The protocol of a listener: its entry in the map, or else the protocol that it is named after, or else PLAINTEXT. */
export function protocolOf(settings: ProtocolMapSettings, listener: string): SecurityProtocol {
  const entry = settings['listener.security.protocol.map']
    .map(parseEntry)
    .find(([name]) => name === listener.toUpperCase())
  return protocolNamed(entry?.[1]) ?? protocolNamed(listener) ?? 'PLAINTEXT'
}

/**
 * Returns an error message if the protocol map is invalid. A non-empty map must cover `listeners` and the controller
 * listeners, because every node connects to those.
 */
export function validateProtocolMap(
  settings: ProtocolMapSettings & Pick<Settings, 'controller.listener.names'>,
  listeners: readonly string[],
): string | undefined {
  const key = 'listener.security.protocol.map'
  const pairs = settings[key].map(parseEntry)
  const invalidIndex = pairs.findIndex(([, protocol]) => protocolNamed(protocol) === undefined)
  if (invalidIndex >= 0)
    return `${key} must be NAME:PROTOCOL with one of ${securityProtocols.join(', ')}, not '${settings[key][invalidIndex] ?? ''}'`
  const names = pairs.map(([name]) => name)
  const duplicate = names.find((name, index) => names.indexOf(name) !== index)
  if (duplicate !== undefined) return `${key} lists ${duplicate} twice`
  // Without this check, a typo in the map would silently turn a TLS listener into a plaintext one.
  const missing = [...listeners, ...settings['controller.listener.names']].find(
    (name) => !names.includes(name.toUpperCase()) && protocolNamed(name) === undefined,
  )
  const strongest = securityProtocols.findLast((one) => pairs.some(([, given]) => given === one))
  return pairs.length === 0 || missing === undefined
    ? undefined
    : `${key} has no protocol for the listener ${missing}: add ${missing}:${strongest ?? 'PLAINTEXT'}`
}

/**
 * Returns an error phrase if the inter-broker listener does not satisfy `requested`, the value of
 * `security.inter.broker.protocol`. A listener with stronger protection is accepted.
 */
export function validateInterBrokerProtocol(
  settings: ProtocolMapSettings & Pick<Settings, 'inter.broker.listener.name'>,
  requested: string,
): string | undefined {
  const listener = settings['inter.broker.listener.name']
  const protocol = protocolOf(settings, listener)
  const required = protocolNamed(requested)
  if (requested === '' || required === 'PLAINTEXT' || required === protocol) return undefined
  if (required !== undefined && protocol === 'SASL_SSL') return undefined
  // When set alone, the key names the inter-broker listener, even if that name is not a protocol.
  if (findListener([listener], requested) !== undefined && required === undefined) return undefined
  return `specifies ${requested}, but the inter-broker listener ${listener} uses ${protocol}: remove the setting, or change inter.broker.listener.name or listener.security.protocol.map`
}

/** As in Kafka, listener names in the map are case-insensitive. */
function parseEntry(entry: string): readonly [name: string, protocol: string] {
  const [name = '', ...rest] = entry.split(':').map((word) => word.trim().toUpperCase())
  return [name, rest.join(':')]
}

export function protocolNamed(name: string | undefined): SecurityProtocol | undefined {
  return securityProtocols.find((protocol) => protocol === name?.toUpperCase())
}
