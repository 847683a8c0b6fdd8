/**
 * The handshake that opens every stream and identifies both sides. The stream is closed if the cluster IDs differ or
 * there is no common protocol version.
 */
import {
  brokerEpoch,
  clusterId,
  count,
  directoryId,
  incarnationId,
  list,
  nodeId,
  optional,
  shape,
  text,
  type Value,
} from './shape.ts'

/** The range of protocol versions that this release supports. */
export const protocolVersions = { min: 1, max: 1 } as const

/** The fields that a broker adds to its Hello. */
export const brokerHello = shape({
  brokerId: nodeId,
  /** Absent until the controller has registered this incarnation. */
  brokerEpoch: optional(brokerEpoch),
  incarnationId,
  directoryIds: list(directoryId),
})
export type BrokerHello = Value<typeof brokerHello>

/** The caller's first message. */
export const hello = shape({
  /** Absent if the client accepts any cluster. */
  clusterId: optional(clusterId),
  protocolMin: count,
  protocolMax: count,
  clientId: text,
  features: list(text),
  /** Present on connections between nodes. */
  broker: optional(brokerHello),
})
export type Hello = Value<typeof hello>

/** The server's first message, if it accepts the Hello. */
export const helloAnswer = shape({
  clusterId,
  nodeId,
  /** The highest version that both sides support. */
  protocol: count,
  features: list(text),
})
export type HelloAnswer = Value<typeof helloAnswer>
