/**
 * A job is a record that a queue worker has acquired, from the ShareFetch response until its acknowledgement. This file
 * also decodes responses into jobs.
 */
import { offset, type Offset, type TopicId } from '../../../../base/id.ts'
import { type JobReport } from '../../core/api/jobs.ts'
import { type Acknowledgement, type AcquiredRange } from '../../core/api/share-groups.ts'
import { type PartitionOrigin } from '../../../../config/record-origins.ts'
import { PartitionReader } from '../../../../client/core/partition-reader.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import {
  BatchIterator,
  ConsumedRecord,
  type OpenedBatch,
  type RecordRestorer,
  type RecordSource,
  restorerOf,
} from '../../../../client/consumer/consumed-record.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { openBatch, openedBatchOf } from '../../../../client/consumer/fetch-collector.ts'
import { ConsumerSchemas } from '../../../../client/consumer/consumer-schemas.ts'
import { type QueueHandler } from './queue-options.ts'
import { hasSchemas } from '../../../../client/schema-binding.ts'

/**
 * Records of a batch larger than this are copied out individually. Otherwise each job would retain the batch and its
 * backup, up to 2 × 128 MiB, and a worker may receive the same batch again with each of its records.
 */
const sharedBytesMax = 1_048_576

/** The acknowledgement that the worker sends for a record. */
export type AckDecision = Pick<Acknowledgement, 'type' | 'waitMs' | 'report'>

/** A job of a flow is acknowledged only once the flow has its outcome, but needs no handler slot meanwhile. */
export type JobOutcome = AckDecision | { readonly later: Promise<AckDecision> }

/** The partition that a record was read from. */
export interface JobSource<K, V> extends RecordSource<K, V> {
  /** The partition's key in maps. */
  readonly key: string
  readonly topicId: TopicId
  /** The index of its priority level in the run. */
  readonly level: number
}

/** Holds an attempt back just before its handler is called. */
export interface StartGate<K, V> {
  /** Returns undefined if the handler may be called now. Otherwise call it again when the result resolves. */
  readonly pass: (job: Job<K, V>) => Promise<void> | undefined
  /** Replaces the run's handler. */
  readonly handlerOf?: (job: Job<K, V>) => QueueHandler<K, V>
}

export class Job<K, V> {
  readonly source: JobSource<K, V>
  readonly record: ConsumedRecord<K, V>
  /** Increases if the record is redelivered to this worker while it still holds it. */
  deliveryCount: number
  acquiredAtMs = 0
  /** The topic in which the record was first written. It differs from the source's after a restore or in a mirror. */
  originId: TopicId
  /** The group is ordered by key, so the job stays in its partition during any backoff. */
  isOrdered = false
  /** The group has a rate limit, and the worker has yet to report that the job has started. */
  reportsStart = false
  /** The previous delivery ended with an expired lock. */
  followsLostLock = false
  /** What the next renewal of its lock reports. */
  report: JobReport | undefined
  /** True once the leader has stored such a report. */
  isReported = false
  /** True once the lock has expired. Another worker may have the record. */
  isLost = false
  /** True once a warning has reported that the handler is stuck. */
  isReportedStuck = false
  /** Called after `abort`. Cheaper than a listener of `signal`. */
  onAbort: ((reason: SluiceError | undefined) => void) | undefined
  /** Restores the record from a backup that no handler sees. */
  readonly #restorer: RecordRestorer<K, V>
  /** Created lazily, because most handlers never read their signal. */
  #abort: AbortController | undefined
  #isAborted = false
  #abortReason: SluiceError | undefined

  constructor(
    source: JobSource<K, V>,
    record: ConsumedRecord<K, V>,
    from: { readonly deliveryCount: number; readonly restorer: RecordRestorer<K, V> },
  ) {
    this.source = source
    this.originId = source.topicId
    this.record = record
    this.deliveryCount = from.deliveryCount
    this.#restorer = from.restorer
  }

  get signal(): AbortSignal {
    this.#abort ??= new AbortController()
    if (this.#isAborted) this.#abort.abort(this.#abortReason)
    return this.#abort.signal
  }

  isAborted(): boolean {
    return this.#isAborted
  }

  /** Signals the handler to stop. */
  abort(reason?: SluiceError): void {
    if (this.#isAborted) return
    this.#isAborted = true
    this.#abortReason = reason
    this.#abort?.abort(reason)
    this.onAbort?.(reason)
  }

  /** Returns the record as it was fetched, even if a handler has modified its bytes. */
  restore(): ConsumedRecord<K, V> {
    return this.#restorer(this.record)
  }
}

/** The second argument of a handler. */
export class JobContext<K, V> {
  /**
   * `signal` is an own property, so it survives `{ ...context }`. All contexts share one getter, which is faster than
   * creating one per object.
   */
  static readonly #signal = {
    enumerable: true,
    get(this: JobContext<unknown, unknown>): AbortSignal {
      return this.#job.signal
    },
  }
  declare readonly signal: AbortSignal
  readonly attempt: number
  readonly #job: Job<K, V>
  readonly #ignoreProgress: () => void

  constructor(job: Job<K, V>, attempt: number, ignoreProgress: () => void) {
    this.#ignoreProgress = ignoreProgress
    this.attempt = attempt
    this.#job = job
    Object.defineProperty(this, 'signal', JobContext.#signal)
  }

  /** Has no effect but a warning. A run with `results` replaces it. */
  get reportProgress(): (progress: unknown) => void {
    return this.#ignoreProgress
  }
}

/** The jobs of a response, and the acquired offsets that have no record. */
export interface Delivery<K, V> {
  readonly jobs: readonly Job<K, V>[]
  readonly gaps: readonly AcquiredRange[]
  /** Offsets whose batches exceeded the decompression budget. They are returned to the leader. */
  readonly unopened: readonly AcquiredRange[]
  readonly inflatedBytes: number
}

interface OpenOptions {
  readonly signal: AbortSignal
  /** Called each time a schema registry lookup fails to get a response. */
  readonly stalled: () => void
  /** No further batch is opened once this many bytes are decompressed. */
  readonly budgetBytes: number
}

/** Extracts the acquired records from their batches. Rejects if a batch cannot be read. */
export async function openDelivery<K, V>(
  cluster: ClusterView,
  source: JobSource<K, V>,
  response: {
    readonly acquired: readonly AcquiredRange[]
    readonly records: readonly Uint8Array[]
    readonly origins?: readonly PartitionOrigin[]
    readonly isOrdered?: true
    readonly reportsStarts?: true
  },
  { signal, stalled, budgetBytes }: OpenOptions,
): Promise<Delivery<K, V>> {
  const { ports } = cluster
  const { acquired, origins } = response
  const reader = new PartitionReader(source.topic.name, source.partition)
  reader.seek(offset(0))
  for (const run of response.records) {
    const problem = reader.accept(run)
    if (problem !== undefined)
      throw new SluiceError('CORRUPT_MESSAGE', `${reader.topic}-${reader.partition}: ${problem}`)
  }
  const jobs: Job<K, V>[] = []
  let at = 0
  let inflatedBytes = 0
  for (const stored of reader.peekBatches(Infinity)) {
    if (inflatedBytes >= budgetBytes) {
      const { before, after } = splitAt(acquired, stored.baseOffset)
      return { jobs, gaps: gapsOf(before, jobs), unopened: after, inflatedBytes }
    }
    const opened =
      stored.compression === 'none' ? openedBatchOf(ports, stored) : await openBatch(ports, stored)
    while (
      hasSchemas(source.topic) &&
      !(await new ConsumerSchemas(cluster).load(source.topic, [opened]))
    ) {
      if (signal.aborted) return { jobs: [], gaps: [], unopened: [], inflatedBytes }
      stalled()
    }
    inflatedBytes += opened.decompressed?.length ?? 0
    const jobOf = jobFactory(source, opened)
    const records = new BatchIterator(source, [opened], { from: 0, to: Infinity })
    for (let record = records.nextRecord(); record !== undefined; record = records.nextRecord()) {
      while ((acquired[at]?.last ?? Infinity) < record.offset) at += 1
      const range = acquired[at]
      if (range === undefined || range.first > record.offset) continue
      const job = jobOf(record, range.deliveryCount)
      if (origins !== undefined) job.originId = originAt(origins, record.offset) ?? job.originId
      job.followsLostLock = range.followsLostLock === true
      job.isOrdered = response.isOrdered === true
      job.reportsStart = response.reportsStarts === true
      jobs.push(job)
    }
  }
  return { jobs, gaps: gapsOf(acquired, jobs), unopened: [], inflatedBytes }
}

function originAt(origins: readonly PartitionOrigin[], at: Offset): TopicId | undefined {
  return origins.find(({ endOffset }) => at < endOffset)?.topicId
}

function splitAt(
  ranges: readonly AcquiredRange[],
  at: Offset,
): Readonly<Record<'before' | 'after', readonly AcquiredRange[]>> {
  return {
    before: ranges
      .filter(({ first }) => first < at)
      .map((range) => ({ ...range, last: offset(Math.min(range.last, at - 1)) })),
    after: ranges
      .filter(({ last }) => last >= at)
      .map((range) => ({ ...range, first: offset(Math.max(range.first, at)) })),
  }
}

function jobFactory<K, V>(
  source: JobSource<K, V>,
  opened: OpenedBatch,
): (record: ConsumedRecord<K, V>, deliveryCount: number) => Job<K, V> {
  if ((opened.decompressed ?? opened.stored).length > sharedBytesMax)
    return (record, deliveryCount) => detachedJob(source, record, deliveryCount)
  const restorer = restorerOf(source, [opened])
  return (record, deliveryCount) => new Job(source, record, { deliveryCount, restorer })
}

/** Creates a job that retains only its own record, not the batch. */
function detachedJob<K, V>(
  source: JobSource<K, V>,
  record: ConsumedRecord<K, V>,
  deliveryCount: number,
): Job<K, V> {
  const kept = ConsumedRecord.copyOf(record)
  const restorer = (): ConsumedRecord<K, V> => ConsumedRecord.copyOf(kept)
  return new Job(source, restorer(), { deliveryCount, restorer })
}

function gapsOf<K, V>(
  acquired: readonly AcquiredRange[],
  jobs: readonly Job<K, V>[],
): readonly AcquiredRange[] {
  const gaps: AcquiredRange[] = []
  let at = 0
  for (const { first, last, deliveryCount } of acquired) {
    let next: Offset = first
    while (next <= last) {
      const found = Math.min(jobs[at]?.record.offset ?? Infinity, last + 1)
      if (found > next) gaps.push({ first: next, last: offset(found - 1), deliveryCount })
      if (found <= last) at += 1
      next = offset(found + 1)
    }
  }
  return gaps
}
