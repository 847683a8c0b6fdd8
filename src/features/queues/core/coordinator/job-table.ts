/** The job statuses and windows of one `__share_group_state` partition, as its log has them, and the memory they take. */
import { hasShare } from '../../../../base/fair-share.ts'
import { partitionKey } from '../../../../base/id.ts'
import { type PartitionId } from '../../../../log/partitions/core/fetch-session.ts'
import { backoffRangesMax, evictedStatusOf } from './evicted-backoffs.ts'
import {
  type JobPosition,
  type JobRecord,
  type JobStatus,
  type JobWindow,
  type StatusRecord,
  type WindowRecord,
} from './job-records.ts'

export interface GroupJobs {
  /** By `jobKey`, least recently changed first. */
  readonly statuses: Map<string, Required<StatusRecord>>
  /** By `partitionKey`. */
  readonly windows: Map<string, Required<WindowRecord>>
  bytes: number
  pinnedBytes: number
}

/** The memory of a status apart from its contents. */
const statusOverheadBytes = 400

export class JobTable {
  readonly #groups = new Map<string, GroupJobs>()
  #bytes = 0
  #pinnedBytes = 0
  #backoffRangeCount = 0

  get groups(): ReadonlyMap<string, Readonly<GroupJobs>> {
    return this.#groups
  }

  get bytes(): number {
    return this.#bytes
  }

  get pinnedBytes(): number {
    return this.#pinnedBytes
  }

  /** Whether the group may keep more ranges of evicted backoffs. */
  hasBackoffRanges(groupId: string): boolean {
    let ownCount = 0
    for (const { window } of this.#groups.get(groupId)?.windows.values() ?? [])
      ownCount += backoffRangeCountOf(window)
    return hasShare(ownCount, this.#backoffRangeCount, backoffRangesMax)
  }

  windowOf(groupId: string, id: PartitionId): JobWindow | undefined {
    return this.#groups.get(groupId)?.windows.get(partitionKey(id))?.window
  }

  /** Ignores a status from before the last reset of its partition. */
  statusOf(groupId: string, position: JobPosition): JobStatus | undefined {
    const record = this.#groups.get(groupId)?.statuses.get(jobKey(position))
    return record !== undefined && this.isCurrent(record)
      ? record.status
      : evictedStatusOf(this.windowOf(groupId, position), position.offset)
  }

  isCurrent(record: Required<StatusRecord>): boolean {
    return record.status.generation === this.windowOf(record.groupId, record)?.generation
  }

  replay(record: JobRecord): void {
    const { groupId } = record
    const group = this.#groups.get(groupId) ?? {
      statuses: new Map(),
      windows: new Map(),
      bytes: 0,
      pinnedBytes: 0,
    }
    if (record.type === 'job-window')
      this.#backoffRangeCount +=
        backoffRangeCountOf(record.window) - backoffRangeCountOf(this.windowOf(groupId, record))
    if (record.type === 'job-status') this.#replayStatus(group, record)
    else if (record.window === undefined) group.windows.delete(partitionKey(record))
    else group.windows.set(partitionKey(record), { ...record, window: record.window })
    if (group.statuses.size + group.windows.size === 0) this.#groups.delete(groupId)
    else this.#groups.set(groupId, group)
  }

  #replayStatus(group: GroupJobs, record: StatusRecord): void {
    const [key, { status }] = [jobKey(record), record]
    this.#tally(group, group.statuses.get(key)?.status, -1)
    group.statuses.delete(key)
    this.#tally(group, status, 1)
    if (status !== undefined) group.statuses.set(key, { ...record, status })
  }

  #tally(group: GroupJobs, status: JobStatus | undefined, sign: 1 | -1): void {
    if (status === undefined) return
    const bytes = sign * statusBytes(status)
    group.bytes += bytes
    this.#bytes += bytes
    if (!isPinned(status)) return
    group.pinnedBytes += bytes
    this.#pinnedBytes += bytes
  }
}

function backoffRangeCountOf(window: JobWindow | undefined): number {
  return window?.backoffs?.ranges.length ?? 0
}

export function jobKey(position: JobPosition): string {
  return `${partitionKey(position)}/${position.offset}`
}

export function statusBytes({ lastError, resultError, progress, result }: JobStatus): number {
  const contentBytes = lastError.length + resultError.length + progress.length + result.length
  return statusOverheadBytes + contentBytes
}

/** Only its status keeps a cancelled job from running when its retry record arrives, so that is never evicted. */
export function isPinned({ outcome, retryAtMs }: JobStatus): boolean {
  return outcome === 'cancelled' && retryAtMs > 0
}

/** Whether the job has left its record for another: one of the retry topic, or its successor. */
export function hasMoved({ outcome, retryAtMs }: JobStatus): boolean {
  return outcome === 'retried' || retryAtMs > 0
}
