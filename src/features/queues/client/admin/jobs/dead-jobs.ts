/**
 * Finds the dead jobs of a queue in its dead-letter topic. A job's status lasts a week, and its record in the queue may
 * not last longer, but its dead-letter record stays until it is retried or deleted. Counts, lists and lookups therefore
 * add the jobs that only this topic still has, and omit those that were deleted from it.
 */
import { offset, partitionIndex } from '../../../../../base/id.ts'
import { RecentMap } from '../../../../../base/recent-map.ts'
import { jobCountMax } from '../../../core/api/jobs.ts'
import {
  deadLetterTopicsOf,
  priorityParentOf,
  settledTopic,
} from '../../../../../cluster/ownership/core/names.ts'
import { readDeadLetter } from '../../../../../protocol/core/record/dead-letter-headers.ts'
import { parseRecordId, recordIdOf } from '../../../../../protocol/core/record/record-id.ts'
import { remainingMs } from '../../../../../client/cluster/deadline.ts'
import { isAuthorizationError } from '../../../../../client/cluster/permissions.ts'
import { topicsById } from '../../../../../client/group/topics-by-id.ts'
import { DeadLetterAdmin } from '../dead-letters/dead-letter-admin.ts'
import { DeadLetterTopic, readRecordAt } from '../dead-letters/dead-letter-topic.ts'
import { type JobFinder, type JobQuery } from './job-finder.ts'
import { JobLookups } from './job-lookups.ts'
import { type JobInfo, type RetryJobOptions } from './job-types.ts'
import { type GroupAdminDeps } from '../../../../../client/admin/group-admin.ts'
import { type ScheduledClient, type ScheduledAdmin } from '../../schedules/scheduled-admin.ts'

export type JobAdminDeps = GroupAdminDeps & {
  readonly scheduled: ScheduledAdmin
  readonly scheduledClient: ScheduledClient
}

type QueueQuery = Pick<JobQuery, 'topic' | 'group' | 'deadline' | 'isWhole'> & {
  /** Default: the topics that workers and the manual use. */
  readonly deadLetter?: string | undefined
}

interface RecordLocation {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** A job that has been dead-lettered, and where it was in its queue. */
export interface DeadJob extends RecordLocation {
  readonly id: string
  readonly atMs: number
  /** Its unhandled dead-letter records. A worker that crashed may have written several. */
  readonly records: RecordLocation[]
}

interface Scan {
  readonly jobs: readonly DeadJob[]
  readonly isComplete: boolean
}

/** How the dead-letter topic corrects the statuses. */
interface Corrections extends Scan {
  /** Dead, but without a status. Newest first. */
  readonly forgotten: readonly DeadJob[]
  /** Deleted or retried, although their statuses say dead. */
  readonly handled: readonly DeadJob[]
}

const previewBytesMax = 1024
const cachedScanCountMax = 16

export class DeadJobs {
  readonly #deps: JobAdminDeps
  readonly #finder: JobFinder
  readonly #lookups: JobLookups
  /** `version` consists of the offsets of the topics that were read. */
  readonly #scans = new RecentMap<string, Scan & { readonly version: string }>(cachedScanCountMax)

  constructor(deps: JobAdminDeps, finder: JobFinder) {
    this.#deps = deps
    this.#finder = finder
    this.#lookups = new JobLookups(deps.cluster)
  }

  /** Reads at most `countMax` records, and for at most half of the time. */
  async corrections(query: QueueQuery, countMax = Infinity): Promise<Corrections> {
    const { clock } = this.#deps.cluster.ports
    const untilMs = clock.nowMs() + remainingMs(clock, query.deadline) / 2
    const { jobs, isComplete } = await this.#scan(query, { countMax, untilMs })
    const [forgotten, handled]: [DeadJob[], DeadJob[]] = [[], []]
    if (jobs.length > 0)
      for await (const { name, id: topicId } of this.#finder.topicsOf(query)) {
        const own = jobs.filter(({ topic }) => topic === name)
        const classify = async (job: DeadJob): Promise<void> => {
          const position = {
            topicId,
            partition: partitionIndex(job.partition),
            offset: offset(job.offset),
          }
          const { state, originId, successor } = await this.#lookups.describe(
            query.group,
            position,
            query.deadline,
          )
          // A recreated topic has another job at that offset.
          if ((parseRecordId(job.id)?.originId ?? originId) !== originId) return
          if (job.records.length === 0 && state === 'dead') handled.push(job)
          if (job.records.length > 0 && state === 'unknown' && successor === undefined)
            forgotten.push(job)
        }
        for (let from = 0; from < own.length; from += jobCountMax)
          await Promise.all(own.slice(from, from + jobCountMax).map(classify))
      }
    forgotten.sort((left, right) => right.atMs - left.atMs)
    return { jobs, isComplete, forgotten, handled }
  }

  /** Returns the job with this ID if it has an unhandled dead-letter record. */
  async find(query: QueueQuery, id: string): Promise<DeadJob | undefined> {
    const { jobs } = await this.#scan(query, { countMax: Infinity, untilMs: Infinity })
    return jobs.findLast((job) => job.id === id && job.records.length > 0)
  }

  async infoOf(job: DeadJob, { deadline, isWhole }: QueueQuery): Promise<JobInfo> {
    const { id, topic, partition, atMs: finishedAtMs } = job
    const info = { id, topic, state: 'dead', partition, offset: job.offset, finishedAtMs } as const
    const at = job.records.at(-1)
    const record =
      at && (await readRecordAt({ cluster: this.#deps.cluster, deadline: () => deadline }, at))
    const letter = record && readDeadLetter({ ...record.raw(), headers: record.headers })
    if (record === undefined || letter === undefined) return { ...info, attempts: 0 }
    const { key, value } = record.raw()
    const bytesMax = isWhole === true ? Infinity : previewBytesMax
    const content = {
      key: key?.slice(0, bytesMax),
      value: value?.slice(0, bytesMax),
      valueBytes: value?.length ?? 0,
    }
    return {
      ...info,
      attempts: letter.attempts ?? 0,
      lastError: letter.reason,
      ...(letter.hasContent && content),
    }
  }

  /** Returns false if the job stays dead. */
  async retry(
    { records }: DeadJob,
    { deadline }: QueueQuery,
    { allGroups, validateOnly }: Pick<RetryJobOptions, 'allGroups' | 'validateOnly'>,
  ): Promise<boolean> {
    const { cluster, scheduledClient, timeoutMs } = this.#deps
    const admin = new DeadLetterAdmin(cluster, scheduledClient, timeoutMs)
    for (const [index, { topic, partition, offset: at }] of records.toReversed().entries()) {
      const options = { ...this.#finder.callOf(deadline), ids: [`${partition}@${at}`] }
      if (index > 0) await admin.delete(topic, options)
      else if ((await admin.retry(topic, { ...options, allGroups, validateOnly })).count === 0)
        return false
      if (validateOnly === true) break
    }
    return true
  }

  async #scan(
    query: QueueQuery,
    limits: { readonly countMax: number; readonly untilMs: number },
  ): Promise<Scan> {
    const { cluster, listOffsets } = this.#deps
    const { topic, group, deadLetter, deadline } = query
    const ids = new Map(
      Array.from((await topicsById(cluster, deadline)).values(), ({ name, id }) => [name, id]),
    )
    const names = (
      deadLetter === undefined ? deadLetterTopicsOf(topic, group) : [deadLetter]
    ).filter((name) => ids.has(name))
    const endsOf = async (name: string): Promise<readonly number[]> =>
      (await listOffsets(name, { type: 'latest' }, this.#finder.callOf(deadline))).map(
        (one) => one.offset ?? 0,
      )
    const read = names.flatMap((name) => [name, settledTopic(name)]).filter((name) => ids.has(name))
    const ends = await Promise.all(read.map(endsOf))
    if (ends.flat().every((end) => end === 0)) return { jobs: [], isComplete: true }
    const [key, version] = [
      `${topic} ${group}`,
      JSON.stringify([read.map((name) => ids.get(name)), ends]),
    ]
    const cached = this.#scans.get(key)
    if (cached?.version === version) return cached
    const scan = await this.#read(query, names, limits).catch((cause: unknown): Scan => {
      if (!isAuthorizationError(cause)) throw cause
      return { jobs: [], isComplete: false }
    })
    if (scan.isComplete) this.#scans.set(key, { ...scan, version })
    return scan
  }

  async #read(
    query: QueueQuery,
    names: readonly string[],
    { countMax, untilMs }: { readonly countMax: number; readonly untilMs: number },
  ): Promise<Scan> {
    const { cluster } = this.#deps
    const jobs = new Map<string, DeadJob>()
    let count = 0
    for (const name of names) {
      const from = await DeadLetterTopic.open({ cluster, deadline: () => query.deadline }, name)
      for await (const { letter, isHandled } of from?.all() ?? []) {
        if (count++ >= countMax || cluster.ports.clock.nowMs() >= untilMs)
          return { jobs: [...jobs.values()], isComplete: false }
        const { topic, partition, offset: at, jobId: id, record } = letter
        const isOfQueue = topic === query.topic || priorityParentOf(topic) === query.topic
        // Any producer can write the headers of a dead-letter record.
        const isValid = parseRecordId(recordIdOf(from?.id ?? '', partition, at)) !== undefined
        if (!isOfQueue || !isValid || letter.group !== query.group || id === undefined) continue
        const key = `${id} ${partition} ${at}`
        const job = jobs.getOrInsertComputed(key, () => ({
          id,
          topic,
          partition,
          offset: at,
          atMs: record.timestampMs,
          records: [],
        }))
        if (!isHandled)
          job.records.push({ topic: name, partition: record.partition, offset: record.offset })
      }
    }
    return { jobs: [...jobs.values()], isComplete: true }
  }
}
