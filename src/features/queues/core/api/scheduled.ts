/**
 * Scheduled records (delayed messages): the rules for their options, and the operations that list, cancel and retry
 * them. A producer writes a scheduled record to `__scheduled` like any other record, with a schedule header first. The
 * partition leaders of that topic handle the operations.
 */
import { jobRange } from './jobs.ts'
import { truncateUtf8 } from '../../../../protocol/core/api/request-limits.ts'
import {
  count,
  error,
  flag,
  list,
  offset,
  optional,
  copiedBytes,
  partition,
  shape,
  text,
  enumOf,
  type Value,
  nonEmptyList,
} from '../../../../protocol/core/api/shape.ts'
import {
  type Permissions,
  type TopicIdPartition,
  mayDescribe,
} from '../../../../protocol/core/api/guards.ts'
import { onTopic } from '../../../../protocol/core/api/audited-change.ts'
import { type PartitionsOf, defineOperation } from '../../../../protocol/core/api/operation.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { type PartitionIndex } from '../../../../base/id.ts'
import { type Deduplication } from '../../../../protocol/core/record/schedule-header.ts'

const nameBytesMax = 255

/** Returns why `name` is not a valid deduplication ID or schedule name. `what` names the option. */
export function nameProblem(what: string, name: unknown): string | undefined {
  if (typeof name !== 'string')
    return `${what} must be a string, not a value of type ${typeof name}`
  if (name === '' || truncateUtf8(name, nameBytesMax) !== name)
    return `${what} must have 1 to ${nameBytesMax} bytes of UTF-8`
  return /[\p{Cc}\p{Surrogate}]/u.test(name)
    ? `${what} must not contain a control character or a lone surrogate`
    : undefined
}

/** A time below this (September 2001) was most likely given in seconds, or as a delay. */
export const epochMsMin = 1e12
const yearMs = 366 * 86_400_000

/** Returns why an optional duration is not from `min` ms to a year. `name` names the option. */
export function durationProblem(name: string, ms: unknown, min: number): string | undefined {
  if (ms === undefined) return undefined
  if (typeof ms === 'number' && Number.isInteger(ms) && ms >= min && ms <= yearMs) return undefined
  return `${name} must be an integer from ${min} to ${yearMs} (366 days), not ${shownNumber(ms)}`
}

/** Describes what was given in place of a valid number. */
export function shownNumber(given: unknown): string {
  return typeof given === 'number' ? String(given) : `a value of type ${typeof given}`
}

/** Returns why the deduplication options of a record are invalid. */
export function deduplicationProblem(deduplication: Deduplication): string | undefined {
  const { id, ifPending, windowMs, debounceMsMax } = deduplication
  const given: unknown = ifPending // untyped callers may pass anything
  if (given !== 'keep' && given !== 'replace')
    return `ifPending must be 'keep' or 'replace', not ${String(given)}`
  if (windowMs !== undefined && ifPending === 'replace')
    return "deduplicationWindowMs keeps the first record, so it cannot be combined with ifPending: 'replace'"
  if (deduplication.scope === 'unique' && windowMs === undefined)
    return 'a unique job needs a deduplication window'
  if (debounceMsMax !== undefined && ifPending === 'keep')
    return "debounceMsMax needs ifPending: 'replace'"
  return (
    nameProblem('deduplicationId', id) ??
    durationProblem('deduplicationWindowMs', windowMs, 1) ??
    durationProblem('debounceMsMax', debounceMsMax, 1)
  )
}

/** Returns the user-facing ID of a scheduled record: its `__scheduled` partition and offset, such as `2-1517`. */
export function scheduleIdOf(schedulePartition: number, id: number): string {
  return `${schedulePartition}-${id}`
}

/** Maximum records that one request lists or changes. */
export const scheduledCountMax = 1000

/** The `onBehalfOf` of each operation for which the leader authorizes more than its `permission` does. */
export const scheduleCaller = shape({
  principal: text,
  /** The client's address. */
  peer: text,
})

const scheduledTopicCounts = shape({
  topic: text,
  /** Records that are not due yet. */
  waitingCount: count,
  /** Records that could not be delivered. */
  deadCount: count,
})
export type ScheduledTopicCounts = Value<typeof scheduledTopicCounts>

const scheduledEntry = shape({
  /** The record's offset in its partition of __scheduled. */
  id: offset,
  /** The destination partition. */
  partition,
  /** When the record is due, or when it was dead-lettered, in ms since the Unix epoch. */
  atMs: count,
  /** The principal that sent the record. */
  principal: text,
  /** Why the record was dead-lettered. */
  reason: optional(text),
  /** The first 1024 bytes of its key. */
  key: optional(copiedBytes),
  /** The first 1024 bytes of its value. */
  value: optional(copiedBytes),
  /** Length of the whole value. */
  valueBytes: count,
  /** The ID that the sender chose. */
  deduplicationId: optional(text),
  /**
   * "TOPIC GROUP" of the queue whose retry this is. Empty if the record is not a retry, and absent if that is
   * unknown.
   *
   * The result of `retryQueueOf`.
   */
  retryQueue: optional(text),
  /** The ID of the job, if the record is that of a job in a flow. */
  jobId: optional(text),
})
export type ScheduledEntry = Value<typeof scheduledEntry>

export const listScheduled = defineOperation({
  service: 'Scheduled',
  handledBy: 'partition-leader',
  isRead: true,
  request: shape({
    /** The partition of `__scheduled`. */
    partition,
    /** The destination topic whose records to list. If absent, only the counts are returned. */
    topic: optional(text),
    /** Lists dead-letter records instead of pending records. */
    isDead: flag,
    /** Maximum number of records to return, capped at 1000. */
    countMax: count,
    /** Pagination cursor: the list resumes after this dead-letter record. */
    after: optional(
      shape({
        /** The `atMs` of the last record listed. */
        atMs: count,
        /** The ID of the last record listed. */
        id: offset,
      }),
    ),
  }),
  response: shape({
    /** Every topic that the caller may describe and for which records are kept. */
    topics: list(scheduledTopicCounts),
    /** Records of the requested topic, earliest first. */
    entries: list(scheduledEntry),
  }),
  permission: (access, request) => {
    const { topic: name } = request
    const denial =
      name === undefined
        ? describesScheduled(access)
        : access.denial('read', { type: 'topic', name })
    return (
      denial ?? {
        request,
        complete: (response) => ({
          topics: (response?.topics ?? []).filter(({ topic }) =>
            mayDescribe(access, 'topic', topic),
          ),
          entries: response?.entries ?? [],
        }),
      }
    )
  },
  addresses: scheduledPartition,
})
export type ListScheduledRequest = Value<typeof listScheduled.request>
export type ListScheduledResponse = Value<typeof listScheduled.response>

const scheduledOutcome = shape({
  /**
   * `due` is a pending record whose time has come. Only a record that leaves a receipt is ever `delivered` or
   * `cancelled`. Any other is then `unknown`.
   */
  state: enumOf(['pending', 'due', 'dead', 'delivered', 'cancelled', 'unknown']),
  /** Set if the record was discarded as a duplicate. The other fields then describe the record with this ID. */
  originalId: optional(offset),
  /** For a `cancelled` record that debouncing has replaced: a later one of the records that replaced each other. */
  replacedBy: optional(offset),
  /** The destination partition. */
  partition: optional(partition),
  /** The ID that an outbox has given the job of a delivered record. */
  jobId: optional(text),
  /** Where the record was delivered. */
  offset: optional(offset),
  /** Why the record was dead-lettered. */
  reason: optional(text),
  /** The pending or dead-letter record, if one ID was requested and the caller may read the topic. */
  record: optional(scheduledEntry),
})
export type ScheduledOutcome = Value<typeof scheduledOutcome>

export const describeScheduled = defineOperation({
  service: 'Scheduled',
  handledBy: 'partition-leader',
  isRead: true,
  request: shape({
    partition,
    /**
     * The topic of the records. Records for other topics are `unknown`. The caller must have sent them, or have
     * Read on the topic.
     */
    topic: text,
    ids: list(offset),
    /** Describes the record that has this deduplication ID instead, and returns its ID as `originalId`. */
    deduplicationId: optional(text),
    /** How long the leader may wait while the first record is `due`. */
    waitMsMax: count,
    /** Does not truncate the key and the value of `record`. */
    isWhole: optional(flag),
    /** Requests only `isOrdered`. */
    wantsOrder: optional(flag),
    /** The client for which a node forwards the request. Ignored unless the caller may act as a node. */
    onBehalfOf: optional(scheduleCaller),
  }),
  /** Results for the first `scheduledCountMax` of `ids`. */
  response: shape({
    /** Results for the first 1000 IDs, in request order. */
    outcomes: list(scheduledOutcome),
    /** Whether a share group that is ordered by key reads the topic, or may. */
    isOrdered: optional(flag),
  }),
  // The leader also checks that the caller sent each record, or may read the topic.
  permission: (access, { topic: name }) => access.denial('describe', { type: 'topic', name }),
  addresses: scheduledPartition,
})
export type DescribeScheduledRequest = Value<typeof describeScheduled.request>
export type DescribeScheduledResponse = Value<typeof describeScheduled.response>

const scheduledChange = shape({
  /** False if the record no longer exists or is already being delivered. */
  isDone: flag,
  /** Why the record was not changed. */
  error: optional(error),
})
export type ScheduledChange = Value<typeof scheduledChange>

export const changeScheduled = defineOperation({
  service: 'Scheduled',
  handledBy: 'partition-leader',
  /** `cancel` deletes records, and `retry` makes them due now. Both apply to pending and dead-letter records. */
  request: shape({
    partition,
    action: enumOf(['cancel', 'retry']),
    ids: list(offset),
    /** Records for other topics are treated as not found. */
    topic: optional(text),
    /**
     * Skips records that may already have been delivered. `cancel` returns UNKNOWN_OUTCOME for them. Without it,
     * they are deleted or retried like any other dead-letter record.
     */
    skipsInDoubt: optional(flag),
    /**
     * Selects the pending record of the topic with this deduplication ID, instead of ids. The response has one
     * result. The partition is that of a schedule with this name.
     */
    deduplicationId: optional(text),
    /**
     * Instead, ends the deduplication windows of the records that were delivered to these offsets of `topic`. The
     * response has a result for some of those windows, and the caller repeats the request until it has none.
     */
    releases: nonEmptyList(jobRange),
    /** With `releases`: nothing is released if a share group other than this one reads the topic. */
    soleGroupId: optional(text),
    /** The client for which a node forwards the request. Ignored unless the caller may act as a node. */
    onBehalfOf: optional(scheduleCaller),
  }),
  /** Results for a non-empty prefix of `ids`. The caller sends another request for the rest. */
  response: shape({
    /** Results for a non-empty prefix of the IDs. The caller sends another request for the rest. */
    changes: list(scheduledChange),
  }),
  // Only the leader knows the target topic of each record, so it authorizes the changes (`entry-validator.ts`).
  permission: describesScheduled,
  addresses: scheduledPartition,
  audit: ({ request, response }) => {
    const { partition, action, ids, deduplicationId, topic = scheduledTopic } = request
    if (request.releases !== undefined && response.changes.some(({ isDone }) => isDone))
      return [onTopic('delete', topic, 'release the deduplication IDs of discarded jobs')]
    const selected =
      deduplicationId === undefined
        ? ids.map((id) => scheduleIdOf(partition, id))
        : [deduplicationId]
    return selected
      .filter((_, index) => response.changes[index]?.isDone === true)
      .map((id) => onTopic('delete', topic, `${action} ${id}`))
  },
})
export type ChangeScheduledRequest = Value<typeof changeScheduled.request>
export type ChangeScheduledResponse = Value<typeof changeScheduled.response>

export function describesScheduled(access: Permissions): Rejection | undefined {
  return access.denial('describe', { type: 'topic', name: scheduledTopic })
}

/** The partition of `__scheduled` that a request addresses. */
export function scheduledPartition(
  request: { readonly partition: PartitionIndex },
  partitionsOf: PartitionsOf,
): readonly TopicIdPartition[] {
  return partitionsOf(scheduledTopic, [request.partition])
}
