/**
 * Decides requests to create, update, pause, resume, run and remove a schedule. Each is idempotent, so a client can repeat
 * it after a lost response, and every instance of an application can upsert its schedules when it starts.
 */
import { present } from '../../../../../base/assert.ts'
import { equalBytes, lenientTextOf } from '../../../../../base/bytes.ts'
import { partitionIndex } from '../../../../../base/id.ts'
import {
  reject,
  type Outcome,
  type Rejection,
} from '../../../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../../../protocol/core/api/internal-topics.ts'
import { nameProblem } from '../../api/scheduled.ts'
import {
  catchUpMsDefault,
  occurrenceHeaderNames,
  scheduleRecordBytesMax,
  scheduleSlotCount,
  timingProblem,
  type ChangeScheduleRequest,
  type ChangeScheduleResponse,
  type ScheduleDefinition,
} from '../../api/schedules.ts'
import { partitionOfName } from '../scheduled-partition.ts'
import { type MetadataImage } from '../../../../../cluster/metadata/core/image/image.ts'
import {
  recordBytesMax,
  type RecordHeader,
} from '../../../../../protocol/core/record/batch-writer.ts'
import { encodeEntry, type Entry, type Sender } from '../entry.ts'
import { hasShare } from '../../../../../base/fair-share.ts'
import { scheduleKey } from '../records.ts'
import { definitionTextOf } from '../../settings/stored-definition.ts'
import { rejectOutdated } from './declared-schedules.ts'
import { isEnded, type Repeat, type Timing } from './repeat.ts'
import {
  occurrenceOf,
  produceRun,
  repeatOf,
  withRepeat,
  type ChargeOccurrence,
} from './repeating.ts'
import { type Round, type StoredEntry } from '../round.ts'
import { jumpConfirmMs } from '../schedule-clock.ts'
import { describeSchedule } from './schedule-state.ts'
import { summaryOf } from './schedule-summary.ts'
import { occurrenceAfter } from './timing.ts'
import { cronDialectProblem } from './cron-dialects.ts'
import { shownTimeZone, timeZoneProblem } from './time-zones.ts'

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
    (action === 'upsert' ? timingProblem(definition ?? {}) : undefined) ??
    (action === 'run' && request.runId === undefined ? 'a run needs a runId' : undefined)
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
  return validateRecordOf(definition)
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
  charge: ChargeOccurrence,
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
  if (action === 'run')
    return decideRun(round, stored, { client, runId: request.runId ?? 0 }, charge)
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

function decideRun(
  round: Round,
  { id, entry: before }: StoredEntry,
  { client, runId }: { readonly client: Sender; readonly runId: number },
  charge: ChargeOccurrence,
): Outcome<ChangeScheduleResponse> {
  const denial = round.validator.authorizeChange(client, before)
  if (denial !== undefined) return denial
  const runOf = (schedule: Entry): number | undefined =>
    repeatOf(schedule).runs?.find((run) => run.runId === runId)?.atMs
  const isRepeated = runOf(before) !== undefined
  const after = isRepeated
    ? { ok: true as const, value: before }
    : produceRun(round, before, runId, charge)
  if (!after.ok) return after
  if (!isRepeated) round.write(id, after.value)
  const description = describeSchedule(round.validator, summaryOf(after.value))
  const runAtMs = present(runOf(after.value), 'the time of a run')
  return {
    ok: true,
    value: { outcome: isRepeated ? 'unchanged' : 'updated', description, runAtMs },
  }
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
  const target = round.validator.rejectIfDeleted(topic) ?? round.validator.writable(client, topic)
  if (!target.ok) return target
  const old = before?.repeat
  const timing = timingOf(definition, old, round.now.acceptedMs)
  const rejection =
    timing === old?.timing
      ? undefined
      : (rejectAmbiguous(timing, old?.timing) ?? rejectDuringClockJump(round))
  if (rejection !== undefined) return rejection
  const repeat = redefined(definition, timing, old)
  const next = nextOccurrence(round, repeat)
  if (!next.ok) return next
  const entry: Entry = {
    topicId: before?.topicId ?? target.value.id,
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
  const { image } = round.validator
  const invalid = rejectOutdated(image, entry, before) ?? rejectJobValue(image, entry)
  if (invalid !== undefined) return invalid
  const value = withRepeat(
    entry,
    keepsNext(old, repeat) ? repeat : { ...repeat, nextAtMs: next.value },
  )
  const occurrence = occurrenceOf(round, value, next.value)
  return occurrence.ok ? { ok: true, value } : occurrence
}

/** Whether the workers of a job queue can read a value. */
export function isJobValue(value: Uint8Array): boolean {
  try {
    JSON.parse(lenientTextOf(value))
    return true
  } catch {
    return false
  }
}

function rejectJobValue(image: MetadataImage, { topic, value }: Entry): Rejection | undefined {
  if (definitionTextOf(image, topic) === '' || (value !== undefined && isJobValue(value)))
    return undefined
  const message = `topic ${topic} belongs to a job queue, so the value of a schedule must be JSON, such as {} or "text"`
  return reject('INVALID_RECORD', message)
}

/** Returns the state with a new definition, and still with the old next occurrence. */
function redefined(
  definition: ScheduleDefinition,
  timing: Timing,
  old: Repeat | undefined,
): Repeat {
  const { startAtMs, endAtMs, countMax, skipIfUnfinishedIn: group } = definition
  return {
    timing,
    catchUpMs: definition.catchUpMs ?? catchUpMsDefault,
    nextAtMs: old?.nextAtMs,
    lastAtMs: old?.lastAtMs,
    startAtMs,
    endAtMs,
    limit: countMax === undefined ? undefined : { countMax, count: old?.limit?.count ?? 0 },
    overlap:
      group === undefined
        ? undefined
        : { skippedCount: 0, latest: undefined, ...old?.overlap, group },
    runs: old?.runs,
  }
}

/** A schedule whose end is lifted continues from now, and does not catch up on the time since it ended. */
function keepsNext(old: Repeat | undefined, repeat: Repeat): boolean {
  if (old?.nextAtMs === undefined) return old !== undefined
  const isSame = repeat.timing === old.timing && repeat.startAtMs === old.startAtMs
  return isSame && (!isEnded(old) || isEnded(repeat))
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

/** Returns the old timing itself if the definition has the same timing, so that an interval keeps its phase. */
function timingOf(
  definition: ScheduleDefinition,
  before: Repeat | undefined,
  nowMs: number,
): Timing {
  const { cron = '', timeZone = 'UTC', everyMs, startAtMs } = definition
  const old = before?.timing
  if (everyMs !== undefined)
    return old?.type === 'interval' && old.everyMs === everyMs && before?.startAtMs === startAtMs
      ? old
      : {
          type: 'interval',
          everyMs,
          anchorMs: startAtMs === undefined ? nowMs : startAtMs - everyMs,
        }
  if (old?.type !== 'cron' || ![old.timeZone, shownTimeZone(old.timeZone)].includes(timeZone))
    return { type: 'cron', cron, timeZone }
  return old.cron === cron ? old : { ...old, cron }
}

function withPause(round: Round, schedule: Entry, isPaused: boolean): Outcome<Entry> {
  const repeat = repeatOf(schedule)
  if (isPaused === (repeat.nextAtMs === undefined)) return { ok: true, value: schedule }
  if (isPaused) return { ok: true, value: withRepeat(schedule, { ...repeat, nextAtMs: undefined }) }
  const next = rejectDuringClockJump(round) ?? nextOccurrence(round, repeat)
  return next.ok
    ? { ok: true, value: withRepeat(schedule, { ...repeat, nextAtMs: next.value }) }
    : next
}

/**
 * This leader's clock may be behind the one that produced the last occurrence. A backward jump counts only once it is
 * accepted, because after its correction the schedule would catch up on times when it was paused or did not exist.
 */
function nextOccurrence(
  { now }: Round,
  { timing, lastAtMs = 0, startAtMs = 0 }: Repeat,
): Outcome<number> {
  return occurrenceAfter(timing, Math.max(now.acceptedMs, lastAtMs, startAtMs - 1))
}

/**
 * A schedule cannot start until a large backward jump is accepted or corrected. If it started from the old time and the
 * jump lasted, its first occurrence would be late by the size of the jump.
 */
function rejectDuringClockJump({ now }: Round): Rejection | undefined {
  if (now.isUnconfirmed === true)
    return reject(
      'NOT_READY',
      'the nodes have not agreed on the time, so a schedule cannot start yet. See: sluice doctor',
    )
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
