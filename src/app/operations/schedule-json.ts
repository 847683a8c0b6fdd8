/** Shows a schedule in the same way in the CLI and the JSON API. */
import { type ScheduleView } from '../../core/web/schedule-views.ts'
import { type Schedule } from '../../engine/client/admin/schedule-admin.ts'
import { jsonBytes } from './json-record.ts'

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
