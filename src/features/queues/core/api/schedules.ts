/**
 * The operations on schedules (repeating jobs), and the rules for their definitions that need no cluster state. A
 * schedule is identified by its topic and name, and is stored in the partition of `__scheduled` that they hash to.
 */
import {
  durationProblem,
  epochMsMin,
  nameProblem,
  shownNumber,
  describesScheduled,
  scheduleCaller,
  scheduledPartition,
} from './scheduled.ts'
import {
  copiedBytes,
  count,
  enumOf,
  flag,
  integer,
  list,
  nonEmptyList,
  optional,
  partition,
  shape,
  text,
  trueOrAbsent,
  type Value,
} from '../../../../protocol/core/api/shape.ts'
import { mayDescribe } from '../../../../protocol/core/api/guards.ts'
import { onTopic } from '../../../../protocol/core/api/audited-change.ts'
import { defineOperation } from '../../../../protocol/core/api/operation.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'

/** The headers that a schedule adds to each record: its name, and the occurrence's time in ms since the Unix epoch. */
export const occurrenceHeaderNames = { name: 'sluice-schedule', time: 'sluice-schedule-time' }

/** The header of a schedule that `client.jobs` declares, with the `version` of those options. */
export const declaredVersionHeaderName = 'sluice-schedule-version'
/** Is in the rejection of a declared schedule whose version is no longer the newest. Clients match it. */
export const outdatedMarker = 'was declared by version'

/** Maximum schedules in one partition of `__scheduled`, of which one principal gets half. One response lists them all. */
export const scheduleSlotCount = 5000
/** Stands for a schema that a dry run has not registered. It is accepted only with `validateOnly`. */
export const unregisteredSchemaId = 0x7fffffff
/** Maximum size of a schedule's record. Each occurrence rewrites the schedule. */
export const scheduleRecordBytesMax = 65_536
/** The longest allowed window, so that an outage skips occurrences only if the schedule asks for that. */
export const catchUpMsDefault = 366 * 86_400_000

const everyMsMin = 1000
const expressionLengthMax = 255
/** The start of the year 2200. */
const epochMsMax = 7_258_118_400_000

const timingFields = {
  /** A cron expression with five fields, or six with seconds first. Absent for an interval. */
  cron: optional(text),
  /** The IANA time zone of the cron expression. Default: UTC. */
  timeZone: optional(text),
  /** The interval, at least 1000. Absent for a cron expression. */
  everyMs: optional(count),
  /** How late a missed occurrence may be and still get its own record. Default: 366 days. */
  catchUpMs: optional(count),
  /** No occurrence is before this time. That of an interval is the first. */
  startAtMs: optional(count),
  /** No occurrence is after this time. */
  endAtMs: optional(count),
  /** The schedule ends after this many occurrences have produced a record. */
  countMax: optional(count),
  /** A share group. An occurrence is skipped while the schedule's latest record is unfinished in that group. */
  skipIfUnfinishedIn: optional(text),
}
type TimingName = keyof typeof timingFields
export type ScheduleTiming = Pick<ScheduleDefinition, TimingName>
/** The options of a schedule other than its record. */
export const timingNames = Object.keys(timingFields) as readonly TimingName[]

/** Returns the timing options that are set in an object. */
export function timingIn(source: {
  readonly [Name in TimingName]?: ScheduleTiming[Name] | undefined
}): ScheduleTiming {
  const given = timingNames.filter((name) => source[name] !== undefined)
  return Object.fromEntries(given.map((name) => [name, source[name]]))
}

const scheduleDefinition = shape({
  ...timingFields,
  /** The key of each record. */
  key: optional(copiedBytes),
  /** The value of each record. */
  value: optional(copiedBytes),
  /** The headers of each record. */
  headers: list(
    shape({
      header: text,
      /** Its value. Absent: null. */
      value: optional(copiedBytes),
    }),
  ),
})
export type ScheduleDefinition = Value<typeof scheduleDefinition>

/** Returns why the timing options of a schedule are invalid. Only the broker parses the expression and the time zone. */
export function timingProblem(
  timing: Readonly<Partial<Record<TimingName, unknown>>>,
): string | undefined {
  const { cron, timeZone, everyMs, catchUpMs } = timing
  if ((cron === undefined) === (everyMs === undefined))
    return "a schedule needs either cron, such as '0 9 * * MON-FRI', or everyMs"
  if (timeZone !== undefined && cron === undefined)
    return 'timeZone applies only to cron: remove it, or use cron instead of everyMs'
  for (const [name, value] of Object.entries({ cron, timeZone }))
    if (value !== undefined && (typeof value !== 'string' || value.length > expressionLengthMax))
      return `${name} must be a string of at most ${expressionLengthMax} characters`
  return (
    durationProblem('everyMs', everyMs, everyMsMin) ??
    durationProblem('catchUpMs', catchUpMs, 0) ??
    limitsProblem(timing)
  )
}

function limitsProblem(timing: Parameters<typeof timingProblem>[0]): string | undefined {
  const { startAtMs, endAtMs, countMax, skipIfUnfinishedIn: group } = timing
  const isInteger = (given: unknown, min: number, max: number): boolean =>
    typeof given === 'number' && Number.isInteger(given) && given >= min && given <= max
  for (const [name, value] of Object.entries({ startAtMs, endAtMs }))
    if (value !== undefined && !isInteger(value, epochMsMin, epochMsMax))
      return `${name} must be a time from 2002 to 2199 in milliseconds since 1970, such as date.getTime(), not ${shownNumber(value)}`
  if (Number(endAtMs) < Number(startAtMs)) return 'endAtMs must not be before startAtMs'
  if (countMax !== undefined && !isInteger(countMax, 1, 2 ** 31 - 1))
    return `countMax must be an integer from 1 to ${2 ** 31 - 1}, not ${shownNumber(countMax)}`
  return group === undefined
    ? undefined
    : nameProblem('skipIfUnfinishedIn, the name of a share group,', group)
}

const scheduleDescription = shape({
  /** The topic that receives the records. */
  topic: text,
  /** The name of the schedule, which is unique within its topic. */
  schedule: text,
  ...timingFields,
  /** How late a missed occurrence may be and still get its own record. */
  catchUpMs: count,
  isPaused: flag,
  /** The schedule has reached `endAtMs` or `countMax`. */
  isEnded: optional(trueOrAbsent),
  /** With `countMax`: the occurrences that count toward it. */
  count: optional(count),
  /** With `skipIfUnfinishedIn`: the occurrences that were skipped since the latest record. */
  skippedCount: optional(count),
  /** The time of the next occurrence. Absent while the schedule is paused, and once it has ended. */
  nextAtMs: optional(count),
  /** The time of the latest occurrence that produced a record. */
  lastAtMs: optional(count),
  /** The owner, with whose ACLs the records are written. */
  principal: text,
  /** Why the schedule is not delivering now, or would not if it were resumed. */
  problem: optional(text),
  /** The first 1024 bytes of the key. Only in the list of one topic. */
  key: optional(copiedBytes),
  /** The first 1024 bytes of the value. Only in the list of one topic. */
  value: optional(copiedBytes),
  /** Length of the whole value. */
  valueBytes: count,
  /** Only in the response to a request for one schedule. */
  definition: optional(scheduleDefinition),
  /** The next few occurrences. Only with `definition`. */
  upcomingAtMs: nonEmptyList(count),
})
export type ScheduleDescription = Value<typeof scheduleDescription>

export const listSchedules = defineOperation({
  service: 'Scheduled',
  handledBy: 'partition-leader',
  isRead: true,
  request: shape({
    /** The partition of __scheduled. */
    partition,
    /** Lists only this topic's schedules, with their keys and values. Needs read permission on the topic. */
    topic: optional(text),
    /** With `topic`: lists only this schedule, with its definition. */
    schedule: optional(text),
  }),
  response: shape({
    /** The schedules of the topics that the caller may describe. */
    schedules: list(scheduleDescription),
  }),
  permission: (access, request) => {
    const { topic: name } = request
    if (name !== undefined) return access.denial('read', { type: 'topic', name })
    return (
      describesScheduled(access) ?? {
        request,
        complete: (response) => ({
          schedules: (response?.schedules ?? []).filter(({ topic }) =>
            mayDescribe(access, 'topic', topic),
          ),
        }),
      }
    )
  },
  addresses: scheduledPartition,
})
export type ListSchedulesRequest = Value<typeof listSchedules.request>
export type ListSchedulesResponse = Value<typeof listSchedules.response>

export const changeSchedule = defineOperation({
  service: 'Scheduled',
  handledBy: 'partition-leader',
  request: shape({
    /** The partition of __scheduled to which Kafka's default partitioner assigns the key TOPIC/SCHEDULE. */
    partition,
    action: enumOf(['upsert', 'pause', 'resume', 'remove', 'run']),
    /** The topic that receives the records. */
    topic: text,
    schedule: text,
    /** Required for `upsert`. */
    definition: optional(scheduleDefinition),
    /** Required for a run: a random number below 2^53, which is the same in every attempt of that run. */
    runId: optional(count),
    /** A broker whose metadata is older than this offset returns a retriable error. */
    metadataOffset: integer,
    /** Returns the result without applying the change. */
    validateOnly: flag,
    /** The client for which a node forwards the request. Ignored unless the caller may act as a node. */
    onBehalfOf: optional(scheduleCaller),
  }),
  response: shape({
    /** The effect of the change. */
    outcome: enumOf(['created', 'updated', 'unchanged', 'removed', 'missing']),
    /** The schedule after the change. Absent if it does not exist. */
    description: optional(scheduleDescription),
    /** The former owner, if the change gives the schedule a new one. */
    previousPrincipal: optional(text),
    /** For a run: the time in the record's sluice-schedule-time header. */
    runAtMs: optional(count),
  }),
  // The leader also checks that the caller may change a schedule that another principal owns.
  permission: (access, { action, topic }) => {
    const operation = action === 'pause' || action === 'remove' ? 'describe' : 'write'
    return (
      access.denial(operation, { type: 'topic', name: topic }) ??
      access.denial(operation, { type: 'topic', name: scheduledTopic })
    )
  },
  addresses: scheduledPartition,
  audit: ({ request: { action, topic, schedule, validateOnly }, response }) =>
    validateOnly || response.outcome === 'unchanged' || response.outcome === 'missing'
      ? []
      : [
          onTopic(
            action === 'upsert' || action === 'run' ? 'write' : 'delete',
            topic,
            `${action} schedule ${schedule}`,
          ),
        ],
})
export type ChangeScheduleRequest = Value<typeof changeSchedule.request>
export type ChangeScheduleResponse = Value<typeof changeSchedule.response>
