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
  cron: optional(text),
  timeZone: optional(text),
  everyMs: optional(count),
  catchUpMs: optional(count),
  startAtMs: optional(count),
  endAtMs: optional(count),
  countMax: optional(count),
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
  key: optional(copiedBytes),
  value: optional(copiedBytes),
  headers: list(shape({ header: text, value: optional(copiedBytes) })),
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
  topic: text,
  schedule: text,
  ...timingFields,
  catchUpMs: count,
  isPaused: flag,
  /** The schedule has reached `endAtMs` or `countMax`. */
  isEnded: optional(trueOrAbsent),
  /** With `countMax`: the occurrences that count toward it. */
  count: optional(count),
  /** With `skipIfUnfinishedIn`: the occurrences that were skipped since the latest record. */
  skippedCount: optional(count),
  /** Absent while the schedule is paused, and once it has ended. */
  nextAtMs: optional(count),
  lastAtMs: optional(count),
  principal: text,
  /** Why the schedule is not delivering now, or would not if it were resumed. */
  problem: optional(text),
  /** The key and value are listed only for a single topic, truncated to 1024 bytes. */
  key: optional(copiedBytes),
  value: optional(copiedBytes),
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
    partition,
    topic: optional(text),
    /** With `topic`: lists only this schedule, with its definition. */
    schedule: optional(text),
  }),
  response: shape({ schedules: list(scheduleDescription) }),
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
    partition,
    action: enumOf(['upsert', 'pause', 'resume', 'remove', 'run']),
    topic: text,
    schedule: text,
    /** Required for `upsert`. */
    definition: optional(scheduleDefinition),
    /** Required for `run`. It is the same in every attempt of one run. */
    runId: optional(count),
    /** A broker whose metadata is older than this offset returns a retriable error. */
    metadataOffset: integer,
    validateOnly: flag,
    /** The client for which a node forwards the request. Ignored unless the caller may act as a node. */
    onBehalfOf: optional(shape({ principal: text, peer: text })),
  }),
  response: shape({
    outcome: enumOf(['created', 'updated', 'unchanged', 'removed', 'missing']),
    /** The schedule after the change. Absent if it does not exist. */
    description: optional(scheduleDescription),
    /** The former owner, if the change gives the schedule a new one. */
    previousPrincipal: optional(text),
    /** For `run`: the time in the record's header. */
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
