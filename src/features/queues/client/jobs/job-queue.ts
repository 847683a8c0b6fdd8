/** Implements `client.jobs`. It holds no job state: each method calls the producer, a worker or the admin client. */
import { queueDefaults } from '../../../../config/client-defaults.ts'
import { deadJobsTopic, queueOf } from '../../../../cluster/ownership/core/names.ts'
import { type RecordHeader } from '../../../../protocol/core/record/batch-writer.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { type Admin } from '../../../../client/admin/admin.ts'
import { type ClientPorts } from '../../../../client/cluster/cluster-view.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { isCancelledOrClosed } from '../../../../client/errors.ts'
import { rejectOption } from '../../../../client/handler/options.ts'
import { checkIsObject, checkSelector } from '../../../../client/option-checks.ts'
import { type Producer } from '../../../../client/producer/producer.ts'
import { type TransactionWriter } from '../../../../client/producer/transaction.ts'
import {
  type CallOptions,
  type ProducerRecord,
  type SendResult,
} from '../../../../client/records.ts'
import { type TopicHandle } from '../../../../client/topic-handle.ts'
import {
  type CancelledJob,
  type JobCountOptions,
  type JobCounts,
  type JobListOptions,
  type JobOptions,
  type JobSelector,
  type JobState,
  type RetriedJob,
} from '../admin/jobs/job-types.ts'
import { type NewFlowJob } from '../../core/api/flows.ts'
import { type ChangedSchedule, type Schedule } from '../schedules/schedule-admin.ts'
import { type QueueOptions } from '../worker/queue-options.ts'
import { workerVersion } from '../worker/newer-jobs.ts'
import { allowsLinger, execution, type Queue } from '../worker/queue.ts'
import { setDeclaredSchedules } from './declared-schedules.ts'
import { type FlowMember } from '../flows/flow-admin.ts'
import { checkFlowOptions, FlowJob, type FlowJobOptions } from '../flows/flow-job.ts'
import { JobCodec } from './job-codec.ts'
import { checkWork, executionOf, type Work } from './job-handlers.ts'
import {
  type AddJobOptions,
  type JobBatchHandler,
  type WorkBatchOptions,
  type JobDetails,
  type JobHandler,
  type JobQueueOptions,
  type JobSchedule,
  type JobWorker,
  type RetryOptions,
  type WorkOptions,
} from './job-queue-types.ts'
import { OutboxJobWriter } from './outbox-jobs.ts'
import { type DeclaredQueue, type QueueDeclarer } from './queue-declarer.ts'
import { runOptionsOf } from './queue-definition.ts'

interface JobQueueDeps {
  readonly admin: Admin
  readonly declarer: (call: CallOptions) => QueueDeclarer
  readonly ports: ClientPorts
  /** The producer that all job queues of a client share. */
  readonly producer: () => Producer
  /** Resolves with the ID of the root. */
  readonly addFlow: (queue: string, root: FlowJob, call: CallOptions) => Promise<string>
  readonly queue: <V>(topic: TopicHandle<string, V>, options: QueueOptions) => Queue<string, V>
}

/** `addMany` has this many jobs in flight, so that a long list does not fill the producer's buffer. */
const addConcurrency = 1000
const lookupConcurrency = 8

interface JobCalls<R> {
  readonly get: (
    id: string,
    options?: CallOptions,
  ) => Promise<{ readonly state: JobState } | undefined>
  readonly result: (id: string, options?: CallOptions) => Promise<R>
  readonly cancel: (id: string, options?: CallOptions) => Promise<CancelledJob>
  readonly retry: (id: string, options?: RetryOptions) => Promise<RetriedJob>
}

/**
 * A job queue with values of type `T` and results of type `R`, both stored as JSON. Each job runs at least once, on one
 * worker at a time. Create it with `client.jobs`. Closing the client stops its workers.
 *
 * @example
 * const mails = await client.jobs<Mail>('mails', { retry: { attempts: 8 } })
 * mails.work(async ({ value }) => send(value), { concurrency: 20 })
 * const { id } = await mails.add(mail)
 */
export class JobQueue<T = unknown, R = unknown> {
  /** The name of the queue, which is also that of its topic and its share group. */
  readonly name: string
  readonly #deps: JobQueueDeps
  readonly #options: JobQueueOptions<T>
  /** Undefined until the queue is known to exist. */
  #codec: JobCodec<T> | undefined
  /** The lookup or creation in progress. Calls share it, so that jobs keep their order. */
  #opening: Promise<JobCodec<T>> | undefined

  constructor(
    deps: JobQueueDeps,
    { name, declared }: { readonly name: string; readonly declared: DeclaredQueue | undefined },
    options: JobQueueOptions<T>,
  ) {
    this.name = name
    this.#deps = deps
    this.#options = options
    this.#codec = declared && new JobCodec(declared, options)
  }

  /** Adds a job, and resolves once the cluster has stored it. With `children` or a `chain`, it adds all or none. */
  async add(value: T, options: AddJobOptions = {}): Promise<AddedJob<R>> {
    const codec = this.#codec ?? (await this.#open(options))
    if (isParent(options)) {
      checkFlowOptions('add', options)
      const root = this.#flowJob(value, options)
      return new AddedJob(this, { id: await this.#deps.addFlow(this.name, root, options) })
    }
    return new AddedJob(this, await this.#send(codec, codec.recordOf(value, options), options))
  }

  /**
   * Adds jobs in this order, with the same options or with those that a function returns for each. Invalid options add
   * no job. After any other error some jobs may have been added, unless they are in a `transaction`.
   */
  async addMany(
    values: Iterable<T>,
    options: AddJobOptions | ((value: T, index: number) => AddJobOptions) = {},
  ): Promise<readonly AddedJob<R>[]> {
    if (typeof values !== 'object' || !(Symbol.iterator in Object(values)))
      rejectOption('addMany takes an array of values')
    const codec = this.#codec ?? (await this.#open({}))
    const jobs = Array.from(values, (value, index) => {
      const own = typeof options === 'function' ? options(value, index) : options
      if (isParent(own))
        rejectOption(
          'addMany adds no flows: call add for each, or add them as the children of one job',
        )
      const record = codec.recordOf(value, own)
      codec.topicOf(own.priority)
      if (own === options && record.deduplicationId !== undefined)
        rejectOption(
          'addMany would discard all jobs but one, because they have the same ID: pass a function, such as (value) => ({ uniqueId: value.id })',
        )
      return { record, own }
    })
    const added: AddedJob<R>[] = []
    while (added.length < jobs.length) {
      const sends = jobs
        .slice(added.length, added.length + addConcurrency)
        .map(async ({ record, own }) => this.#send(codec, record, own))
      await Promise.allSettled(sends) // No job may still be on its way when the call rejects.
      for (const result of await Promise.all(sends)) added.push(new AddedJob(this, result))
    }
    return added
  }

  /**
   * Describes a job of this queue for a flow, without adding it.
   *
   * `delayMs` and `ttlMs` count from when the job is ready, which for a parent is after its children. A job also takes its
   * place in the order of its key only then, so a waiting parent does not hold its key.
   *
   * @example
   * await books.add(book, { children: book.chapters.map((chapter) => pages.job(chapter)) })
   */
  job(value: T, options: FlowJobOptions = {}): FlowJob {
    checkFlowOptions('job', options)
    return this.#flowJob(value, options)
  }

  #flowJob(value: T, options: FlowJobOptions): FlowJob {
    const { diagnostics } = this.#deps.ports
    const encode = (codec: JobCodec<T>): NewFlowJob => codec.flowJobOf(value, options, diagnostics)
    const encodeOnceOpen = (): NewFlowJob | Promise<NewFlowJob> =>
      this.#codec ? encode(this.#codec) : this.#open({}).then(encode)
    return new FlowJob(encodeOnceOpen, options)
  }

  /**
   * Returns an outline of a job's whole flow, or undefined if the job is in none.
   *
   * A flow expires after its root is completed or cancelled, once the `results.retentionMs` of the root's queue has elapsed,
   * but at least five minutes. If the root was cancelled or its queue has no `results`, that time is one day.
   */
  async flow(id: string, options: CallOptions = {}): Promise<readonly FlowMember[] | undefined> {
    await this.#open(options)
    return this.#deps.admin.queues.getFlow(this.name, id, this.#inGroup('flow', options))
  }

  /** @internal */
  async storesResults(): Promise<boolean> {
    return (await this.#open({})).queue.definition.results !== undefined
  }

  /**
   * Starts a worker. A job is completed when `handler` returns, is retried if it throws, and is dead after its last
   * attempt. Unless the program handles `done`, an error that stops the worker is an unhandled rejection.
   * With the URL of a module, its default export runs in `concurrency` threads.
   *
   * Each thread loads the module once. In CommonJS, the handler is `module.exports`. A value is validated on the main thread
   * and copied with `structuredClone`, and console output appears on the process's stdout and stderr. A thread that exits,
   * has an uncaught error or runs out of heap fails its job with `HANDLER_FAILED`. If the module cannot be loaded within a
   * minute, or in three attempts for a replacement thread, `done` rejects with `INVALID_ARGUMENT` and no job uses an
   * attempt.
   */
  work(handler: JobHandler<T, R> | URL, options: WorkOptions<T> = {}): JobWorker {
    return this.#work({ method: 'work', handler, options })
  }

  /**
   * Like `work`, but `handler` receives up to `size` jobs at once, and may `complete` or `fail` each of them. The others
   * are completed when it returns, and fail if it throws.
   *
   * @example
   * rows.workBatch(async (jobs) => insert(jobs.map(({ value }) => value)), { size: 100, waitMs: 50 })
   */
  workBatch(handler: JobBatchHandler<T, R> | URL, options: WorkBatchOptions<T>): JobWorker {
    return this.#work({ method: 'workBatch', handler, options })
  }

  #work(work: Work<T, R>): JobWorker {
    checkWork(work, this.#deps.ports)
    return this.#codec === undefined
      ? deferredWorker(this.#create({}), (codec) => this.#startWorker(codec, work))
      : this.#startWorker(this.#codec, work)
  }

  #startWorker(codec: JobCodec<T>, work: Work<T, R>): JobWorker {
    const options: WorkOptions<T> & Partial<WorkBatchOptions<T>> = work.options
    const { name: group, definition, weights: priorities } = codec.queue
    const {
      lockMs = queueDefaults.lockMs,
      stopTimeoutMs = queueDefaults.stopTimeoutMs,
      stuckAfterMs = queueDefaults.stuckAfterMs,
      onAttemptFailed,
      size: _size,
      waitMs: _waitMs,
      threadMemoryMbMax: _memory,
      errorClasses: _classes,
      ...own
    } = options
    const queue = this.#deps.queue(codec.topicOf(), {
      group,
      priorities,
      lockMs,
      stopTimeoutMs,
      stuckAfterMs,
    })
    const { handler, ...calls } = executionOf(work, codec, this.#deps.ports)
    const internal = {
      [allowsLinger]: true,
      [workerVersion]: codec.workerVersion,
      [execution]: calls,
    }
    const done = queue.run(handler, {
      ...own,
      ...internal,
      ...runOptionsOf(definition),
      deadLetter: deadJobsTopic(group),
      ...(onAttemptFailed && {
        onAttemptFailed: (error, record, info) =>
          onAttemptFailed(error, codec.runningJobOf(record), info),
      }),
    })
    const close = async (): Promise<void> => queue.close()
    return {
      done,
      pause: queue.pause.bind(queue),
      resume: queue.resume.bind(queue),
      close,
      [Symbol.asyncDispose]: close,
    }
  }

  /** Creates or changes a repeating job. Every process may call it at its start. A paused schedule stays paused. */
  async schedule(
    name: string,
    schedule: JobSchedule<T>,
    options: CallOptions = {},
  ): Promise<ChangedSchedule> {
    checkIsObject(schedule, "{ cron: '0 3 * * *', value }")
    checkSelector('schedule', options)
    return this.#setSchedule(name, schedule, options, [])
  }

  /**
   * Sets the `schedules` of the queue's options.
   *
   * @internal
   */
  async declareSchedules({ signal, timeoutMs }: CallOptions): Promise<void> {
    const call = { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs }) }
    await setDeclaredSchedules(this.#options, async (name, schedule, mark) =>
      this.#setSchedule(name, schedule, call, [mark]),
    )
  }

  /**
   * Returns the writer with which a connector delivers the jobs of an outbox.
   *
   * @internal
   */
  async outboxWriter(call: CallOptions): Promise<OutboxJobWriter> {
    return new OutboxJobWriter((await this.#open(call)).queue)
  }

  async #setSchedule(
    name: string,
    schedule: JobSchedule<T>,
    options: CallOptions,
    marks: readonly RecordHeader[],
  ): Promise<ChangedSchedule> {
    const codec = this.#codec ?? (await this.#create(options))
    const { schedules } = this.#deps.admin
    const { priority, skipIfUnfinished = false, ...given } = schedule
    const topic = codec.topicOf(priority)
    const input = {
      ...given,
      key: codec.keyOf(given.value),
      headers: [...(codec.headers ?? []), ...marks],
      ...(skipIfUnfinished && { skipIfUnfinishedIn: this.name }),
    }
    let changed = await schedules.upsert<string, T>(topic, name, input, {
      ...options,
      allowNewGroup: true,
    })
    // A schedule belongs to the topic of one level, so a change of its priority leaves the old one behind.
    for (const old of await this.schedules(options)) {
      if (old.name !== name || old.topic === topic.name) continue
      if (old.isPaused) changed = await schedules.pause(topic, name, options)
      await schedules.remove(old.topic, name, options)
    }
    return changed
  }

  /** Removes a repeating job, and resolves with whether it existed. The jobs that it has added still run. */
  async unschedule(name: string, options: CallOptions = {}): Promise<boolean> {
    const found = (await this.schedules(options)).filter((one) => one.name === name)
    for (const { topic } of found) await this.#deps.admin.schedules.remove(topic, name, options)
    return found.length > 0
  }

  /** Lists the repeating jobs. */
  async schedules(options: CallOptions = {}): Promise<readonly Schedule[]> {
    return (await this.#deps.admin.schedules.list(options)).filter(({ topic }) =>
      this.#isLevel(topic),
    )
  }

  /**
   * Returns a job by its ID or its `{ uniqueId }`, or undefined if the queue has no such job or its status has expired.
   * Rejects with `JOB_STATUS_EVICTED` after an eviction.
   *
   * - Once a status has expired, or after a purge, earlier jobs of its partition that succeeded without a status are unknown
   *   too. Purged jobs are `cancelled`, for the last 1,000 ranges of consecutive ones in each partition.
   * - A dead job that is retried after its status has expired keeps its ID, but is no longer found.
   * - A job of an open transaction is `waiting`.
   * - A job in a long backoff whose status is evicted loses only its error, progress and displayed attempts. If its retry
   *   record is lost, as by `sluice scheduled cancel` or a restore of one topic, it stays `retrying` until it is cancelled
   *   or its status expires.
   * - While receipts fill a tenth of `scheduled.pending.max.records`, the ID of a new delayed job finds it only for minutes
   *   after its end.
   */
  async get(id: JobSelector, options: CallOptions = {}): Promise<JobDetails<T, R> | undefined> {
    const codec = await this.#open(options)
    const job = await this.#deps.admin.queues.getJob(this.name, id, {
      ...this.#inGroup('get', options),
      wholeRecord: true,
    })
    return job && codec.detailsOf(job)
  }

  /** Lists the jobs in one state: the oldest unfinished ones, or the newest finished ones. */
  async list(
    state: JobState,
    options: Omit<JobListOptions, 'group' | 'state'> = {},
  ): Promise<readonly JobDetails<T, R>[]> {
    checkSelector('list', options, ['countMax', 'key'])
    const codec = await this.#open(options)
    const { queues } = this.#deps.admin
    const { countMax, key, ...call } = { ...options, group: this.name }
    const jobs = await queues.listJobs(this.name, { ...call, state, countMax, key })
    return mapBounded(lookupConcurrency, jobs, async (job) => {
      if ((job.value?.length ?? 0) === (job.valueBytes ?? 0)) return codec.detailsOf<R>(job)
      const whole = await queues
        .getJob(this.name, job.id, { ...call, wholeRecord: true })
        .catch((cause: unknown) => {
          if (cause instanceof SluiceError && cause.code === 'JOB_STATUS_EVICTED') return undefined
          throw cause
        })
      return codec.detailsOf<R>({ ...job, key: whole?.key, value: whole?.value })
    })
  }

  /**
   * Counts the jobs in each state.
   *
   * Counts and lists cover all priority levels, and omit jobs that were cancelled while they were scheduled. A state is
   * approximate if its leaders have not finished reading within half of `timeoutMs`, or if records are corrupt or their
   * object store is unavailable. A leader starts over after a leader change or a compaction.
   */
  async counts(options: JobCountOptions = {}): Promise<JobCounts> {
    checkSelector('counts', options, ['exact', 'quick'])
    await this.#open(options)
    return this.#deps.admin.queues.countJobs(this.name, { ...options, group: this.name })
  }

  /**
   * Waits until a job is completed, and resolves with what its handler returned. The queue needs `results`. Rejects with
   * `JOB_FAILED`, `JOB_CANCELLED`, `JOB_STATUS_EVICTED` or `JOB_NOT_FOUND`, and with `TIMED_OUT` after `timeoutMs`, which leaves the job as it is.
   * With a `signal` and no `timeoutMs`, it waits until the signal aborts.
   *
   * It polls, which adds up to a fifth of the time waited, and at most 0.5 s. If the result was too large or was not JSON,
   * it rejects with `SERIALIZATION_FAILED`, and the job does not run again.
   */
  async result(id: JobSelector, options: CallOptions = {}): Promise<R> {
    if ((await this.#open(options)).queue.definition.results === undefined)
      rejectOption(`queue ${this.name} stores no results: declare it with results: true`)
    // decoder: the caller vouches for the type, as with JSON.parse
    return (await this.#deps.admin.queues.waitForResult(
      this.name,
      id,
      this.#inGroup('result', options),
    )) as R
  }

  /**
   * Runs a scheduled or retrying job now, or gives a dead job its attempts again. The job keeps its ID.
   *
   * A dead child stays dead if its parent has run without it.
   */
  async retry(id: JobSelector, options: RetryOptions = {}): Promise<RetriedJob> {
    checkSelector('retry', options, ['allGroups'])
    await this.#open(options)
    return this.#deps.admin.queues.retryJob(this.name, id, { ...options, group: this.name })
  }

  /**
   * Cancels an unfinished job. If it is running, its handler's `signal` aborts.
   *
   * It also cancels a dead parent, with its descendants. One of those that a worker has prefetched may still start. The
   * cancellation of a job in a long backoff is never evicted, so the call rejects with `POLICY_VIOLATION` once those fill
   * half of `share.coordinator.job.status.max.bytes`.
   */
  async cancel(id: JobSelector, options: CallOptions = {}): Promise<CancelledJob> {
    await this.#open(options)
    return this.#deps.admin.queues.cancelJob(this.name, id, {
      ...this.#inGroup('cancel', options),
      allowNewGroup: true,
    })
  }

  /** Stops all workers, in every process, from receiving jobs until `resume`. A deployment does not end the pause. */
  async pause(options: CallOptions = {}): Promise<void> {
    await this.#deps.admin.queues.pause(this.name, options)
  }

  /** Undoes `pause`. */
  async resume(options: CallOptions = {}): Promise<void> {
    await this.#deps.admin.queues.resume(this.name, options)
  }

  /** Returns whether the queue is paused. */
  async isPaused(options: CallOptions = {}): Promise<boolean> {
    return (await this.#deps.admin.queues.limits(this.name, options)).isPaused
  }

  /** Discards all unfinished jobs, including delayed ones, and resolves with their number. Dead jobs and schedules stay. */
  async purge(options: CallOptions = {}): Promise<number> {
    const { admin } = this.#deps
    await this.#open(options)
    const selection = { ...this.#inGroup('purge', options), scheduled: true, keepFinished: true }
    const exact = ['waiting', 'running', 'retrying'] as const
    const {
      scheduled,
      waiting,
      running,
      retrying,
      waitingChildren = 0,
      approximate = [],
    } = await this.counts({ ...options, exact })
    for (const { name } of await admin.listTopics(options))
      if (this.#isLevel(name)) await admin.queues.purge(name, selection)
    const count = scheduled + waiting + running + retrying + waitingChildren
    if (exact.some((state) => approximate.includes(state)))
      this.#deps.ports.telemetry.log('warn', 'purge-count-approximate', { group: this.name, count })
    return count
  }

  /** Rejects unless the queue exists by now. */
  async #open(call: CallOptions): Promise<JobCodec<T>> {
    return this.#codec ?? (this.#opening ??= this.#load('require', call))
  }

  async #create(call: CallOptions): Promise<JobCodec<T>> {
    return (this.#opening = this.#load('declare', call))
  }

  async #load(how: 'require' | 'declare', call: CallOptions): Promise<JobCodec<T>> {
    try {
      const declared = await this.#deps.declarer(call)[how]()
      return (this.#codec ??= new JobCodec(declared, this.#options))
    } finally {
      this.#opening = undefined
    }
  }

  // oxlint-disable-next-line typescript/promise-function-async -- `async` would add promises to every job
  #send(
    codec: JobCodec<T>,
    record: ProducerRecord<string, T>,
    { priority, transaction, signal, timeoutMs }: AddJobOptions,
  ): Promise<SendResult> {
    const call =
      (signal ?? timeoutMs) === undefined
        ? undefined
        : { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs }) }
    const sender: Pick<TransactionWriter, 'send'> = transaction ?? this.#deps.producer()
    return sender.send<string, T>(codec.topicOf(priority), record, call)
  }

  #isLevel(topic: string): boolean {
    return queueOf(topic) === this.name
  }

  #inGroup(method: string, options: CallOptions): JobOptions {
    checkSelector(method, options)
    return { ...options, group: this.name }
  }
}

/** Untyped callers may pass anything. */
function isParent(options: AddJobOptions | undefined): boolean {
  return (options?.children ?? options?.chain) !== undefined
}

/** A worker that starts once its queue is created. */
function deferredWorker<Q>(created: Promise<Q>, start: (queue: Q) => JobWorker): JobWorker {
  const state: { worker?: JobWorker; isPaused?: boolean; isClosed?: true } = {}
  const started = created.then(
    (queue) => {
      if (state.isClosed) return
      state.worker = start(queue)
      if (state.isPaused === true) state.worker.pause()
    },
    (cause: unknown) => {
      if (!isCancelledOrClosed(cause)) throw cause
    },
  )
  const close = async (): Promise<void> => {
    state.isClosed = true
    await (state.worker?.close() ?? Promise.allSettled([started]))
  }
  return {
    done: started.then(async () => state.worker?.done),
    pause: () => {
      state.isPaused = true
      state.worker?.pause()
    },
    resume: () => {
      state.isPaused = false
      state.worker?.resume()
    },
    close,
    [Symbol.asyncDispose]: close,
  }
}

/** A job that the cluster has stored. As JSON it is `{ id, isDuplicate }`. */
export class AddedJob<R = unknown> {
  /** An opaque string that identifies the job in every call, command and console page. */
  readonly id: string
  /** Whether the job was discarded in favor of an earlier one, whose ID it then has. Always false in a transaction. */
  readonly isDuplicate: boolean
  readonly #queue: JobCalls<R>

  constructor(
    queue: JobCalls<R>,
    { id, scheduleId, isDuplicate = false }: Pick<SendResult, 'id' | 'scheduleId' | 'isDuplicate'>,
  ) {
    this.id = scheduleId ?? id
    this.isDuplicate = isDuplicate
    this.#queue = queue
  }

  /** Returns the job's current state, or undefined once its status is no longer kept. */
  async state(options?: CallOptions): Promise<JobState | undefined> {
    return (await this.#queue.get(this.id, options))?.state
  }

  /** Calls the queue's `result` with this job's ID. */
  async result(options?: CallOptions): Promise<R> {
    return this.#queue.result(this.id, options)
  }

  /** Calls the queue's `cancel` with this job's ID. */
  async cancel(options?: CallOptions): Promise<CancelledJob> {
    return this.#queue.cancel(this.id, options)
  }

  /** Calls the queue's `retry` with this job's ID. */
  async retry(options?: RetryOptions): Promise<RetriedJob> {
    return this.#queue.retry(this.id, options)
  }
}
