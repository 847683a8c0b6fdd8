/**
 * Produces the occurrences of schedules (repeating jobs). A schedule is an entry that is never delivered itself. When
 * it is due, a round adds an ordinary entry for the occurrence and rewrites the schedule with its next time.
 *
 * Invariant: both are in one atomic batch, and a schedule's times only increase, so no occurrence gets two records.
 */
import { assert, present } from '../../base/assert.ts'
import { utf8 } from '../../base/bytes.ts'
import { partitionIndex } from '../../base/id.ts'
import { type Outcome } from '../api/error-code.ts'
import { occurrenceHeaderNames, type ScheduleDescription } from '../api/schedules.ts'
import { partitionOfKey } from '../client/murmur2.ts'
import { type Entry, type Repeat } from './entry.ts'
import { type Round, type StoredEntry } from './round.ts'
import { occurrenceAfter } from './timing.ts'

/** The maximum number of occurrences in one round. A cron time costs up to a millisecond of the event loop. */
export const occurrenceCountMax = 100
/** The limits of the delay before a blocked schedule is tried again. It grows with the time since the occurrence. */
const blockedRetryMs = { min: 1000, max: 60_000 }

/** Returns the entry of a schedule in this state. A paused schedule is never due. */
export function withRepeat(schedule: Entry, repeat: Repeat): Entry {
  return { ...schedule, repeat, reason: '', dueMs: repeat.nextAtMs ?? Number.MAX_SAFE_INTEGER }
}

export function repeatOf({ repeat }: Entry): Repeat {
  return present(repeat, 'the state of a schedule')
}

/** Adds the due occurrences of a schedule to the round, at most `countMax`. Returns the number that it attempted. */
export function produceOccurrences(round: Round, stored: StoredEntry, countMax: number): number {
  let schedule = stored.entry
  let count = 0
  do {
    schedule = produceOccurrence(round, schedule)
    count += 1
  } while (count < countMax && schedule.dueMs <= round.now.timeOfDayMs && !round.isFull())
  round.write(stored.id, schedule)
  const { topic, name = '', reason } = schedule
  if (reason !== '' && reason !== stored.entry.reason)
    round.warnings.push({ event: 'schedule-blocked', fields: { topic, schedule: name, reason } })
  return count
}

/** Returns the schedule after its next occurrence. If that cannot be produced, it stays due, as in an outage. */
function produceOccurrence(round: Round, schedule: Entry): Entry {
  const repeat = repeatOf(schedule)
  const atMs = present(repeat.nextAtMs, 'the next occurrence of a due schedule')
  const nowMs = round.now.timeOfDayMs
  const blocked = (reason: string): Entry => {
    const retryMs = Math.min(Math.max(nowMs - atMs, blockedRetryMs.min), blockedRetryMs.max)
    return { ...schedule, reason, dueMs: nowMs + retryMs }
  }
  const occurrence = occurrenceOf(round, schedule, atMs)
  if (!occurrence.ok) return blocked(occurrence.message)
  const following = occurrenceAfter(repeat.timing, atMs)
  const oldestMs = nowMs - repeat.catchUpMs
  const isSkipping = following.ok && following.value < oldestMs
  const next = isSkipping ? occurrenceAfter(repeat.timing, oldestMs - 1) : following
  if (!next.ok) return blocked(next.message)
  assert(next.value > atMs, 'a schedule would repeat an occurrence')
  if (isSkipping) {
    const { topic, name = '' } = schedule
    const fields = { topic, schedule: name, fromMs: following.value, untilMs: next.value }
    round.warnings.push({ event: 'schedule-occurrences-skipped', fields })
  }
  round.add(occurrence.value)
  return withRepeat(schedule, { ...repeat, nextAtMs: next.value, lastAtMs: atMs })
}

/** Returns the entry for an occurrence, addressed to the topic that now has the schedule's topic name. */
export function occurrenceOf(
  { validator, now }: Round,
  schedule: Entry,
  atMs: number,
): Outcome<Entry> {
  const topic = validator.writable(schedule, schedule.topic)
  if (!topic.ok) return topic
  const name = utf8(schedule.name ?? '')
  const value: Entry = {
    ...schedule,
    topicId: topic.value.id,
    // Records without a key stay in one partition too, so that they arrive in order.
    partition: partitionIndex(partitionOfKey(schedule.key ?? name, topic.value.partitions.length)),
    kind: 'at',
    dueMs: atMs,
    reason: '',
    name: undefined,
    repeat: undefined,
    headers: [
      ...schedule.headers,
      { name: occurrenceHeaderNames.name, value: name },
      { name: occurrenceHeaderNames.time, value: utf8(String(atMs)) },
    ],
  }
  return validator.validateRecord(value, now.timeOfDayMs) ?? { ok: true, value }
}

/** Describes a schedule without its key and value. */
export function describeSchedule(schedule: Entry): ScheduleDescription {
  const { topic, name = '', principal, reason, value } = schedule
  const { timing, catchUpMs, nextAtMs, lastAtMs } = repeatOf(schedule)
  return {
    topic,
    schedule: name,
    ...(timing.type === 'cron'
      ? { cron: timing.cron, timeZone: timing.timeZone }
      : { everyMs: timing.everyMs }),
    catchUpMs,
    isPaused: nextAtMs === undefined,
    ...(nextAtMs !== undefined && { nextAtMs }),
    ...(lastAtMs !== undefined && { lastAtMs }),
    principal,
    ...(reason !== '' && { problem: reason }),
    valueBytes: value?.length ?? 0,
  }
}
