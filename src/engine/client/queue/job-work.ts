/**
 * Makes one try of a record of a queue, and decides what the worker says about it. The broker counts deliveries, so the
 * next try may be any worker's. A record that finally failed is dealt with as `consumer.run` does it.
 */
import { type Acknowledgement, releaseWaitMsMax } from '../../../core/api/share-groups.ts'
import { Bell } from '../../runtime/bell.ts'
import { Backoff, type BackoffShape } from '../../runtime/retry.ts'
import { blameFor } from '../blame.ts'
import { type ClusterView } from '../cluster-view.ts'
import { type ConsumedRecord } from '../consumed-record.ts'
import { reasonOf } from '../dead-letter.ts'
import { SluiceError } from '../errors.ts'
import {
  decode,
  defaultBackoff,
  LetterTooLarge,
  type LetterWriter,
  type RecordFailure,
  RecordWork,
} from '../group/record-work.ts'
import { type FailureAction, type HandledRecord } from '../group/run-options.ts'
import { type TopicHandle } from '../topic-handle.ts'
import { type Job, JobContext } from './job.ts'
import { type QueueHandler, type QueueRunOptions } from './queue-options.ts'
import { type Original, originalOf, retryOf } from './retry-topic.ts'

/** The worker's word about a record. */
export type Verdict = Pick<Acknowledgement, 'type' | 'waitMs'>

export interface JobWorkParts<K, V> {
  readonly cluster: ClusterView
  readonly group: string
  readonly topic: TopicHandle<K, V>
  readonly retryTopic: string
  readonly handler: QueueHandler<K, V>
  readonly options: QueueRunOptions<K, V>
  /** Writes dead letters and retries. */
  readonly producer: () => LetterWriter
  /** Aborted when no more handlers begin. */
  readonly ending: AbortSignal
}

const defaultAttempts = 5
/** A record is given so many deliveries that end without a word, even with fewer `attempts`: a worker may die of anything. */
const deathCountMin = 3

const accept: Verdict = { type: 'accept' }
/** The delivery does not count. */
export const handBack: Verdict = { type: 'return' }

/** Whether a wait between two tries may be too long to keep the record's place. */
export function needsRetryTopic({ retry }: Pick<QueueRunOptions, 'retry'>): boolean {
  const { attempts = defaultAttempts, backoff = defaultBackoff } = retry ?? {}
  const longestMs = Math.min(backoff.maxMs, backoff.initialMs * 2 ** Math.min(attempts - 2, 20))
  return attempts > 1 && longestMs > releaseWaitMsMax
}

export class JobWork<K, V> {
  readonly #parts: JobWorkParts<K, V>
  readonly #attempts: number
  readonly #backoff: BackoffShape
  /** The try that a record gets by itself, after those before it ended with the deaths of workers. */
  readonly #loneAttempt: number
  readonly #failures: RecordWork<K, V>
  /** Rings when `ending` aborts. With a listener there for each record that waits, Node 20 would warn of a leak. */
  readonly #ended = new Bell()

  constructor(parts: JobWorkParts<K, V>) {
    const { cluster, group, options, producer } = parts
    const { deadLetter, retry } = options
    this.#parts = parts
    parts.ending.addEventListener('abort', () => {
      this.#ended.ring()
    })
    this.#attempts = retry?.attempts ?? defaultAttempts
    this.#backoff = retry?.backoff ?? defaultBackoff
    this.#loneAttempt = Math.max(this.#attempts, deathCountMin) + 1
    this.#failures = new RecordWork<K, V>({
      ports: cluster.ports,
      waits: cluster.waits,
      group,
      producer,
      handler: () => undefined, // it only gets records that have failed
      options: {
        ...(deadLetter !== undefined && { deadLetter }),
        onFailure: (error, record) =>
          options.onFailure?.(error, { ...record }) ?? this.#usual(error, record),
      },
    })
  }

  /**
   * Whether the record may be the one that kills its workers. Then nothing else is in the worker's hands while it is
   * tried: the records that were beside it each time have the same count, and only one of them is to blame.
   */
  mustBeAlone(job: Job<K, V>): boolean {
    const triedCount = this.#isRetry(job) ? this.#originalOf(job, job.record).triedCount : 0
    return triedCount + job.deliveryCount === this.#loneAttempt
  }

  /**
   * Rejects when the record finally failed and that ends the run. Errors that pass by themselves are waited out here, under
   * the same lock and as the same attempt.
   */
  async deal(job: Job<K, V>): Promise<Verdict> {
    const { cluster, handler, ending } = this.#parts
    const { clock, entropy } = cluster.ports
    let waiting: { readonly pauses: Backoff; readonly sinceMs: number } | undefined
    for (let read = job.record; ; read = job.again()) {
      const { id, record, triedCount } = this.#originalOf(job, read)
      const attempt = triedCount + job.deliveryCount
      if (attempt > this.#loneAttempt) return this.#failed(job, deadly(attempt - 1))
      const decoded = decode(record)
      if ('error' in decoded)
        return this.#failed(job, { ...decoded, attemptCount: 0, blame: 'record' })
      try {
        const { topic, partition, offset, timestampMs, key, value, headers } = decoded
        const queued = { topic, partition, offset, timestampMs, key, value, headers, id }
        await handler(queued, new JobContext(job, attempt))
        return accept
      } catch (error) {
        const blame = blameFor(error)
        if (blame !== 'cluster' || !this.#isWorthRetry(error))
          return this.#failed(job, { error, attemptCount: attempt, blame })
        waiting ??= { pauses: new Backoff(defaultBackoff, entropy), sinceMs: clock.nowMs() }
        this.#failures.waits(record, error, waiting.sinceMs)
        await this.#ended.until(() => ending.aborted, {
          timeout: { clock, ms: waiting.pauses.nextMs() },
        })
        if (ending.aborted || job.isAborted()) return handBack
      }
    }
  }

  async #failed(job: Job<K, V>, failure: RecordFailure): Promise<Verdict> {
    // A handler that was told to stop has not failed.
    if (job.isAborted()) return handBack
    const original = this.#originalOf(job, job.again())
    const { error, attemptCount, blame } = failure
    const mayPass = blame === 'record' && attemptCount > 0 && attemptCount < this.#attempts
    if (mayPass && this.#isWorthRetry(error)) return this.#retry(original, attemptCount)
    await this.#giveUp(job, original.record, failure)
    return { type: 'reject' }
  }

  #isWorthRetry(error: unknown): boolean {
    return this.#parts.options.retry?.when?.(error) ?? true
  }

  async #retry(original: Original<K, V>, triedCount: number): Promise<Verdict> {
    const { cluster, group, producer, retryTopic } = this.#parts
    const pauses = new Backoff(this.#backoff, cluster.ports.entropy)
    const delayMs = Math.ceil(pauses.afterMs(triedCount - 1))
    if (delayMs <= releaseWaitMsMax) return { type: 'release', waitMs: delayMs }
    try {
      await producer().send(retryTopic, retryOf(original, { triedCount, delayMs }))
      return accept
    } catch (cause) {
      const reason = `${positionOf(original.record)} will be retried in a minute, not in ${delayMs} ms, because the write to ${retryTopic} failed: ${reasonOf(cause)}`
      cluster.ports.telemetry.log('warn', 'retry-not-written', { group, reason })
      return { type: 'release', waitMs: releaseWaitMsMax }
    }
  }

  async #giveUp(
    job: Job<K, V>,
    record: ConsumedRecord<K, V>,
    failure: RecordFailure,
  ): Promise<void> {
    const writer = this.#parts.producer()
    try {
      await this.#failures.giveUp(record, failure, writer)
    } catch (cause) {
      if (!(cause instanceof LetterTooLarge)) throw withWayOut(cause, failure)
      const again = this.#originalOf(job, job.again()).record // `onFailure` may have changed the first
      await this.#failures.giveUp(again, { ...failure, isLetterShort: true }, writer)
    }
  }

  /** Without a topic for dead letters a record is skipped: to stop would end one worker after the other. */
  #usual(error: unknown, record: Partial<HandledRecord<K, V>>): FailureAction {
    const { cluster, group, options } = this.#parts
    if (blameFor(error) !== 'record') return 'stop'
    if (options.deadLetter !== undefined) return 'dead-letter'
    const reason = `Group ${group} discarded ${positionOf(record)}: ${reasonOf(error)}. To keep such records, set the deadLetter option of run.`
    cluster.ports.telemetry.log('warn', 'record-given-up', { group, reason })
    return 'skip'
  }

  #isRetry({ source }: Job<K, V>): boolean {
    return source.topic !== this.#parts.topic
  }

  #originalOf(job: Job<K, V>, record: ConsumedRecord<K, V>): Original<K, V> {
    const { topicId, partition } = job.source
    const original = this.#isRetry(job) ? originalOf(record, this.#parts.topic) : undefined
    return original ?? { id: `${topicId}:${partition}:${record.offset}`, record, triedCount: 0 }
  }
}

/** An error of the program may be one record's after all, and then that record ends the run of one worker after the other. */
function withWayOut(cause: unknown, { error, blame }: RecordFailure): unknown {
  const isStop = cause instanceof SluiceError && cause.code === 'HANDLER_FAILED'
  if (!isStop || blame !== 'program') return cause
  const message = `${cause.message.replace(/\.$/, '')}. The record stays in the queue and will stop the next run too. If only this record is affected, as when it names a topic that is missing or forbidden, catch the error in the handler, or have onFailure return 'dead-letter' or 'skip'.`
  return new SluiceError('HANDLER_FAILED', message, { cause: error })
}

/** The broker counts deliveries and not how they ended, so the reason names both ways to get beyond the last try. */
function deadly(attemptCount: number): RecordFailure {
  const message = `${attemptCount} deliveries exceed retry.attempts: its worker crashed or became unresponsive, even with no other record in progress, or attempts was lowered`
  return { error: new SluiceError('HANDLER_FAILED', message), attemptCount, blame: 'record' }
}

/** For example `jobs-0 at offset 17`. */
export function positionOf(
  record: Partial<Pick<HandledRecord<never, never>, 'topic' | 'partition' | 'offset'>>,
): string {
  return `${record.topic ?? ''}-${record.partition ?? 0} at offset ${record.offset ?? 0}`
}
