/** ListOffsets: looks up offsets by position or timestamp. Requests go to the partition leaders. */
import { isolation } from './fetch.ts'
import {
  either,
  epoch,
  error,
  literal,
  kafkaOnly,
  list,
  trueOrAbsent,
  offset,
  optional,
  partition,
  shape,
  topicId,
  type Value,
  integer,
} from './shape.ts'
import { needsTopics, zeroOffset, zeroEpoch } from './guards.ts'
import { defineOperation, listedPartitions } from './operation.ts'

/**
 * Which offset to look up, like Kafka's `OffsetSpec`:
 * - `earliest`: the log start offset.
 * - `latest`: the end of the log as consumers see it.
 * - `max-timestamp`: the first record with the largest timestamp (KIP-734).
 * - `at-time`: the first record, in offset order, whose timestamp is at least `timestampMs`.
 */
export const offsetQuery = either(
  shape({ type: literal('earliest') }),
  shape({ type: literal('latest') }),
  shape({ type: literal('max-timestamp') }),
  shape({ type: literal('at-time'), timestampMs: integer }),
)
/**
 * Which offset of a partition to look up.
 *
 * @useDeclaredType
 */
export type OffsetSpec = Value<typeof offsetQuery>

/** The result for one partition. */
export const listedOffset = shape({
  topicId,
  partition,
  error: optional(error),
  /** Absent if no record is at or after the requested time, or no record has a timestamp. */
  offset: optional(offset),
  /** For a timestamp query: the timestamp of the record at that offset, in ms since the Unix epoch. */
  timestampMs: optional(integer),
  /**
   * A time by which the records below `datesBefore` were appended, in ms since the Unix epoch. Absent if it is
   * unknown.
   */
  appendedAtMs: optional(integer),
  /** The partition's current leader epoch. */
  leaderEpoch: epoch,
  /** The leader epoch of the record at `offset`, or the current one for the latest offset (KIP-320). */
  offsetEpoch: kafkaOnly(epoch),
  highWatermark: offset,
})
export type ListedOffset = Value<typeof listedOffset>

export const listOffsets = defineOperation({
  service: 'Log',
  handledBy: 'partition-leader',
  isRead: true,
  /** One query per partition. */
  request: shape({
    /** With `committed`, `latest` is the last stable offset. By default it is the high watermark. */
    isolation: optional(isolation),
    /** One query per partition. */
    partitions: list(
      shape({
        topicId,
        partition,
        question: offsetQuery,
        /** `earliest` means the local log start offset, excluding tiered storage (KIP-405). */
        isLocal: kafkaOnly(trueOrAbsent),
        /** A lookup by time finds the first record that retention keeps if it deletes those from before that time. */
        isByAge: optional(trueOrAbsent),
        /** Requests `appendedAtMs` for the records below this offset. */
        datesBefore: optional(offset),
        /** The client's current leader epoch (KIP-320). If present, it must match the leader's. */
        leaderEpoch: optional(epoch),
      }),
    ),
  }),
  /** One result per query, in request order. */
  response: shape({ partitions: list(listedOffset) }),
  permission: needsTopics<ListedOffset>('describe', (topicPartition, error) => ({
    ...topicPartition,
    error,
    leaderEpoch: zeroEpoch,
    highWatermark: zeroOffset,
  })),
  addresses: listedPartitions,
})
export type ListOffsetsRequest = Value<typeof listOffsets.request>
export type ListOffsetsResponse = Value<typeof listOffsets.response>
