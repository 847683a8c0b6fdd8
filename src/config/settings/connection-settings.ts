/**
 * Limits on the connections of a broker, under Kafka's keys (KIP-308, KIP-402, KIP-612).
 * `config/connection-limits.ts` resolves them for a listener.
 */
import { int, list } from '../define.ts'
import { formats } from '../formats.ts'

/** Kafka's default, which stands for no limit. */
export const unlimitedConnections = 0x7fffffff

const range = { max: unlimitedConnections }

export const connectionSettings = {
  'max.connections': int(
    'dynamic',
    unlimitedConnections,
    'Maximum open connections of all broker listeners together. The inter-broker listener is exempt unless it is the only one. The prefix listener.name.NAME. sets an additional limit for one listener.',
    range,
  ),
  'max.connections.per.ip': int(
    'dynamic',
    unlimitedConnections,
    'Maximum open connections from one IP address, which includes the addresses of other brokers.',
    range,
  ),
  'max.connections.per.ip.overrides': list(
    'dynamic',
    [],
    'Exceptions to max.connections.per.ip, as HOST:COUNT. HOST is an IP address or a host name.',
    { format: formats.connectionOverride },
  ),
  'max.connection.creation.rate': int(
    'dynamic',
    unlimitedConnections,
    'Maximum new connections per second of all broker listeners together; others are delayed. The inter-broker listener is exempt unless it is the only one. The prefix listener.name.NAME. sets an additional limit for one listener.',
    range,
  ),
} as const
