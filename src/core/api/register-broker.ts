/** A broker's registration with the active controller. Source: KIP-631 BrokerRegistration, KIP-858 directories. */
import { endpoint } from './endpoint.ts'
import {
  brokerEpoch,
  clusterId,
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
  whole,
  word,
} from './shape.ts'

/**
 * Why a log cannot be vouched for. `interval`: only because unsynced writes may be gone; `corrupt`: answered
 * records below the recovery point may be gone; `damaged`: all offsets are there, some ranges cannot be read.
 */
const uncleanReason = word(['interval', 'corrupt', 'damaged'])

/** A log that cannot be vouched for after an unclean stop, corruption or damage. */
export const uncleanLog = shape({
  topicId,
  partition,
  reason: uncleanReason,
  /** Last epoch and end after the cut, by which the controller picks the best one when all replicas are unclean. */
  lastEpoch: optional(epoch),
  endOffset: offset,
})
export type UncleanLog = Value<typeof uncleanLog>

/** One data directory. */
export const directoryReport = shape({
  directoryId,
  wasClean: flag,
  uncleanLogs: list(uncleanLog),
  /** Whole logs may be missing, so every partition that lives in it is one that cannot be vouched for. */
  mayMissLogs: flag,
})
export type DirectoryReport = Value<typeof directoryReport>

/** Range of levels of a feature that the broker supports. */
const featureRange = shape({ name: text, min: whole, max: whole })

export const registerBroker = {
  /** A new incarnation of a broker. The same id from the same directory supersedes the old one at once. */
  request: shape({
    brokerId: nodeId,
    clusterId,
    incarnationId,
    endpoints: list(endpoint),
    rack: optional(text),
    /** The first broker of its machine, if that is another one. */
    machine: optional(nodeId),
    features: list(featureRange),
    /** The directories that are open. */
    directories: list(directoryReport),
    /** A configured directory could not be opened: replicas that are in none of `directories` are offline, not gone. */
    hasUnopenedDirectory: flag,
  }),
  /** The epoch that every later request of this incarnation carries. */
  response: shape({ brokerEpoch }),
}
export type RegisterBrokerRequest = Value<typeof registerBroker.request>
export type RegisterBrokerResponse = Value<typeof registerBroker.response>

export const unregisterBroker = {
  /** Takes a broker out of the cluster that has stopped for good and has no partitions left. Source: Kafka UnregisterBroker. */
  request: shape({ brokerId: nodeId }),
  /** The broker is forgotten: it may register anew, as one that never was there. */
  response: shape({ brokerId: nodeId }),
}
export type UnregisterBrokerRequest = Value<typeof unregisterBroker.request>
export type UnregisterBrokerResponse = Value<typeof unregisterBroker.response>
