/**
 * Describes a schedule as it is now. Whether it can deliver is decided from the current metadata and schemas, because
 * the reason in its entry dates from its last occurrence, which may be months ago.
 */
import { type ScheduleDefinition, type ScheduleDescription } from '../api/schedules.ts'
import { deadOccurrencePrefix, throttledReason, type Entry, type Timing } from './entry.ts'
import { type EntryValidator } from './entry-validator.ts'
import { repeatOf } from './repeating.ts'
import { type ScheduleSummary } from './schedule-summary.ts'
import { shownTimeZone } from './time-zones.ts'
import { occurrenceAfter } from './timing.ts'

/** A shorter wait for the owner's quota is the normal way to spread out occurrences that coincide. */
const throttledMsMax = 60_000

/** Returns why the schedule is not delivering, if there is a reason. */
export function problemOf(
  validator: EntryValidator,
  { entry, recordBytes }: ScheduleSummary,
): string | undefined {
  const topic = validator.writable(entry, entry.topic)
  const rejection = topic.ok
    ? (validator.validateRecord(entry, 0, recordBytes) ?? validator.validateSchemaIds(entry))
    : topic
  if (rejection !== undefined) return rejection.message
  const { reason, dueMs } = entry
  const { timing, nextAtMs } = repeatOf(entry)
  if (reason.startsWith(deadOccurrencePrefix)) return reason
  if (reason === '' || nextAtMs === undefined) return undefined
  if (reason === throttledReason) return dueMs - nextAtMs > throttledMsMax ? reason : undefined
  const following = occurrenceAfter(timing, nextAtMs)
  return following.ok ? undefined : following.message
}

/** Describes a schedule without its key and value. */
export function describeSchedule(
  validator: EntryValidator,
  summary: ScheduleSummary,
): ScheduleDescription {
  const { topic, name = '', principal } = summary.entry
  const { timing, catchUpMs, nextAtMs, lastAtMs } = repeatOf(summary.entry)
  const problem = problemOf(validator, summary)
  return {
    topic,
    schedule: name,
    ...timingFields(timing),
    catchUpMs,
    isPaused: nextAtMs === undefined,
    ...(nextAtMs !== undefined && { nextAtMs }),
    ...(lastAtMs !== undefined && { lastAtMs }),
    principal,
    ...(problem !== undefined && { problem }),
    valueBytes: summary.valueBytes,
  }
}

/** Returns the definition with which an upsert would leave the schedule unchanged. */
export function definitionOf(schedule: Entry): ScheduleDefinition {
  const { key, value, headers } = schedule
  const { timing, catchUpMs } = repeatOf(schedule)
  return {
    ...timingFields(timing),
    catchUpMs,
    ...(key && { key }),
    ...(value && { value }),
    headers: headers.map((each) => ({
      header: each.name,
      ...(each.value && { value: each.value }),
    })),
  }
}

function timingFields(timing: Timing): Pick<ScheduleDefinition, 'cron' | 'timeZone' | 'everyMs'> {
  return timing.type === 'cron'
    ? { cron: timing.cron, timeZone: shownTimeZone(timing.timeZone) }
    : { everyMs: timing.everyMs }
}
