/** Finds, lists, cancels, retries and draws the jobs of flows, for `admin.queues`. A job's share group adds the state of its ticket. */
import { type Deadline } from '../../../../client/cluster/deadline.ts'
import { checkDeadline } from '../../../../client/cluster/deadline.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import {
  flowItemCountMax,
  type FlowJobView,
  type FlowListing,
  type FlowQuery,
} from '../../core/api/flows.ts'
import { type JobDescription } from '../../core/api/jobs.ts'
import { type JobLookups } from '../admin/jobs/job-lookups.ts'
import { type CancelledJob, type JobInfo, type JobState } from '../admin/jobs/job-types.ts'
import { parsedJson } from '../admin/jobs/parsed-json.ts'
import { type FlowClient, flowClientOf } from './flow-client.ts'

/** A job in the outline of a flow. Each is followed by its descendants. */
export interface FlowMember {
  /** 0 for the root, 1 for its children, and so on. */
  readonly depth: number
  /** The job's ID. Like `queue`, it is absent if the caller may not read that queue. */
  readonly id?: string
  /** The job's queue. */
  readonly queue?: string
  /** The job's state. */
  readonly state: JobState
  /** Its parent runs even if it fails. */
  readonly isOptional: boolean
  /** Why the job is dead, or its last attempt failed. */
  readonly lastError?: string
  /** The number of its children, in all steps. */
  readonly childCount: number
  /** The children that it still waits for, including the failed ones. */
  readonly unfinishedCount: number
  /** The required children that are dead or cancelled. */
  readonly failedCount: number
  /** The children that the outline lacks. It has at most 20 of each step, and 200 jobs in all. */
  readonly omittedCount: number
}

export interface FlowJobQuery {
  readonly topic: string
  readonly group: string
  readonly id: string
  readonly deadline: Deadline
  readonly isWhole?: boolean
}

const shownBytesMax = 1024
const shownChildCountMax = 20
const shownJobCountMax = 200
const stoppingPollMs = { min: 5, max: 250 }

export class FlowAdmin {
  readonly #cluster: ClusterView
  readonly #client: FlowClient
  readonly #lookups: JobLookups

  constructor(cluster: ClusterView, lookups: JobLookups) {
    this.#cluster = cluster
    this.#client = flowClientOf(cluster)
    this.#lookups = lookups
  }

  /** Returns the job without its value. If it `isLikely` in a flow, only a confirmed leader may deny that. */
  async find(query: FlowJobQuery, isLikely: boolean): Promise<FlowJobView | undefined> {
    return (await this.#describe(query, { wantsResults: true, ...(isLikely && { run: 0 }) }))?.job
  }

  async infoOf(query: FlowJobQuery): Promise<JobInfo | undefined> {
    const valueBytesMax = query.isWhole === true ? Number.MAX_SAFE_INTEGER : shownBytesMax
    const read = async (): Promise<FlowJobView | undefined> =>
      (await this.#describe(query, { valueBytesMax, wantsResults: true }))?.job
    let view = await read()
    // The flow hears of an outcome first, so it has it by the time the ticket has left its queue.
    for (let count = 0; view !== undefined; count++) {
      const ticket = await this.ticketOf(view, query.deadline)
      if (ticket === undefined || isInQueue(ticket) || count > 0) return flowInfo(view, ticket)
      view = await read()
    }
    return undefined
  }

  /** Returns what the share group knows about the record of a queued job. */
  async ticketOf(
    { topic, position }: FlowJobView,
    deadline: Deadline,
  ): Promise<JobDescription | undefined> {
    return position && this.#lookups.describe(queueOf(topic), position, deadline)
  }

  /** Resolves once the cancelled jobs have left their queues. One that a worker has prefetched may still start. */
  async cancel(
    query: FlowJobQuery & { readonly releasesWindow?: boolean | undefined },
    state?: JobState,
  ): Promise<CancelledJob> {
    const { id: jobId, deadline, releasesWindow } = query
    const { clock } = this.#cluster.ports
    const change = {
      action: 'cancel',
      queue: queueOf(query.topic),
      jobId,
      run: 0,
      ...(releasesWindow !== undefined && { releasesWindow }),
    } as const
    for (let pauseMs = stoppingPollMs.min; ; pauseMs = Math.min(2 * pauseMs, stoppingPollMs.max)) {
      const changed = await this.#client.change(change, deadline)
      const stored =
        changed.state === 'queued' ? (isInQueue({ state }) ? state : 'waiting') : changed.state
      if (changed.isStopping !== true) return { isCancelled: changed.isDone, state: stored }
      await sleep(clock, pauseMs, deadline.signal)
      checkDeadline(clock, deadline, {
        what: `waiting for the jobs under ${jobId}, which is cancelled, to leave their queues`,
      })
    }
  }

  async retry({ topic, id: jobId, deadline }: FlowJobQuery): Promise<boolean> {
    const change = { action: 'retry', queue: queueOf(topic), jobId, run: 0 } as const
    return (await this.#client.change(change, deadline)).isDone
  }

  /** Rejects as a cancellation or retry would for a missing ACL. */
  async checkChange(query: FlowJobQuery): Promise<{ readonly isRestartable: boolean }> {
    const found = await this.#describe(query, { checksChange: true })
    return { isRestartable: found?.isRestartable === true }
  }

  async count(
    query: Omit<FlowJobQuery, 'id'>,
  ): Promise<Readonly<Record<'waiting' | 'dead' | 'cancelled', number>>> {
    const responses = await this.#list(query, { state: 'waiting-children', countMax: 0 })
    return {
      waiting: responses.reduce((sum, { waitingCount }) => sum + waitingCount, 0),
      dead: responses.reduce((sum, { deadCount }) => sum + deadCount, 0),
      cancelled: responses.reduce((sum, { cancelledCount }) => sum + cancelledCount, 0),
    }
  }

  async list(
    query: Omit<FlowJobQuery, 'id'>,
    state: FlowListing['state'],
    countMax: number,
  ): Promise<readonly JobInfo[]> {
    const order = state !== 'waiting-children' && ({ isNewestFirst: true } as const)
    const responses = await this.#list(query, { state, countMax, ...order })
    return responses.flatMap(({ listed }) => listed.map((view) => flowInfo(view, undefined)))
  }

  /** Cancels the jobs of a queue that wait for children, with their descendants, and returns their number. */
  async purge(
    query: Omit<FlowJobQuery, 'id' | 'deadline'>,
    deadlineOf: () => Deadline,
    onlyCounts: boolean,
  ): Promise<number> {
    const read = async (): Promise<readonly JobInfo[]> =>
      this.list({ ...query, deadline: deadlineOf() }, 'waiting-children', flowItemCountMax)
    // Jobs that are added meanwhile must not keep the purge from ending.
    const { waiting } = await this.count({ ...query, deadline: deadlineOf() })
    for (let leftCount = onlyCounts ? 0 : waiting; leftCount > 0;) {
      const [jobs, deadline] = [await read(), deadlineOf()]
      await Promise.all(jobs.map(async ({ id }) => this.cancel({ ...query, id, deadline })))
      leftCount = jobs.length === 0 ? 0 : leftCount - jobs.length
    }
    return waiting
  }

  /** Returns the flow of a job from its root on. */
  async outline(query: FlowJobQuery): Promise<readonly FlowMember[] | undefined> {
    const root = (await this.#describe(query, { wantsRoot: true }))?.job
    if (root === undefined) return undefined
    const { deadline } = query
    const childrenOf = new Map<FlowJobView, FlowJobView[]>()
    let leftCount = shownJobCountMax - 1
    for (let level = [root]; level.length > 0;) {
      const pages = level.flatMap((view) =>
        view.childCounts.map(async (count, at) => {
          const countMax = view.topic === '' ? 0 : Math.min(count, shownChildCountMax, leftCount)
          leftCount -= countMax
          const own = { topic: view.topic, group: queueOf(view.topic), id: view.jobId, deadline }
          const page = { step: at + 1, first: 0, countMax }
          return { view, found: countMax === 0 ? undefined : await this.#describe(own, { page }) }
        }),
      )
      level = []
      for (const { view, found } of await Promise.all(pages)) {
        childrenOf.getOrInsert(view, []).push(...(found?.children ?? []))
        level.push(...(found?.children ?? []))
      }
    }
    const outlineOf = async (view: FlowJobView, depth: number): Promise<readonly FlowMember[]> => {
      const [ticket, ...children] = await Promise.all([
        this.ticketOf(view, deadline),
        ...(childrenOf.get(view) ?? []).map(async (child) => outlineOf(child, depth + 1)),
      ])
      const { state, lastError } = flowInfo(view, ticket)
      const childCount = view.childCounts.reduce((sum, count) => sum + count, 0)
      const own = {
        depth,
        ...(view.topic !== '' && { id: view.jobId, queue: queueOf(view.topic) }),
        state,
        isOptional: view.isOptional === true,
        ...(lastError !== undefined && { lastError }),
        childCount,
        unfinishedCount: view.undoneCount,
        failedCount: view.failedCount,
        omittedCount: childCount - children.length,
      }
      return [own, ...children.flat()]
    }
    return outlineOf(root, 0)
  }

  async #describe(
    { topic, group: queue, id: jobId, deadline }: FlowJobQuery,
    wanted: Partial<FlowQuery>,
  ): Promise<Awaited<ReturnType<FlowClient['describe']>> | undefined> {
    if (queue !== queueOf(topic)) return undefined
    return this.#client.describe({ queue, jobId, valueBytesMax: 0, ...wanted }, deadline)
  }

  async #list(
    { topic, group: queue, deadline }: Omit<FlowJobQuery, 'id'>,
    listing: Omit<FlowListing, 'queue'>,
  ): ReturnType<FlowClient['list']> {
    return queue === topic ? this.#client.list({ ...listing, queue }, deadline) : []
  }
}

/** `ticket` is the state of a queued job's record. */
export function flowInfo(view: FlowJobView, ticket: JobDescription | undefined): JobInfo {
  const {
    jobId: id,
    topic,
    state,
    atMs,
    position,
    result,
    resultError,
    key,
    value,
    valueBytes,
  } = view
  const { attempts, lastError, progress } = ticket ?? view
  const nextAttemptAtMs = state === 'scheduled' ? atMs : ticket?.nextAttemptAtMs
  // A ticket that has ended without a report counts once the flow has noticed it.
  const queued = ticket !== undefined && isInQueue(ticket) ? ticket.state : 'waiting'
  return {
    id,
    topic,
    state: state === 'queued' ? queued : state,
    attempts,
    ...(position && { partition: position.partition, offset: position.offset }),
    ...(lastError !== undefined && { lastError }),
    ...(nextAttemptAtMs !== undefined && { nextAttemptAtMs }),
    ...(state !== 'scheduled' && atMs !== undefined && { finishedAtMs: atMs }),
    ...(progress && { progress: parsedJson(progress) }),
    ...(result && { result: parsedJson(result) }),
    ...(resultError !== undefined && { resultError }),
    ...(valueBytes !== undefined && { key, value, valueBytes }),
  }
}

function isInQueue<T extends { readonly state: string | undefined }>(
  job: T,
): job is T & { readonly state: 'waiting' | 'running' | 'retrying' } {
  return job.state === 'waiting' || job.state === 'running' || job.state === 'retrying'
}
