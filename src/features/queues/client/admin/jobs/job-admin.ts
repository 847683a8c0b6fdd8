/** Implements the calls of `admin.queues` that find, list, cancel, retry and await individual jobs. */
import { receiptKey } from '../../../core/settings/schedule-settings.ts'
import { isOutboxId } from '../../../../../protocol/core/record/job-id-header.ts'
import { sleep } from '../../../../../runtime/sleep.ts'
import {
  checkDeadline,
  type Deadline,
  deadlineOf,
  remainingMs,
} from '../../../../../client/cluster/deadline.ts'
import { SluiceError } from '../../../../../client/errors.ts'
import { topicsById } from '../../../../../client/group/topics-by-id.ts'
import { rejectOption } from '../../../../../client/handler/options.ts'
import { checkSelector } from '../../../../../client/option-checks.ts'
import { type NamedTopic, nameOf } from '../../../../../client/topic-handle.ts'
import { DeadJobs, type JobAdminDeps } from './dead-jobs.ts'
import { discardJobs } from '../discard-jobs.ts'
import {
  checkJobSelector,
  type DelayedJob,
  type FoundJob,
  JobFinder,
  type JobInFlow,
  type JobQuery,
  type LoggedJob,
} from './job-finder.ts'
import {
  type CancelJobOptions,
  type CancelledJob,
  type JobInfo,
  type JobListOptions,
  type JobOptions,
  type JobSelector,
  type JobState,
  type GetJobOptions,
  type JobCountOptions,
  type JobCounts,
  type RetriedJob,
  type RetryJobOptions,
} from './job-types.ts'
import { allowsNewGroup, requireShareGroup } from '../require-share-group.ts'
import { ScheduledAdmin } from '../../schedules/scheduled-admin.ts'
import { JobLister, loggedInfo } from './job-lister.ts'
import { type FlowAdmin, flowInfo, type FlowMember } from '../../flows/flow-admin.ts'
import { isValidateOnly } from '../dead-letters/retry-router.ts'
import { retryJob } from './retry-job.ts'

/** The options of the calls about one job, besides `group`. */
const optionNames: Readonly<Record<string, readonly string[]>> = {
  getJob: ['wholeRecord'],
  cancelJob: ['allowNewGroup', 'releaseDeduplicationId', 'validateOnly'],
  retryJob: ['deadLetter', 'retryTopic', 'allGroups', 'validateOnly'],
}
/** A caller polls at a fifth of the time that it has waited, within these limits. */
const pollMs = { min: 2, max: 500 }

export class JobAdmin {
  readonly flows: FlowAdmin
  readonly #deps: JobAdminDeps
  readonly #finder: JobFinder
  readonly #lister: JobLister
  readonly #dead: DeadJobs

  constructor(deps: JobAdminDeps) {
    this.#deps = deps
    this.#finder = new JobFinder(deps.cluster, deps.scheduledClient)
    this.flows = this.#finder.flows
    this.#dead = new DeadJobs(deps, this.#finder)
    this.#lister = new JobLister(deps, this.#finder, this.#dead)
  }

  async get(
    topic: NamedTopic,
    id: JobSelector,
    options: GetJobOptions,
  ): Promise<JobInfo | undefined> {
    const selected = await this.#queryOf('getJob', topic, id, options)
    if (selected === undefined) return undefined
    const query = { ...selected, isWhole: options.wholeRecord === true }
    const job = await this.#finder.find(query)
    const info = await this.#withDeadLetter(job && (await this.#infoOf(job, query)), query)
    if (info === undefined) rejectIfEvicted(job, query)
    return info
  }

  async list(topic: NamedTopic, options: JobListOptions): Promise<readonly JobInfo[]> {
    const deadline = this.#deadlineOf('listJobs', options, ['state', 'countMax', 'key'])
    return this.#lister.list({ topic: nameOf(topic), group: options.group, deadline }, options)
  }

  async count(topic: NamedTopic, options: JobOptions & JobCountOptions): Promise<JobCounts> {
    const deadline = this.#deadlineOf('countJobs', options, ['exact', 'quick'])
    return this.#lister.count({ topic: nameOf(topic), group: options.group, deadline }, options)
  }

  async cancel(
    topic: NamedTopic,
    id: JobSelector,
    options: CancelJobOptions,
  ): Promise<CancelledJob> {
    const query = await this.#queryOf('cancelJob', topic, id, options)
    const allowsNew = allowsNewGroup(options)
    if (query === undefined) return { isCancelled: false, state: undefined }
    const sinceMs = this.#deps.cluster.ports.clock.nowMs()
    let job = await this.#finder.find(query)
    if (isValidateOnly(options)) return this.#previewCancel(job, query)
    while (job?.type === 'delayed') {
      const { state } = job.outcome
      if (state === 'dead') return { isCancelled: false, state }
      if (state === 'cancelled' || (await this.#cancelDelayed(job, query)))
        return { isCancelled: true, state: 'scheduled' }
      // The job is being delivered.
      await this.#pause(sinceMs, query.deadline, `the cancellation of job ${query.id}`)
      job = await this.#finder.refresh(job, query)
    }
    const state = job && (await this.#infoOf(job, query))?.state
    const cancellation = { ...query, releasesWindow: options.releaseDeduplicationId }
    if (job?.type === 'flow') return this.flows.cancel({ ...cancellation, id: job.id }, state)
    if (job === undefined || state === undefined || state === 'completed' || state === 'dead')
      return { isCancelled: false, state }
    const use = { option: 'group', group: query.group, allowsNew: () => allowsNew }
    await requireShareGroup(this.#deps.cluster, use, query.deadline)
    const cancelled = await this.#cancelLogged(job, cancellation)
    const { partition, offset: at } = job.position
    if (cancelled.isCancelled && options.releaseDeduplicationId !== false)
      await this.#deps.scheduledClient.releaseWindows(
        {
          topic: job.topic,
          ...(options.releaseDeduplicationId !== true && { soleGroupId: query.group }),
        },
        [{ partition, first: at, last: at }],
        this.#finder.callOf(query.deadline),
      )
    return cancelled
  }

  async retry(topic: NamedTopic, id: JobSelector, options: RetryJobOptions): Promise<RetriedJob> {
    const query = await this.#queryOf('retryJob', topic, id, options)
    if (query === undefined) return { isRetried: false, state: undefined }
    const job = await this.#finder.find(query)
    const state = job && (await this.#infoOf(job, query))?.state
    const isRetriable = state === 'scheduled' || state === 'retrying' || state === 'dead'
    const writesRecord = state === undefined || (state === 'dead' && job?.type === 'logged')
    if (isValidateOnly(options) && job?.type === 'flow') {
      const { isRestartable } = await this.flows.checkChange({ ...query, id: job.id })
      return { isRetried: state === 'dead' ? isRestartable : isRetriable, state }
    }
    if (isValidateOnly(options) && !writesRecord) return { isRetried: isRetriable, state }
    if (job?.type === 'flow')
      return { isRetried: await this.#retryInFlow(job, state, query), state }
    const deadLetter = options.deadLetter === undefined ? undefined : nameOf(options.deadLetter)
    const dead =
      state === undefined ? await this.#dead.find({ ...query, deadLetter }, query.id) : undefined
    if (dead !== undefined)
      return { isRetried: await this.#dead.retry(dead, query, options), state: 'dead' }
    if (job === undefined || !isRetriable) return { isRetried: false, state }
    const { cluster, scheduledClient } = this.#deps
    const [scheduled, call] = [
      new ScheduledAdmin(scheduledClient),
      this.#finder.callOf(query.deadline),
    ]
    return {
      isRetried: await retryJob(job, { ...query, cluster, scheduled, call, options }),
      state,
    }
  }

  async waitForResult(
    topic: NamedTopic,
    selector: JobSelector,
    options: JobOptions,
  ): Promise<unknown> {
    const first = await this.#queryOf('waitForResult', topic, selector, options)
    if (first === undefined)
      throw new SluiceError(
        'JOB_NOT_FOUND',
        `${nameOf(topic)} has no job with ${JSON.stringify(selector)}`,
      )
    const { id } = first
    const { signal, timeoutMs } = options
    // A handler passes its signal, and must not fail because the job that it awaits is slow.
    const isOpenEnded = signal !== undefined && timeoutMs === undefined
    const query = isOpenEnded ? { ...first, deadline: { atMs: Infinity, signal } } : first
    const sinceMs = this.#deps.cluster.ports.clock.nowMs()
    let job = await this.#finder.find(first)
    const mayArrive =
      job === undefined && isOutboxId(id) && (await this.#dead.find(first, id)) === undefined
    while (mayArrive && job === undefined) {
      const what = `waiting for job ${id}, which is still in its outbox, was rolled back or has expired,`
      await this.#pause(sinceMs, query.deadline, what)
      job = await this.#finder.find(query)
    }
    while (job !== undefined && isUnfinished(stateOf(job))) {
      const what = `waiting for job ${id}, which is ${stateOf(job)} in group ${query.group},`
      await this.#pause(sinceMs, query.deadline, what)
      job = await this.#finder.refresh(job, query)
    }
    // A stored status proves that the job exists, which saves reading its record.
    const isProven = job?.type === 'logged' && job.description.isInferred !== true
    if (job?.type === 'flow') return resultOf(flowInfo(job.view, undefined), query)
    const info =
      job?.type === 'logged' && isProven
        ? loggedInfo(job.topic, job.description, {})
        : job && (await this.#infoOf(job, query))
    const found = info ?? (await this.#withDeadLetter(undefined, query))
    if (found === undefined) rejectIfEvicted(job, query)
    return resultOf(found, query)
  }

  async flow(
    topic: NamedTopic,
    id: string,
    options: JobOptions,
  ): Promise<readonly FlowMember[] | undefined> {
    const query = await this.#queryOf('getFlow', topic, id, options)
    if (query === undefined) return undefined
    const job = await this.#finder.find(query)
    return job?.type === 'flow' ? this.flows.outline({ ...query, id: job.id }) : undefined
  }

  async #previewCancel(
    job: Awaited<ReturnType<JobFinder['find']>>,
    query: JobQuery,
  ): Promise<CancelledJob> {
    const state = job && (await this.#infoOf(job, query))?.state
    if (job?.type === 'flow') await this.flows.checkChange({ ...query, id: job.id })
    const hasEnded = state === 'completed' || (state === 'dead' && job?.type !== 'flow')
    return { isCancelled: state !== undefined && !hasEnded, state }
  }

  /** The backoff of a ticket ends like that of any record. */
  async #retryInFlow(
    job: JobInFlow,
    state: JobState | undefined,
    query: JobQuery,
  ): Promise<boolean> {
    const { flows } = this
    const { id, topic, view } = job
    if (state === 'dead' || state === 'scheduled') return flows.retry({ ...query, id })
    const description = await flows.ticketOf(view, query.deadline)
    if (description?.state !== 'retrying' || view.position === undefined) return false
    const { cluster, scheduledClient } = this.#deps
    const [scheduled, call] = [
      new ScheduledAdmin(scheduledClient),
      this.#finder.callOf(query.deadline),
    ]
    const ticket = { type: 'logged', id, topic, position: view.position, description } as const
    return retryJob(ticket, { ...query, cluster, scheduled, call, options: { group: query.group } })
  }

  /** Resolves with false if the job is no longer scheduled. */
  async #cancelDelayed(
    { scheduleId, topic }: DelayedJob,
    { deadline }: JobQuery,
  ): Promise<boolean> {
    const scheduled = new ScheduledAdmin(this.#deps.scheduledClient)
    return scheduled.cancel(scheduleId, { ...this.#finder.callOf(deadline), topic })
  }

  /** Every step can be repeated, so a cancellation that fails midway is completed by the next. */
  async #cancelLogged(
    job: LoggedJob,
    query: JobQuery & { readonly releasesWindow: boolean | undefined },
  ): Promise<CancelledJob> {
    const { cluster } = this.#deps
    const { id, group, deadline } = query
    const scheduled = new ScheduledAdmin(this.#deps.scheduledClient)
    if (
      job.scheduledRetry &&
      (await scheduled.cancel(job.scheduledRetry, this.#finder.callOf(deadline)))
    )
      return { isCancelled: true, state: 'retrying' }
    const { partition, offset: at } = job.position
    const discard = { topic: job.topic, partition, first: at, last: at, report: {} }
    await discardJobs(cluster, group, [discard], deadline)
    const after = await this.#finder.refresh(job, query)
    // The job has added children meanwhile.
    if (after?.type === 'flow') return this.flows.cancel({ ...query, id: after.id })
    const { state, cancelledIn, retry, originId } =
      after?.type === 'logged' ? after.description : job.description
    if (isUnfinished(state)) {
      const message = `job ${id} was not cancelled: group ${group} has too many cancelled jobs in a long backoff. Raise share.coordinator.job.status.max.bytes, or purge the queue`
      throw new SluiceError('POLICY_VIOLATION', message)
    }
    if (state !== 'cancelled')
      return { isCancelled: false, state: state === 'unknown' ? undefined : state }
    const retryTopic = retry && (await topicsById(cluster, deadline)).get(retry.topicId)?.name
    if (retry !== undefined && retryTopic !== undefined) {
      const report = { job: { ...job.position, originId } }
      const range = { partition: retry.partition, first: retry.offset, last: retry.offset }
      await discardJobs(cluster, group, [{ topic: retryTopic, ...range, report }], deadline)
    }
    return { isCancelled: true, state: cancelledIn === 'unknown' ? undefined : cancelledIn }
  }

  /** Rejects if the deadline has passed, or would during the pause. */
  async #pause(sinceMs: number, deadline: Deadline, what: string): Promise<void> {
    const { clock } = this.#deps.cluster.ports
    const ms = Math.min(pollMs.max, Math.max(pollMs.min, (clock.nowMs() - sinceMs) / 5))
    const leftMs = remainingMs(clock, deadline)
    // A lookup just before the deadline would time out with a less useful message.
    await sleep(clock, leftMs < 2 * ms ? Math.ceil(leftMs) + 1 : ms, deadline.signal)
    checkDeadline(clock, deadline, { what })
  }

  async #infoOf(job: FoundJob, query: JobQuery): Promise<JobInfo | undefined> {
    const { id } = query
    if (job.type === 'delayed') return { id, ...delayedInfo(job) }
    if (job.type === 'flow') {
      const info = await this.flows.infoOf({ ...query, id: job.id })
      return info && { ...info, id }
    }
    const [info] = await this.#lister.infosOf(job.topic, [job.description], query)
    return info && { ...info, id }
  }

  /** The dead-letter record of a job outlasts its status and its record. */
  async #withDeadLetter(info: JobInfo | undefined, query: JobQuery): Promise<JobInfo | undefined> {
    if (info !== undefined && (info.state !== 'dead' || info.valueBytes !== undefined)) return info
    const dead = await this.#dead.find(query, query.id)
    return dead === undefined ? info : { ...(await this.#dead.infoOf(dead, query)), ...info }
  }

  /** Returns undefined if no job has the `uniqueId`. Otherwise the whole call is about the job that has it now. */
  async #queryOf(
    method: string,
    topic: NamedTopic,
    job: JobSelector,
    options: JobOptions,
  ): Promise<JobQuery | undefined> {
    const deadline = this.#deadlineOf(method, options, optionNames[method] ?? [])
    checkJobSelector(job)
    const queue = { topic: nameOf(topic), group: options.group, deadline }
    const id = typeof job === 'string' ? job : await this.#finder.scheduleIdOf(job, queue)
    return id === undefined ? undefined : { ...queue, id }
  }

  #deadlineOf(method: string, options: JobOptions, names: readonly string[]): Deadline {
    const { cluster, timeoutMs } = this.#deps
    checkSelector(`queues.${method}`, options, ['group', ...names])
    const { group, timeoutMs: ms = 0 }: { group?: unknown; timeoutMs?: unknown } = options
    if (typeof group !== 'string' || group === '')
      rejectOption(`queues.${method} requires a group name, such as { group: 'resize' }`)
    if (typeof ms !== 'number' || !(ms >= 0))
      rejectOption(`timeoutMs is ${String(ms)}, it must be a number of milliseconds`)
    if (cluster.isClosed) throw new SluiceError('CLOSED', 'the client is closed')
    return deadlineOf(cluster.ports.clock, options, timeoutMs)
  }
}

function isUnfinished(state: JobState | 'unknown'): boolean {
  return !['completed', 'dead', 'cancelled', 'unknown'].includes(state)
}

function stateOf(job: FoundJob): JobState | 'unknown' {
  if (job.type === 'flow') return job.view.state === 'queued' ? 'waiting' : job.view.state
  return job.type === 'logged' ? job.description.state : delayedInfo(job).state
}

function delayedInfo({ topic, outcome }: DelayedJob): Omit<JobInfo, 'id'> {
  const { partition, reason, record } = outcome
  const state =
    outcome.state === 'dead' || outcome.state === 'cancelled' ? outcome.state : 'scheduled'
  return {
    topic,
    state,
    attempts: 0,
    ...(partition !== undefined && { partition }),
    ...(reason !== undefined && { lastError: reason }),
    ...(record && { key: record.key, value: record.value, valueBytes: record.valueBytes }),
    ...(record &&
      (state === 'dead' ? { finishedAtMs: record.atMs } : { nextAttemptAtMs: record.atMs })),
  }
}

function rejectIfEvicted(job: FoundJob | undefined, { group, id }: JobQuery): void {
  if (job?.type !== 'logged' || job.description.isEvicted !== true) return
  const message = `job ${id} has finished, but its status and result are no longer kept: the oldest statuses of group ${group} were evicted at the memory limit. Raise share.coordinator.job.status.max.bytes, or use smaller results or a shorter results.retentionMs`
  throw new SluiceError('JOB_STATUS_EVICTED', message)
}

function resultOf(job: JobInfo | undefined, { topic, group, id }: JobQuery): unknown {
  if (job === undefined) {
    const delayed = id.includes(':')
      ? ''
      : ` The topic config ${receiptKey} says how long the ID of a delayed job lasts after its delivery.`
    const message = `topic ${topic} has no job ${id} for group ${group}, or the job's status is no longer kept.${delayed}`
    throw new SluiceError('JOB_NOT_FOUND', message)
  }
  const { state, lastError = 'its worker reported no error', resultError } = job
  if (state === 'cancelled') throw new SluiceError('JOB_CANCELLED', `job ${id} was cancelled`)
  if (state === 'dead') throw new SluiceError('JOB_FAILED', `job ${id} failed: ${lastError}`)
  if (resultError === undefined) return job.result
  throw new SluiceError('SERIALIZATION_FAILED', `job ${id} is completed, but ${resultError}`)
}
