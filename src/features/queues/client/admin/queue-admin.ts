/**
 * Implements `admin.queues`. A purge deletes nothing from a log: it moves one share group past the records of its topic
 * and its retry topic, and cancels the retries that are still scheduled. Every step can be repeated, so a purge that
 * fails midway is completed by the next.
 */
import { isAuthorizationError } from '../../../../client/cluster/permissions.ts'
import { offset, partitionIndex, topicId as topicIdOf } from '../../../../base/id.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type JobRange } from '../../core/api/jobs.ts'
import { scheduleIdOf } from '../../core/api/scheduled.ts'
import { type QueueLimits } from '../../core/settings/queue-settings.ts'
import { defaultRetryTopic } from '../../../../cluster/ownership/core/names.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { checkDeadline, type Deadline, deadlineOf } from '../../../../client/cluster/deadline.ts'
import { existingTopic, requestAnyBroker } from '../../../../client/cluster/request-any-broker.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { rejectOption } from '../../../../client/handler/options.ts'
import { checkSelector } from '../../../../client/option-checks.ts'
import { type CallOptions } from '../../../../client/records.ts'
import { type NamedTopic, nameOf } from '../../../../client/topic-handle.ts'
import { purgeByReset } from './alter-share-offsets.ts'
import { discardJobs } from './discard-jobs.ts'
import { type GroupDetail } from '../../../../client/admin/group-admin.ts'
import { type FlowMember } from '../flows/flow-admin.ts'
import { JobAdmin } from './jobs/job-admin.ts'
import {
  type CancelJobOptions,
  type CancelledJob,
  type JobInfo,
  type JobListOptions,
  type JobOptions,
  type JobSelector,
  type GetJobOptions,
  type JobCountOptions,
  type JobCounts,
  type RetriedJob,
  type RetryJobOptions,
} from './jobs/job-types.ts'
import {
  changeLimits,
  configsOf,
  type QueueLimitChanges,
  readLimits,
} from './queue-limit-configs.ts'
import { countEmptyLag } from './exact-counts.ts'
import { rejectTopicName } from './require-share-group.ts'
import { requireOwnRetries, topicsOf } from './retry-ownership.ts'
import { type ScheduledClient, type ScheduledAdmin } from '../schedules/scheduled-admin.ts'
import { type AdminDeps } from '../../../../client/client-feature.ts'

/** Options of `queues.purge`. */
export interface PurgeOptions extends CallOptions {
  /** The share group whose jobs are discarded. */
  readonly group: string
  /** The `retry.topic` of the group's workers. Default: `TOPIC.GROUP.retry`. */
  readonly retryTopic?: NamedTopic | undefined
  /** Also cancels the records scheduled for the topic, such as delayed jobs. No group then receives them. Default false. */
  readonly scheduled?: boolean | undefined
  /**
   * Discards the jobs as under running workers, instead of resetting the offsets of a group without workers. Finished jobs
   * keep their statuses either way. Default false.
   */
  readonly keepFinished?: boolean | undefined
  /** Returns the counts without changing anything. Default false. */
  readonly dryRun?: boolean | undefined
  /** The `snapshot` of a dry run. Jobs that were sent after that dry run are kept. */
  readonly snapshot?: string | undefined
}

/** The result of `queues.purge`. */
export interface PurgedQueue {
  /** Unfinished jobs that were discarded in the queue's topic, including those in a backoff of up to a minute. */
  readonly jobCount: number
  /** Jobs that were discarded in a longer backoff, or in the retry topic. */
  readonly retryCount: number
  /** Set if these two counts are only upper limits, like an `approximate` count of `countJobs`. */
  readonly isApproximate?: true
  /** Records scheduled for the queue's topic. They were cancelled with `scheduled`, and are otherwise still pending. It includes the parents that wait for children. */
  readonly scheduledCount: number
  /** Other topics of the group, which were not purged. If one is this queue's retry topic, pass it as `retryTopic`. */
  readonly otherTopics: readonly string[]
  /** An opaque string. Pass it to the next call to purge only the jobs that a dry run counted. */
  readonly snapshot: string
}

interface QueueAdminDeps extends AdminDeps {
  readonly scheduled: ScheduledAdmin
  readonly scheduledClient: ScheduledClient
}

/** A validated purge. */
interface PurgePlan {
  readonly topic: string
  readonly group: GroupDetail
  /** Undefined if it does not exist. */
  readonly retryTopic: string | undefined
  readonly snapshot: PurgeSnapshot
  readonly keepFinished: boolean
  readonly call: CallOptions
}

const optionNames = ['group', 'retryTopic', 'scheduled', 'keepFinished', 'dryRun', 'snapshot']
/** Interval at which a purge checks whether a delivery in flight, which cannot be cancelled, has ended. */
const deliveryPollMs = 100

interface PurgeSnapshot {
  /** The ID of the queue's topic, which distinguishes it from a later one with the same name. */
  readonly topicId: string
  /** By partition of the queue's topic. */
  readonly ends: readonly number[]
  /** By partition of `__scheduled`. The ID of a scheduled record is its offset there. */
  readonly scheduledEnds: readonly number[]
}

const pattern = /^([\w-]+)\/(\d{1,15}(?:,\d{1,15})*)\/(\d{1,15}(?:,\d{1,15})*)?$/

/**
 * Manages job queues. Available as `client.admin.queues`. Every call accepts `signal` and a per-request `timeoutMs`.
 *
 * @example
 * const { jobCount, retryCount } = await client.admin.queues.purge('jobs', { group: 'resize' })
 */
export class QueueAdmin {
  readonly #deps: QueueAdminDeps
  readonly #jobs: JobAdmin

  constructor(deps: QueueAdminDeps) {
    this.#deps = deps
    this.#jobs = new JobAdmin(deps)
  }

  /**
   * Returns a job's state in one group, by the `id` that `send` returned or a handler received. The job may be in any
   * priority level of `topic`. Resolves with undefined if there is no such job, or its status is no longer kept.
   *
   * @example
   * const job = await client.admin.queues.getJob('jobs', id, { group: 'resize' })
   */
  async getJob(
    topic: NamedTopic,
    id: JobSelector,
    options: GetJobOptions,
  ): Promise<JobInfo | undefined> {
    return this.#jobs.get(topic, id, options)
  }

  /** Returns an outline of a job's whole flow, or undefined if the job is in none. */
  async getFlow(
    topic: NamedTopic,
    id: string,
    options: JobOptions,
  ): Promise<readonly FlowMember[] | undefined> {
    return this.#jobs.flow(topic, id, options)
  }

  /**
   * Lists the jobs in one state. It takes them from each priority level and partition in turn: the oldest unfinished jobs, or the
   * newest finished ones.
   */
  async listJobs(topic: NamedTopic, options: JobListOptions): Promise<readonly JobInfo[]> {
    return this.#jobs.list(topic, options)
  }

  /** Counts the jobs in each state, in all priority levels of `topic`. */
  async countJobs(topic: NamedTopic, options: JobOptions & JobCountOptions): Promise<JobCounts> {
    return this.#jobs.count(topic, options)
  }

  /**
   * Cancels a job for one group, so that it is not delivered again. If it is running, its handler's `signal` aborts. A
   * job that is still scheduled is cancelled for every group. Its deduplication ID is free again, unless another share
   * group reads the topic. After an error, the call can safely be repeated.
   *
   * @throws SluiceError `GROUP_ID_NOT_FOUND` if there is no such share group.
   */
  async cancelJob(
    topic: NamedTopic,
    id: JobSelector,
    options: CancelJobOptions,
  ): Promise<CancelledJob> {
    return this.#jobs.cancel(topic, id, options)
  }

  /**
   * Makes a scheduled, retrying or dead job due now. A dead job is written to the end of its topic again, where every
   * group receives it. It keeps its ID, and its attempts start over.
   *
   * @throws SluiceError `JOB_NOT_FOUND` if neither its topic nor the dead-letter topic has a dead job's record.
   */
  async retryJob(
    topic: NamedTopic,
    id: JobSelector,
    options: RetryJobOptions,
  ): Promise<RetriedJob> {
    return this.#jobs.retry(topic, id, options)
  }

  /**
   * Waits until a job is completed, and resolves with what its handler returned, or with undefined unless its worker has
   * `results`. Rejects with `JOB_FAILED`, `JOB_CANCELLED`, `JOB_STATUS_EVICTED` or `JOB_NOT_FOUND`, with `SERIALIZATION_FAILED` if the result
   * could not be stored, and with `TIMED_OUT` after `timeoutMs`, which does not cancel the job. With a `signal` and no
   * `timeoutMs`, it waits until the signal aborts.
   */
  async waitForResult(topic: NamedTopic, id: JobSelector, options: JobOptions): Promise<unknown> {
    return this.#jobs.waitForResult(topic, id, options)
  }

  /**
   * Discards the unfinished jobs of one share group, including those that wait for a retry. Other groups still receive
   * the topic's records, and dead-letter records are kept. The `signal` of a running job aborts. Rejects with
   * `GROUP_ID_NOT_FOUND` unless it is a share group, and with `INVALID_ARGUMENT` if it would discard the jobs of another
   * queue that uses the same retry topic.
   *
   * For a shared retry topic, let the other queue's jobs finish, or purge that topic with `scheduled`. Under running workers
   * the counts are approximate, and a request that has timed out may still arrive and undo an offset reset that was made
   * meanwhile.
   */
  async purge(given: NamedTopic, options: PurgeOptions): Promise<PurgedQueue> {
    checkPurge(options)
    const plan = await this.#plan(nameOf(given), options)
    const { topic, group, retryTopic, snapshot, call } = plan
    const { dryRun = false, scheduled = false } = options
    if (retryTopic !== undefined) {
      const deps = { ...this.#deps, deadline: (): Deadline => this.#deadline(call) }
      await requireOwnRetries(deps, { topic, retryTopic, group, call })
    }
    // The purge of their children would otherwise leave them dead.
    const parentCount = await this.#jobs.flows.purge(
      { topic, group: group.group },
      () => this.#deadline(call),
      !scheduled || dryRun,
    )
    const pending = await this.#deps.scheduled.counts(call)
    const pendingOf = (name: string): number =>
      pending.find((each) => each.topic === name)?.waitingCount ?? 0
    const cancel = async (name: string): Promise<number> =>
      dryRun ? pendingOf(name) : this.#cancelScheduled(name, plan)
    const unfinished = dryRun ? [] : await this.#unfinished(plan)
    // This comes first, so that workers add no more retries.
    const own = await this.#skip(topic, snapshot.ends, { ...plan, dryRun })
    if (unfinished.length > 0)
      await this.#deps.scheduledClient.releaseWindows(
        { topic, soleGroupId: group.group },
        unfinished,
        call,
      )
    let [retryCount, isExact] = [0, own.isExact]
    if (retryTopic !== undefined) {
      retryCount = await cancel(retryTopic)
      // A retry that became due before it could be cancelled is in the retry topic by now.
      const ends = await this.#offsets(retryTopic, 'latest', call)
      const due = await this.#skip(retryTopic, ends, { ...plan, dryRun })
      retryCount += due.count
      isExact &&= due.isExact
    }
    const scheduledCount = parentCount + (scheduled ? await cancel(topic) : pendingOf(topic))
    const otherTopics = topicsOf(group).filter((name) => name !== topic && name !== retryTopic)
    return {
      jobCount: own.count,
      retryCount,
      scheduledCount,
      otherTopics,
      snapshot: formatSnapshot(snapshot),
      ...(!isExact && { isApproximate: true }),
    }
  }

  /**
   * Stops delivering jobs to all workers of a share group, until `resume`. Jobs that workers already hold still run. The
   * group need not exist yet, but the name of another group's topic is rejected with `GROUP_ID_NOT_FOUND`.
   */
  async pause(group: string, options: CallOptions = {}): Promise<void> {
    checkSelector('queues.pause', options)
    const configs = { 'sluice.share.paused': 'true' }
    await this.#change({ group, configs }, options)
  }

  /** Undoes `pause`. Deliveries resume within a second. */
  async resume(group: string, options: CallOptions = {}): Promise<void> {
    checkSelector('queues.resume', options)
    const configs = { 'sluice.share.paused': undefined }
    await this.#change({ group, configs }, options)
  }

  /**
   * Changes the limits that the brokers enforce for all workers of a share group together. The group need not exist yet.
   *
   * @example
   * await client.admin.queues.setLimits('resize', { keyConcurrency: 1, rateLimit: { max: 100, intervalMs: 60_000 } })
   */
  async setLimits(
    group: string,
    changes: QueueLimitChanges,
    options: CallOptions = {},
  ): Promise<void> {
    checkSelector('queues.setLimits', options)
    const configs = configsOf(changes)
    await this.#change({ group, configs }, options)
  }

  /** Returns whether a share group is paused, and its limits. */
  async limits(group: string, options: CallOptions = {}): Promise<QueueLimits> {
    return readLimits(this.#deps.cluster, group, this.#deadline(options))
  }

  async #change(change: Parameters<typeof changeLimits>[1], options: CallOptions): Promise<void> {
    const deadline = this.#deadline(options)
    await rejectTopicName(this.#deps, change.group, deadline)
    await changeLimits(this.#deps.cluster, change, deadline)
  }

  /** The jobs that a purge will discard, if any can have a deduplication ID. */
  async #unfinished({ group, snapshot, call }: PurgePlan): Promise<readonly JobRange[]> {
    if (snapshot.scheduledEnds.length === 0) return []
    const unfinishedBefore = snapshot.ends.map((end, at) => ({
      partition: partitionIndex(at),
      offset: offset(end),
    }))
    const request = {
      groupId: group.group,
      topicId: topicIdOf(snapshot.topicId),
      jobs: [],
      unfinishedBefore,
    }
    try {
      const deadline = this.#deadline(call)
      return (
        (await requestAnyBroker(this.#deps.cluster, 'describe-jobs', request, { deadline }))
          .unfinished ?? []
      )
    } catch (cause) {
      if (isAuthorizationError(cause)) return []
      throw cause
    }
  }

  async #plan(topic: string, options: PurgeOptions): Promise<PurgePlan> {
    const { cluster, groups, scheduledClient } = this.#deps
    const { signal, timeoutMs } = options
    const call = { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs }) }
    const topicId = (await existingTopic(cluster, topic, this.#deadline(call)))?.id
    if (topicId === undefined)
      throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${topic}`)
    const group = await groups.describe(options.group, call)
    const retryTopic = checkedRetryTopic(topic, group, options)
    const hasRetryTopic =
      (await existingTopic(cluster, retryTopic, this.#deadline(call))) !== undefined
    const hasScheduled = (await scheduledClient.partitionCount(call)) > 0
    const snapshot =
      options.snapshot === undefined
        ? {
            topicId,
            ends: await this.#offsets(topic, 'latest', call),
            scheduledEnds: hasScheduled ? await this.#offsets(scheduledTopic, 'latest', call) : [],
          }
        : parseSnapshot(options.snapshot, topicId)
    return {
      topic,
      group,
      retryTopic: hasRetryTopic ? retryTopic : undefined,
      snapshot,
      call,
      keepFinished: options.keepFinished === true,
    }
  }

  /** Moves the group to `ends` in a topic, but never backward. Returns the number of unfinished records before them. */
  async #skip(
    topic: string,
    ends: readonly number[],
    { group, call, dryRun, keepFinished }: PurgePlan & { readonly dryRun: boolean },
  ): Promise<{ readonly count: number; readonly isExact: boolean }> {
    const starts = await this.#offsets(topic, 'earliest', call)
    let count = 0
    const resets = ends.map((end, partition) => {
      const known = group.partitions.find(
        (one) => one.topic === topic && one.partition === partition,
      )
      count += Math.max(0, end - (known ? known.end - known.lag : (starts[partition] ?? 0)))
      return Math.max(end, known?.committed ?? 0)
    })
    const lag = { topic, groupId: group.group, starts, ends }
    const { emptyCount = 0, isExact = true } =
      count === 0 ? {} : await countEmptyLag(this.#deps.cluster, lag, this.#deadline(call))
    const skipped = { count: Math.max(0, count - emptyCount), isExact }
    if (dryRun) return skipped
    try {
      if (keepFinished) await this.#discard({ topic, ends, group: group.group, call })
      else
        await purgeByReset(
          this.#deps.cluster,
          { group: group.group, topic, ends: resets },
          this.#deadline(call),
        )
    } catch (cause) {
      if (!(cause instanceof SluiceError) || cause.code !== 'NON_EMPTY_GROUP') throw cause
      await this.#discard({ topic, ends, group: group.group, call })
    }
    return skipped
  }

  /** Skips the records under running workers. */
  async #discard({
    topic,
    ends,
    group,
    call,
  }: Pick<PurgePlan, 'topic' | 'call'> & {
    readonly ends: readonly number[]
    readonly group: string
  }): Promise<void> {
    const discards = ends.flatMap((end, partition) =>
      end === 0 ? [] : { topic, partition, first: 0, last: end - 1 },
    )
    await discardJobs(this.#deps.cluster, group, discards, this.#deadline(call))
  }

  /** Cancels the records that were scheduled for a topic before the snapshot, and returns their number. */
  async #cancelScheduled(topic: string, plan: PurgePlan): Promise<number> {
    const { clock } = this.#deps.cluster.ports
    let count = 0
    for (let deadline = this.#deadline(plan.call); ;) {
      const { foundCount, doneCount } = await this.#cancelListed(topic, plan)
      if (foundCount === 0) return count
      count += doneCount
      if (doneCount > 0) deadline = this.#deadline(plan.call)
      else await sleep(clock, deliveryPollMs, plan.call.signal)
      checkDeadline(clock, deadline, { what: `cancelling the records scheduled for ${topic}` })
    }
  }

  async #cancelListed(
    topic: string,
    { snapshot, call }: PurgePlan,
  ): Promise<{ readonly foundCount: number; readonly doneCount: number }> {
    const { scheduledClient } = this.#deps
    let [foundCount, doneCount] = [0, 0]
    for (const [partition, end] of snapshot.scheduledEnds.entries()) {
      for await (const page of scheduledClient.pages({ topic, isDead: false }, partition, call)) {
        const ids = page.filter(({ id }) => id < end).map(({ id }) => scheduleIdOf(partition, id))
        const result = await scheduledClient.change({ action: 'cancel' }, ids, { ...call, topic })
        foundCount += ids.length
        doneCount += result.doneCount
      }
    }
    return { foundCount, doneCount }
  }

  /** By partition. */
  async #offsets(topic: string, type: 'earliest' | 'latest', call: CallOptions): Promise<number[]> {
    const found = await this.#deps.listOffsets(topic, { type }, call)
    return found
      .toSorted((left, right) => left.partition - right.partition)
      .map((one) => one.offset ?? 0)
  }

  #deadline(call: CallOptions): Deadline {
    const { cluster, timeoutMs } = this.#deps
    return deadlineOf(cluster.ports.clock, call, timeoutMs)
  }
}

function checkPurge(options: PurgeOptions): void {
  checkSelector('queues.purge', options, optionNames)
  const { group, scheduled, keepFinished, dryRun }: Partial<Record<keyof PurgeOptions, unknown>> =
    options
  if (typeof group !== 'string' || group === '')
    rejectOption("queues.purge requires a group name: purge(topic, { group: 'resize' })")
  for (const [name, value] of Object.entries({ scheduled, keepFinished, dryRun }))
    if (value !== undefined && typeof value !== 'boolean')
      rejectOption(`${name} is ${JSON.stringify(value)}, it must be true or false`)
}

/** Returns the name of the retry topic. Throws unless the group works on this queue, so that a typo discards nothing. */
function checkedRetryTopic(topic: string, detail: GroupDetail, options: PurgeOptions): string {
  const { group, type } = detail
  if (type !== 'share') {
    const message = `group ${group} is not a share group. To skip its records, run: sluice group reset-offsets ${group} --topic ${topic} --to latest`
    throw new SluiceError('GROUP_ID_NOT_FOUND', message)
  }
  const usual = defaultRetryTopic(topic, group)
  const retryTopic = options.retryTopic === undefined ? usual : nameOf(options.retryTopic)
  if (retryTopic === topic) rejectOption(`retryTopic is ${topic}, which is the queue's own topic`)
  const topics = topicsOf(detail)
  // A group has no state in a recreated topic until a worker has read it.
  const unread = [topic, retryTopic].find(
    (name) => !topics.includes(name) && (name === topic ? !topics.includes(usual) : name !== usual),
  )
  if (unread !== undefined)
    rejectOption(
      `group ${group} does not read ${unread}. Its topics: ${topics.length === 0 ? 'none' : topics.join(', ')}`,
    )
  return retryTopic
}

/** Encodes the end offsets at which a purge was planned. Records that arrive later are not purged. */
function formatSnapshot({ topicId, ends, scheduledEnds }: PurgeSnapshot): string {
  return `${topicId}/${ends.join()}/${scheduledEnds.join()}`
}

/** Throws `INVALID_ARGUMENT` unless `text` came from a dry run on the topic with this ID. */
function parseSnapshot(text: unknown, currentTopicId: string): PurgeSnapshot {
  const [, topicId, ends, scheduledEnds] = (typeof text === 'string' && pattern.exec(text)) || []
  if (topicId !== currentTopicId) {
    const message = `snapshot is ${JSON.stringify(text)}, it must come from a dry run of queues.purge on the same topic`
    throw new SluiceError('INVALID_ARGUMENT', message)
  }
  const offsetsOf = (list: string | undefined): number[] => list?.split(',').map(Number) ?? []
  return { topicId, ends: offsetsOf(ends), scheduledEnds: offsetsOf(scheduledEnds) }
}
