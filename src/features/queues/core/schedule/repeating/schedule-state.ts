/**
 * Describes a schedule as it is now. Whether it can deliver is decided from the current metadata and schemas, because
 * the reason in its entry dates from its last occurrence, which may be months ago.
 */
import {
  type ScheduleDefinition,
  type ScheduleDescription,
  type ScheduleTiming,
} from '../../api/schedules.ts'
import {
  deadOccurrencePrefix,
  throttledReason,
  unknownOverlapPrefix,
  type Entry,
} from '../entry.ts'
import { type EntryValidator } from '../entry-validator.ts'
import { dueAtOf, isEnded, type Repeat } from './repeat.ts'
import { repeatOf } from './repeating.ts'
import { type ScheduleSummary } from './schedule-summary.ts'
import { occurrenceAfter } from './timing.ts'
import { shownTimeZone } from './time-zones.ts'

/** A shorter wait for the owner's quota is the normal way to spread out occurrences that coincide. */
const throttledMsMax = 60_000
const upcomingCount = 5

/** Returns why the schedule is not delivering, if there is a reason. */
export function problemOf(
  validator: EntryValidator,
  { entry, recordBytes }: ScheduleSummary,
): string | undefined {
  if (isEnded(repeatOf(entry))) return undefined
  const topic = validator.writable(entry, entry.topic)
  const rejection = topic.ok
    ? (validator.validateRecord(entry, 0, recordBytes) ??
      validator.validateSchemaIds(entry) ??
      validator.authorizeOverlap(entry))
    : topic
  if (rejection !== undefined) return rejection.message
  const { reason, dueMs } = entry
  const { timing, nextAtMs } = repeatOf(entry)
  if (reason.startsWith(deadOccurrencePrefix) || reason.startsWith(unknownOverlapPrefix))
    return reason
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
  const repeat = repeatOf(summary.entry)
  const { lastAtMs, limit, overlap } = repeat
  const nextAtMs = dueAtOf(repeat)
  const problem = problemOf(validator, summary)
  return {
    topic,
    schedule: name,
    ...timingFields(repeat),
    isPaused: repeat.nextAtMs === undefined,
    ...(isEnded(repeat) && { isEnded: true }),
    ...(limit && { count: limit.count }),
    ...(overlap && { skippedCount: overlap.skippedCount }),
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
  return {
    ...timingFields(repeatOf(schedule)),
    ...(key && { key }),
    ...(value && { value }),
    headers: headers.map((each) => ({
      header: each.name,
      ...(each.value && { value: each.value }),
    })),
  }
}

/** Returns the times of the next few occurrences, as they are if none is skipped. */
export function upcomingTimes(schedule: Entry): readonly number[] {
  const repeat = repeatOf(schedule)
  const { timing, limit, endAtMs = Infinity } = repeat
  const count = Math.min(
    upcomingCount,
    limit === undefined ? Infinity : limit.countMax - limit.count,
  )
  const times: number[] = []
  for (let atMs = dueAtOf(repeat); atMs !== undefined && atMs <= endAtMs && times.length < count;) {
    times.push(atMs)
    const following = occurrenceAfter(timing, atMs)
    atMs = following.ok ? following.value : undefined
  }
  return times
}

function timingFields(repeat: Repeat): ScheduleTiming & { readonly catchUpMs: number } {
  const { timing, catchUpMs, startAtMs, endAtMs, limit, overlap } = repeat
  return {
    ...(timing.type === 'cron'
      ? { cron: timing.cron, timeZone: shownTimeZone(timing.timeZone) }
      : { everyMs: timing.everyMs }),
    catchUpMs,
    ...(startAtMs !== undefined && { startAtMs }),
    ...(endAtMs !== undefined && { endAtMs }),
    ...(limit && { countMax: limit.countMax }),
    ...(overlap && { skipIfUnfinishedIn: overlap.group }),
  }
}
