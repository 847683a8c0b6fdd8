/**
 * Resolves the connection limits of a broker listener from the static and dynamic settings. `protocol/listener` enforces
 * them. Controller listeners have none, so that no value can stop the quorum or prevent its own correction.
 */
import {
  type ConfigLayers,
  dynamicListenerSetting,
  dynamicSetting,
  type NodeConfigContext,
} from './effective-config.ts'
import { unlimitedConnections } from './settings/connection-settings.ts'

/** A limit on open connections and on new connections per second. Infinity means none. */
export interface ConnectionLimit {
  readonly count: number
  readonly perSecond: number
}

export interface ConnectionLimits {
  /** For all broker listeners together. Absent if this listener is exempt. */
  readonly broker?: ConnectionLimit
  readonly listener: ConnectionLimit
  readonly countPerAddress: number
  /** Replaces `countPerAddress` for an IP address or a host name. */
  readonly overrides: readonly { readonly host: string; readonly count: number }[]
}

export function connectionLimitsOf(
  layers: ConfigLayers,
  node: NodeConfigContext,
  listener: { readonly name: string; readonly isOnlyBrokerListener: boolean },
): ConnectionLimits {
  const { name, isOnlyBrokerListener } = listener
  // As in Kafka, clients on other listeners cannot use up the connections that replication needs.
  const isExempt = name === node.settings['inter.broker.listener.name'] && !isOnlyBrokerListener
  return {
    ...(!isExempt && { broker: limitOf((key) => dynamicSetting(layers, node, key)) }),
    listener: limitOf((key) => dynamicListenerSetting(layers, node, { listener: name, key })),
    countPerAddress: finite(dynamicSetting(layers, node, 'max.connections.per.ip')),
    overrides: dynamicSetting(layers, node, 'max.connections.per.ip.overrides').map((text) => {
      const at = text.lastIndexOf(':')
      const host = text.slice(0, at).trim()
      return { host: host.replace(/^\[(.*)\]$/, '$1'), count: Number(text.slice(at + 1)) }
    }),
  }
}

function limitOf(
  valueOf: (key: 'max.connections' | 'max.connection.creation.rate') => number | undefined,
): ConnectionLimit {
  return {
    count: finite(valueOf('max.connections')),
    perSecond: finite(valueOf('max.connection.creation.rate')),
  }
}

function finite(value = unlimitedConnections): number {
  return value === unlimitedConnections ? Infinity : value
}
