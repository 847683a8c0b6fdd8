/**
 * Share groups (KIP-932): any number of members consume a partition, and its leader delivers each record to one member
 * at a time. The group coordinator tracks membership, and the delivery state is stored in `__share_group_state`.
 */
import { topicPartitionList } from '../../../../protocol/core/api/consumer-groups.ts'
import { isolation, fetchedBytes } from '../../../../protocol/core/api/fetch.ts'
import { jobChanges, jobReport } from './jobs.ts'
import {
  count,
  epoch,
  error,
  list,
  nodeId,
  nonEmptyList,
  trueOrAbsent,
  offset,
  optional,
  copiedBytes,
  partition,
  records,
  shape,
  text,
  topicId,
  type Value,
  integer,
  enumOf,
} from '../../../../protocol/core/api/shape.ts'
import {
  type Permissions,
  needsGroup,
  isNode,
  readGroup,
  splitPartitions,
  readTopics,
  subscribes,
} from '../../../../protocol/core/api/guards.ts'
import {
  onGroup,
  succeeded,
  onOffsets,
  notAudited,
} from '../../../../protocol/core/api/audited-change.ts'
import { defineOperation, listedPartitions } from '../../../../protocol/core/api/operation.ts'
import { rejectRepeats, partitionKeyOf } from '../../../../protocol/core/api/entry-limits.ts'

export const shareGroupHeartbeat = defineOperation({
  service: 'Queues',
  handledBy: 'group-coordinator',
  /** Joins the group, keeps the session alive or leaves. An absent field is unchanged. */
  request: shape({
    groupId: text,
    memberId: text,
    /** The last epoch received from the coordinator, or `joiningEpoch` or `leavingEpoch`. */
    memberEpoch: integer,
    rackId: optional(text),
    topicNames: optional(list(text)),
    /** Maximum time that the coordinator may delay the response. Meanwhile the connection proves liveness. */
    waitMsMax: optional(count),
  }),
  response: shape({
    memberId: text,
    memberEpoch: integer,
    heartbeatIntervalMs: count,
    /** All partitions of the member's topics. Absent if the group has not changed. */
    assignment: optional(list(topicPartitionList)),
  }),
  permission: subscribes,
  audit: notAudited,
})
export type ShareGroupHeartbeatRequest = Value<typeof shareGroupHeartbeat.request>
export type ShareGroupHeartbeatResponse = Value<typeof shareGroupHeartbeat.response>

/** The offsets from `first` to `last`, inclusive. */
const offsetRange = shape({ first: offset, last: offset })
export type OffsetRange = Value<typeof offsetRange>

/** Ascending offsets from `first` on. `lengths` counts those that are included, then those that are not, and so on. */
const offsetRuns = shape({ first: offset, lengths: list(count) })
export type OffsetRuns = Value<typeof offsetRuns>

/** A member's acknowledgement of a range of acquired records. */
const acknowledgement = shape({
  ...offsetRange.fields,
  /**
   * What to do with the records:
   * - `accept`: they were processed.
   * - `release`: deliver them again.
   * - `reject`: never deliver them again.
   * - `renew`: restart the acquisition lock.
   * - `return`: processing never started, so this delivery does not count.
   * - `start`: processing has started. A worker sends this only after a response with `reportsStarts`.
   * - `discard`: never deliver them. The caller need not hold them, or be a member. A record that a member holds is
   *   complete once its lock ends.
   * - `retry`: end their redelivery delay or, with a report that has a `successor`, link a dead job to its new record.
   *   The caller need not be a member.
   */
  type: enumOf(['accept', 'release', 'reject', 'renew', 'return', 'start', 'discard', 'retry']),
  /** The delivery being acknowledged, so that a duplicate request does not affect the next delivery. */
  deliveryCount: optional(count),
  /** Delay before released records are redelivered, at most `releaseWaitMsMax` or `orderedWaitMsMax`. A `return` may have one too. */
  waitMs: optional(count),
  /** Only for a single record. It has no effect if the acknowledgement comes too late. */
  report: optional(jobReport),
})
export type Acknowledgement = Value<typeof acknowledgement>

/**
 * Whether the job has failed and continues in the retry topic. Unlike an `accept` that completes a job, this is ignored
 * once the record was delivered again: a cancellation would otherwise overlook that delivery.
 */
export function isMove({ type, report }: Acknowledgement): boolean {
  return type === 'accept' && report?.delayMs !== undefined
}

/** Whether the sender need not hold the records. */
export function isAdministrative({ type }: Acknowledgement): boolean {
  return type === 'discard' || type === 'retry'
}

/**
 * Maximum redelivery delay of a released record. While it waits, the record counts toward the partition's in-flight
 * limit.
 */
export const releaseWaitMsMax = 60_000
/** The same in a group that is ordered by key, where a record must stay in its partition to keep its place: 30 days. */
export const orderedWaitMsMax = 2_592_000_000

const acquiredRange = shape({
  ...offsetRange.fields,
  deliveryCount: count,
  /** For a worker: the lock of the previous delivery expired, so its holder has reported nothing. */
  followsLostLock: optional(trueOrAbsent),
})
export type AcquiredRange = Value<typeof acquiredRange>

const sharePartitionFetch = shape({
  topicId,
  partition,
  acknowledgements: list(acknowledgement),
  /** First deliveries to accept, after `acknowledgements`. Only for a partition that has sent `isOrdered`. */
  accepted: optional(offsetRuns),
  /** Only acknowledges, and fetches no records from this partition. */
  wantsNothing: optional(trueOrAbsent),
  /** Where the group starts if it has never consumed the partition. Defaults to `share.auto.offset.reset`. */
  from: optional(enumOf(['earliest', 'latest'])),
  /** The group does not start on the partition if it has no state there. */
  needsState: optional(trueOrAbsent),
})
export type SharePartitionFetch = Value<typeof sharePartitionFetch>

const sharePartitionFetched = shape({
  topicId,
  partition,
  /** Why no records could be acquired. */
  error: optional(error),
  /** Why the acknowledgements are not known to be durable. They may still have been applied. */
  acknowledgeError: optional(error),
  /**
   * Offsets that were acknowledged too late, when the member no longer held them. All other acknowledgements were
   * applied.
   */
  lost: list(offsetRange),
  /** The newly acquired offsets, in ascending order. Compaction may have removed some of their records. */
  acquired: list(acquiredRange),
  /** For a worker with `unpacks`: acquired offsets with a delivery count of 1 that `acquired` omits. */
  firstDeliveries: optional(offsetRuns),
  /** The batches that contain the acquired records. The member must skip any other records in them. */
  records,
  /**
   * For a worker that reads a restored or mirrored topic: the topics in which its records were first written, oldest
   * first (`config/record-origins.ts`).
   */
  origins: nonEmptyList(shape({ topicId, endOffset: offset })),
  /** The `lost` offsets of a `renew` that were discarded. Their locks were renewed, so that their handlers can end. */
  discarded: nonEmptyList(offsetRange),
  /** For a worker: the group is ordered by key, so a failed record must be released however long its backoff is. */
  isOrdered: optional(trueOrAbsent),
  /** For a worker: the group has a rate limit, so the worker acknowledges each of these records with `start`. */
  reportsStarts: optional(trueOrAbsent),
  /** For a worker: the cluster keeps job statuses, so its acknowledgements may have a `report`. */
  tracksJobs: optional(trueOrAbsent),
})
export type SharePartitionFetched = Value<typeof sharePartitionFetched>

/** Maximum number of priority levels of a queue. */
export const priorityLevelsMax = 8

/** One priority level of a worker: its index in the worker's levels, and its weight. */
const sharePriority = shape({ level: count, weight: count })
export type SharePriority = Value<typeof sharePriority>

/** A record that occupies its key in all priority levels of its queue. */
const keyLock = shape({ offset, hash: count })
export type KeyLock = Value<typeof keyLock>

/** How long acknowledgements that hold up no job may wait to share the write of an acquisition. */
export const acceptLingerMs = 20

export const shareFetch = defineOperation({
  service: 'Queues',
  handledBy: 'partition-leader',
  stream: 'only',
  carriesRecords: true,
  /**
   * Applies the acknowledgements, then waits for records. The broker responds once both the acknowledgements and the
   * acquisitions are durable in `__share_group_state`.
   */
  request: shape({
    groupId: text,
    memberId: text,
    /** The wait for records. If a worker only acknowledges, it limits `acceptLingerMs` instead. */
    waitMsMax: count,
    bytesMax: count,
    /** With 0, the request only acknowledges. */
    recordCountMax: count,
    /** Acquires all of the last batch, even if that exceeds `recordCountMax`. */
    takesWholeBatches: optional(trueOrAbsent),
    /**
     * Present for an SDK queue worker, which counts delivery attempts itself. The broker never archives a worker's
     * records for exceeding the delivery limit. A worker's locks survive a leader change, and its `accept` or `reject`
     * applies even after the lock has expired.
     */
    worker: optional(
      shape({
        lockMs: count,
        isolation,
        /**
         * Increases whenever a request with a `return` fails. That request may still arrive, and the next delivery of a
         * returned record has the same delivery count. So a request does not hold a lock that was acquired or renewed
         * in a later epoch.
         */
        epoch: optional(count),
        /** The worker understands `firstDeliveries`. See `packed-shares.ts`. */
        unpacks: optional(trueOrAbsent),
        /** Set if the worker has several levels. The group's limits are then shared by weight. */
        priority: optional(sharePriority),
      }),
    ),
    /** Releases all records that the member still holds on this broker. */
    isLeaving: optional(trueOrAbsent),
    partitions: list(sharePartitionFetch),
  }),
  /** Partitions with acknowledgements, records or an error. */
  response: shape({
    lockMs: count,
    partitions: list(sharePartitionFetched),
    /** For a request with a `priority`: records are available, and only the group's limits hold them back. */
    isLimited: optional(trueOrAbsent),
  }),
  permission: (access, given) => {
    const denial = readGroup(access, given)
    if (denial !== undefined) return denial
    const request = withoutDeniedReports(access, given)
    const split = splitPartitions(
      access,
      'read',
      request.partitions,
      (topicPartition, error): SharePartitionFetched => {
        return {
          ...topicPartition,
          error,
          acknowledgeError: error,
          lost: [],
          acquired: [],
          records: [],
        }
      },
    )
    if (split === undefined)
      return request === given
        ? undefined
        : { request, complete: (response = { lockMs: 0, partitions: [] }) => response }
    return {
      request: { ...request, waitMsMax: 0, partitions: split.allowed },
      complete: (response) => ({
        lockMs: response?.lockMs ?? 0,
        partitions: split.merge(response?.partitions ?? []),
      }),
    }
  },
  addresses: listedPartitions,
  // Of all acknowledgements, only `discard` and `retry` are administrative. With a report, a discard cancels one job.
  audit: ({ request, response, nameOf }) => {
    const discards = request.partitions.flatMap((at) =>
      at.acknowledgements
        .filter(({ type }) => type === 'discard' || type === 'retry')
        .map((ack) => ({ at, ...ack })),
    )
    if (discards.length === 0) return []
    const failed = new Set(
      response.partitions.filter((one) => one.acknowledgeError !== undefined).map(partitionKeyOf),
    )
    return discards
      .filter(({ at }) => !failed.has(partitionKeyOf(at)))
      .map(({ at: { topicId, partition }, type, first, last, report }) => {
        const name = `${nameOf(topicId) ?? topicId}-${partition}`
        if (type === 'retry')
          return onGroup('read', request.groupId, `retry the job at ${name} offset ${first}`)
        const detail =
          report === undefined
            ? `purge ${name} offsets ${first} to ${last}`
            : `cancel the job at ${name} offset ${first}`
        return onGroup('read', request.groupId, detail)
      })
  },
  readBytes: fetchedBytes,
  // The acknowledgements in the request are always processed.
  withinQuota: (request, { bytesMax, isExceeded }) => ({
    ...request,
    bytesMax: Math.min(request.bytesMax, bytesMax),
    recordCountMax: isExceeded ? 0 : request.recordCountMax,
  }),
})
export type ShareFetchRequest = Value<typeof shareFetch.request>
export type ShareFetchResponse = Value<typeof shareFetch.response>

/** A share group's progress in one partition. */
const shareProgress = shape({
  topicId,
  partition,
  /** The share-partition start offset. All earlier records are complete. */
  startOffset: offset,
  leaderEpoch: epoch,
  /** The partition's end offset. This and `lag` are absent unless the leader reported both ends of the log. */
  endOffset: optional(offset),
  /** Records that are not complete, including those in flight. */
  lag: optional(count),
  /** Records that members have acquired. */
  inFlightCount: count,
  /** Records that are waiting for redelivery. */
  retryCount: count,
  /** Records that were rejected or exceeded the delivery limit since the group was created or reset. */
  deadCount: count,
})
export type ShareProgress = Value<typeof shareProgress>

export const describeShareOffsets = defineOperation({
  service: 'Queues',
  handledBy: 'group-coordinator',
  isRead: true,
  /** With `isTokenOnly` the response has a token for `alter-share-offsets`, and no partitions. */
  request: shape({ groupId: text, isTokenOnly: optional(trueOrAbsent) }),
  /** Every partition that the group has consumed. */
  response: shape({ partitions: list(shareProgress), token: optional(text) }),
  permission: (access, request) =>
    needsGroup('describe')(access, request) ?? {
      request,
      complete: (response) => ({
        ...response,
        partitions: (response?.partitions ?? []).filter(
          ({ topicId }) => access.denialByTopicId('describe', topicId) === undefined,
        ),
      }),
    },
})
export type DescribeShareOffsetsRequest = Value<typeof describeShareOffsets.request>
export type DescribeShareOffsetsResponse = Value<typeof describeShareOffsets.response>

/** Without `startOffset`, the group's state for the partition is deleted. */
const shareStart = shape({
  topicId,
  partition,
  startOffset: optional(offset),
  /** A complete state from a backup, which replaces the empty state at `startOffset`. */
  state: optional(copiedBytes),
  /** With `state`: the job statuses from the same backup (`features/queues/core/coordinator/job-backup.ts`). */
  jobs: optional(copiedBytes),
  /** The unfinished jobs below `startOffset` become cancelled, and the others keep their statuses. */
  isPurge: optional(trueOrAbsent),
})
export type ShareStart = Value<typeof shareStart>

const partitionOutcome = shape({ topicId, partition, error: optional(error) })

export const alterShareOffsets = defineOperation({
  service: 'Queues',
  handledBy: 'group-coordinator',
  /** Sets the start offsets of a group without members, and discards its delivery state in those partitions. */
  request: shape({
    groupId: text,
    partitions: list(shareStart),
    /**
     * A token from `describe-share-offsets`. The request fails with STALE_MEMBER_EPOCH if the group's state has been
     * written since, or the token has expired.
     */
    token: optional(text),
  }),
  /** In request order. */
  response: shape({ partitions: list(partitionOutcome) }),
  // As for a consumer group, setting offsets requires Read on the group, and deleting them requires Delete.
  permission: (access, request) => {
    const operations = new Set(
      request.partitions.map(({ startOffset }) => (startOffset === undefined ? 'delete' : 'read')),
    )
    if (operations.size === 0) operations.add('read')
    const denials = Array.from(operations, (operation) => needsGroup(operation)(access, request))
    return denials.find((denial) => denial !== undefined) ?? readTopics(access, request)
  },
  audit: (completed) => {
    const changed = succeeded(completed.request.partitions, completed.response.partitions).map(
      ({ startOffset: offset, ...topicPartition }) => ({ ...topicPartition, offset }),
    )
    const isSet = changed.some(({ offset }) => offset !== undefined)
    return onOffsets(isSet ? 'read' : 'delete', changed, completed)
  },
})
export type AlterShareOffsetsRequest = Value<typeof alterShareOffsets.request>
export type AlterShareOffsetsResponse = Value<typeof alterShareOffsets.response>

/** A group's state in one partition, encoded by `features/queues/core/partition/saved-share.ts`. */
const shareState = shape({ topicId, partition, leaderEpoch: epoch, state: copiedBytes })
export type ShareState = Value<typeof shareState>

export const claimShareState = defineOperation({
  service: 'Queues',
  // The leader of the group's `__share_group_state` partition.
  handledBy: 'partition-leader',
  /**
   * A partition leader reads a group's state and takes ownership of it. Afterwards only writes with this `claimId` are
   * accepted.
   */
  request: shape({
    groupId: text,
    claimId: text,
    partitions: list(
      shape({
        topicId,
        partition,
        leaderEpoch: epoch,
        /** Where the group starts if it has no state for this partition. */
        startOffset: offset,
        /** Where the group starts instead if the partition was added while the group was consuming the topic. */
        logStartOffset: offset,
        /** The topic's current partition count. */
        partitionCount: count,
        /** The claim fails if the group has no state for this partition. */
        needsState: optional(trueOrAbsent),
      }),
    ),
  }),
  /** In request order. FENCED_LEADER_EPOCH means that a later leader has taken ownership. */
  response: shape({ partitions: list(shape({ ...partitionOutcome.fields, state: copiedBytes })) }),
  permission: isNode,
  limit: ({ partitions }) => rejectRepeats(partitions, partitionKeyOf),
  // Only brokers send it, and they retry.
  addresses: undefined,
  audit: notAudited,
  // A broker needs it to remove a share group.
  acceptsAnyString: true,
})
export type ClaimShareStateRequest = Value<typeof claimShareState.request>
export type ClaimShareStateResponse = Value<typeof claimShareState.response>

/** A group's limits as a partition leader knows them. 0 is no limit. */
const shareLimits = shape({
  brokerId: nodeId,
  concurrency: count,
  rateMax: count,
  rateIntervalMs: count,
})
export type ShareLimits = Value<typeof shareLimits>

export const saveShareState = defineOperation({
  service: 'Queues',
  // The leader of the group's `__share_group_state` partition.
  handledBy: 'partition-leader',
  stream: 'only',
  /** Stores complete states. If `sequence` is not above the stored one, the write only verifies ownership. */
  request: shape({
    groupId: text,
    partitions: list(
      shape({
        topicId,
        partition,
        claimId: text,
        sequence: count,
        state: copiedBytes,
        /** With `limits`: the unused permits that the leader keeps. It releases all others. */
        keptPermitCount: optional(count),
        /** With `limits`: the additional permits that it requests. */
        wantedPermitCount: optional(count),
        jobs: optional(jobChanges),
        /** The level for which workers last fetched from the partition. */
        priority: optional(sharePriority),
        /** The state is that of the last successful save, so it is stored only together with a grant. */
        isUnchanged: optional(trueOrAbsent),
        /** Records that are in the state's key locks but not yet delivered, or that wait for their key. */
        keyRequests: optional(shape({ concurrency: count, locks: list(keyLock) })),
      }),
    ),
    /** Present if the leader needs a permit for each record that it acquires. */
    limits: optional(shareLimits),
    /** With `limits` and no partitions: the response waits up to this long, until the broker would be granted permits. */
    waitMsMax: optional(count),
  }),
  /** In request order. FENCED_LEADER_EPOCH means that the writer has lost ownership. */
  response: shape({
    partitions: list(partitionOutcome),
    grantedCounts: nonEmptyList(count),
    /** The `keyRequests` whose keys other partitions are using. */
    busyKeys: nonEmptyList(shape({ offsets: list(offset) })),
  }),
  permission: isNode,
  // Only brokers send it, and they retry.
  addresses: undefined,
  audit: notAudited,
})
export type SaveShareStateRequest = Value<typeof saveShareState.request>
export type SaveShareStateResponse = Value<typeof saveShareState.response>

export const resetShareState = defineOperation({
  service: 'Queues',
  // The leader of the group's `__share_group_state` partition.
  handledBy: 'partition-leader',
  /**
   * The group coordinator resets or deletes states, which fences their owners. A request without changes only reads.
   */
  request: shape({
    groupId: text,
    partitions: list(shareStart),
    forgetsAll: optional(trueOrAbsent),
    /** Identical in every attempt of one change. An attempt that arrives after another has committed only reads. */
    changeId: optional(text),
    /**
     * A token from an earlier read. The change applies only if no state of the group has been written since and the
     * token has not expired.
     */
    token: optional(text),
  }),
  /** All states of the group before the change. */
  response: shape({
    partitions: list(shareState),
    token: optional(text),
    isStale: optional(trueOrAbsent),
  }),
  permission: isNode,
  // Only brokers send it, and they retry.
  addresses: undefined,
  audit: notAudited,
  // A broker needs it to remove a share group.
  acceptsAnyString: true,
})
export type ResetShareStateRequest = Value<typeof resetShareState.request>
export type ResetShareStateResponse = Value<typeof resetShareState.response>

/** Where the unfinished records of one share-partition begin. */
const shareBacklog = shape({
  groupId: text,
  topicId,
  partition,
  /** The share-partition start offset. */
  startOffset: offset,
  /** The same, or lower if an earlier job continues in another record, as in the retry topic. */
  firstJobOffset: offset,
  /** See `SavedShare`. */
  isQueue: optional(trueOrAbsent),
})
export type ShareBacklog = Value<typeof shareBacklog>

export const readShareBacklogs = defineOperation({
  service: 'Queues',
  handledBy: 'partition-leader',
  isRead: true,
  /** Reads all groups of one partition of `__share_group_state`. */
  request: shape({ partition, knownRevision: text }),
  /** If `revision` is the known one, nothing has changed and `backlogs` is empty. */
  response: shape({ backlogs: list(shareBacklog), revision: text }),
  permission: isNode,
  // Only brokers send it, and they retry.
  addresses: undefined,
})
export type ReadShareBacklogsRequest = Value<typeof readShareBacklogs.request>
export type ReadShareBacklogsResponse = Value<typeof readShareBacklogs.response>

/**
 * A report about a job of another topic needs Read on that topic. The acknowledgement itself still applies, because that
 * topic may just have been deleted.
 */
function withoutDeniedReports<
  Request extends {
    readonly partitions: readonly { readonly acknowledgements: readonly Acknowledgement[] }[]
  },
>(access: Permissions, request: Request): Request {
  const isDenied = ({ report }: Acknowledgement): boolean =>
    report?.job !== undefined && access.denialByTopicId('read', report.job.topicId) !== undefined
  if (!request.partitions.some(({ acknowledgements }) => acknowledgements.some(isDenied)))
    return request
  const partitions = request.partitions.map((entry) => ({
    ...entry,
    acknowledgements: entry.acknowledgements.flatMap((ack) => {
      if (!isDenied(ack)) return ack
      const { report: _denied, ...rest } = ack
      // Without its report, a cancellation would count as a purge.
      return ack.type === 'discard' ? { ...rest, report: {} } : rest
    }),
  }))
  return { ...request, partitions }
}
