/** Shows a schedule in the same way in the CLI and the JSON API. */
import { type ScheduleDetailView, type ScheduleView } from '../core/views/schedule-views.ts'
import {
  type ChangedSchedule,
  type Schedule,
  type ScheduleDetails,
} from '../client/schedules/schedule-admin.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { jsonBytes, jsonHeaders } from '../../../app/operations/json-record.ts'
import { withReadableFields } from '../../../app/operations/readable-previews.ts'

/** Like `scheduleJson`, with the keys and values that a registered schema decodes. */
export async function readableSchedules(
  client: Client,
  schedules: readonly Schedule[],
): Promise<readonly ScheduleView[]> {
  const previews = schedules.map((schedule) => {
    const { key, value, valueBytes } = schedule
    return { schedule, key, value, valueBytes }
  })
  const decoded = await withReadableFields(client, previews, { logicalTypes: false })
  return decoded.map(({ schedule, readableKey, readableValue }) => ({
    ...scheduleJson(schedule),
    ...(readableKey && { readableKey }),
    ...(readableValue && { readableValue }),
  }))
}

/** The whole definition, in the form that `PUT /topics/{topic}/schedules` takes. */
export async function scheduleDetailJson(
  client: Client,
  schedule: ScheduleDetails,
  options: { readonly logicalTypes: boolean },
): Promise<ScheduleDetailView> {
  const { key, value, valueBytes, headers } = schedule
  const [decoded] = await withReadableFields(client, [{ key, value, valueBytes }], options)
  const { readableKey, readableValue } = decoded ?? {}
  return {
    ...scheduleJson(schedule),
    key: jsonBytes(key),
    value: jsonBytes(value),
    ...jsonHeaders(headers),
    upcomingAtMs: schedule.upcomingAtMs,
    ...(readableKey && { readableKey }),
    ...(readableValue && { readableValue }),
  }
}

// @warning requested: A change by another principal gives a schedule a new owner.
/** Returns a warning if a change gives the schedule a new owner. */
export function ownerWarnings({ previousPrincipal, principal, topic }: ChangedSchedule): string[] {
  if (previousPrincipal === undefined) return []
  return [
    `The owner changes from ${previousPrincipal}, which may no longer write to ${topic}, to ${principal}. An application that runs as ${previousPrincipal} can no longer change this schedule.`,
  ]
}

export function scheduleJson(schedule: Schedule): ScheduleView {
  const { topic, name, catchUpMs, isPaused, principal, key, value, valueBytes } = schedule
  return {
    topic,
    name,
    cron: schedule.cron ?? null,
    timeZone: schedule.timeZone ?? null,
    everyMs: schedule.everyMs ?? null,
    catchUpMs,
    startAtMs: schedule.startAtMs ?? null,
    endAtMs: schedule.endAtMs ?? null,
    countMax: schedule.countMax ?? null,
    count: schedule.count ?? null,
    skipIfUnfinishedIn: schedule.skipIfUnfinishedIn ?? null,
    skippedCount: schedule.skippedCount ?? null,
    isPaused,
    isEnded: schedule.isEnded,
    nextAtMs: schedule.nextAtMs ?? null,
    lastAtMs: schedule.lastAtMs ?? null,
    principal,
    problem: schedule.problem ?? null,
    ...(key && { key: jsonBytes(key) }),
    ...(value && { value: jsonBytes(value) }),
    valueBytes,
  }
}

/** Returns a sentence with this predicate, such as `is created`, and the time of the next occurrence. */
export function scheduleSummary(schedule: Schedule, predicate: string): string {
  const { topic, name, nextAtMs, problem } = schedule
  const blocked = problem === undefined ? '' : ` It is not delivering: ${problem}`
  const none = schedule.isEnded
    ? 'none, because it has reached its end time or its maximum count'
    : 'none until it is resumed'
  const next = nextAtMs === undefined ? none : new Date(nextAtMs).toISOString()
  return `Schedule ${name} of ${topic} ${predicate}. Next occurrence: ${next}.${blocked}`
}
