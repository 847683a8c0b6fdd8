/**
 * Share groups (KIP-932): any number of members read a partition, and its leader hands each record to one of them at a
 * time. The group's coordinator knows the members; what was handed out and what is done is kept in `__share_group_state`.
 */
import { topicPartitionList } from './consumer-groups.ts'
import { isolation } from './fetch.ts'
import {
  count,
  epoch,
  error,
  list,
  mark,
  offset,
  optional,
  ownBytes,
  partition,
  records,
  shape,
  text,
  topicId,
  type Value,
  whole,
  word,
} from './shape.ts'

export const shareGroupHeartbeat = {
  /** A member joins, reports or leaves. Absent fields have not changed. */
  request: shape({
    groupId: text,
    memberId: text,
    /** The epoch that the member was told last, or `joiningEpoch` or `leavingEpoch`. */
    memberEpoch: whole,
    rackId: optional(text),
    topicNames: optional(list(text)),
    /** The answer may wait so long. Meanwhile the connection is the member's sign of life. */
    waitMsMax: optional(count),
  }),
  response: shape({
    memberId: text,
    memberEpoch: whole,
    heartbeatIntervalMs: count,
    /** All partitions of the member's topics; absent when the group has not changed. */
    assignment: optional(list(topicPartitionList)),
  }),
}
export type ShareGroupHeartbeatRequest = Value<typeof shareGroupHeartbeat.request>
export type ShareGroupHeartbeatResponse = Value<typeof shareGroupHeartbeat.response>

/** The offsets from `first` to `last`, both included. */
const offsetRange = shape({ first: offset, last: offset })
export type OffsetRange = Value<typeof offsetRange>

/** A member's word about records that it was given. */
const acknowledgement = shape({
  ...offsetRange.fields,
  /**
   * `accept`: done. `release`: to be delivered again. `reject`: never to be delivered again. `renew`: the lock begins
   * anew. `return`: not begun, so this delivery does not count.
   */
  type: word(['accept', 'release', 'reject', 'renew', 'return']),
  /** The delivery that is meant. With it, a request that is sent twice leaves the next delivery alone. */
  deliveryCount: optional(count),
  /** After a release, nobody gets the records for so long; `releaseWaitMsMax` at most. */
  waitMs: optional(count),
})
export type Acknowledgement = Value<typeof acknowledgement>

/** The longest wait of a released record. It keeps one of the partition's places for open records meanwhile. */
export const releaseWaitMsMax = 60_000

const acquiredRange = shape({ ...offsetRange.fields, deliveryCount: count })
export type AcquiredRange = Value<typeof acquiredRange>

const partitionShare = shape({
  topicId,
  partition,
  acknowledgements: list(acknowledgement),
  /** The partition is named for its acknowledgements alone. */
  wantsNothing: optional(mark),
  /** Where the group begins if it never read the partition. Absent: by `share.auto.offset.reset`. */
  from: optional(word(['earliest', 'latest'])),
})
export type PartitionShare = Value<typeof partitionShare>

const partitionShared = shape({
  topicId,
  partition,
  /** Why no records can be had. */
  error: optional(error),
  /** Why the acknowledgements are not safe. They may have been taken. */
  acknowledgeError: optional(error),
  /** Offsets whose acknowledgements came too late: the member does not hold them. All others count. */
  lost: list(offsetRange),
  /** The offsets that the member holds from now on, ascending. Compaction may have removed some of their records. */
  acquired: list(acquiredRange),
  /** Batches with those records. They may have others, too, which the member passes over. */
  records,
})
export type PartitionShared = Value<typeof partitionShared>

export const shareFetch = {
  /** Takes the acknowledgements, then waits for records. Answered when both are safe in `__share_group_state`. */
  request: shape({
    groupId: text,
    memberId: text,
    waitMsMax: count,
    bytesMax: count,
    /** 0: the request only acknowledges. */
    recordCountMax: count,
    /** The last batch is handed out whole, also beyond `recordCountMax`. */
    takesWholeBatches: optional(mark),
    /**
     * Present for a worker of the SDK, which counts tries by itself: the broker sets none of its records aside, its
     * locks outlast a change of the leader, and its `accept` or `reject` counts even after its lock has ended.
     */
    worker: optional(shape({ lockMs: count, isolation })),
    /** The member lets go of all that it still holds at this broker. */
    isLeaving: optional(mark),
    partitions: list(partitionShare),
  }),
  /** Partitions with acknowledgements, records or an error. */
  response: shape({ lockMs: count, partitions: list(partitionShared) }),
}
export type ShareFetchRequest = Value<typeof shareFetch.request>
export type ShareFetchResponse = Value<typeof shareFetch.response>

/** How far a share group is in one partition. */
const shareProgress = shape({
  topicId,
  partition,
  /** All records before it are done. */
  startOffset: offset,
  leaderEpoch: epoch,
  /** The end of the partition. Absent, as `lag` is, when its leader did not say. */
  endOffset: optional(offset),
  /** Records that are not done, those in flight included. */
  lag: optional(count),
  /** Records that members hold. */
  inFlightCount: count,
  /** Records that were delivered and will be again. */
  retryCount: count,
  /** Records that were rejected or ran out of deliveries, since the group began or was reset. */
  deadCount: count,
})
export type ShareProgress = Value<typeof shareProgress>

export const describeShareOffsets = {
  /** With `isTokenOnly` the response has a token for `alter-share-offsets`, and no partitions. */
  request: shape({ groupId: text, isTokenOnly: optional(mark) }),
  /** Every partition that the group has read. */
  response: shape({ partitions: list(shareProgress), token: optional(text) }),
}
export type DescribeShareOffsetsRequest = Value<typeof describeShareOffsets.request>
export type DescribeShareOffsetsResponse = Value<typeof describeShareOffsets.response>

/** Without `startOffset` the group forgets the partition. */
const shareStart = shape({ topicId, partition, startOffset: optional(offset) })
export type ShareStart = Value<typeof shareStart>

const partitionOutcome = shape({ topicId, partition, error: optional(error) })

export const alterShareOffsets = {
  /** Sets where a group without members goes on, and forgets what it has delivered there. */
  request: shape({
    groupId: text,
    partitions: list(shareStart),
    /** From `describe-share-offsets`. STALE_MEMBER_EPOCH if the group's state was written since, or the token has expired. */
    token: optional(text),
  }),
  /** In the request's order. */
  response: shape({ partitions: list(partitionOutcome) }),
}
export type AlterShareOffsetsRequest = Value<typeof alterShareOffsets.request>
export type AlterShareOffsetsResponse = Value<typeof alterShareOffsets.response>

/** The state of a group in a partition, as `core/replica/share/saved-share.ts` encodes it. */
const shareState = shape({ topicId, partition, leaderEpoch: epoch, state: ownBytes })
export type ShareState = Value<typeof shareState>

export const claimShareState = {
  /** The leader of partitions reads a group's state in them. From then on only writes with this `claimId` are taken. */
  request: shape({
    groupId: text,
    claimId: text,
    partitions: list(
      shape({
        topicId,
        partition,
        leaderEpoch: epoch,
        /** Where a group begins that has no state here. */
        startOffset: offset,
        /** Where it begins instead if the partition was added while the group read the topic. */
        logStartOffset: offset,
        /** How many partitions the topic has. */
        partitionCount: count,
      }),
    ),
  }),
  /** In the request's order. FENCED_LEADER_EPOCH when a later leader has claimed the partition. */
  response: shape({ partitions: list(shape({ ...partitionOutcome.fields, state: ownBytes })) }),
}
export type ClaimShareStateRequest = Value<typeof claimShareState.request>
export type ClaimShareStateResponse = Value<typeof claimShareState.response>

export const saveShareState = {
  /** Stores whole states. One whose `sequence` is not above the stored one only confirms the claim. */
  request: shape({
    groupId: text,
    partitions: list(
      shape({ topicId, partition, claimId: text, sequence: count, state: ownBytes }),
    ),
  }),
  /** In the request's order. FENCED_LEADER_EPOCH when the claim has ended. */
  response: shape({ partitions: list(partitionOutcome) }),
}
export type SaveShareStateRequest = Value<typeof saveShareState.request>
export type SaveShareStateResponse = Value<typeof saveShareState.response>

export const resetShareState = {
  /** The group's coordinator sets or forgets states, which ends their claims. Without changes it only reads. */
  request: shape({
    groupId: text,
    partitions: list(shareStart),
    forgetsAll: optional(mark),
    /** The same in each try of one change. A try that arrives after another was committed only reads. */
    changeId: optional(text),
    /** From an earlier read. The change applies only if no state of the group was written since, and the token has not expired. */
    token: optional(text),
  }),
  /** All states that the group had before. */
  response: shape({ partitions: list(shareState), token: optional(text), isStale: optional(mark) }),
}
export type ResetShareStateRequest = Value<typeof resetShareState.request>
export type ResetShareStateResponse = Value<typeof resetShareState.response>
