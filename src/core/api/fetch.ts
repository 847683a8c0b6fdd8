/**
 * Fetch: a consumer reads committed batches from partition leaders. Modeled on Kafka's Fetch v13 and later, with topic
 * IDs and leader epoch fencing (KIP-320).
 */
import {
  count,
  epoch,
  error,
  kafkaOnly,
  list,
  trueOrAbsent,
  offset,
  optional,
  partition,
  producerId,
  records,
  shape,
  topicId,
  type Value,
  enumOf,
} from './shape.ts'

/** `committed` reads up to the last stable offset, and `uncommitted` up to the high watermark. */
export const isolation = enumOf(['committed', 'uncommitted'])
/**
 * Whether a consumer reads only committed transactional records.
 *
 * @useDeclaredType
 */
export type Isolation = Value<typeof isolation>

/** The fetch position in one partition. */
export const partitionFetch = shape({
  topicId,
  partition,
  fetchOffset: offset,
  /** The client's current leader epoch (KIP-320). If present, it must match the leader's. */
  leaderEpoch: optional(epoch),
  /** Size limit for this partition. The first batch is returned in full even if it is larger. */
  bytesMax: count,
  /** The records of the previous response failed their CRC check, so the leader must verify its data on disk. */
  isSuspect: optional(trueOrAbsent),
})
export type PartitionFetch = Value<typeof partitionFetch>

/** The records and watermarks of one partition. */
export const partitionFetched = shape({
  topicId,
  partition,
  error: optional(error),
  highWatermark: offset,
  lastStableOffset: offset,
  logStartOffset: offset,
  /** The aborted transactions among the records. Present only if the request sets `skipsAborted`. */
  aborted: kafkaOnly(list(shape({ producerId, first: offset }))),
  /**
   * Complete batches in offset order, as slices to be sent back to back. The first batch may start before the fetch
   * offset.
   */
  records,
})
export type PartitionFetched = Value<typeof partitionFetched>

export const fetch = {
  /** A long poll. The broker responds when `bytesMin` bytes are available, or after `waitMsMax`. */
  request: shape({
    waitMsMax: count,
    bytesMin: count,
    /** Size limit for the entire response. The first batch may exceed it. */
    bytesMax: count,
    isolation,
    /**
     * The consumer filters out aborted records itself, so it receives them together with `aborted`. Other consumers
     * receive empty batches in their place.
     */
    skipsAborted: kafkaOnly(trueOrAbsent),
    partitions: list(partitionFetch),
  }),
  /**
   * Only partitions that have something new. A partition has no records if the response had already reached its size
   * limit.
   */
  response: shape({ partitions: list(partitionFetched) }),
}
export type FetchRequest = Value<typeof fetch.request>
export type FetchResponse = Value<typeof fetch.response>
