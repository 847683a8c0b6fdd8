/** Lists the entries in the index of one `__scheduled` partition for operators. It runs concurrently with replay. */
import { offset, type Offset, type TopicId, partitionKey } from '../../../../base/id.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { type JobRange } from '../../core/api/jobs.ts'
import {
  scheduledCountMax,
  type DescribeScheduledRequest,
  type ListScheduledRequest,
  type ScheduledEntry,
  type ScheduledOutcome,
  type ScheduledTopicCounts,
} from '../../core/api/scheduled.ts'
import { type ListSchedulesRequest, type ScheduleDescription } from '../../core/api/schedules.ts'
import { jobIdIn } from '../../../../protocol/core/record/job-id-header.ts'
import { retryQueueOf } from '../../../../protocol/core/record/retry-headers.ts'
import { decodeEntry, hasSharedLane, isTicket, type Entry } from '../../core/schedule/entry.ts'
import { type EntryValidator } from '../../core/schedule/entry-validator.ts'
import { outcomeOfEntry, type OutcomeQuery } from '../../core/schedule/receipts.ts'
import { type ClockStamp, deliveredKey, deduplicationKey } from '../../core/schedule/records.ts'
import {
  definitionOf,
  describeSchedule,
  upcomingTimes,
} from '../../core/schedule/repeating/schedule-state.ts'
import { summaryOf } from '../../core/schedule/repeating/schedule-summary.ts'
import { timeFor } from '../../core/schedule/schedule-clock.ts'
import { comparePositions, type Lane, type LanePosition } from '../../core/schedule/schedule.ts'
import { type ScheduleIndex } from './schedule-index.ts'
import { type ScheduleReplica } from './schedule-replica.ts'

/** Listed keys and values are truncated to this size. */
const shownBytesMax = 1024
/** The longest wait of a request for a delivery. */
const deliveryWaitMsMax = 1000

/** Returns the number of waiting and dead entries of each topic in these lanes. */
export function countsOf(lanes: Iterable<Lane>): readonly ScheduledTopicCounts[] {
  const counts = new Map<string, ScheduledTopicCounts>()
  for (const { topic, kind, count } of lanes) {
    if (hasSharedLane(kind)) continue
    const { waitingCount = 0, deadCount = 0 } = counts.get(topic) ?? {}
    const dead = kind === 'dead' ? count : 0
    counts.set(topic, {
      topic,
      waitingCount: waitingCount + count - dead,
      deadCount: deadCount + dead,
    })
  }
  return [...counts.values()]
}

/** Returns the earliest entries of the requested topic. */
export async function listEntries(
  index: ScheduleIndex,
  { topic, isDead, after, countMax: requestedCount }: ListScheduledRequest,
  now: ClockStamp,
): Promise<readonly ScheduledEntry[]> {
  const countMax = Math.min(requestedCount, scheduledCountMax)
  const lanes = [...index.schedule.lanes.values()].filter(
    (lane) =>
      lane.topic === topic && !hasSharedLane(lane.kind) && (lane.kind === 'dead') === isDead,
  )
  let earliest: readonly LanePosition[] = []
  const next = after && {
    dueMs: after.atMs,
    id: offset(Math.min(after.id + 1, Number.MAX_SAFE_INTEGER)),
  }
  for (const lane of lanes) {
    const from = next ?? lane.first
    const shiftMs = now.timeOfDayMs - timeFor(lane.kind, now)
    const rows = await index.rows(lane, from, countMax)
    const positions = rows.map(({ dueMs, id }) => ({ dueMs: Math.max(0, dueMs + shiftMs), id }))
    earliest = [...earliest, ...positions].sort(comparePositions).slice(0, countMax)
  }
  const entries: ScheduledEntry[] = []
  for (const { id, dueMs } of earliest) {
    const bytes = await index.entryBytes(id)
    const entry = bytes && decodeEntry(bytes)
    if (entry === undefined || entry.kind === 'receipt' || (entry.kind === 'dead') !== isDead)
      continue
    entries.push(listedEntry(id, entry, dueMs))
  }
  return entries
}

function listedEntry(id: Offset, entry: Entry, atMs: number): ScheduledEntry {
  const { kind, partition, principal, reason, name, value } = entry
  const retryQueue = retryQueueOf(entry.headers)
  return {
    id,
    partition,
    atMs,
    principal,
    ...(kind === 'dead' && { reason }),
    ...(isTicket(entry) && { jobId: jobIdIn(entry.headers) ?? '' }),
    ...previewOf(entry),
    ...(name !== undefined && { deduplicationId: name }),
    ...(retryQueue !== undefined && { retryQueue }),
    valueBytes: value?.length ?? 0,
  }
}

/** Returns what has become of some entries. It first waits briefly if the first one is due. */
export async function describeEntries(
  replica: ScheduleReplica,
  index: ScheduleIndex,
  request: DescribeScheduledRequest & Pick<OutcomeQuery, 'caller' | 'via' | 'validator'>,
): Promise<readonly ScheduledOutcome[]> {
  const read = (id: Offset): Entry | undefined => {
    const bytes = index.read(id)
    return bytes && decodeEntry(bytes)
  }
  const outcomeOf = (id: Offset): ScheduledOutcome =>
    outcomeOfEntry(id, { ...request, now: replica.now(), read })
  const [first] = request.ids
  const waitMs = Math.min(request.waitMsMax, deliveryWaitMsMax)
  if (first !== undefined) await replica.until(() => outcomeOf(first).state !== 'due', waitMs)
  const outcomes: ScheduledOutcome[] = []
  for (const id of request.ids) {
    await index.yieldIfBusy()
    outcomes.push(outcomeOf(id))
  }
  const [only, another] = outcomes
  if (first === undefined || only === undefined || another !== undefined) return outcomes
  const id = only.originalId ?? first
  const isShown =
    only.state !== 'unknown' &&
    request.validator.authorize(request.caller, 'read', request.topic) === undefined
  const entry = isShown ? read(id) : undefined
  if (entry === undefined || entry.kind === 'receipt') return outcomes
  const now = replica.now()
  const atMs = entry.dueMs + now.timeOfDayMs - timeFor(entry.incoming?.kind ?? entry.kind, now)
  const whole = request.isWhole === true && previewOf(entry, Infinity)
  return [{ ...only, record: { ...listedEntry(id, entry, Math.max(0, atMs)), ...whole } }]
}

/**
 * Returns some of the receipts with a deduplication window whose records are in these ranges. Returns undefined while a
 * delivery that may have written such a record has no receipts yet.
 */
export async function windowsIn(
  replica: ScheduleReplica,
  index: ScheduleIndex,
  topicId: TopicId,
  ranges: readonly JobRange[],
): Promise<readonly Offset[] | undefined> {
  const { deliveries } = index.schedule
  const inFlight = ranges.flatMap(
    ({ partition }) => deliveries.get(partitionKey({ topicId, partition })) ?? [],
  )
  const haveEnded = (): boolean =>
    inFlight.every((one) => deliveries.get(partitionKey(one)) !== one)
  await replica.until(haveEnded, deliveryWaitMsMax)
  if (!haveEnded()) return undefined
  const ids: Offset[] = []
  for (const { partition, first, last } of ranges) {
    if (ids.length >= scheduledCountMax) break
    const from = deliveredKey({ topicId, partition }, first)
    const to = Uint8Array.of(...deliveredKey({ topicId, partition }, last), 0)
    if (first <= last)
      ids.push(...(await index.idsIn({ from, to }, scheduledCountMax - ids.length)))
  }
  return ids
}

/** Like `describeEntries`, for the entry that has a deduplication ID or an alias. In a job queue, it may be of any level. */
export async function describeNamed(
  replica: ScheduleReplica,
  index: ScheduleIndex,
  request: Parameters<typeof describeEntries>[2],
  name: string,
): Promise<ScheduledOutcome> {
  const topicId = request.validator.image.topicIds.get(request.topic)
  const id = topicId === undefined ? undefined : index.idOf(deduplicationKey(topicId, name))
  const bytes = id === undefined ? undefined : index.read(id)
  const topic = bytes && decodeEntry(bytes).topic
  if (id === undefined || topic === undefined || ![topic, queueOf(topic)].includes(request.topic))
    return { state: 'unknown' }
  const [outcome] = await describeEntries(replica, index, { ...request, topic, ids: [id] })
  return outcome === undefined || outcome.state === 'unknown'
    ? { state: 'unknown' }
    : { originalId: id, ...outcome }
}

/** Returns all schedules, those of one topic with the start of their keys and values, or one with its definition. */
export async function listSchedules(
  index: ScheduleIndex,
  validator: EntryValidator,
  { topic, schedule: name }: ListSchedulesRequest,
): Promise<readonly ScheduleDescription[]> {
  const summaries = [...index.schedule.summaries]
  if (topic === undefined) return summaries.map(([, each]) => describeSchedule(validator, each))
  const schedules: ScheduleDescription[] = []
  for (const [id, { entry: listed }] of summaries) {
    if (listed.topic !== topic || (name !== undefined && listed.name !== name)) continue
    const bytes = await index.entryBytes(id)
    if (bytes === undefined) continue
    const entry = decodeEntry(bytes)
    schedules.push({
      ...describeSchedule(validator, summaryOf(entry)),
      ...previewOf(entry),
      ...(name !== undefined && {
        definition: definitionOf(entry),
        upcomingAtMs: upcomingTimes(entry),
      }),
    })
  }
  return schedules
}

function previewOf(
  { key, value }: Entry,
  bytesMax = shownBytesMax,
): Pick<ScheduledEntry, 'key' | 'value'> {
  return {
    ...(key && { key: new Uint8Array(key.subarray(0, bytesMax)) }),
    ...(value && { value: new Uint8Array(value.subarray(0, bytesMax)) }),
  }
}
