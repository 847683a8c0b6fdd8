/**
 * Committed offsets of groups: Kafka's OffsetCommit, OffsetFetch and OffsetDelete. A committed offset is the next
 * offset to read. Offsets are stored by topic ID, so a recreated topic has none.
 */
import {
  count,
  either,
  epoch,
  error,
  literal,
  flag,
  kafkaOnly,
  list,
  trueOrAbsent,
  offset,
  optional,
  partition,
  shape,
  text,
  topicId,
  type Value,
  integer,
} from './shape.ts'
import { followsCoordinator, transactionIdentity } from './transactions.ts'
import {
  readGroup,
  describeGroup,
  deleteGroup,
  needsTransaction,
  needsTopics,
  readTopics,
  mayDescribeTopicId,
} from './guards.ts'
import { succeeded, onOffsets } from './audited-change.ts'
import { defineOperation } from './operation.ts'
import { rejectRepeats, partitionKeyOf } from './entry-limits.ts'

/**
 * Identifies the member that commits or fetches offsets. A non-member omits it, and may commit only while the group is
 * empty.
 */
export const groupMemberIdentity = shape({
  memberId: text,
  /** The member epoch, or the generation in a classic group. */
  memberEpoch: integer,
  /** Set for a static member. */
  instanceId: optional(text),
})
export type GroupMemberIdentity = Value<typeof groupMemberIdentity>

/** A group's committed offset for one partition. */
export const committedOffset = shape({
  offset,
  /** Leader epoch of the last consumed record, which lets a consumer detect log truncation (KIP-320). */
  leaderEpoch: optional(epoch),
  /** An arbitrary string from the client. */
  metadata: text,
  /** The group starts at the log start offset, whatever that is by then, and `offset` is 0. Only for Kafka clients. */
  isFromStart: kafkaOnly(trueOrAbsent),
})
export type CommittedOffset = Value<typeof committedOffset>

export const commitOffsets = defineOperation({
  service: 'Groups',
  handledBy: 'group-coordinator',
  /** The coordinator responds once the offsets are durable. */
  request: shape({
    groupId: text,
    /** Absent: allowed only while the group has no members. */
    member: optional(groupMemberIdentity),
    /** The offsets take effect when this transaction commits, and are discarded if it aborts. */
    transaction: optional(
      shape({
        ...transactionIdentity.fields,
        /** The producer has already added the group to its transaction explicitly. */
        addsGroup: optional(trueOrAbsent),
      }),
    ),
    followsCoordinator,
    /** Never moves a committed offset backwards, so that a delayed request cannot rewind the group. */
    onlyForward: optional(trueOrAbsent),
    /** Set by a mirror. The commit is rejected unless `fence` is the last one that the coordinator issued for this source. */
    mirror: optional(
      shape({
        /** Cluster ID of the source. */
        sourceId: text,
        /** The token from the coordinator's last ReportMirror response. A commit with an older token is rejected. */
        fence: text,
      }),
    ),
    /**
     * Sequence number of the member's commit. A non-transactional commit that arrives after a newer one is rejected,
     * because it would undo a seek or later progress.
     */
    commitNumber: optional(count),
    /** Retention of these offsets, which only old Kafka clients send. If absent, the coordinator's settings apply. */
    retentionMs: kafkaOnly(count),
    /** The request's version predates member epochs (KIP-848), so its client expects the errors of classic groups. */
    predatesMemberEpochs: kafkaOnly(trueOrAbsent),
    partitions: list(
      shape({
        topicId,
        partition,
        /** If absent, the committed offset is deleted, and the group starts in this partition as a new group would. */
        offset: optional(offset),
        /** What a Kafka client committed in place of an offset. It reads the value back. */
        negativeOffset: kafkaOnly(integer),
        /** Leader epoch of the last record read. */
        leaderEpoch: optional(epoch),
        isFromStart: kafkaOnly(trueOrAbsent),
        /** Arbitrary client metadata. */
        metadata: text,
      }),
    ),
  }),
  /** In request order. */
  response: shape({ partitions: list(shape({ topicId, partition, error: optional(error) })) }),
  permission: (access, request) => {
    const { transaction } = request
    const denial =
      readGroup(access, request) ?? (transaction && needsTransaction(access, transaction))
    return denial ?? readTopics(access, request)
  },
  // An offset reset is a commit by a non-member. Kafka consumers with manually assigned partitions send the same
  // request.
  audit: (completed) => {
    const { member, transaction, partitions } = completed.request
    if (member !== undefined || transaction !== undefined) return []
    return onOffsets('read', succeeded(partitions, completed.response.partitions), completed)
  },
  stringCheckedByHandler: 'metadata',
  requestQuota: 'offset_commits_rate',
})
export type CommitOffsetsRequest = Value<typeof commitOffsets.request>
export type CommitOffsetsResponse = Value<typeof commitOffsets.response>

/** The result for one partition. */
export const fetchedOffset = shape({
  topicId,
  partition,
  error: optional(error),
  /** Absent if the group has no committed offset. */
  committed: optional(committedOffset),
  /** A Kafka client's commit of a negative offset, if the group has no committed offset. */
  negative: kafkaOnly(shape({ offset: integer, leaderEpoch: optional(epoch), metadata: text })),
})
export type FetchedOffset = Value<typeof fetchedOffset>

const describeTopics = needsTopics<FetchedOffset>('describe', (topicPartition, error) => ({
  ...topicPartition,
  error,
}))

export const fetchOffsets = defineOperation({
  service: 'Groups',
  handledBy: 'group-coordinator',
  isRead: true,
  /** Fetches the offsets of the given partitions, or all committed offsets of the group. */
  request: shape({
    groupId: text,
    /** Validated against the group if present. */
    member: optional(groupMemberIdentity),
    partitions: either(literal('all'), list(shape({ topicId, partition }))),
    /** Returns UNSTABLE_OFFSET_COMMIT for offsets with a pending transactional commit (KIP-447). */
    isStableRequired: flag,
    /** `all` includes the partitions that have only a negative offset. */
    listsNegative: kafkaOnly(trueOrAbsent),
    /** The client may not retry coordinator errors, so a broker that is about to coordinate the group holds the request. */
    awaitsCoordinator: kafkaOnly(trueOrAbsent),
  }),
  /** In request order, or sorted by topic and partition for `all`. */
  response: shape({ partitions: list(fetchedOffset) }),
  permission: (access, request) => {
    const denial = describeGroup(access, request)
    if (denial !== undefined) return denial
    const { partitions } = request
    if (partitions !== 'all') return describeTopics(access, { ...request, partitions })
    return {
      request,
      complete: (response) => ({
        partitions: (response?.partitions ?? []).filter(({ topicId }) =>
          mayDescribeTopicId(access, topicId),
        ),
      }),
    }
  },
  limit: ({ partitions }) =>
    partitions === 'all' ? undefined : rejectRepeats(partitions, partitionKeyOf),
})
export type FetchOffsetsRequest = Value<typeof fetchOffsets.request>
export type FetchOffsetsResponse = Value<typeof fetchOffsets.response>

export const deleteOffsets = defineOperation({
  service: 'Groups',
  handledBy: 'group-coordinator',
  /** Deletes the offsets of topics that no member subscribes to. */
  request: shape({
    groupId: text,
    partitions: list(shape({ topicId, partition })),
    /** A group that had only these offsets stays listed until the next check for expired offsets, as in Kafka. */
    keepsGroup: kafkaOnly(trueOrAbsent),
  }),
  /** In request order. A topic that a member subscribes to fails with GROUP_SUBSCRIBED_TO_TOPIC. */
  response: shape({ partitions: list(shape({ topicId, partition, error: optional(error) })) }),
  permission: (access, request) => {
    const denial = deleteGroup(access, request)
    if (denial !== undefined) return denial
    const part = readTopics(access, request)
    // An error of the group takes precedence, so the request is handled even if no partition is left.
    return part && { request: { ...request, partitions: [] }, ...part }
  },
  audit: (completed) =>
    onOffsets(
      'delete',
      succeeded(completed.request.partitions, completed.response.partitions),
      completed,
    ),
  acceptsAnyString: true,
})
export type DeleteOffsetsRequest = Value<typeof deleteOffsets.request>
export type DeleteOffsetsResponse = Value<typeof deleteOffsets.response>
