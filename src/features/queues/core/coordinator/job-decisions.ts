/**
 * Decides the job records that accompany a save, a reset or a sweep of share states. They are appended in the same
 * batch as the states, so a job's status never disagrees with its delivery state.
 *
 * Invariants:
 * - A job's outcome is set once, except that a dead job can be retried, and that a flow takes over its cancelled
 *   jobs. Changes may be repeated, and those of different partitions arrive in any order.
 * - A status is deleted only together with its window, or with a window that starts above it.
 */
import { present } from '../../../../base/assert.ts'
import { partitionKey } from '../../../../base/id.ts'
import { type JobChange, jobRetentionMsMax } from '../api/jobs.ts'
import { type SaveShareStateRequest, type ShareStart } from '../api/share-groups.ts'
import { type PartitionId } from '../../../../log/partitions/core/fetch-session.ts'
import { decodeShare, initialShare, type SavedShare } from '../partition/saved-share.ts'
import { isInBackoff, rangesWithin, withoutStatuses } from './evicted-backoffs.ts'
import { decodeJobBackup } from './job-backup.ts'
import { JobReader, type JobSource } from './job-reader.ts'
import {
  type JobPosition,
  type JobRecord,
  type JobStatus,
  type JobWindow,
  noBytes,
  emptyStatus,
  statusRetentionMs,
  type StatusRecord,
  type JobSpan,
} from './job-records.ts'
import {
  type GroupJobs,
  isPinned,
  jobKey,
  type JobTable,
  statusBytes,
  hasMoved,
} from './job-table.ts'

export interface JobContext {
  readonly wallMs: number
  /** The memory for the statuses of one `__share_group_state` partition. */
  readonly bytesMax: () => number
  readonly newGeneration: () => string
  /** Called for each status that is deleted before its retention has ended. */
  readonly onEvicted: (groupId: string) => void
}

/** No scheduled record is due later than this. */
const delayMsMax = 2 ** 45
/** An eviction frees memory down to this share of the limit, so that it runs rarely. */
const evictionTargetRatio = 0.9
/** The most statuses that one decision deletes. */
const deletionsPerRoundMax = 20_000

/** Every change of a window writes all its ranges. The jobs of earlier ranges become unknown. */
const rangesMax = 1000

interface Purge {
  readonly before: SavedShare
  readonly after: SavedShare
  /** The purge covers the offsets below this one. */
  readonly end: number
}

/** Collects the records of one decision. Later changes in it see the earlier ones. */
class JobDraft {
  readonly #table: JobTable
  readonly #records = new Map<string, JobRecord>()
  readonly #forgotten: (StatusRecord & { readonly dueAtMs: number | undefined })[] = []

  constructor(table: JobTable) {
    this.#table = table
  }

  /** Ends the decision. */
  records(): readonly JobRecord[] {
    for (const deleted of Map.groupBy(
      this.#forgotten,
      (one) => `${partitionKey(one)} ${one.groupId}`,
    ).values()) {
      const id = present(deleted[0], 'a deleted status')
      const before = this.windowOf(id.groupId, id)
      if (before === undefined || before.generation !== id.status?.generation) continue
      const after = withoutStatuses(before, deleted)
      this.setWindow(id.groupId, id, after)
    }
    return [...this.#records.values()]
  }

  windowOf(groupId: string, id: PartitionId): JobWindow | undefined {
    const drafted = this.#records.get(`w${partitionKey(id)} ${groupId}`)
    return drafted?.type === 'job-window' ? drafted.window : this.#table.windowOf(groupId, id)
  }

  setWindow(groupId: string, { topicId, partition }: PartitionId, window?: JobWindow): void {
    const record = { type: 'job-window', groupId, topicId, partition } as const
    this.#records.set(`w${partitionKey(record)} ${groupId}`, {
      ...record,
      ...(window && { window }),
    })
  }

  statusOf(groupId: string, position: JobPosition): JobStatus | undefined {
    const drafted = this.#records.get(`s${jobKey(position)} ${groupId}`)
    return drafted?.type === 'job-status' ? drafted.status : this.#table.statusOf(groupId, position)
  }

  setStatus(
    groupId: string,
    { topicId, partition, offset }: JobPosition,
    status?: JobStatus,
  ): void {
    const record = { type: 'job-status', groupId, topicId, partition, offset } as const
    this.#records.set(`s${jobKey(record)} ${groupId}`, { ...record, ...(status && { status }) })
  }

  /** Lets lookups and counts report the eviction for as long as the status would have been kept. */
  markEvicted(record: Required<StatusRecord>): void {
    const { groupId, status } = record
    const window = this.windowOf(groupId, record)
    if (window?.generation !== status.generation) return
    if (status.expiresAtMs > (window.evictedUntilMs ?? 0))
      this.setWindow(groupId, record, { ...window, evictedUntilMs: status.expiresAtMs })
  }

  /** Deletes a stored status, unless this decision has changed it. Returns whether it did. */
  forget(record: Required<StatusRecord>, keepsBackoff = false): boolean {
    const { groupId } = record
    if (this.#records.has(`s${jobKey(record)} ${groupId}`)) return false
    this.setStatus(groupId, record)
    const dueAtMs = keepsBackoff ? record.status.retryAtMs : undefined
    if (this.#table.isCurrent(record)) this.#forgotten.push({ ...record, dueAtMs })
    return true
  }
}

/** The records for the parts of a request that the state machine stores. Call it before those are replayed. */
export function planJobSave(
  source: JobSource,
  { groupId, partitions }: SaveShareStateRequest,
  context: JobContext,
): readonly JobRecord[] {
  const table = source.jobs
  const hasNoNews = (save: (typeof partitions)[number]): boolean =>
    save.jobs === undefined && table.windowOf(groupId, save) !== undefined
  if (partitions.every(hasNoNews)) return []
  const saves = partitions.filter((save) => {
    const { claimId, sequence = Infinity } =
      source.statesOf(groupId).get(partitionKey(save))?.value ?? {}
    return save.claimId === claimId && claimId !== '' && save.sequence > sequence
  })
  const draft = new JobDraft(table)
  const reader = new JobReader(source, groupId, context.wallMs)
  for (const save of saves) {
    const window = table.windowOf(groupId, save) ?? firstWindow(reader, save, context)
    const next = advanced(window, save, reader)
    if (next !== table.windowOf(groupId, save)) draft.setWindow(groupId, save, next)
  }
  // Like other shared limits, a group may pin memory while it has pinned less than is left.
  const pinnedBytes = table.groups.get(groupId)?.pinnedBytes ?? 0
  const mayPin = pinnedBytes < context.bytesMax() - table.pinnedBytes
  for (const { topicId, partition, jobs } of saves)
    for (const change of jobs?.changes ?? []) {
      const at = { topicId, partition, offset: change.offset }
      const job = change.report.job ?? at
      const { generation, purgedEnd = 0 } = draft.windowOf(groupId, job) ?? {}
      if (generation === undefined) continue
      const { isEvicted: _, ...before } = draft.statusOf(groupId, job) ?? {
        ...emptyStatus,
        generation,
      }
      const retryState = mayPin ? () => reader.retryStateOf(job, before) : () => undefined
      const isPurged = job.offset < purgedEnd
      const after = changed(before, change, { at, wallMs: context.wallMs, retryState, isPurged })
      if (after !== undefined) draft.setStatus(groupId, job, after)
    }
  if (table.bytes > context.bytesMax()) evict(source, draft, context)
  return draft.records()
}

/** The records for a reset or deletion of these partitions, which voids their statuses or restores those of a backup. A purge keeps them. */
export function planJobReset(
  source: JobSource,
  groupId: string,
  starts: readonly ShareStart[],
  context: JobContext,
): readonly JobRecord[] {
  const table = source.jobs
  const draft = new JobDraft(table)
  for (const start of starts) {
    const purged = purgedWindow(source, groupId, start, context)
    if (purged !== undefined) {
      draft.setWindow(groupId, start, purged)
      continue
    }
    const backup = start.jobs && decodeJobBackup(start.jobs)
    if (backup === undefined) {
      if (draft.windowOf(groupId, start) !== undefined) draft.setWindow(groupId, start)
      continue
    }
    const generation = context.newGeneration()
    draft.setWindow(groupId, start, { ...backup.window, generation })
    for (const { offset, status } of backup.statuses)
      draft.setStatus(groupId, { ...start, offset }, { ...status, generation })
  }
  if (table.bytes > context.bytesMax()) evict(source, draft, context)
  return draft.records()
}

/** Jobs that were delivered before the first window may have ended in any way. */
function firstWindow(reader: JobReader, id: PartitionId, context: JobContext): JobWindow {
  return {
    generation: context.newGeneration(),
    knownFrom: reader.shareOf(id)?.endOffset ?? 0,
    purgedEnd: 0,
  }
}

/** The window after a reset that is a purge. Undefined for any other reset, or if it makes jobs run again. */
function purgedWindow(
  source: JobSource,
  groupId: string,
  start: ShareStart,
  context: JobContext,
): JobWindow | undefined {
  const { isPurge, startOffset: end } = start
  if (isPurge !== true || end === undefined) return undefined
  const reader = new JobReader(source, groupId, context.wallMs)
  const before = reader.shareOf(start) ?? initialShare(0)
  if (end < before.endOffset) return undefined
  const window = source.jobs.windowOf(groupId, start) ?? firstWindow(reader, start, context)
  // A group without members can still have the locks of a crashed worker.
  const open = before.open.map((range) => ({ ...range, isDiscarded: true as const }))
  return {
    ...window,
    purgedEnd: end,
    purged: purgedRanges(window, { before, after: { ...before, open }, end }),
  }
}

/** Evicted backoffs expire like statuses: those of purged jobs after their retention, and the others much later. */
function withoutExpiredBackoffs(window: JobWindow, wallMs: number): JobWindow {
  const { backoffs, ...rest } = window
  const overdueMs = wallMs - (backoffs?.lastDueAtMs ?? Infinity) - statusRetentionMs
  if (backoffs === undefined || overdueMs < 0) return window
  const ranges =
    overdueMs < jobRetentionMsMax ? rangesWithin(backoffs.ranges, window.purgedEnd) : []
  if (ranges.length === 0) return rest
  return ranges.length < backoffs.ranges.length
    ? { ...rest, backoffs: { ...backoffs, ranges } }
    : window
}

/** Deletes expired and void statuses, and the windows of share states that no longer exist. */
export function planJobSweep(source: JobSource, wallMs: number): readonly JobRecord[] {
  const table = source.jobs
  const draft = new JobDraft(table)
  let count = 0
  for (const [groupId, { statuses, windows }] of table.groups) {
    const reader = new JobReader(source, groupId, wallMs)
    for (const record of statuses.values()) {
      const isLive = table.isCurrent(record) && reader.isKept(record, record.status)
      if (!isLive && count++ < deletionsPerRoundMax) draft.forget(record)
    }
    for (const [key, record] of windows) {
      const window = source.statesOf(groupId).has(key)
        ? withoutExpiredBackoffs(record.window, wallMs)
        : undefined
      if (window !== record.window) draft.setWindow(groupId, record, window)
    }
  }
  return draft.records()
}

function advanced(
  window: JobWindow,
  save: SaveShareStateRequest['partitions'][number],
  reader: JobReader,
): JobWindow {
  const { jobs, state } = save
  const knownFrom = Math.max(window.knownFrom, jobs?.droppedEnd ?? 0)
  const purgedEnd = Math.max(window.purgedEnd, jobs?.purgedEnd ?? 0)
  const isSame = knownFrom === window.knownFrom && purgedEnd === window.purgedEnd
  if (isSame) return window
  const next = { ...window, knownFrom, purgedEnd }
  const before = purgedEnd > window.purgedEnd ? reader.shareOf(save) : undefined
  if (before === undefined) return next
  const purge = { before, after: decodeShare(state), end: purgedEnd }
  return { ...next, purged: purgedRanges(window, purge) }
}

interface ChangeContext {
  /** The record that was acknowledged. */
  readonly at: JobPosition
  readonly wallMs: number
  /** The job's state in the retry topic, if it may be cancelled there. */
  readonly retryState: () => 'running' | 'retrying' | undefined
  /** Whether a purge under running workers has covered the job's offset. */
  readonly isPurged: boolean
}

/** Returns the status after a change, or undefined if the change has no effect. */
function changed(
  before: JobStatus,
  change: JobChange,
  context: ChangeContext,
): JobStatus | undefined {
  const { event, report } = change
  const { wallMs } = context
  const { attempts = 0, retentionMs = statusRetentionMs } = report
  if (event === 'retried') {
    if (before.outcome !== 'dead' || report.successor === undefined) return undefined
    const retry = { ...report.successor, topicId: context.at.topicId }
    const times = { changedAtMs: wallMs, expiresAtMs: wallMs + retentionMs }
    return { ...emptyStatus, ...times, generation: before.generation, outcome: event, retry }
  }
  if (event === 'cancelled' && report.hasEndedInFlow) {
    const expiresAtMs = Math.max(wallMs, before.retryAtMs) + statusRetentionMs
    return leftToFlow({ ...before, changedAtMs: wallMs, expiresAtMs })
  }
  const isOfRetry = report.job !== undefined
  // A dead-letter retry for one group starts the job again in the retry topic, where it has no attempts yet.
  const isRevived = before.outcome === 'dead' && event === 'updated' && isOfRetry && attempts === 1
  if (isRevived && (before.retry === undefined || jobKey(before.retry) !== jobKey(context.at)))
    return changed({ ...emptyStatus, generation: before.generation }, change, context)
  const dueAtMs = wallMs + Math.min(report.delayMs ?? 0, delayMsMax)
  const retry =
    event === 'moved'
      ? { retryAtMs: dueAtMs, retry: undefined }
      : isOfRetry && { retryAtMs: event === 'updated' ? wallMs : 0, retry: context.at }
  if (before.outcome === 'cancelled') {
    // The job may have been on its way to the retry topic, where it must still be recognized.
    const expiresAtMs = Math.max(before.expiresAtMs, dueAtMs + statusRetentionMs)
    return retry === false ? undefined : { ...before, ...retry, expiresAtMs }
  }
  const isOutdated = (event === 'updated' || event === 'moved') && attempts < before.attempts
  if (before.outcome !== 'unfinished' || isOutdated) return undefined
  const status: JobStatus = {
    ...before,
    ...retry,
    attempts,
    changedAtMs: wallMs,
    lastError: report.failure ?? before.lastError,
    progress: report.progress ?? before.progress,
    // An unfinished job outlives a short retention for results.
    expiresAtMs: Math.max(dueAtMs, before.retryAtMs) + statusRetentionMs,
  }
  // A purge misses the retries that are written while it runs. Their workers report them before they start them.
  if (event === 'updated' && isOfRetry && context.isPurged)
    return { ...status, outcome: 'cancelled', cancelledIn: 'retrying', attempts: before.attempts }
  if (event === 'updated' || event === 'moved') return status
  if (event === 'cancelled') {
    const cancelledIn = change.cancelledIn ?? context.retryState()
    if (cancelledIn !== 'waiting' && cancelledIn !== 'running' && cancelledIn !== 'retrying')
      return undefined
    if (report.continuesInFlow) return leftToFlow(status)
    return { ...status, outcome: event, cancelledIn, attempts: Math.max(attempts, before.attempts) }
  }
  if (report.continuesInFlow) return leftToFlow(status)
  const { result = noBytes, resultError = '' } = report
  return { ...status, outcome: event, result, resultError, expiresAtMs: wallMs + retentionMs }
}

/** Like a job that was retried in another record, but without a link. Its state is `unknown`, so no list or count has it. */
function leftToFlow({ generation, changedAtMs, expiresAtMs }: JobStatus): JobStatus {
  return { ...emptyStatus, generation, changedAtMs, expiresAtMs, outcome: 'retried' }
}

/** Deletes the oldest statuses of the groups that use the most memory, so that a busy group spares the others. */
function evict(source: JobSource, draft: JobDraft, context: JobContext): void {
  const table = source.jobs
  const targetBytes = evictionTargetRatio * context.bytesMax()
  const groups = Array.from(table.groups, ([groupId, group]) => ({
    reader: new JobReader(source, groupId, context.wallMs),
    group,
    hasRanges: table.hasBackoffRanges(groupId),
    bytes: group.bytes - group.pinnedBytes,
  }))
  groups.sort((left, right) => left.bytes - right.bytes)
  let [leftBytes, count] = [Math.max(0, targetBytes - table.pinnedBytes), 0]
  for (const [index, { reader, group, hasRanges, bytes }] of groups.entries()) {
    const shareBytes = leftBytes / (groups.length - index)
    let excessBytes = bytes - shareBytes
    for (const record of evictionOrder(table, group, reader)) {
      if (excessBytes <= 0 || count++ >= deletionsPerRoundMax) break
      const keepsBackoff = isInBackoff(record.status) && reader.isUnfinished(record)
      if (keepsBackoff && !hasRanges) break
      excessBytes -= statusBytes(record.status)
      if (!draft.forget(record, keepsBackoff) || !table.isCurrent(record)) continue
      draft.markEvicted(record)
      context.onEvicted(record.groupId)
    }
    leftBytes -= Math.min(bytes, shareBytes)
  }
}

/**
 * The oldest statuses go first, but those of unfinished jobs last. A job that is still in its partition stays known
 * without its status, so such statuses may not crowd out the newest results.
 */
function* evictionOrder(
  table: JobTable,
  group: Readonly<GroupJobs>,
  reader: JobReader,
): Generator<Required<StatusRecord>> {
  const spared: Required<StatusRecord>[] = []
  let spareBytes = group.bytes / 4
  for (const record of group.statuses.values()) {
    const { status } = record
    if (isPinned(status) && table.isCurrent(record)) continue
    const isUnfinished = table.isCurrent(record) && reader.isUnfinished(record)
    if (isUnfinished && !hasMoved(status)) spareBytes -= statusBytes(status)
    if (isUnfinished && (hasMoved(status) || spareBytes > 0)) spared.push(record)
    else yield record
  }
  // A window can stand in for a backoff, but not for the link to another record.
  const rankOf = ({ status }: Required<StatusRecord>): number =>
    Number(hasMoved(status)) + Number(status.retry !== undefined)
  yield* spared.sort((left, right) => rankOf(left) - rankOf(right))
}

/**
 * Derives which jobs a purge has discarded, from the delivery states before and after it. A purge can cover millions of
 * jobs, so their window stores ranges instead of a status for each. Adds the ranges of a purge to those of the window
 * before it.
 */
function purgedRanges(
  { purged = [], purgedEnd }: JobWindow,
  { before, after, end }: Purge,
): readonly JobSpan[] {
  const discarded = [
    ...before.open.filter(({ phase }) => phase === 'free'),
    // Any other job that was running may have completed in the same save.
    ...after.open.filter(({ isDiscarded }) => isDiscarded === true),
    { first: before.endOffset, last: Infinity },
  ].sort((left, right) => left.first - right.first)
  const ranges = [...purged]
  for (const range of discarded) {
    const [first, last] = [Math.max(range.first, purgedEnd), Math.min(range.last, end - 1)]
    if (first > last) continue
    const previous = ranges.at(-1)
    if (previous === undefined || previous.last + 1 < first) ranges.push({ first, last })
    else ranges[ranges.length - 1] = { ...previous, last: Math.max(previous.last, last) }
  }
  return ranges.slice(-rangesMax)
}
