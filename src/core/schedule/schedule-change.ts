/**
 * Decides requests to create, update, pause, resume and remove a schedule. Each is idempotent, so a client can repeat
 * it after a lost response, and every instance of an application can upsert its schedules when it starts.
 */
import { equalBytes } from '../../base/bytes.ts'
import { partitionIndex } from '../../base/id.ts'
import { reject, type Outcome, type Rejection } from '../api/error-code.ts'
import { scheduledTopic } from '../api/internal-topics.ts'
import { nameProblem } from '../api/scheduled.ts'
import {
  catchUpMsDefault,
  occurrenceHeaderNames,
  scheduleRecordBytesMax,
  scheduleSlotCount,
  timingProblem,
  type ChangeScheduleRequest,
  type ChangeScheduleResponse,
  type ScheduleDefinition,
} from '../api/schedules.ts'
import { partitionOfName } from '../client/scheduled-partition.ts'
import { requireLevel, schedulesLevel } from '../metadata/features.ts'
import { type MetadataImage } from '../metadata/image/image.ts'
import { recordBytesMax, type RecordHeader } from '../record/batch-writer.ts'
import { cronDialectProblem } from './cron-dialects.ts'
import { encodeEntry, type Entry, type Sender, type Timing } from './entry.ts'
import { hasShare } from '../../base/fair-share.ts'
import { scheduleKey } from './records.ts'
import { occurrenceOf, repeatOf, withRepeat } from './repeating.ts'
import { type Round } from './round.ts'
import { jumpConfirmMs } from './schedule-clock.ts'
import { describeSchedule } from './schedule-state.ts'
import { summaryOf } from './schedule-summary.ts'
import { shownTimeZone, timeZoneProblem } from './time-zones.ts'
import { occurrenceAfter } from './timing.ts'

/** Returns the rejection of a request that is invalid whatever the partition stores. */
export function validateScheduleChange(
  image: MetadataImage,
  request: ChangeScheduleRequest,
): Rejection | undefined {
  const { action, topic, schedule, definition } = request
  if (request.metadataOffset > image.offset)
    return reject('NOT_READY', `this broker’s metadata for ${topic} is older than the client’s`)
  const problem =
    nameProblem('the name of a schedule', schedule) ??
    nameProblem('topic', topic) ??
    (action === 'upsert' ? timingProblem(definition ?? {}) : undefined)
  if (problem !== undefined) return reject('INVALID_REQUEST', problem)
  const scheduledId = image.topicIds.get(scheduledTopic)
  const scheduled = scheduledId === undefined ? undefined : image.topics.get(scheduledId)
  const partition = partitionOfName(topic, schedule, scheduled?.partitions.length ?? 1)
  if (partition !== request.partition)
    return reject(
      'INVALID_REQUEST',
      `the schedule ${schedule} belongs in ${scheduledTopic}-${partition}`,
    )
  if (action !== 'upsert' || definition === undefined) return undefined
  return requireLevel(image, schedulesLevel, 'A schedule') ?? validateRecordOf(definition)
}

function validateRecordOf(definition: ScheduleDefinition): Rejection | undefined {
  const headers = headersOf(definition)
  const reserved = headers.find(({ name }) => Object.values(occurrenceHeaderNames).includes(name))
  if (reserved !== undefined)
    return reject(
      'INVALID_REQUEST',
      `the header ${reserved.name} is set by the schedule: remove it from headers`,
    )
  const bytes = recordBytesMax(definition.key, definition.value, headers)
  if (bytes <= scheduleRecordBytesMax) return undefined
  const message = `the record of a schedule has ${bytes} bytes, but the limit is ${scheduleRecordBytesMax}: send a reference to the data instead`
  return reject('MESSAGE_TOO_LARGE', message)
}

/** Adds a validated change to the round, unless it is rejected or has no effect. */
export function decideScheduleChange(
  round: Round,
  request: ChangeScheduleRequest,
  caller: Sender,
): Outcome<ChangeScheduleResponse> {
  const { action, topic, schedule: name, definition } = request
  const client = round.validator.clientOf(caller, request.onBehalfOf)
  const key = scheduleKey(topic, name)
  const stored = round.named(key, name)
  const upsert = { topic, name, definition, client }
  if (stored === undefined) {
    if (action !== 'upsert') return { ok: true, value: { outcome: 'missing' } }
    const created = rejectAtLimit(round, client) ?? defined(round, upsert, undefined)
    if (!created.ok) return created
    round.add(created.value, key)
    return responseOf(round, 'created', created.value)
  }
  const { id, entry: before } = stored
  const after =
    action === 'upsert'
      ? defined(round, upsert, before)
      : withPause(round, before, action !== 'resume')
  if (!after.ok) return after
  if (action !== 'remove' && isUnchanged(round, before, after.value))
    return responseOf(round, 'unchanged', before)
  const denial = round.validator.authorizeChange(client, before)
  if (denial !== undefined) return denial
  if (action !== 'remove') {
    round.write(id, after.value)
    return responseOf(round, 'updated', after.value, before)
  }
  round.write(id, undefined)
  round.assign(key, undefined)
  return { ok: true, value: { outcome: 'removed' } }
}

function rejectAtLimit(round: Round, { principal }: Sender): Rejection | undefined {
  const owners = round.scheduleOwners()
  const ownCount = owners.filter((owner) => owner === principal).length
  if (hasShare(ownCount, owners.length, scheduleSlotCount)) return undefined
  const message = `${principal} owns ${ownCount} schedules in this partition of ${scheduledTopic}, which has ${scheduleSlotCount - owners.length} of ${scheduleSlotCount} slots free, and a principal may own only as many as are free: remove unused schedules, or let one start several jobs`
  return reject('POLICY_VIOLATION', message)
}

interface Upsert {
  readonly topic: string
  readonly name: string
  readonly definition: ScheduleDefinition | undefined
  readonly client: Sender
}

/** Returns the schedule with a new definition. It stays paused, and keeps its next occurrence if its timing is the same. */
function defined(round: Round, upsert: Upsert, before: Entry | undefined): Outcome<Entry> {
  const { topic, name, client, definition = { headers: [] } } = upsert
  const target = round.validator.writable(client, topic)
  if (!target.ok) return target
  const old = before?.repeat
  const timing = timingOf(definition, old?.timing, round.now.acceptedMs)
  const rejection =
    timing === old?.timing
      ? undefined
      : (rejectAmbiguous(timing, old?.timing) ?? rejectDuringClockJump(round))
  if (rejection !== undefined) return rejection
  const next = nextOccurrence(round, timing, old?.lastAtMs)
  if (!next.ok) return next
  const keepsNext = old !== undefined && (timing === old.timing || old.nextAtMs === undefined)
  const entry: Entry = {
    topicId: target.value.id,
    partition: partitionIndex(0),
    kind: 'repeat',
    dueMs: 0,
    topic,
    name,
    ...ownerOf(round, client, before),
    reason: '',
    timestampMs: -1,
    key: definition.key,
    value: definition.value,
    headers: headersOf(definition),
  }
  const value = withRepeat(entry, {
    timing,
    catchUpMs: definition.catchUpMs ?? catchUpMsDefault,
    nextAtMs: keepsNext ? old.nextAtMs : next.value,
    lastAtMs: old?.lastAtMs,
  })
  const occurrence = occurrenceOf(round, value, next.value)
  return occurrence.ok ? { ok: true, value } : occurrence
}

/**
 * An administrator's edit keeps the owner, whose next upsert would otherwise be denied. The caller takes over only from an
 * owner that may no longer write to the topic.
 */
function ownerOf(round: Round, client: Sender, before: Entry | undefined): Sender {
  if (before === undefined || before.principal === client.principal || !mayWrite(round, before))
    return client
  return { principal: before.principal, peer: before.peer }
}

function mayWrite({ validator }: Round, schedule: Entry): boolean {
  return validator.authorize(schedule, 'write', schedule.topic) === undefined
}

/** An ambiguous expression or time zone that the schedule already has keeps its meaning. */
function rejectAmbiguous(timing: Timing, old: Timing | undefined): Rejection | undefined {
  if (timing.type !== 'cron') return undefined
  const { cron, timeZone } = old?.type === 'cron' ? old : { cron: undefined, timeZone: undefined }
  const problem =
    (timing.timeZone === timeZone ? undefined : timeZoneProblem(timing.timeZone)) ??
    (timing.cron === cron ? undefined : cronDialectProblem(timing.cron))
  return problem === undefined ? undefined : reject('INVALID_REQUEST', problem)
}

/** Returns `old` itself if the definition has the same timing, so that an interval keeps its phase. */
function timingOf(definition: ScheduleDefinition, old: Timing | undefined, nowMs: number): Timing {
  const { cron = '', timeZone = 'UTC', everyMs } = definition
  if (everyMs !== undefined)
    return old?.type === 'interval' && old.everyMs === everyMs
      ? old
      : { type: 'interval', everyMs, anchorMs: nowMs }
  if (old?.type !== 'cron' || ![old.timeZone, shownTimeZone(old.timeZone)].includes(timeZone))
    return { type: 'cron', cron, timeZone }
  return old.cron === cron ? old : { ...old, cron }
}

function withPause(round: Round, schedule: Entry, isPaused: boolean): Outcome<Entry> {
  const repeat = repeatOf(schedule)
  if (isPaused === (repeat.nextAtMs === undefined)) return { ok: true, value: schedule }
  if (isPaused) return { ok: true, value: withRepeat(schedule, { ...repeat, nextAtMs: undefined }) }
  const next = rejectDuringClockJump(round) ?? nextOccurrence(round, repeat.timing, repeat.lastAtMs)
  return next.ok
    ? { ok: true, value: withRepeat(schedule, { ...repeat, nextAtMs: next.value }) }
    : next
}

/**
 * This leader's clock may be behind the one that produced the last occurrence. A backward jump counts only once it is
 * accepted, because after its correction the schedule would catch up on times when it was paused or did not exist.
 */
function nextOccurrence({ now }: Round, timing: Timing, lastAtMs = 0): Outcome<number> {
  return occurrenceAfter(timing, Math.max(now.acceptedMs, lastAtMs))
}

/**
 * A schedule cannot start until a large backward jump is accepted or corrected. If it started from the old time and the
 * jump lasted, its first occurrence would be late by the size of the jump.
 */
function rejectDuringClockJump({ now }: Round): Rejection | undefined {
  const jumpMs = now.acceptedMs - now.timeOfDayMs
  if (jumpMs <= jumpConfirmMs) return undefined
  const message = `the broker’s clock was set back by ${Math.round(jumpMs / 1000)} s, so a schedule cannot start yet: retry in ${jumpConfirmMs / 1000} s`
  return reject('NOT_READY', message)
}

/** Another address of the owner is a change only if the stored one may no longer write. */
function isUnchanged(round: Round, before: Entry, after: Entry): boolean {
  const { topicId, reason, dueMs } = before
  const peer = mayWrite(round, before) ? before.peer : after.peer
  return equalBytes(encodeEntry(before), encodeEntry({ ...after, peer, topicId, reason, dueMs }))
}

function headersOf({ headers }: ScheduleDefinition): readonly RecordHeader[] {
  return headers.map(({ header, value }) => ({ name: header, value }))
}

function responseOf(
  { validator }: Round,
  outcome: ChangeScheduleResponse['outcome'],
  schedule: Entry,
  { principal }: Entry = schedule,
): Outcome<ChangeScheduleResponse> {
  const description = describeSchedule(validator, summaryOf(schedule))
  const owner = principal === schedule.principal ? {} : { previousPrincipal: principal }
  return { ok: true, value: { outcome, description, ...owner } }
}
