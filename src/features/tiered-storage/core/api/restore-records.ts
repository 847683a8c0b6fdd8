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

export const restoreRecords = {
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
  response: shape({ endOffset: offset }),
}
export type RestoreRecordsRequest = Value<typeof restoreRecords.request>
export type RestoreRecordsResponse = Value<typeof restoreRecords.response>
