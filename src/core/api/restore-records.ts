/** Brings the records of a backup into a partition, at the offsets that they had. Asked of its leader, while the topic has `remote.restore.from`. */
import { offset, optional, partition, records, shape, topicId, type Value } from './shape.ts'

export const restoreRecords = {
  request: shape({
    topicId,
    partition,
    /** The log must have come so far: offsets may be missing between batches, so a loss would not show otherwise. */
    reached: offset,
    /** Those below the log's end are left out, so a request may be repeated. None: only the end is asked for. */
    records,
    /** Ends the restore in this partition, which then begins here: open transactions are aborted, and producers forgotten. */
    finalStart: optional(offset),
  }),
  /** Given when everything below the end is committed. */
  response: shape({ endOffset: offset }),
}
export type RestoreRecordsRequest = Value<typeof restoreRecords.request>
export type RestoreRecordsResponse = Value<typeof restoreRecords.response>
