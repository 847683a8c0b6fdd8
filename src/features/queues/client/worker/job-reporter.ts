/**
 * Builds what a worker reports about a job with its acknowledgements: errors, progress and results. It also finds out
 * whether a job was cancelled while it waited in the retry topic.
 */
import { offset, partitionIndex } from '../../../../base/id.ts'
import { type JobReport, lostLockFailure, progressBytesMax } from '../../core/api/jobs.ts'
import { parseRecordId } from '../../../../protocol/core/record/record-id.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { ticketIn } from '../../core/flow/flow-ids.ts'
import { JobLookups } from '../admin/jobs/job-lookups.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { requestAnyBroker } from '../../../../client/cluster/request-any-broker.ts'
import { isCancelledOrClosed, SluiceError } from '../../../../client/errors.ts'
import { reasonOf } from '../../../../client/handler/dead-letter.ts'
import { type Job, type JobContext } from './job.ts'
import { type QueueRunOptions } from './queue-options.ts'
import { type OriginalRecord } from './retry-topic.ts'
import { progressOf, storedJsonOf } from './stored-json.ts'

interface ReporterDeps {
  readonly cluster: ClusterView
  readonly group: string
  readonly topic: { readonly name: string }
  readonly options: Pick<QueueRunOptions, 'results'>
  readonly ending: AbortSignal
}

/** What an attempt has to report. The processor completes it during the attempt. */
type AttemptReport = { -readonly [Field in keyof JobReport]: JobReport[Field] }

const resultDefaults = { retentionMs: 86_400_000, bytesMax: 16_384 }
/** How long a check for space in long backoffs is valid, and may take. */
const backoffCheckMs = 1000

export class JobReporter<K, V> {
  /** Undefined unless the run stores results. */
  readonly #results: typeof resultDefaults | undefined
  readonly #deps: ReporterDeps
  readonly #lookups: JobLookups
  #hasLoggedResult = false
  #backoffCheck: { readonly atMs: number; readonly isFull: Promise<boolean> } | undefined

  constructor(deps: ReporterDeps) {
    const { results = false } = deps.options
    const given = typeof results === 'object' ? results : {}
    const { retentionMs = resultDefaults.retentionMs, bytesMax = resultDefaults.bytesMax } = given
    this.#results = results === false ? undefined : { retentionMs, bytesMax }
    this.#deps = deps
    this.#lookups = new JobLookups(deps.cluster)
  }

  readonly ignoreProgress = (): void => {
    // @warning input: `reportProgress` has no effect in a queue without `results`.
    this.#deps.cluster.ignored.warn('reportProgress is ignored: it needs the option results: true')
  }

  /** Starts the report of an attempt. */
  begin(job: Job<K, V>, original: OriginalRecord<K, V>): AttemptReport {
    const { cluster, topic } = this.#deps
    const report: AttemptReport = { attempts: original.priorAttempts + job.deliveryCount }
    if (job.followsLostLock)
      report.failure = lostLockError(original.priorAttempts + job.deliveryCount - 1).message
    if (original.owner?.topic !== topic.name) return report
    const [id, topicId] = [parseRecordId(original.id), cluster.cache.topic(topic.name)?.id]
    if (id !== undefined && topicId !== undefined)
      report.job = {
        ...id,
        topicId,
        partition: partitionIndex(id.partition),
        offset: offset(id.offset),
      }
    return report
  }

  /**
   * Whether a job from the retry topic was cancelled. The worker first stores where the job is, and a cancellation first
   * stores itself, so at least one of them sees the other.
   */
  async isCancelled(
    job: Job<K, V>,
    report: JobReport,
    channel: { readonly announce: (job: Job<K, V>, signal: AbortSignal) => Promise<void> },
  ): Promise<boolean> {
    const { group, topic, ending } = this.#deps
    if (report.job === undefined) return false
    job.report = { ...report }
    await channel.announce(job, ending)
    try {
      const deadline = { atMs: Infinity, signal: ending }
      const seen = await this.#lookups.describe(group, report.job, deadline)
      // The job has just been announced, so only its flow can have made the share coordinator forget it.
      const isLeftToFlow =
        seen.state === 'unknown' &&
        group === queueOf(topic.name) &&
        ticketIn(job.record.headers) !== undefined
      return (seen.state === 'cancelled' || isLeftToFlow) && seen.originId === report.job.originId
    } catch (cause) {
      // The caller returns the job if the run has ended, and the next attempt handles a deleted topic.
      const isDeleted = cause instanceof SluiceError && cause.code === 'UNKNOWN_TOPIC_ID'
      if (!isDeleted && !isCancelledOrClosed(cause)) throw cause
      job.abort()
      return false
    }
  }

  /** The last attempt of a job that any worker has reported. Undefined if the job should be returned instead. */
  async reportedAttempts(job: Job<K, V>, report: JobReport): Promise<number | undefined> {
    const { group, ending } = this.#deps
    const { topicId, partition } = job.source
    const position = report.job ?? { topicId, partition, offset: job.record.offset }
    try {
      const deadline = { atMs: Infinity, signal: ending }
      return (await this.#lookups.describe(group, position, deadline)).reportedAttempts ?? 0
    } catch (cause) {
      const isDeleted = cause instanceof SluiceError && cause.code === 'UNKNOWN_TOPIC_ID'
      if (!isDeleted && !isCancelledOrClosed(cause)) throw cause
      return undefined
    }
  }

  /** Rejects if the job's share coordinator could not track it in a long backoff, which would free its `uniqueId`. */
  async requireBackoffSpace({ source: { topicId } }: Job<K, V>): Promise<void> {
    const { cluster, group } = this.#deps
    const atMs = cluster.ports.clock.nowMs()
    if (this.#backoffCheck === undefined || atMs - this.#backoffCheck.atMs > backoffCheckMs) {
      const deadline = { atMs: atMs + backoffCheckMs }
      const request = { groupId: group, topicId, jobs: [] }
      const isFull = requestAnyBroker(cluster, 'describe-jobs', request, { deadline }).then(
        ({ isBackoffFull }) => isBackoffFull === true,
        () => false, // the coordinator keeps the statuses of the jobs that exceed its limit
      )
      this.#backoffCheck = { atMs, isFull }
    }
    if (!(await this.#backoffCheck.isFull)) return
    const message = `group ${group} has too many jobs in a long backoff: fix what makes them fail, or cancel some`
    throw new SluiceError('POLICY_VIOLATION', message)
  }

  /** In a run with results, wraps a handler so that its progress and its result go into the report. */
  recording<R>(
    handler: (record: R, context: JobContext<K, V>) => unknown,
    job: Job<K, V>,
    report: AttemptReport,
  ): (record: R, context: JobContext<K, V>) => unknown {
    if (this.#results === undefined) return handler
    const reportProgress = (value: unknown): void => {
      const progress = progressOf(value, progressBytesMax)
      if (progress === undefined) return
      report.progress = progress
      const { job: retried, attempts = 0 } = report
      job.report = { ...(retried && { job: retried }), attempts, progress }
    }
    return async (record, context) => {
      Object.defineProperty(context, 'reportProgress', {
        value: reportProgress,
        enumerable: true,
        writable: true,
      })
      const result = await handler(record, context)
      this.#noteResult(result, report)
    }
  }

  /** The job has succeeded, so a result that cannot be stored must not make it run again. */
  #noteResult(value: unknown, report: AttemptReport): void {
    const { cluster, group } = this.#deps
    const result = storedJsonOf(value, this.#results?.bytesMax ?? 0)
    if (typeof result !== 'string') {
      if (result !== undefined) report.result = result
      return
    }
    report.resultError = reasonOf(`its result ${result}`).toWellFormed()
    if (this.#hasLoggedResult) return
    this.#hasLoggedResult = true
    const reason = `A job of group ${group} is completed, but ${report.resultError}. Return less, or raise results.bytesMax. Further such jobs are not logged.`
    cluster.ports.telemetry.log('warn', 'job-result-not-stored', { group, reason })
  }

  /** The report of a successful attempt. Undefined if the acknowledgement alone says as much. */
  completion(job: Job<K, V>, report: AttemptReport): JobReport | undefined {
    if (this.#results === undefined)
      return job.isReported || (report.job ?? report.failure) !== undefined ? report : undefined
    return { ...report, retentionMs: this.#results.retentionMs }
  }
}

/** The error of an attempt that no worker acknowledged. The handler may have run, in part or to its end. */
export function lostLockError(attempt: number): SluiceError {
  const message = `attempt ${attempt} has an unknown outcome: ${lostLockFailure}`
  return new SluiceError('JOB_STALLED', message, { outcome: 'unknown' })
}

/** The report of a failed attempt. A handler that ran out of time may still have returned a result. */
export function failureReport(
  { job, attempts = 0, progress }: JobReport,
  error: unknown,
): JobReport {
  const failure = reasonOf(error).toWellFormed()
  return { attempts, failure, ...(job && { job }), ...(progress && { progress }) }
}
