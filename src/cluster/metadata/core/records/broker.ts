/**
 * The metadata records that register, change and unregister brokers (KIP-631, KIP-841, KIP-858), and that allocate
 * producer IDs to them (KIP-730).
 */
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
  count,
  producerId,
} from '../../../../protocol/core/api/shape.ts'
import { changes, featureLevel, numbered, port, record, times } from './layout.ts'

/** Allocates a block of producer IDs to a broker. */
export const producerIds = record('producer-ids', 15, {
  brokerId: nodeId,
  brokerEpoch,
  /** The first ID of the next block. */
  nextProducerId: producerId,
})

/** Registers a broker process, initially fenced. Its broker epoch is the offset of this record. */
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

/** Follows the registration of an additional broker on a host. */
export const brokerMachine = record('broker-machine', 1002, { brokerId: nodeId, machine: nodeId })

/** Begins a demotion or, without `demotion`, ends it. */
export const brokerDemotion = record('broker-demotion', 1003, {
  brokerId: nodeId,
  demotion: optional(shape({ cause: text, detail: text })),
  /** See `BrokerRegistration.demotionHistory`. */
  count: times,
  atMs: count,
})
export type BrokerDemotionRecord = Value<typeof brokerDemotion>

/** Removes a permanently stopped broker. */
export const unregisterBroker = record('unregister-broker', 1, {
  brokerId: nodeId,
  /** The epoch of the registration to remove. */
  brokerEpoch,
})
export type UnregisterBrokerRecord = Value<typeof unregisterBroker>

/** Changes a broker's current registration. */
export const brokerRegistrationChange = changes('broker-registration-change', 17, {
  fields: {
    brokerId: nodeId,
    /** The epoch of the registration to change. */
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

export type ProducerIdsRecord = Value<typeof producerIds>
