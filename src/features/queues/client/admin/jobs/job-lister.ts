/**
 * Lists and counts the jobs of a queue, in all of its priority levels. Both follow from the same states, so a count is
 * the length that the list would have without its limit. The SDK, the CLI and the console all count here.
 */
import { lenientTextOf } from '../../../../../base/bytes.ts'
import { offset, partitionIndex, type TopicId } from '../../../../../base/id.ts'
import {
  type JobDescription,
  type DescribeJobsRequest,
  type JobBounds,
  jobCountMax,
  type JobListing,
  type StoredJobState,
} from '../../../core/api/jobs.ts'
import { recordIdOf } from '../../../../../protocol/core/record/record-id.ts'
import { mapBounded } from '../../../../../runtime/semaphore.ts'
import { sleep } from '../../../../../runtime/sleep.ts'
import { checkDeadline } from '../../../../../client/cluster/deadline.ts'
import { requestAnyBroker } from '../../../../../client/cluster/request-any-broker.ts'
import { awaitTopic } from '../../../../../client/cluster/topic-lookup.ts'
import { SluiceError } from '../../../../../client/errors.ts'
import { rejectOption } from '../../../../../client/handler/options.ts'
import { type DeadJobs, type JobAdminDeps } from './dead-jobs.ts'
import { pendingPauseMs, requestUntilExact } from '../exact-counts.ts'
import { type JobFinder, type JobQuery } from './job-finder.ts'
import { type JobPreview, readPreviews } from './job-records.ts'
import {
  type JobInfo,
  type JobListOptions,
  jobStates,
  listedStates,
  type JobCounts,
  type JobCountOptions,
  type JobState,
} from './job-types.ts'
import { parsedJson } from './parsed-json.ts'
import { scheduleIdOf } from '../../../core/api/scheduled.ts'

type QueueQuery = Pick<JobQuery, 'topic' | 'group' | 'deadline'>
type LevelQuery = QueueQuery & { readonly topicId: TopicId }

export const listedCountMax = 1000
const readConcurrencyMax = 8
/** The dead-letter records that a count reads if it need not be exact. */
const quickDeadCountMax = 2000
/** The states that an offset without a job can appear to have. */
const inferredStates = jobStates.filter((state) => state !== 'scheduled')

export class JobLister {
  readonly #deps: JobAdminDeps
  readonly #finder: JobFinder
  readonly #dead: DeadJobs

  constructor(deps: JobAdminDeps, finder: JobFinder, dead: DeadJobs) {
    this.#dead = dead
    this.#deps = deps
    this.#finder = finder
  }

  /** Takes the levels' jobs in turn, so that a long level does not hide the others. */
  async list(
    query: QueueQuery,
    { state, countMax = 100, key }: JobListOptions,
  ): Promise<readonly JobInfo[]> {
    if (!listedStates.includes(state))
      rejectOption(
        `state is ${JSON.stringify(state)}, it must be one of ${listedStates.join(', ')}`,
      )
    if (!Number.isInteger(countMax) || countMax < 0 || countMax > listedCountMax)
      rejectOption(`countMax must be an integer from 0 to ${listedCountMax}, not ${countMax}`)
    if (key !== undefined && typeof (key as unknown) !== 'string')
      rejectOption('key must be a string')
    const readCount = key === undefined ? countMax : listedCountMax
    const lists: (readonly JobInfo[])[] = []
    const dead = state === 'dead' ? await this.#dead.corrections(query) : undefined
    for await (const { name: topic, id: topicId } of this.#finder.topicsOf(query)) {
      const level = { ...query, topic, topicId }
      if (dead !== undefined) lists.push(await this.#listDead(level, dead, readCount))
      else if (state !== 'scheduled' && state !== 'waiting-children')
        lists.push(await this.#listLogged(level, state, readCount))
      if (state === 'scheduled' || state === 'dead')
        lists.push(await this.#listDelayed(level, state, readCount))
    }
    if (state === 'dead' || state === 'cancelled' || state === 'waiting-children')
      lists.push(await this.#finder.flows.list(query, state, readCount))
    return lists
      .flatMap((jobs) => jobs.map((job, turn) => ({ job, turn })))
      .filter(({ job }) => key === undefined || (job.key && lenientTextOf(job.key)) === key)
      .sort((left, right) => left.turn - right.turn)
      .slice(0, countMax)
      .map(({ job }) => job)
  }

  async count(
    query: QueueQuery,
    { exact = jobStates, quick = false }: JobCountOptions,
  ): Promise<JobCounts> {
    if (!isStateList(exact))
      rejectOption(
        `exact is ${JSON.stringify(exact)}, it must be an array with any of ${jobStates.join(', ')}`,
      )
    if (typeof (quick as unknown) !== 'boolean')
      rejectOption(`quick is ${JSON.stringify(quick)}, it must be true or false`)
    const sums = {
      scheduled: 0,
      waiting: 0,
      running: 0,
      retrying: 0,
      completed: 0,
      dead: 0,
      cancelled: 0,
    }
    // A job that becomes due meanwhile is then counted twice instead of not at all.
    const delayed = await this.#deps.scheduled.counts(this.#finder.callOf(query.deadline))
    const inFlows = await this.#finder.flows.count(query)
    const levels: LevelQuery[] = []
    for await (const { name: topic, id: topicId } of this.#finder.topicsOf(query))
      levels.push({ ...query, topic, topicId })
    const exactStates = inferredStates.filter((state) => exact.includes(state))
    const listing = {
      state: 'waiting',
      countMax: 0,
      wantsCounts: true,
      ...(exactStates.length > 0 && { exactStates }),
      ...(quick && { isQuick: quick }),
    } as const
    const inexact = new Set<JobState>()
    const evictions = await mapBounded(readConcurrencyMax, levels, async (level) => {
      const {
        counts,
        hasEvicted,
        exactStates: verified = [],
      } = await requestUntilExact(
        this.#deps.cluster,
        async () => this.#requestFor(level, listing),
        query.deadline,
      )
      if (counts === undefined)
        throw new SluiceError('UNKNOWN_SERVER_ERROR', 'the broker counted none of the jobs')
      const { waitingCount = 0, deadCount = 0 } =
        delayed.find((one) => one.topic === level.topic) ?? {}
      for (const state of jobStates)
        sums[state] += state === 'scheduled' ? waitingCount : counts[state]
      sums.dead += deadCount
      for (const state of inferredStates)
        if (counts[state] > 0 && !verified.includes(state)) inexact.add(state)
      return hasEvicted
    })
    const hasEvicted = evictions.includes(true)
    if (hasEvicted) inexact.add('completed').add('dead').add('cancelled')
    const isQuick = quick || !exact.includes('dead')
    const dead = await this.#dead.corrections(query, isQuick ? quickDeadCountMax : Infinity)
    sums.dead = Math.max(0, sums.dead + dead.forgotten.length - dead.handled.length) + inFlows.dead
    sums.cancelled += inFlows.cancelled
    if (!dead.isComplete) inexact.add('dead')
    const counts = inFlows.waiting === 0 ? sums : { ...sums, waitingChildren: inFlows.waiting }
    return inexact.size === 0
      ? counts
      : {
          ...counts,
          approximate: jobStates.filter((state) => inexact.has(state)),
          ...(hasEvicted && { hasEvicted }),
        }
  }

  /** Adds the previews, and omits the positions that hold no job. */
  async infosOf(
    topic: string,
    jobs: readonly JobDescription[],
    { deadline, isWhole = false }: Pick<JobQuery, 'deadline' | 'isWhole'>,
  ): Promise<readonly JobInfo[]> {
    const { cluster } = this.#deps
    const known = jobs.filter(({ state }) => state !== 'unknown')
    const previews = new Map<number, ReadonlyMap<number, JobPreview>>()
    cluster.use(topic, 'inspect')
    try {
      if (known.length > 0) await awaitTopic(cluster, topic, deadline)
      const byPartition = [...Map.groupBy(known, ({ partition }) => partition)]
      await mapBounded(readConcurrencyMax, byPartition, async ([partition, own]) => {
        const offsets = own.map((job) => job.offset)
        const endOf = async (): Promise<number> => {
          const call = { ...this.#finder.callOf(deadline), partitions: [partition] }
          return (await this.#deps.listOffsets(topic, { type: 'latest' }, call))[0]?.offset ?? 0
        }
        previews.set(
          partition,
          await readPreviews(cluster, { topic, partition, offsets, endOf, isWhole }, deadline),
        )
      })
    } finally {
      cluster.release(topic, 'inspect')
    }
    return known.flatMap((job) => {
      const preview = previews.get(job.partition)?.get(job.offset)
      if (preview === undefined && job.isInferred === true) return []
      return loggedInfo(topic, job, preview ?? {}) ?? []
    })
  }

  async #listLogged(
    level: LevelQuery,
    state: StoredJobState,
    countMax: number,
  ): Promise<readonly JobInfo[]> {
    const { cluster } = this.#deps
    const { topic, deadline } = level
    // Unless the leaders have checked them, some offsets may turn out to hold no job.
    for (let count = countMax; ;) {
      const request = await this.#requestFor(level, {
        state,
        countMax: count,
        exactStates: [state],
        ...(state === 'waiting' && { isWaitingOnly: true }),
      })
      const { jobs, isPending = false } = await requestAnyBroker(
        cluster,
        'describe-jobs',
        request,
        { deadline },
      )
      if (isPending) {
        await sleep(cluster.ports.clock, pendingPauseMs, deadline.signal)
        checkDeadline(cluster.ports.clock, deadline, {
          what: `finding the ${state} jobs in ${topic}`,
        })
        continue
      }
      const infos = await this.infosOf(topic, jobs, level)
      if (infos.length >= countMax || jobs.length < count || count === jobCountMax) return infos
      count = Math.min(4 * count, jobCountMax)
    }
  }

  async #listDead(
    level: LevelQuery,
    { jobs, forgotten, handled }: Awaited<ReturnType<DeadJobs['corrections']>>,
    countMax: number,
  ): Promise<readonly JobInfo[]> {
    const keyOf = (job: Pick<JobInfo, 'topic' | 'partition' | 'offset'>): string =>
      `${job.topic} ${job.partition} ${job.offset}`
    const omitted = new Set(handled.map(keyOf))
    const letters = new Map(jobs.map((job) => [keyOf(job), job]))
    const logged = await this.#listLogged(
      level,
      'dead',
      Math.min(countMax + omitted.size, jobCountMax),
    )
    const all = [
      ...logged.filter((job) => !omitted.has(keyOf(job))),
      ...forgotten.filter(({ topic }) => topic === level.topic),
    ]
    return mapBounded(readConcurrencyMax, all.slice(0, countMax), async (job) => {
      if (!('state' in job)) return this.#dead.infoOf(job, level)
      const letter = job.valueBytes === undefined ? letters.get(keyOf(job)) : undefined
      return letter === undefined ? job : { ...(await this.#dead.infoOf(letter, level)), ...job }
    })
  }

  /** A delayed job is dead if it could not be written to its topic. */
  async #listDelayed(
    { topic, deadline }: LevelQuery,
    state: 'scheduled' | 'dead',
    countMax: number,
  ): Promise<readonly JobInfo[]> {
    const isDead = state === 'dead'
    const lists = await this.#deps.scheduledClient.listAll(
      { topic, isDead, countMax },
      this.#finder.callOf(deadline),
    )
    return lists
      .flatMap(({ entries }, index) =>
        entries.map((entry) => ({ ...entry, id: entry.jobId ?? scheduleIdOf(index, entry.id) })),
      )
      .sort((left, right) => left.atMs - right.atMs)
      .map(({ id, atMs, reason = '', partition, key, value, valueBytes }) => {
        const times = isDead ? { finishedAtMs: atMs, lastError: reason } : { nextAttemptAtMs: atMs }
        return { id, topic, state, attempts: 0, ...times, partition, key, value, valueBytes }
      })
  }

  async #boundsOf({ topic, deadline }: LevelQuery): Promise<readonly JobBounds[]> {
    const call = this.#finder.callOf(deadline)
    const [starts, ends] = await Promise.all([
      this.#deps.listOffsets(topic, { type: 'earliest' }, call),
      this.#deps.listOffsets(topic, { type: 'latest' }, call),
    ])
    return ends.map((end, index) => ({
      partition: partitionIndex(end.partition),
      startOffset: starts[index]?.offset ?? offset(0),
      endOffset: end.offset ?? offset(0),
    }))
  }

  async #requestFor(level: LevelQuery, listing: JobListing): Promise<DescribeJobsRequest> {
    const partitions = await this.#boundsOf(level)
    return {
      groupId: level.group,
      topicId: level.topicId,
      jobs: [],
      listing: { ...listing, partitions },
    }
  }
}

function isStateList(given: unknown): boolean {
  return Array.isArray(given) && given.every((one) => jobStates.some((state) => state === one))
}

export function loggedInfo(
  topic: string,
  job: JobDescription,
  preview: JobPreview,
): JobInfo | undefined {
  const { originId, partition, offset: at, state, attempts } = job
  const { lastError, nextAttemptAtMs, finishedAtMs, progress, result, resultError } = job
  if (state === 'unknown') return undefined
  return {
    id: recordIdOf(originId, partition, at),
    topic,
    state,
    attempts,
    partition,
    offset: at,
    ...(lastError !== undefined && { lastError }),
    ...(nextAttemptAtMs !== undefined && { nextAttemptAtMs }),
    ...(finishedAtMs !== undefined && { finishedAtMs }),
    ...(progress && { progress: parsedJson(progress) }),
    ...(result && { result: parsedJson(result) }),
    ...(resultError !== undefined && { resultError }),
    ...preview,
  }
}
