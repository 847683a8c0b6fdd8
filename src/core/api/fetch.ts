/** Read committed batches from partition leaders. Source: Kafka Fetch v13 and later (topic ids, KIP-320 fencing). */
import {
  count,
  epoch,
  error,
  kafkaOnly,
  list,
  mark,
  offset,
  optional,
  partition,
  producerId,
  records,
  shape,
  topicId,
  type Value,
  word,
} from './shape.ts'

/** `committed`: only below the last stable offset; `uncommitted`: below the high watermark. */
export const isolation = word(['committed', 'uncommitted'])
/**
 * Whether a consumer reads only committed transactional records.
 *
 * @useDeclaredType
 */
export type Isolation = Value<typeof isolation>

/** Where one partition is to be read. */
export const partitionFetch = shape({
  topicId,
  partition,
  fetchOffset: offset,
  /** The leader epoch the client knows (KIP-320): another one is refused. Absent: not checked. */
  leaderEpoch: optional(epoch),
  /** Most bytes for this partition; the first batch comes whole whatever its size. */
  bytesMax: count,
  /** The records that were sent before had a wrong CRC: the leader has to check what its disk has. */
  isSuspect: optional(mark),
})
export type PartitionFetch = Value<typeof partitionFetch>

/** The records and bounds of one partition. */
export const partitionFetched = shape({
  topicId,
  partition,
  error: optional(error),
  highWatermark: offset,
  lastStableOffset: offset,
  logStartOffset: offset,
  /** Aborted transactions among the records, when the request says `skipsAborted`. */
  aborted: kafkaOnly(list(shape({ producerId, first: offset }))),
  /**
   * Whole batches in offset order, as slices to be sent one after the other; the first may start before the
   * fetch offset.
   */
  records,
})
export type PartitionFetched = Value<typeof partitionFetched>

export const fetch = {
  /** A long poll: answered when `bytesMin` bytes are there or after `waitMsMax`. */
  request: shape({
    waitMsMax: count,
    bytesMin: count,
    /** Most bytes in the whole answer, the first batch excepted. */
    bytesMax: count,
    isolation,
    /**
     * The reader leaves out aborted records by itself: it gets them, with the ranges. Others get empty batches
     * in their place.
     */
    skipsAborted: kafkaOnly(mark),
    partitions: list(partitionFetch),
  }),
  /** Partitions with news, without records where the answer had no room for them; the others are left out. */
  response: shape({ partitions: list(partitionFetched) }),
}
export type FetchRequest = Value<typeof fetch.request>
export type FetchResponse = Value<typeof fetch.response>
