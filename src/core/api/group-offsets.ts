/**
 * The offsets from which groups go on reading: the one committed is the next to read. It belongs to a topic
 * id, so a topic that was deleted and made again has none. Source: Kafka OffsetCommit, OffsetFetch,
 * OffsetDelete.
 */
import {
  count,
  either,
  epoch,
  error,
  exactly,
  flag,
  kafkaOnly,
  list,
  mark,
  offset,
  optional,
  partition,
  shape,
  text,
  topicId,
  type Value,
  whole,
} from './shape.ts'
import { transactionOf } from './transactions.ts'

/** The member that commits or asks. A caller without it is no member, which is allowed while the group has none. */
export const groupMemberClaim = shape({
  memberId: text,
  /** Member epoch, or generation of a classic group. */
  memberEpoch: whole,
  instanceId: optional(text),
})
export type GroupMemberClaim = Value<typeof groupMemberClaim>

/** The position that a group has committed for a partition. */
export const committedOffset = shape({
  offset,
  /** Leader epoch of the last record read: lets a reader notice a log that was cut (KIP-320). */
  leaderEpoch: optional(epoch),
  /** Any text of the client's. */
  metadata: text,
  /** The group begins at the start of the log, wherever that is then; `offset` is 0. For Kafka's clients alone. */
  isFromStart: kafkaOnly(mark),
})
export type CommittedOffset = Value<typeof committedOffset>

export const commitOffsets = {
  /** Answered when the offsets are safe. */
  request: shape({
    groupId: text,
    member: optional(groupMemberClaim),
    /** The offsets count once this transaction commits, and not at all when it aborts. */
    transaction: optional(
      shape({
        ...transactionOf.fields,
        /** The producer has put the group into its transaction by itself. */
        addsGroup: optional(mark),
      }),
    ),
    /** Where the group is further already, nothing changes: a request that arrives late takes nobody back. */
    onlyForward: optional(mark),
    /** Set by a mirror. The commit is rejected unless `fence` is the last one that the coordinator issued for this source. */
    mirror: optional(shape({ sourceId: text, fence: text })),
    /** Counts the member's commits. One outside a transaction that arrives after a newer one is refused: it would undo a seek, or the work since. */
    commitNumber: optional(count),
    /** How long the offsets are kept; absent: by the settings of the coordinator. Old Kafka clients say so. */
    retentionMs: kafkaOnly(count),
    partitions: list(
      shape({
        topicId,
        partition,
        /** Absent: what was committed is forgotten, and the group begins there like a new one. */
        offset: optional(offset),
        leaderEpoch: optional(epoch),
        isFromStart: kafkaOnly(mark),
        metadata: text,
      }),
    ),
  }),
  /** In the request's order. */
  response: shape({ partitions: list(shape({ topicId, partition, error: optional(error) })) }),
}
export type CommitOffsetsRequest = Value<typeof commitOffsets.request>
export type CommitOffsetsResponse = Value<typeof commitOffsets.response>

/** One partition's answer. */
export const fetchedOffset = shape({
  topicId,
  partition,
  error: optional(error),
  /** Absent where the group has committed nothing. */
  committed: optional(committedOffset),
})
export type FetchedOffset = Value<typeof fetchedOffset>

export const fetchOffsets = {
  /** Offsets of some partitions, or of all that have one. */
  request: shape({
    groupId: text,
    /** Checked when present. */
    member: optional(groupMemberClaim),
    partitions: either(exactly('all'), list(shape({ topicId, partition }))),
    /** Refuses with UNSTABLE_OFFSET_COMMIT what an open transaction is about to change (KIP-447). */
    isStableRequired: flag,
  }),
  /** In the request's order, or by topic and partition. */
  response: shape({ partitions: list(fetchedOffset) }),
}
export type FetchOffsetsRequest = Value<typeof fetchOffsets.request>
export type FetchOffsetsResponse = Value<typeof fetchOffsets.response>

export const deleteOffsets = {
  /** Forgets offsets of topics that no member subscribes to. */
  request: shape({ groupId: text, partitions: list(shape({ topicId, partition })) }),
  /** In the request's order. GROUP_SUBSCRIBED_TO_TOPIC where a member reads. */
  response: shape({ partitions: list(shape({ topicId, partition, error: optional(error) })) }),
}
export type DeleteOffsetsRequest = Value<typeof deleteOffsets.request>
export type DeleteOffsetsResponse = Value<typeof deleteOffsets.response>
