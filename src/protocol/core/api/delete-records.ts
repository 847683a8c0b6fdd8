/** DeleteRecords (KIP-107): deletes records from the start of partitions. Requests go to the partition leaders. */
import {
  count,
  either,
  error,
  literal,
  list,
  offset,
  optional,
  partition,
  shape,
  topicId,
  trueOrAbsent,
  type Value,
} from './shape.ts'
import { needsTopics, zeroOffset } from './guards.ts'
import { onTopic, succeeded } from './audited-change.ts'
import { defineOperation, listedPartitions } from './operation.ts'

/** Deletes either all records below an offset, or all committed records (Kafka's offset -1). */
export const deletionBound = either(offset, literal('high-watermark'))
export type DeletionBound = Value<typeof deletionBound>

/** The result for one partition. */
export const deletedRecords = shape({
  topicId,
  partition,
  /**
   * REQUEST_TIMED_OUT means that the leader has deleted the records, but a replica that is eligible to lead has not yet
   * done so.
   */
  error: optional(error),
  /** No replica that is eligible to lead has records below this offset. */
  lowWatermark: offset,
})
export type DeletedRecords = Value<typeof deletedRecords>

export const deleteRecords = defineOperation({
  service: 'Log',
  handledBy: 'partition-leader',
  request: shape({
    /** How much to delete, by partition. */
    partitions: list(
      shape({
        topicId,
        partition,
        before: deletionBound,
        /**
         * Deletes only the corrupt ranges of a compacted log that no replica can supply. The offset to delete before
         * must be 0, so that a broker of 0.5.0 deletes nothing.
         */
        onlyLost: optional(trueOrAbsent),
      }),
    ),
    /** Maximum time to wait for the replicas that are eligible to lead, in ms. */
    waitMsMax: count,
  }),
  /** One result per partition, in request order. */
  response: shape({ partitions: list(deletedRecords) }),
  permission: needsTopics<DeletedRecords>('delete', (topicPartition, error) => ({
    ...topicPartition,
    error,
    lowWatermark: zeroOffset,
  })),
  addresses: listedPartitions,
  audit: ({ request, response, nameOf }) =>
    succeeded(request.partitions, response.partitions).map(({ topicId, partition, before }) =>
      onTopic('delete', nameOf(topicId) ?? topicId, `partition ${partition} before ${before}`),
    ),
})
export type DeleteRecordsRequest = Value<typeof deleteRecords.request>
export type DeleteRecordsResponse = Value<typeof deleteRecords.response>
