/**
 * Fetch: a consumer reads committed batches from partition leaders, or from followers in its rack (KIP-392). Modeled on
 * Kafka's Fetch v13 and later, with topic IDs and leader epoch fencing (KIP-320).
 */
import {
  count,
  epoch,
  error,
  integer,
  kafkaOnly,
  list,
  nodeId,
  trueOrAbsent,
  offset,
  optional,
  partition,
  producerId,
  records,
  shape,
  text,
  topicId,
  type Value,
  enumOf,
} from './shape.ts'
import { needsTopics, zeroOffset } from './guards.ts'
import { defineOperation, listedPartitions } from './operation.ts'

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
  /** The leader must serve this partition itself, because the consumer has just failed to read from a follower. */
  isLeaderOnly: optional(trueOrAbsent),
  /**
   * Also with uncommitted isolation, return empty batches for the transactions that have been aborted so far.
   */
  hidesAborted: optional(trueOrAbsent),
  /** The log start offset that the consumer knows, or -1. If it is outdated, the partition is reported without records. */
  knownStartOffset: kafkaOnly(integer),
})
export type PartitionFetch = Value<typeof partitionFetch>

/** The records and watermarks of one partition. */
export const partitionFetched = shape({
  topicId,
  partition,
  error: optional(error),
  highWatermark: offset,
  /** The last stable offset: the limit for consumers of committed records. */
  lastStableOffset: offset,
  logStartOffset: offset,
  /**
   * The broker to fetch this partition from instead: a follower in the consumer's rack, or the leader again. If
   * present, there are no records.
   */
  preferredReadReplica: optional(nodeId),
  /** The aborted transactions among the records. Present only if the request sets `skipsAborted`. */
  aborted: kafkaOnly(list(shape({ producerId, first: offset }))),
  /** Complete batches in offset order. The first may start before the fetch offset. */
  records,
})
export type PartitionFetched = Value<typeof partitionFetched>

export const fetch = defineOperation({
  service: 'Log',
  handledBy: 'partition-leader',
  isRead: true,
  stream: 'only',
  carriesRecords: true,
  /** A long poll. The broker responds when `bytesMin` bytes are available, or after `waitMsMax`. */
  request: shape({
    /** Maximum wait time, in ms. */
    waitMsMax: count,
    /** Respond as soon as this many bytes are available. */
    bytesMin: count,
    /** Size limit for the entire response. The first batch may exceed it. */
    bytesMax: count,
    isolation,
    /**
     * The consumer filters out aborted records itself, so it receives them together with `aborted`. Other consumers
     * receive empty batches in their place.
     */
    skipsAborted: kafkaOnly(trueOrAbsent),
    /** A follower also reports partitions that have nothing new, because only a leader serves ListOffsets. */
    needsAllOffsets: kafkaOnly(trueOrAbsent),
    /** The fetch position in each partition. */
    partitions: list(partitionFetch),
    /**
     * The consumer's rack. The caller must then follow `preferredReadReplica`. Absent: only leaders serve the
     * fetch.
     */
    rack: optional(text),
  }),
  /**
   * Only partitions that have something new. A partition has no records if the response had already reached its size
   * limit.
   */
  response: shape({
    /** The partitions with changes. */
    partitions: list(partitionFetched),
  }),
  permission: needsTopics<PartitionFetched>('read', (topicPartition, error) => ({
    ...topicPartition,
    error,
    highWatermark: zeroOffset,
    lastStableOffset: zeroOffset,
    logStartOffset: zeroOffset,
    records: [],
  })),
  addresses: listedPartitions,
  readBytes: fetchedBytes,
})
export type FetchRequest = Value<typeof fetch.request>
export type FetchResponse = Value<typeof fetch.response>

/** The size of the records in a response. */
export function fetchedBytes(response: {
  readonly partitions: readonly Pick<PartitionFetched, 'records'>[]
}): number {
  let bytes = 0
  for (const { records } of response.partitions) for (const slice of records) bytes += slice.length
  return bytes
}
