/** Lists the entries in the index of one `__scheduled` partition for operators. It runs concurrently with replay. */
import { offset } from '../../base/id.ts'
import {
  scheduledCountMax,
  type ListScheduledRequest,
  type ScheduledEntry,
  type ScheduledTopicCounts,
} from '../../core/api/scheduled.ts'
import { type ListSchedulesRequest, type ScheduleDescription } from '../../core/api/schedules.ts'
import { retryQueueOf } from '../../core/record/retry-headers.ts'
import { decodeEntry, hasSharedLane, type Entry } from '../../core/schedule/entry.ts'
import { type EntryValidator } from '../../core/schedule/entry-validator.ts'
import { type ClockStamp } from '../../core/schedule/records.ts'
import { definitionOf, describeSchedule } from '../../core/schedule/schedule-state.ts'
import { summaryOf } from '../../core/schedule/schedule-summary.ts'
import { timeFor } from '../../core/schedule/schedule-clock.ts'
import { comparePositions, type Lane, type LanePosition } from '../../core/schedule/schedule.ts'
import { type ScheduleIndex } from './schedule-index.ts'

/** Listed keys and values are truncated to this size. */
const shownBytesMax = 1024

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
  for (const lane of lanes) {
    const from = after === undefined ? lane.first : { dueMs: after.atMs, id: offset(after.id + 1) }
    const shiftMs = now.timeOfDayMs - timeFor(lane.kind, now)
    const rows = await index.rows(lane, from, countMax)
    const positions = rows.map(({ dueMs, id }) => ({ dueMs: Math.max(0, dueMs + shiftMs), id }))
    earliest = [...earliest, ...positions].sort(comparePositions).slice(0, countMax)
  }
  const entries: ScheduledEntry[] = []
  for (const { id, dueMs } of earliest) {
    const bytes = await index.entryBytes(id)
    const entry = bytes && decodeEntry(bytes)
    if (entry === undefined || (entry.kind === 'dead') !== isDead) continue
    const { partition, principal, reason, name, value } = entry
    const retryQueue = retryQueueOf(entry.headers)
    entries.push({
      id,
      partition,
      atMs: dueMs,
      principal,
      ...(isDead && { reason }),
      ...previewOf(entry),
      ...(name !== undefined && { deduplicationId: name }),
      ...(retryQueue !== undefined && { retryQueue }),
      valueBytes: value?.length ?? 0,
    })
  }
  return entries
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
      ...(name !== undefined && { definition: definitionOf(entry) }),
    })
  }
  return schedules
}

function previewOf({ key, value }: Entry): Pick<ScheduledEntry, 'key' | 'value'> {
  return {
    ...(key && { key: new Uint8Array(key.subarray(0, shownBytesMax)) }),
    ...(value && { value: new Uint8Array(value.subarray(0, shownBytesMax)) }),
  }
}
