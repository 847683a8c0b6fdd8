/** BrokerHeartbeat (KIP-631): a broker keeps its session with the controller alive, over a dedicated stream. */
import {
  brokerEpoch,
  count,
  directoryId,
  enumOf,
  epoch,
  flag,
  list,
  trueOrAbsent,
  nodeId,
  nonEmptyList,
  offset,
  optional,
  partition,
  partitionEpoch,
  shape,
  topicId,
  type Value,
} from './shape.ts'
import { isNode } from './guards.ts'
import { notAudited } from './audited-change.ts'
import { defineOperation } from './operation.ts'

/** The log directory that holds one of this broker's replicas, as in Kafka's AssignReplicasToDirs (KIP-858). */
export const movedReplica = shape({
  topicId,
  partition,
  directoryId,
  /** The partition epoch that the broker saw. The controller ignores a report with an older epoch. */
  partitionEpoch,
})
export type MovedReplica = Value<typeof movedReplica>

/**
 * Why a log that was found at startup may lack records that it acknowledged: its directory may have been restored from
 * an older copy (`unverified`), or certainly was (`stale`).
 */
const logDoubt = enumOf(['unverified', 'stale'])
export type LogDoubt = Value<typeof logDoubt>

/** The end of this broker's log for a leaderless partition, as in Kafka's GetReplicaLogInfo (KIP-966). */
const leaderlessLog = shape({
  topicId,
  partition,
  /** The leader epoch in which the partition has no leader. */
  leaderEpoch: epoch,
  /** Leader epoch of the last batch; absent when the log is empty. */
  lastEpoch: optional(epoch),
  endOffset: offset,
  /** The broker cannot open the log. */
  isOffline: optional(trueOrAbsent),
  startOffset: optional(offset),
  /** First offset of `lastEpoch`. */
  lastEpochStartOffset: optional(offset),
  /** The epoch before `lastEpoch` in the log. */
  previousEpoch: optional(epoch),
  /** The end of the records that the replica knows to be committed, and the epoch of the last one. */
  committedOffset: optional(offset),
  /** Leader epoch of the last of those records. */
  committedEpoch: optional(epoch),
  /** Why the log may lack records that it acknowledged. Absent if it has all of them. */
  doubt: optional(logDoubt),
  /** The log is compacted and still catching up, so an unclean election would reset it. */
  isPartial: optional(trueOrAbsent),
})
export type LeaderlessLog = Value<typeof leaderlessLog>

const brokerList = shape({ brokerIds: list(nodeId) })

export const brokerHeartbeat = defineOperation({
  service: 'Controller',
  handledBy: 'active-controller',
  method: 'Heartbeat',
  stream: 'only',
  /**
   * A long poll. The broker sends the next heartbeat as soon as it has the previous response, or when its state
   * changes. The controller delays the response, so the open request proves liveness and its loss is detected
   * immediately.
   */
  request: shape({
    brokerId: nodeId,
    brokerEpoch,
    /** The offset up to which the broker has applied the metadata log. */
    metadataOffset: offset,
    /** The broker wants to become or remain fenced. */
    wantsFence: flag,
    /** The broker requests a controlled shutdown, which moves its partition leaderships away. */
    wantsShutdown: flag,
    /** Maximum time that the controller may delay the response if nothing changes. With 0, it responds immediately. */
    waitMsMax: count,
    /** Directories that went offline since registration. */
    offlineDirectoryIds: list(directoryId),
    /** Directories that are full or hang, which new replicas should avoid. */
    unavailableDirectoryIds: nonEmptyList(directoryId),
    /** Replicas that are in a different directory than the metadata records. */
    movedReplicas: list(movedReplica),
    /** Replicas of partitions without a leader. */
    leaderless: shape({
      /** If there are too many for one heartbeat, successive heartbeats rotate through them. */
      logs: list(leaderlessLog),
    }),
    /** The brokers that this one has not reached since they registered. Absent if it does not check. */
    unreached: optional(brokerList),
    /** The log of one of its ELR members is in doubt, so an election must wait for that log's report. */
    hasLogsInDoubt: optional(trueOrAbsent),
  }),
  /** The broker's current state according to the controller. */
  response: shape({
    /** The broker has applied the metadata log up to its own registration. */
    isCaughtUp: flag,
    isFenced: flag,
    /** The broker no longer leads any partition and may shut down. */
    mayShutdown: flag,
    /** The brokers that have not reached this one since it registered. Absent if there are none. */
    unreachedBy: optional(brokerList),
  }),
  permission: isNode,
  audit: notAudited,
})
export type BrokerHeartbeatRequest = Value<typeof brokerHeartbeat.request>
export type BrokerHeartbeatResponse = Value<typeof brokerHeartbeat.response>
