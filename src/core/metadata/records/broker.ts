/** Records about brokers: a registration, and changes of one. Source: KIP-631, KIP-841, KIP-858. */
import {
  brokerEpoch,
  directoryId,
  epoch,
  flag,
  incarnationId,
  list,
  nodeId,
  offset,
  optional,
  partition,
  shape,
  text,
  topicId,
  type Value,
} from '../../api/shape.ts'
import { changes, featureLevel, numbered, port, record } from './layout.ts'

/** A broker process registers; it begins fenced. Its broker epoch is the offset of this record. */
export const registerBroker = record('register-broker', 0, {
  brokerId: nodeId,
  incarnationId,
  endpoints: list(shape({ listener: text, host: text, port })),
  rack: optional(text),
  features: list(shape({ name: text, min: featureLevel, max: featureLevel })),
  directoryIds: list(directoryId),
  uncleanLogs: list(
    shape({
      topicId,
      partition,
      reason: numbered({ interval: 0, corrupt: 1, damaged: 2 }),
      lastEpoch: optional(epoch),
      endOffset: offset,
    }),
  ),
})
export type RegisterBrokerRecord = Value<typeof registerBroker>

/** Follows the registration of a broker that is not the first of its machine. Since level 4 of `metadata.version`. */
export const brokerMachine = record('broker-machine', 1002, { brokerId: nodeId, machine: nodeId })

/** A broker that has stopped for good is forgotten. Since level 2 of `metadata.version`. */
export const unregisterBroker = record('unregister-broker', 1, {
  brokerId: nodeId,
  /** Epoch of the registration that ends. */
  brokerEpoch,
})
export type UnregisterBrokerRecord = Value<typeof unregisterBroker>

/** Changes the present registration of a broker. */
export const brokerRegistrationChange = changes('broker-registration-change', 17, {
  fields: {
    brokerId: nodeId,
    /** Epoch of the registration that is changed. */
    brokerEpoch,
  },
  changed: {
    isFenced: optional(flag),
    inControlledShutdown: optional(flag),
    /** The directories that are online from now on. */
    directoryIds: optional(list(directoryId)),
  },
})
export type BrokerRegistrationChangeRecord = Value<typeof brokerRegistrationChange>
