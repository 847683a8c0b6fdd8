/** Settings that identify a node and its listeners. */
import { choice, int, list, text } from '../define.ts'
import { formats } from '../formats.ts'

export const nodeSettings = {
  'node.id': int('static', 0, 'ID of this node. It must be unique in the cluster.', {
    max: 0x7fffffff,
  }),
  'process.roles': list(
    'static',
    ['broker', 'controller'],
    'Roles of this node: broker, controller, or both.',
    { format: formats.role, isRequired: true },
  ),
  'broker.rack': text(
    'static',
    '',
    'Rack or availability zone of this broker. Replicas of a partition are spread across racks.',
  ),
  listeners: list(
    'static',
    ['CLIENT://127.0.0.1:7092', 'CONTROLLER://127.0.0.1:7093'],
    'Listeners to open, as NAME://host:port. Port 0 picks a free port. Each listener serves both gRPC and the Kafka protocol.',
    { format: formats.listener, isRequired: true },
  ),
  'advertised.listeners': list(
    'static',
    [],
    'Addresses that clients and other brokers use to reach this node, as NAME://host:port. Defaults to listeners.',
    { format: formats.listener },
  ),
  'listener.security.protocol.map': list(
    'static',
    [],
    'Security protocol of each listener, as NAME:PROTOCOL (PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL). A listener that is named after a protocol uses it; others default to PLAINTEXT.',
  ),
  'inter.broker.listener.name': text(
    'static',
    'CLIENT',
    'Listener used for replication and other requests between brokers.',
  ),
  'controller.listener.names': list(
    'static',
    ['CONTROLLER'],
    'Listeners that serve the metadata quorum and the controller.',
  ),
  'log.level': choice(
    'static',
    'info',
    ['debug', 'info', 'warn', 'error'],
    'Minimum severity of the node’s log messages.',
  ),
} as const
