/**
 * The operations on schedules (repeating jobs), and the rules for their definitions that need no cluster state. A
 * schedule is identified by its topic and name, and is stored in the partition of `__scheduled` that they hash to.
 */
import { durationProblem } from './scheduled.ts'
import {
  copiedBytes,
  count,
  enumOf,
  flag,
  integer,
  list,
  optional,
  partition,
  shape,
  text,
  type Value,
} from './shape.ts'

/** The headers that a schedule adds to each record: its name, and the occurrence's time in ms since the Unix epoch. */
export const occurrenceHeaderNames = { name: 'sluice-schedule', time: 'sluice-schedule-time' }

/** Maximum schedules in one partition of `__scheduled`, of which one principal gets half. One response lists them all. */
export const scheduleSlotCount = 5000
/** Stands for a schema that a dry run has not registered. It is accepted only with `validateOnly`. */
export const unregisteredSchemaId = 0x7fffffff
/** Maximum size of a schedule's record. Each occurrence rewrites the schedule. */
export const scheduleRecordBytesMax = 65_536
export const catchUpMsDefault = 600_000

const everyMsMin = 1000
const expressionLengthMax = 255

const timingFields = {
  cron: optional(text),
  timeZone: optional(text),
  everyMs: optional(count),
  catchUpMs: optional(count),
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
  timing: Readonly<Partial<Record<keyof typeof timingFields, unknown>>>,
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
    durationProblem('everyMs', everyMs, everyMsMin) ?? durationProblem('catchUpMs', catchUpMs, 0)
  )
}

const scheduleDescription = shape({
  topic: text,
  schedule: text,
  ...timingFields,
  catchUpMs: count,
  isPaused: flag,
  /** Absent while the schedule is paused. */
  nextAtMs: optional(count),
  lastAtMs: optional(count),
  principal: text,
  /** Why the schedule is not delivering now, or would not if it were resumed. */
  problem: optional(text),
  /** The key and value are listed only for a single topic, truncated to 1024 bytes. */
  key: optional(copiedBytes),
  value: optional(copiedBytes),
  valueBytes: count,
  /** Only in the response to a request for one schedule. Older releases omit it. */
  definition: optional(scheduleDefinition),
})
export type ScheduleDescription = Value<typeof scheduleDescription>

export const listSchedules = {
  request: shape({
    partition,
    topic: optional(text),
    /** With `topic`: lists only this schedule, with its definition. */
    schedule: optional(text),
  }),
  response: shape({ schedules: list(scheduleDescription) }),
}
export type ListSchedulesRequest = Value<typeof listSchedules.request>
export type ListSchedulesResponse = Value<typeof listSchedules.response>

export const changeSchedule = {
  request: shape({
    partition,
    action: enumOf(['upsert', 'pause', 'resume', 'remove']),
    topic: text,
    schedule: text,
    /** Required for `upsert`. */
    definition: optional(scheduleDefinition),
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
  }),
}
export type ChangeScheduleRequest = Value<typeof changeSchedule.request>
export type ChangeScheduleResponse = Value<typeof changeSchedule.response>
