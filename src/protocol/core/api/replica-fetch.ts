/**
 * A follower's fetch for all partitions that one broker leads, over a long-lived stream. The leader caches the fetch
 * positions in an incremental fetch session (KIP-227). After the first request, the follower sends only changed
 * positions, and the leader returns only partitions that have something new.
 */
import {
  brokerEpoch,
  count,
  epoch,
  error,
  list,
  trueOrAbsent,
  nodeId,
  nonEmptyList,
  offset,
  optional,
  partition,
  records,
  shape,
  topicId,
  type Value,
} from './shape.ts'
import { isNode } from './guards.ts'
import { notAudited } from './audited-change.ts'
import { defineOperation } from './operation.ts'

/** The follower's position in one partition. */
export const replicaPosition = shape({
  topicId,
  partition,
  /** The follower's current leader epoch. It must match the leader's. */
  leaderEpoch: epoch,
  fetchOffset: offset,
  /** Epoch of the follower's last batch. Absent if its log is empty. */
  lastFetchedEpoch: optional(epoch),
  /**
   * End of the records that would survive a crash of the follower: with `flush=ack`, the fsynced records. Only this
   * offset counts as an acknowledgement.
   */
  durableOffset: offset,
  /** The follower's high watermark. A leader with a higher one responds immediately. */
  highWatermark: offset,
  /** First offset of the follower's log. */
  logStartOffset: offset,
  /** The follower's log has a corrupt range. Brokers of 0.5.0 also lower `durableOffset` to its start. */
  isDamaged: optional(trueOrAbsent),
  /**
   * The follower's directory accepts no writes. It wants no records, and only reports the leader epoch that it follows.
   */
  isFull: optional(trueOrAbsent),
  /** The compacted log was found at startup, and may be an older copy that has missed tombstones. */
  mayMissTombstones: optional(trueOrAbsent),
})
export type ReplicaPosition = Value<typeof replicaPosition>

/** The leader's update for one partition. */
export const replicaFetched = shape({
  topicId,
  partition,
  error: optional(error),
  /**
   * The follower's log diverges from the leader's. As in KIP-595, it must truncate to the smaller of this end offset
   * and its own end offset for this epoch.
   */
  diverging: optional(
    shape({
      /** The highest epoch in the leader's log that does not exceed the requested epoch. */
      epoch,
      /** Where that epoch ends in the leader's log. */
      endOffset: offset,
    }),
  ),
  highWatermark: offset,
  /** First offset of the leader's log. */
  logStartOffset: offset,
  /** Whole batches in offset order; none with a divergence. */
  records,
  /** The leader no longer has every tombstone that the follower may have missed, so the follower must reset its log. */
  mayRebuild: optional(trueOrAbsent),
  /**
   * No replica can supply the range at the fetch offset. The follower stores it as corrupt, and continues after it. It
   * comes with an error, which makes a follower of 0.5.0 back off.
   */
  hole: optional(
    shape({
      /** The first offset. */
      first: offset,
      /** The offset after it. */
      next: offset,
      /** The leader epoch of its records. */
      epoch,
    }),
  ),
  /** When the records were first appended, unless they are new. A rebuilt replica would otherwise restart their retention. */
  appendTimes: nonEmptyList(
    shape({
      /** Offset after the last record of the range. */
      next: offset,
      /** A time by which all of them were appended, in milliseconds since the Unix epoch. */
      atMs: count,
    }),
  ),
})
export type ReplicaFetched = Value<typeof replicaFetched>

export const replicaFetch = defineOperation({
  service: 'Replication',
  handledBy: 'partition-leader',
  method: 'Fetch',
  stream: 'only',
  carriesRecords: true,
  /**
   * A session has one request in flight. The follower sends the next after it has written the records of the response.
   */
  request: shape({
    /** Node ID of the follower. */
    replicaId: nodeId,
    brokerEpoch,
    /** Chosen by the follower, and different for each of its streams. */
    sessionId: count,
    /** Increases when the session restarts, so that the leader can reject delayed requests from before the restart. */
    sessionEpoch: count,
    /**
     * Request 0 starts the session with all positions. Later requests count up from 1 and have only changed positions.
     */
    sequence: count,
    /** Maximum wait time, in ms. */
    waitMsMax: count,
    /** Maximum response size in bytes. The first batch may exceed it. */
    bytesMax: count,
    /**
     * Time until the follower accepts records that are subject to `follower.replication.throttled.rate`. 0 means now.
     */
    copyAfterMs: count,
    /** All fetch positions if `sequence` is 0, otherwise the changed ones. */
    positions: list(replicaPosition),
    /** Partitions to remove from the session. */
    forgotten: list(shape({ topicId, partition })),
  }),
  /** Only partitions that have something new. */
  response: shape({
    /** The partitions with changes. */
    partitions: list(replicaFetched),
  }),
  permission: isNode,
  // Only brokers send it, and they retry.
  addresses: undefined,
  audit: notAudited,
})
export type ReplicaFetchRequest = Value<typeof replicaFetch.request>
export type ReplicaFetchResponse = Value<typeof replicaFetch.response>
