/** A broker's sign of life, on a stream of its own. Source: KIP-631 BrokerHeartbeat. */
import {
  brokerEpoch,
  count,
  directoryId,
  epoch,
  flag,
  list,
  mark,
  nodeId,
  offset,
  optional,
  partition,
  partitionEpoch,
  shape,
  topicId,
  type Value,
} from './shape.ts'

/** Where a replica of this broker lives. Source: KIP-858 AssignReplicasToDirs. */
export const movedReplica = shape({
  topicId,
  partition,
  directoryId,
  /** The state of the partition that the broker saw. A report on an older state is ignored. Older releases omit it. */
  partitionEpoch: optional(partitionEpoch),
})
export type MovedReplica = Value<typeof movedReplica>

/** Where this broker's log of a partition without a leader ends. Source: KIP-966 GetReplicaLogInfo. */
const leaderlessLog = shape({
  topicId,
  partition,
  /** The leader epoch in which the partition has no leader. */
  leaderEpoch: epoch,
  /** Leader epoch of the last batch; absent when the log is empty. */
  lastEpoch: optional(epoch),
  endOffset: offset,
  /** The broker cannot open the log. */
  isOffline: optional(mark),
})
export type LeaderlessLog = Value<typeof leaderlessLog>

export const brokerHeartbeat = {
  /**
   * A broker sends the next heartbeat as soon as the last one is answered, or something changed. The controller
   * holds the answer back meanwhile: the open request is the sign of life, and its loss is noticed at once.
   */
  request: shape({
    brokerId: nodeId,
    brokerEpoch,
    /** How far the broker has applied the metadata log. */
    metadataOffset: offset,
    wantsFence: flag,
    wantsShutdown: flag,
    /** How long the controller may hold the answer while it has nothing to say; 0: not at all. */
    waitMsMax: count,
    /** Directories that went offline since registration. */
    offlineDirectoryIds: list(directoryId),
    /** Replicas that moved: they live in another directory than the metadata says. */
    movedReplicas: list(movedReplica),
    /** Replicas of partitions without a leader. Absent only in the heartbeats of older releases. */
    leaderless: optional(shape({ logs: list(leaderlessLog) })),
  }),
  /** How the controller sees the broker now. */
  response: shape({
    isCaughtUp: flag,
    isFenced: flag,
    /** All leadership has been moved away: the broker may stop. */
    mayShutdown: flag,
  }),
}
export type BrokerHeartbeatRequest = Value<typeof brokerHeartbeat.request>
export type BrokerHeartbeatResponse = Value<typeof brokerHeartbeat.response>
