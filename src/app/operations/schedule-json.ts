/** Shows a schedule in the same way in the CLI and the JSON API. */
import { type ScheduleView } from '../../core/web/schedule-views.ts'
import { type Schedule } from '../../engine/client/admin/schedule-admin.ts'
import { type Client } from '../sdk/client.ts'
import { jsonBytes } from './json-record.ts'
import { withReadableFields } from './readable-previews.ts'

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

export function scheduleJson(schedule: Schedule): ScheduleView {
  const { topic, name, catchUpMs, isPaused, principal, key, value, valueBytes } = schedule
  return {
    topic,
    name,
    cron: schedule.cron ?? null,
    timeZone: schedule.timeZone ?? null,
    everyMs: schedule.everyMs ?? null,
    catchUpMs,
    isPaused,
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
export function scheduleSummary({ topic, name, nextAtMs }: Schedule, predicate: string): string {
  const next =
    nextAtMs === undefined ? 'none until it is resumed' : new Date(nextAtMs).toISOString()
  return `Schedule ${name} of ${topic} ${predicate}. Next occurrence: ${next}.`
}
