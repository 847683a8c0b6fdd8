/**
 * Reads a range of another replica's log, whatever its role, to repair a corrupt range (`log/repair`). The
 * response describes the offsets from the requested one up to `nextOffset`.
 */
import {
  enumOf,
  epoch,
  flag,
  offset,
  optional,
  partition,
  records,
  shape,
  topicId,
  type Value,
} from './shape.ts'
import { isNode } from './guards.ts'
import { defineOperation } from './operation.ts'

export const readRange = defineOperation({
  service: 'Replication',
  handledBy: 'any-broker',
  isRead: true,
  request: shape({
    topicId,
    partition,
    offset,
    /** The leader epoch of that offset in the caller's log. */
    epoch,
    /** Below this offset, the batches of aborted transactions are emptied, and those of undecided ones are withheld. */
    decidedBelow: offset,
    /** The replica only verifies its data on disk, and sends no records. */
    omitsRecords: flag,
  }),
  response: shape({
    /** `absent`: the log does not have those offsets in that epoch. */
    state: enumOf(['intact', 'corrupt', 'absent', 'undecided']),
    /** The offset after the range. */
    nextOffset: offset,
    /** Verified batches of that epoch. The first may start before the requested offset. Those of a `corrupt` range may belong to another log. */
    records,
    /** Compaction may have removed records from the range. */
    isCompacted: flag,
    /** Those records were removed in favor of newer ones below this offset. */
    supersededBy: offset,
    /** The epoch of the offset before `supersededBy`. Absent if the log has yet to reach it. */
    supersededEpoch: optional(epoch),
  }),
  permission: isNode,
})
export type ReadRangeRequest = Value<typeof readRange.request>
export type ReadRangeResponse = Value<typeof readRange.response>
