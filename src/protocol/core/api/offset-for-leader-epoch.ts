/**
 * OffsetForLeaderEpoch (KIP-320): returns the end offset of a leader epoch. A consumer that knows the epoch of its last
 * record uses it to detect that the log was truncated below its position. Requests go to the partition leaders.
 */
import {
  epoch,
  error,
  list,
  offset,
  optional,
  partition,
  shape,
  topicId,
  type Value,
} from './shape.ts'
import { needsTopics } from './guards.ts'
import { defineOperation, listedPartitions } from './operation.ts'

/** The result for one partition. */
export const leaderEpochEnd = shape({
  topicId,
  partition,
  error: optional(error),
  /**
   * The largest epoch with records that is at most the requested epoch, and its end offset. Absent for a future epoch.
   */
  end: optional(
    shape({
      /** The highest epoch with records that does not exceed the requested epoch. */
      epoch,
      /** The offset after its last record. */
      endOffset: offset,
    }),
  ),
})
export type LeaderEpochEnd = Value<typeof leaderEpochEnd>

export const offsetForLeaderEpoch = defineOperation({
  service: 'Log',
  handledBy: 'partition-leader',
  isRead: true,
  /** One epoch per partition. */
  request: shape({
    /** One query per partition. */
    partitions: list(
      shape({
        topicId,
        partition,
        /** The epoch, as record batches carry it. */
        epoch,
        /** The client's current leader epoch. If present, it must match the leader's. */
        leaderEpoch: optional(epoch),
      }),
    ),
  }),
  /** One result per partition, in request order. */
  response: shape({ partitions: list(leaderEpochEnd) }),
  permission: needsTopics<LeaderEpochEnd>('describe', (topicPartition, error) => ({
    ...topicPartition,
    error,
  })),
  addresses: listedPartitions,
})
export type OffsetForLeaderEpochRequest = Value<typeof offsetForLeaderEpoch.request>
export type OffsetForLeaderEpochResponse = Value<typeof offsetForLeaderEpoch.response>
