/**
 * A follower's fetch from the leaders on one broker, over one long-lived stream. The leader keeps
 * the session's positions (KIP-227): after the first request only what changed is sent, and only
 * partitions with news are answered.
 */
import {
  brokerEpoch,
  count,
  epoch,
  error,
  list,
  mark,
  nodeId,
  offset,
  optional,
  partition,
  records,
  shape,
  topicId,
  type Value,
} from './shape.ts'

/** The follower's position in one partition. */
export const replicaPosition = shape({
  topicId,
  partition,
  /** The leader epoch the follower acts under: another one is refused. */
  leaderEpoch: epoch,
  fetchOffset: offset,
  /** Epoch of the follower's last batch; absent when its log is empty. */
  lastFetchedEpoch: optional(epoch),
  /** End of what the follower would still have after a crash (with `flush=ack`: fsynced). Only this acknowledges. */
  durableOffset: offset,
  /** The high watermark that the follower knows: a leader with a higher one answers at once. */
  highWatermark: offset,
  logStartOffset: offset,
  /** The follower's log is damaged from `durableOffset` on: the follower keeps up again only once it was sent that anew. */
  isDamaged: optional(mark),
  /** The follower's directory takes no writes: it wants no records, and says only whose epoch it follows. */
  isFull: optional(mark),
})
export type ReplicaPosition = Value<typeof replicaPosition>

/** News of one partition. */
export const replicaFetched = shape({
  topicId,
  partition,
  error: optional(error),
  /**
   * The follower's log diverges: it must truncate to the smaller of this end and its own end of that epoch
   * (KIP-595 style).
   */
  diverging: optional(shape({ epoch, endOffset: offset })),
  highWatermark: offset,
  logStartOffset: offset,
  records,
  /** Nothing counts on this follower now: it may cut off what it knows to be damaged, and fetch that again. */
  mayRebuild: optional(mark),
})
export type ReplicaFetched = Value<typeof replicaFetched>

export const replicaFetch = {
  /** One request is in flight on a session; the next follows the write of its answer. */
  request: shape({
    replicaId: nodeId,
    brokerEpoch,
    /** Chosen by the follower, another one for each of its streams. */
    sessionId: count,
    /** Grows when the session starts anew: what was sent before, and comes late, is refused. */
    sessionEpoch: count,
    /** 0 starts the session with all positions; then 1, 2, … with only the changed ones. */
    sequence: count,
    waitMsMax: count,
    bytesMax: count,
    /** From then on the follower takes records that `follower.replication.throttled.rate` slows down; 0: at once. */
    copyAfterMs: count,
    positions: list(replicaPosition),
    /** Partitions that left the session. */
    forgotten: list(shape({ topicId, partition })),
  }),
  /** Partitions with news. */
  response: shape({ partitions: list(replicaFetched) }),
}
export type ReplicaFetchRequest = Value<typeof replicaFetch.request>
export type ReplicaFetchResponse = Value<typeof replicaFetch.response>
