/** Translates between the jobs of one queue and the records of its topics. */
import { lenientTextOf } from '../../../../base/bytes.ts'
import { nameProblem, shownNumber } from '../../core/api/scheduled.ts'
import { normalPriority, priorityOf } from '../../../../cluster/ownership/core/names.ts'
import { type Diagnostics } from '../../../../ports/diagnostics.ts'
import { type RecordHeader } from '../../../../protocol/core/record/batch-writer.ts'
import { jobIdPlaceholder, uniqueIdHeader } from '../../../../protocol/core/record/job-id-header.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { checkCount, rejectOption } from '../../../../client/handler/options.ts'
import { callOptionNames } from '../../../../client/ignored-arguments.ts'
import { checkIsObject, checkNames } from '../../../../client/option-checks.ts'
import { dueOf, type JobRecord, jobScope, uniqueFields } from '../producer/scheduled-router.ts'
import { serde } from '../../../../client/serde.ts'
import { topic, type TopicHandle } from '../../../../client/topic-handle.ts'
import { type JobInfo } from '../admin/jobs/job-types.ts'
import { encodeRecord } from '../../../../client/producer/encode-record.ts'
import { type NewFlowJob } from '../../core/api/flows.ts'
import { type FlowJobOptions, flowRecordOf } from '../flows/flow-job.ts'
import { HandledJob } from '../flows/running-job.ts'
import { jobVersionHeaders } from '../worker/newer-jobs.ts'
import { withPriority } from '../worker/priorities.ts'
import { type QueuedRecord } from '../worker/queue-options.ts'
import {
  type AddJobOptions,
  type JobDetails,
  type JobQueueOptions,
  type RunningJob,
} from './job-queue-types.ts'
import { type DeclaredQueue } from './queue-declarer.ts'

/** The options that describe a job, and not the call that adds it. */
export const jobOptionNames = [
  'priority',
  'delayMs',
  'deliverAtMs',
  'ttlMs',
  'uniqueId',
  'deduplicationId',
  'ifPending',
  'debounceMsMax',
] as const
const addNames = [...jobOptionNames, 'transaction', ...callOptionNames]

/** Hints for the option names of BullMQ and of `producer.send`. */
export const addHints = {
  delay: 'use delayMs',
  jobId: 'use uniqueId',
  deduplication: 'use uniqueId or deduplicationId',
  optional: 'only a child can be optional: use queue.job(value, { optional: true })',
  parent: 'use add(value, { children }) on the queue of the parent',
  repeat: 'use schedule(name, { cron, value })',
  attempts: 'use client.jobs(name, { retry })',
  backoff: 'use client.jobs(name, { retry })',
  key: 'use client.jobs(name, { orderBy }) or { keyBy }',
  group: 'use client.jobs(name, { keyBy }) or { orderBy }',
  deduplicationWindowMs: 'use client.jobs(name, { deduplicationWindowMs })',
}

export class JobCodec<T> {
  readonly queue: DeclaredQueue
  /** The highest version of a job that this process understands. */
  readonly workerVersion: number
  /** The headers of every job that this process adds. */
  readonly headers: readonly RecordHeader[] | undefined
  readonly #keyOf: JobQueueOptions<T>['orderBy']
  readonly #topics: ReadonlyMap<string, TopicHandle<string, T>>
  readonly #priorities: ReadonlyMap<string, string>

  constructor(queue: DeclaredQueue, { orderBy, keyBy, schema, version }: JobQueueOptions<T>) {
    const own = topic(queue.name, { key: serde.string, value: serde.json<T>(schema) })
    const levels = Object.keys(queue.definition.priorities ?? { [normalPriority]: 1 })
    this.queue = queue
    // A `schema` belongs to this program, so without a `version` it is that of version 1, whatever the cluster has.
    this.workerVersion =
      version ?? (schema === undefined ? Math.max(1, queue.definition.version) : 1)
    this.headers = jobVersionHeaders(version)
    this.#keyOf = orderBy ?? keyBy
    this.#topics = new Map(levels.map((level) => [level, withPriority(own, level)]))
    this.#priorities = new Map(Array.from(this.#topics, ([level, { name }]) => [name, level]))
  }

  /** Throws `INVALID_ARGUMENT` unless the queue declares the level. */
  topicOf(priority = normalPriority): TopicHandle<string, T> {
    return (
      this.#topics.get(priority) ??
      rejectOption(
        `queue ${this.queue.name} has no priority ${priority}: use one of ${[...this.#topics.keys()].join(', ')}, or add it to the queue's priorities`,
      )
    )
  }

  /** Throws `INVALID_ARGUMENT` if a queue with keys would get a job without one, which would have no order and no limit. */
  keyOf(value: T): string | undefined {
    const { name, definition } = this.queue
    if ((definition.orderBy ?? definition.keyBy) !== true) return undefined
    const [option, what] =
      definition.orderBy === true ? ['orderBy', 'is ordered'] : ['keyBy', 'has limits per key']
    if (this.#keyOf === undefined)
      rejectOption(
        `queue ${name} ${what}: to add jobs, pass its options to client.jobs, including ${option}`,
      )
    const key: unknown = this.#keyOf(value) // untyped callers may return anything
    if (typeof key === 'string' || (typeof key === 'number' && Number.isFinite(key)))
      return String(key)
    return rejectOption(
      `${option} of queue ${name} must return a string or a number, not ${shownNumber(key)}`,
    )
  }

  /** Throws `INVALID_ARGUMENT`. */
  recordOf(value: T, options: AddJobOptions): JobRecord<string, T> {
    checkIsObject(options, "add(value, { priority: 'high' })")
    checkNames('add', options, addNames, addHints)
    const { delayMs, deliverAtMs, ttlMs, uniqueId, deduplicationId, ifPending, debounceMsMax } =
      options
    checkCount('ttlMs', ttlMs)
    const key = this.keyOf(value)
    if (
      (delayMs ?? deliverAtMs ?? uniqueId ?? deduplicationId ?? ifPending ?? debounceMsMax) ===
      undefined
    )
      return this.headers ? { key, value, ttlMs, headers: this.headers } : { key, value, ttlMs }
    const record = {
      key,
      value,
      ttlMs,
      delayMs,
      deliverAtMs,
      headers: [jobIdPlaceholder, ...(this.headers ?? [])],
      ...this.#deduplicationOf(options),
    }
    dueOf(record) // Validates it, so that `addMany` rejects before it has added anything.
    return record
  }

  /** Encodes a job of a flow. Its options have been checked, but not their values. */
  flowJobOf(
    value: T,
    { priority, delayMs, deliverAtMs, ttlMs }: FlowJobOptions,
    diagnostics: Diagnostics | undefined,
  ): NewFlowJob {
    const handle = this.topicOf(priority)
    const record = {
      key: this.keyOf(value),
      value,
      ttlMs,
      ...(this.headers && { headers: this.headers }),
    }
    const added = diagnostics?.sending(handle.name, record)
    const {
      key,
      value: bytes = new Uint8Array(0),
      headers,
    } = encodeRecord(handle, record, 0, added)
    const due =
      (delayMs ?? deliverAtMs) === undefined ? undefined : dueOf({ value, delayMs, deliverAtMs })
    return {
      record: flowRecordOf(handle.name, { key, value: bytes, headers }),
      ...(due && (due.kind === 'delay' ? { delayMs: due.ms } : { deliverAtMs: due.ms })),
    }
  }

  runningJobOf(record: QueuedRecord<string, T>): RunningJob<T> {
    return new HandledJob(record, this.#priorities.get(record.topic) ?? priorityOf(record.topic))
  }

  /** `info` must have the whole record. */
  detailsOf<R>(info: JobInfo): JobDetails<T, R> {
    const {
      topic: name,
      partition: _partition,
      offset: _offset,
      valueBytes: _bytes,
      key,
      value,
      result,
      ...status
    } = info
    return {
      ...status,
      priority: priorityOf(name),
      ...(key && { key: lenientTextOf(key) }),
      ...(value && this.#decode(value)),
      ...(result !== undefined && { result: result as R }), // decoder: the caller vouches for the type
    }
  }

  /** A job that is dead because of its value must still be listed. */
  #decode(bytes: Uint8Array): { readonly value: T } | undefined {
    try {
      return { value: this.topicOf().value.deserialize(bytes) }
    } catch (cause) {
      if (cause instanceof SluiceError) return undefined
      throw cause
    }
  }

  #deduplicationOf(options: AddJobOptions): Omit<JobRecord<string, T>, 'value'> {
    const { name, definition } = this.queue
    const { uniqueId, deduplicationId, ifPending, debounceMsMax, transaction } = options
    if (deduplicationId === undefined && (ifPending ?? debounceMsMax) !== undefined)
      rejectOption('ifPending and debounceMsMax need a deduplicationId')
    if ((uniqueId ?? deduplicationId) === undefined) return {}
    if (definition.orderBy === true && transaction !== undefined)
      rejectOption(
        `queue ${name} has orderBy, which a transaction cannot combine with uniqueId or deduplicationId: add the job outside the transaction, or without that ID`,
      )
    if (uniqueId !== undefined) {
      const problem =
        deduplicationId === undefined
          ? nameProblem('uniqueId', uniqueId)
          : 'a job can have uniqueId or deduplicationId, not both'
      if (problem !== undefined) rejectOption(problem)
      return {
        ...uniqueFields(uniqueId),
        headers: [jobIdPlaceholder, uniqueIdHeader(uniqueId), ...(this.headers ?? [])],
      }
    }
    if ((definition.deduplicationWindowMs ?? options.delayMs ?? options.deliverAtMs) === undefined)
      rejectOption(
        `deduplicationId needs a delay, or deduplicationWindowMs among the options of queue ${name}. To discard a job until another has finished, use uniqueId`,
      )
    const deduplicationWindowMs =
      ifPending === 'replace' ? undefined : (definition.deduplicationWindowMs ?? 1)
    return { deduplicationId, deduplicationWindowMs, ifPending, debounceMsMax, [jobScope]: 'queue' }
  }
}
