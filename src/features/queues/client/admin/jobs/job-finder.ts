/**
 * Resolves a job ID to where the job is. An ID is either a position in a log, or the `scheduleId` of a delayed job,
 * which leads to a position once the job is delivered. The ID from an outbox and a `uniqueId` lead to a `scheduleId`. The job may be in any priority level of its queue. An ID
 * follows its job to the record that has replaced it, or in which it is retried after it was dead.
 */
import { isAuthorizationError } from '../../../../../client/cluster/permissions.ts'
import { offset, partitionIndex, type TopicId } from '../../../../../base/id.ts'
import { RecentMap } from '../../../../../base/recent-map.ts'
import { type JobDescription, successorsMax } from '../../../core/api/jobs.ts'
import { nameProblem, type ScheduledOutcome, scheduleIdOf } from '../../../core/api/scheduled.ts'
import { type JobPosition } from '../../../core/coordinator/job-records.ts'
import {
  priorityParentOf,
  defaultRetryTopic,
  queueOf,
} from '../../../../../cluster/ownership/core/names.ts'
import { parseRecordId, recordIdOf } from '../../../../../protocol/core/record/record-id.ts'
import { retryNameOf } from '../../../../../protocol/core/record/retry-headers.ts'
import { type ClusterView } from '../../../../../client/cluster/cluster-view.ts'
import { type Deadline, remainingMs } from '../../../../../client/cluster/deadline.ts'
import { existingTopic } from '../../../../../client/cluster/request-any-broker.ts'
import { SluiceError } from '../../../../../client/errors.ts'
import { topicsById } from '../../../../../client/group/topics-by-id.ts'
import { type CallOptions } from '../../../../../client/records.ts'
import { checkFields } from '../../../../../client/option-checks.ts'
import { type JobSelector } from './job-types.ts'
import { JobLookups } from './job-lookups.ts'
import { type ScheduledClient, type DeduplicatedRecord } from '../../schedules/scheduled-admin.ts'
import { type FlowJobView } from '../../../core/api/flows.ts'
import { FlowAdmin } from '../../flows/flow-admin.ts'
import {
  isFlowJobId,
  isJobId,
  isOutboxId,
} from '../../../../../protocol/core/record/job-id-header.ts'

export interface JobQuery {
  readonly topic: string
  readonly group: string
  readonly id: string
  readonly deadline: Deadline
  /** Reads the key and the value without truncating them. */
  readonly isWhole?: boolean
}

/** A job in the log of `topic`, which is the topic of its priority level. */
export interface LoggedJob {
  readonly type: 'logged'
  /** The ID that has led to it, after any duplicates and replacements. */
  readonly id: string
  readonly topic: string
  readonly position: JobPosition
  readonly description: JobDescription
  /** Set if the share coordinator has forgotten the job, so that only its scheduled retry record remains. */
  readonly scheduledRetry?: DeduplicatedRecord
}

/** A delayed job that has not reached its topic. `scheduleId` is the original's if the job was a duplicate. */
export interface DelayedJob {
  readonly type: 'delayed'
  readonly topic: string
  readonly scheduleId: string
  readonly outcome: ScheduledOutcome
}

/** A job whose state its flow has. `id` is the one under which it is stored there. */
export interface JobInFlow {
  readonly type: 'flow'
  readonly topic: string
  readonly id: string
  readonly view: FlowJobView
}

export type FoundJob = LoggedJob | DelayedJob | JobInFlow

const knownTopicCountMax = 1000

/** Throws `INVALID_ARGUMENT` unless `id` has the form of a job ID, or selects a `uniqueId`. */
export function checkJobSelector(id: unknown): void {
  if (typeof id === 'string' && isJobId(id)) return
  if (typeof id === 'object' && id !== null && 'uniqueId' in id) {
    checkFields('the selector of a job', id, ['uniqueId'])
    const problem = nameProblem('uniqueId', id.uniqueId)
    if (problem === undefined) return
    throw new SluiceError('INVALID_ARGUMENT', problem)
  }
  const shown =
    typeof id === 'string' ? JSON.stringify(id.slice(0, 100)) : `a value of type ${typeof id}`
  const message = `${shown} is not a job ID: use the id of the result of add or send, record.id in a handler, or { uniqueId }`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

export class JobFinder {
  readonly flows: FlowAdmin
  readonly #cluster: ClusterView
  readonly #scheduled: ScheduledClient
  readonly #lookups: JobLookups
  /** The topic in which the last job with an origin was found, by queue and origin. */
  readonly #known = new RecentMap<string, { readonly name: string; readonly id: TopicId }>(
    knownTopicCountMax,
  )

  constructor(cluster: ClusterView, scheduled: ScheduledClient) {
    this.#cluster = cluster
    this.#scheduled = scheduled
    this.#lookups = new JobLookups(cluster)
    this.flows = new FlowAdmin(cluster, this.#lookups)
  }

  /** Returns undefined if the ID is not of this queue. Rejects if the queue's topic does not exist. */
  async find(query: JobQuery): Promise<FoundJob | undefined> {
    if (isFlowJobId(query.id)) {
      const found = await this.#inFlow(query, true)
      if (found === undefined) await this.idOf(query.topic, query.deadline)
      return found
    }
    const found = await this.#findRecord(query)
    // The flow of a job that has added children can outlast the receipt that leads to its first record.
    return found ?? (parseRecordId(query.id) ? undefined : this.#inFlow(query, false))
  }

  async #inFlow(query: JobQuery, isLikely: boolean): Promise<JobInFlow | undefined> {
    const view = await this.flows.find(query, isLikely)
    return view && { type: 'flow', topic: view.topic, id: query.id, view }
  }

  async #findRecord(query: JobQuery): Promise<FoundJob | undefined> {
    if (isOutboxId(query.id)) {
      const id = await this.scheduleIdOf(query.id, query)
      return id === undefined ? undefined : this.#findRecord({ ...query, id })
    }
    const parsed = parseRecordId(query.id)
    const key = `${parsed?.originId} ${query.topic}`
    const known = parsed && this.#known.get(key)
    // A topic that was restored since has another ID.
    const again = known && (await this.#findIn(known, query).catch(ignoreDeletedTopic))
    if (again !== undefined) return again
    for await (const topic of this.topicsOf(query)) {
      const found = await this.#findIn(topic, query)
      if (found === undefined) continue
      if (parsed !== undefined) this.#known.set(key, topic)
      return found
    }
    return undefined
  }

  /** Resolves a name that a leader of `__scheduled` holds. Rejects if the queue's topic does not exist. */
  async scheduleIdOf(
    job: JobSelector,
    { topic, deadline }: Pick<JobQuery, 'topic' | 'deadline'>,
  ): Promise<string | undefined> {
    const id = await this.#scheduled.findJob(queueOf(topic), job, this.callOf(deadline))
    if (id === undefined) await this.idOf(topic, deadline)
    return id
  }

  /** Returns the current state of a job that was found before. */
  async refresh(job: FoundJob, query: JobQuery): Promise<FoundJob | undefined> {
    if (job.type === 'flow') return this.#inFlow({ ...query, id: job.id }, true)
    if (job.type === 'delayed') return this.find({ ...query, topic: job.topic, id: job.scheduleId })
    const description = await this.#lookups.describe(query.group, job.position, query.deadline)
    return this.#follow(
      { type: 'logged', id: job.id, topic: job.topic, position: job.position, description },
      query,
    )
  }

  async #follow(job: LoggedJob, query: JobQuery): Promise<LoggedJob | JobInFlow> {
    const { group, deadline } = query
    let { position, description } = job
    for (let count = 0; description.successor !== undefined && count < successorsMax; count++) {
      position = { ...position, ...description.successor }
      description = await this.#lookups.describe(group, position, deadline)
    }
    const { state, nextAttemptAtMs } = description
    const isEvicted = state === 'unknown' || (state === 'retrying' && nextAttemptAtMs === undefined)
    if (!isEvicted) return { ...job, position, description }
    const inFlow = state === 'unknown' && (await this.#inFlow({ ...query, id: job.id }, true))
    if (inFlow !== false && inFlow !== undefined) return inFlow
    const topic = defaultRetryTopic(job.topic, group)
    const deduplicationId = retryNameOf(
      recordIdOf(description.originId, position.partition, position.offset),
      group,
    )
    const retry = await this.#scheduled
      .describeNamed(topic, deduplicationId, this.callOf(deadline))
      .catch((cause: unknown) => {
        if (!isAuthorizationError(cause)) throw cause
      })
    if (retry?.record === undefined) return { ...job, position, description }
    description = {
      ...description,
      state: 'retrying',
      attempts: 1,
      nextAttemptAtMs: retry.record.atMs,
    }
    return {
      ...job,
      position,
      description,
      ...(state === 'unknown' && { scheduledRetry: { topic, deduplicationId } }),
    }
  }

  /** The ID of an existing topic. */
  async idOf(name: string, deadline: Deadline): Promise<TopicId> {
    const id = (await existingTopic(this.#cluster, name, deadline))?.id
    if (id !== undefined) return id
    throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${name}`)
  }

  /** The options that end a call at this deadline. */
  callOf(deadline: Deadline): CallOptions {
    const timeoutMs = remainingMs(this.#cluster.ports.clock, deadline, 1)
    return {
      ...(timeoutMs < Infinity && { timeoutMs }),
      ...(deadline.signal && { signal: deadline.signal }),
    }
  }

  /** The queue's own topic, then its priority levels. */
  async *topicsOf({
    topic,
    deadline,
  }: Pick<JobQuery, 'topic' | 'deadline'>): AsyncGenerator<{ name: string; id: TopicId }> {
    yield { name: topic, id: await this.idOf(topic, deadline) }
    for (const { name, id } of (await topicsById(this.#cluster, deadline)).values())
      if (priorityParentOf(name) === topic) yield { name, id }
  }

  async #findIn(
    { name: topic, id: topicId }: { readonly name: string; readonly id: TopicId },
    query: JobQuery,
  ): Promise<FoundJob | undefined> {
    const { id, group, deadline, isWhole } = query
    const describe = async (at: { partition: number; offset: number }): Promise<LoggedJob> => {
      const position = {
        topicId,
        partition: partitionIndex(at.partition),
        offset: offset(at.offset),
      }
      const description = await this.#lookups.describe(group, position, deadline)
      return { type: 'logged', id, topic, position, description }
    }
    const parsed = parseRecordId(id)
    if (parsed !== undefined) {
      const job = await describe(parsed)
      // The send of a duplicate names a restored original by the topic's current ID. A missing partition has no origin.
      const { originId } = job.description
      const isSame = parsed.originId === originId || parsed.originId === topicId
      return isSame && originId !== '' ? this.#follow(job, query) : undefined
    }
    const outcome = await this.#scheduled.describe(topic, id, this.callOf(deadline), isWhole)
    const { state, partition, offset: at, originalId, replacedBy } = outcome
    const survivor = replacedBy ?? originalId
    if (survivor !== undefined) {
      // It may be in another priority level.
      const next = {
        ...query,
        topic: queueOf(topic),
        id: scheduleIdOf(Number.parseInt(id), survivor),
      }
      return (await this.#findIn({ name: topic, id: topicId }, next)) ?? this.find(next)
    }
    if (state === 'delivered' && partition !== undefined && at !== undefined)
      return this.#follow(
        { ...(await describe({ partition, offset: at })), id: outcome.jobId ?? id },
        query,
      )
    if (state === 'delivered' || state === 'unknown') return undefined
    return { type: 'delayed', topic, scheduleId: id, outcome }
  }
}

function ignoreDeletedTopic(cause: unknown): undefined {
  if (cause instanceof SluiceError && cause.code === 'UNKNOWN_TOPIC_ID') return undefined
  throw cause
}
