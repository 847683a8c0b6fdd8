/**
 * Restores records from a backup into a partition at their original offsets. Requests go to the partition leader, and
 * are accepted only while the topic has `remote.restore.from` set.
 */
import {
  offset,
  optional,
  partition,
  records,
  shape,
  topicId,
  type Value,
} from '../../../../protocol/core/api/shape.ts'
import { needsCluster } from '../../../../protocol/core/api/guards.ts'
import { onTopic } from '../../../../protocol/core/api/audited-change.ts'
import { defineOperation } from '../../../../protocol/core/api/operation.ts'

export const restoreRecords = defineOperation({
  service: 'Log',
  handledBy: 'partition-leader',
  request: shape({
    topicId,
    partition,
    /**
     * The log must already have reached this offset. Batches may have offset gaps, so lost records would otherwise go
     * unnoticed.
     */
    reached: offset,
    /** Batches below the log end offset are skipped, so retries are safe. An empty list only queries the end offset. */
    records,
    /**
     * Completes the partition's restore with this log start offset. Open transactions are aborted and producer state is
     * cleared.
     */
    finalStart: optional(offset),
  }),
  /** The leader responds once all records below `endOffset` are committed. */
  response: shape({
    /** Offset after the last record of the partition. */
    endOffset: offset,
  }),
  // Only a topic that was created for a restore accepts these records, and its producer state is discarded when the
  // restore ends. Entries of `__scheduled` are delivered with the permissions of the sender that they name, so writing
  // them requires Alter on the cluster.
  permission: (access, { topicId }) =>
    access.denialByTopicId('write', topicId) ??
    access.denialByTopicId('alter-configs', topicId) ??
    (access.isScheduledTopic(topicId) ? needsCluster('alter')(access) : undefined),
  addresses: (request) => [request],
  // Only the last request for each partition is audited. The earlier ones are as frequent as produce requests.
  audit: ({ request: { topicId, partition, finalStart }, nameOf }) =>
    finalStart === undefined
      ? []
      : [onTopic('write', nameOf(topicId) ?? topicId, `partition ${partition} restored`)],
  writtenBytes: ({ records }) => records.reduce((sum, slice) => sum + slice.length, 0),
})
export type RestoreRecordsRequest = Value<typeof restoreRecords.request>
export type RestoreRecordsResponse = Value<typeof restoreRecords.response>
