/**
 * Produces the occurrences of schedules (repeating jobs). A schedule is an entry that is never delivered itself. When
 * it is due, a round adds an ordinary entry for the occurrence and rewrites the schedule with its next time.
 *
 * Invariant: both are in one atomic batch, and a schedule's times only increase, so no occurrence gets two records.
 */
import { assert, present } from '../../../../../base/assert.ts'
import { utf8 } from '../../../../../base/bytes.ts'
import {
  partitionIndex,
  type Offset,
  type PartitionIndex,
  type TopicId,
} from '../../../../../base/id.ts'
import { type Outcome } from '../../../../../protocol/core/api/error-code.ts'
import { partitionOfKey } from '../../../../../client/core/murmur2.ts'
import { batchHeaderBytes } from '../../../../../protocol/core/record/batch-header.ts'
import { recordBytesMax } from '../../../../../protocol/core/record/batch-writer.ts'
import {
  deadOccurrencePrefix,
  throttledReason,
  unknownOverlapPrefix,
  type Entry,
} from '../entry.ts'
import { occurrenceHeaders } from './occurrence-headers.ts'
import { dueAtOf, withRecord, type Repeat } from './repeat.ts'
import { type Round, type StoredEntry } from '../round.ts'
import { occurrenceAfter } from './timing.ts'

/** The maximum number of occurrences in one round. A cron time costs up to a millisecond of the event loop. */
export const occurrenceCountMax = 100
/** The limits of the delay before a blocked schedule is tried again. It grows with the time since the occurrence. */
const blockedRetryMs = { min: 1000, max: 60_000 }
/** How many manual runs a schedule remembers. */
const rememberedRuns = 16

/** Returns the entry of a schedule in this state. One that is paused or has ended is never due. */
export function withRepeat(schedule: Entry, repeat: Repeat): Entry {
  return { ...schedule, repeat, reason: '', dueMs: dueAtOf(repeat) ?? Number.MAX_SAFE_INTEGER }
}

export function repeatOf({ repeat }: Entry): Repeat {
  return present(repeat, 'the state of a schedule')
}

/** Charges an occurrence to its owner's produce quota, and returns how long it must wait, in ms. */
export type ChargeOccurrence = (principal: string, bytes: number) => number

/** A record of a topic, as a job of one share group. */
export interface JobLocation {
  readonly group: string
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly offset: Offset
  /** The job's ID, unless that is its position. */
  readonly id?: string
}

export type JobCheck =
  | { readonly state: 'finished' | 'unfinished' }
  | { readonly state: 'checking'; readonly waitMs: number }
  | { readonly state: 'unknown'; readonly reason: string }

interface OccurrenceContext {
  readonly charge: ChargeOccurrence
  /** Returns the state of the schedule's latest job, as it was at `atMs` or later. */
  readonly checkJob: (location: JobLocation, atMs: number) => JobCheck
}

/** Adds the due occurrences of a schedule to the round, at most `countMax`. Returns the number that it attempted. */
export function produceOccurrences(
  round: Round,
  stored: StoredEntry,
  countMax: number,
  context: OccurrenceContext,
): number {
  const nowMs = round.now.timeOfDayMs
  let schedule = stored.entry
  let count = 0
  do {
    schedule = produceOccurrence(round, schedule, context)
    count += 1
  } while (count < countMax && schedule.dueMs <= nowMs && !round.isFull())
  // A schedule that is still catching up goes behind those that are due, so that it cannot starve them.
  round.write(stored.id, { ...schedule, dueMs: Math.max(schedule.dueMs, nowMs) })
  const { topic, name = '', reason } = schedule
  if (![stored.entry.reason, throttledReason, ''].includes(reason))
    round.warnings.push({
      event: 'schedule-blocked',
      fields: { topic, schedule: name, reason },
    })
  return count
}

/** Returns the schedule after its next occurrence. If that cannot be produced, it stays due, as in an outage. */
function produceOccurrence(
  round: Round,
  schedule: Entry,
  { charge, checkJob }: OccurrenceContext,
): Entry {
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
  const previous = checkPrevious(schedule, occurrence.value, (job) => checkJob(job, atMs))
  if (previous.state === 'checking') return { ...schedule, dueMs: nowMs + previous.waitMs }
  if (previous.state === 'unknown') return blocked(unknownOverlapPrefix + previous.reason)
  const { overlap, limit, endAtMs = Infinity } = repeat
  if (overlap !== undefined && previous.state === 'unfinished') {
    const skipped = { ...overlap, skippedCount: overlap.skippedCount + 1 }
    return withRepeat(schedule, { ...repeat, nextAtMs: next.value, overlap: skipped })
  }
  // An occurrence is charged once and then waits for its turn, so that waiting rewrites the schedule only once.
  if (schedule.reason !== throttledReason) {
    const waitMs = chargeFor(occurrence.value, charge)
    if (waitMs > 0) return { ...schedule, reason: throttledReason, dueMs: nowMs + waitMs }
  }
  if (isSkipping && following.value <= endAtMs) {
    const { topic, name = '' } = schedule
    const fields = { topic, schedule: name, fromMs: following.value, untilMs: next.value }
    round.warnings.push({ event: 'schedule-occurrences-skipped', fields })
  }
  round.add(occurrence.value)
  const counted = limit && { ...limit, count: limit.count + 1 }
  return withRepeat(schedule, { ...withRecord(repeat, atMs), nextAtMs: next.value, limit: counted })
}

function checkPrevious(
  schedule: Entry,
  occurrence: Entry,
  check: (location: JobLocation) => JobCheck,
): JobCheck {
  const { overlap } = repeatOf(schedule)
  const { topicId } = schedule
  if (overlap?.latest === 'undelivered') return { state: 'unfinished' }
  // A record of a topic that has been recreated is gone.
  if (overlap?.latest === undefined || topicId !== occurrence.topicId) return { state: 'finished' }
  return check({ group: overlap.group, topicId, ...overlap.latest })
}

function chargeFor({ principal, key, value, headers }: Entry, charge: ChargeOccurrence): number {
  return charge(principal, batchHeaderBytes + recordBytesMax(key, value, headers))
}

/** Adds a record for a manual run to the round, and returns the schedule after it. Its next occurrence is unchanged. */
export function produceRun(
  round: Round,
  schedule: Entry,
  runId: number,
  charge: ChargeOccurrence,
): Outcome<Entry> {
  const repeat = repeatOf(schedule)
  const { timing, lastAtMs = 0, runs = [] } = repeat
  const nowMs = round.now.timeOfDayMs
  // The time identifies the record, so it must differ from those of all other runs and of all occurrences.
  const unusedMs = Math.max(nowMs, lastAtMs + 1, (runs.at(-1)?.atMs ?? 0) + 1)
  const regular = occurrenceAfter(timing, unusedMs - 1)
  const atMs = regular.ok && regular.value === unusedMs ? unusedMs + 1 : unusedMs
  const occurrence = occurrenceOf(round, schedule, atMs)
  if (!occurrence.ok) return occurrence
  const full = round.rejectSender(schedule.principal)
  if (full !== undefined) return full
  round.add({ ...occurrence.value, dueMs: nowMs + chargeFor(occurrence.value, charge) })
  const reason = schedule.reason.startsWith(deadOccurrencePrefix) ? '' : schedule.reason
  const remembered = [...runs, { runId, atMs }].slice(-rememberedRuns)
  const after = { ...withRecord(repeat, atMs), runs: remembered }
  return { ok: true, value: { ...schedule, reason, repeat: after } }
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
    headers: occurrenceHeaders(schedule, atMs),
  }
  const rejection =
    validator.validateRecord(value, now.timeOfDayMs) ??
    validator.validateSchemaIds(value) ??
    validator.authorizeOverlap(schedule)
  return rejection ?? { ok: true, value }
}
