/**
 * Registers and unregisters a broker with the active controller: Kafka's BrokerRegistration (KIP-631), with log
 * directories (KIP-858), and UnregisterBroker.
 */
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
  integer,
  enumOf,
} from './shape.ts'
import { altersCluster, isNode } from './guards.ts'
import { onCluster, notAudited } from './audited-change.ts'
import { defineOperation } from './operation.ts'

/**
 * Why a log is unclean:
 * - `interval`: the only reason is that writes that were not yet fsynced may be lost.
 * - `corrupt`: acknowledged records below the recovery point may be lost.
 * - `damaged`: all fsynced offsets are present, but some ranges are unreadable. Only brokers of 0.5.0 report it.
 */
const uncleanReason = enumOf(['interval', 'corrupt', 'damaged'])

/** A log that may be missing acknowledged records after an unclean shutdown or corruption. */
export const uncleanLog = shape({
  topicId,
  partition,
  reason: uncleanReason,
  /**
   * The last epoch after recovery truncated the log. Absent for an empty log. If all replicas are unclean, the
   * controller uses it and the end offset to pick the best one.
   */
  lastEpoch: optional(epoch),
  /** Log end offset after truncation. */
  endOffset: offset,
})
export type UncleanLog = Value<typeof uncleanLog>

/** The state of one log directory at startup. */
export const directoryReport = shape({
  directoryId,
  /** The directory was shut down cleanly. */
  wasClean: flag,
  /** Logs that may have lost data. */
  uncleanLogs: list(uncleanLog),
  /** Entire logs may be missing, so every partition in this directory is treated as unclean. */
  mayMissLogs: flag,
})
export type DirectoryReport = Value<typeof directoryReport>

/** Range of levels of a feature that the broker supports. */
const featureRange = shape({
  name: text,
  /** The lowest level. */
  min: integer,
  /** The highest level. */
  max: integer,
})

/** A broker lists this feature if it has recorded its incarnation ID in all of its directories. It is never finalized. */
export const replicaCheckpointFeature = { name: 'replica.checkpoint.version', min: 1, max: 1 }

const previousRegistration = shape({
  incarnationId,
  /** The directories in whose replica checkpoint that incarnation recorded its ID. */
  checkpointedDirectoryIds: list(directoryId),
})
export type PreviousRegistration = Value<typeof previousRegistration>

export const registerBroker = defineOperation({
  service: 'Controller',
  handledBy: 'active-controller',
  /**
   * Registers a new incarnation of a broker. With the same ID and directory, it immediately supersedes the previous
   * one.
   */
  request: shape({
    brokerId: nodeId,
    /** The cluster ID that the broker's directories were formatted with. */
    clusterId,
    /** The incarnation ID, unique to each start of the process. */
    incarnationId,
    /** The broker's advertised listeners. */
    endpoints: list(endpoint),
    rack: optional(text),
    /** The first broker on the same host, if that is not this broker. */
    machine: optional(nodeId),
    /** The feature levels that the broker supports. */
    features: list(featureRange),
    /** The directories that are open. */
    directories: list(directoryReport),
    /**
     * A configured directory could not be opened, so replicas that are in none of `directories` are offline rather than
     * lost.
     */
    hasUnopenedDirectory: flag,
  }),
  /** The epoch that every later request of this incarnation carries, and the registration that it replaced. */
  response: shape({
    /** The broker epoch, which every later request of this incarnation carries. */
    brokerEpoch,
    /** The registration that this one replaced, if the controller knows it. */
    previous: optional(previousRegistration),
  }),
  permission: isNode,
  audit: notAudited,
})
export type RegisterBrokerRequest = Value<typeof registerBroker.request>
export type RegisterBrokerResponse = Value<typeof registerBroker.response>

export const unregisterBroker = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isIdempotent: true,
  /** Removes a broker that has shut down permanently and has no replicas left. */
  request: shape({ brokerId: nodeId }),
  /** The registration is deleted. The broker may register again as a new broker. */
  response: shape({ brokerId: nodeId }),
  permission: altersCluster,
  audit: ({ request }) => [onCluster('alter', `broker ${request.brokerId} unregistered`)],
})
export type UnregisterBrokerRequest = Value<typeof unregisterBroker.request>
export type UnregisterBrokerResponse = Value<typeof unregisterBroker.response>
