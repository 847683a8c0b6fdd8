/**
 * Runs one attempt of a queue record and decides how to acknowledge it. The broker counts deliveries, so any worker may
 * make the next attempt. `handler/` decides what follows a failure.
 */
import { type JobReport } from '../../core/api/jobs.ts'
import { recordIdOf, topicIdOf } from '../../../../protocol/core/record/record-id.ts'
import { type RetryOwner, retryNameOf } from '../../../../protocol/core/record/retry-headers.ts'
import { ttlMsOf } from '../../../../protocol/core/record/ttl-header.ts'
import { orderedWaitMsMax, releaseWaitMsMax } from '../../core/api/share-groups.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { readOrigins } from '../../../../client/admin/ownership-facts.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'
import { type ConsumedRecord } from '../../../../client/consumer/consumed-record.ts'
import { SluiceError } from '../../../../client/errors.ts'
import {
  type AttemptRules,
  decode,
  runAttempt,
  startSpan,
} from '../../../../client/handler/attempt.ts'
import { reasonOf } from '../../../../client/handler/dead-letter.ts'
import {
  FailureHandler,
  positionOf,
  type RecordWriter,
} from '../../../../client/handler/failure-handler.ts'
import { type FailureOptions, type HandledRecord } from '../../../../client/handler/options.ts'
import {
  defaultAction,
  delayMsOf,
  type Failure,
  nextStep,
  queuePolicy,
} from '../../../../client/handler/retry-policy.ts'
import { type TopicHandle } from '../../../../client/topic-handle.ts'
import { ticketIn } from '../../core/flow/flow-ids.ts'
import { type FlowAttempt, FlowWorker, isFresh, leftToFlow } from '../flows/flow-worker.ts'
import { type FlowJobs } from '../flows/flow-job.ts'
import { type FlowSlot, flowSlot } from '../flows/running-job.ts'
import { type Admission } from './admission.ts'
import { type AckDecision, type Job, JobContext, type JobOutcome, type StartGate } from './job.ts'
import { failureReport, JobReporter, lostLockError } from './job-reporter.ts'
import { deferralMs, jobVersionOf, workerVersion } from './newer-jobs.ts'
import { type QueuedRecord, type QueueHandler, type QueueRunOptions } from './queue-options.ts'
import { type OriginalRecord, originalOf, retryOf } from './retry-topic.ts'
import { jobIdIn } from '../../../../protocol/core/record/job-id-header.ts'

/** Messages to a job's partition leader before the job is acknowledged. */
interface JobChannel<K, V> {
  readonly reportStart: (job: Job<K, V>) => void
  readonly announce: (job: Job<K, V>, signal: AbortSignal) => Promise<void>
}

export interface JobProcessorDeps<K, V> {
  readonly cluster: ClusterView
  readonly group: string
  readonly topic: TopicHandle<K, V>
  readonly retryTopic: string
  /** Creates the retry topic if it does not exist. A handler may request a long delay, whatever `retry.backoff` is. */
  readonly requireRetryTopic: () => Promise<void>
  readonly deadLetter: string
  /** Creates the default dead-letter topic if it does not exist. */
  readonly requireDeadLetterTopic: () => Promise<void>
  readonly admission: Admission
  readonly handler: QueueHandler<K, V>
  readonly options: QueueRunOptions<K, V> & { readonly [workerVersion]?: number }
  /** Writes dead-letter and retry records. */
  readonly producer: () => RecordWriter
  /** Aborts when no more handlers may start. */
  readonly ending: AbortSignal
}

/**
 * A record whose last attempt has not started gets at least this many unacknowledged deliveries, even if `attempts` is
 * lower, since a worker can crash for unrelated reasons.
 */
const crashCountMin = 3
/** The next worker must find a job expired, although its clock may be behind. */
const expiryMarginMs = 1000
const lostLockLogMs = 10_000
const defaultWaitMsMax = 7 * 86_400_000

const accept: AckDecision = { type: 'accept' }
/** Returns a record to the broker without counting the delivery. */
export const returnUncounted: AckDecision = { type: 'return' }

/** Whether a backoff may be too long for the record to stay in flight in its partition. */
export function needsRetryTopic(options: FailureOptions): boolean {
  const { attempts, backoff } = queuePolicy(options)
  const longestMs = Math.min(backoff.maxMs, backoff.initialMs * 2 ** Math.min(attempts - 2, 20))
  return attempts > 1 && longestMs > releaseWaitMsMax
}

export class JobProcessor<K, V> {
  readonly attemptRules: AttemptRules
  readonly #deps: JobProcessorDeps<K, V>
  /** The last delivery of a record whose last attempt is not known to have started. It is processed in isolation. */
  readonly #isolatedAttempt: number
  readonly #failures: FailureHandler<K, V>
  readonly #reporter: JobReporter<K, V>
  /** Only the workers of `client.jobs` take part in flows. */
  readonly #flows: FlowWorker<K, V> | undefined
  /** Notified when `ending` aborts. One abort listener per waiting record would take quadratic time. */
  readonly #ended = new Notifier()
  #hasLoggedOtherQueue = false
  #loggedVersion = 0
  #logsLostLockAtMs = -Infinity
  /** Shared by the jobs that are set aside together, so that their returns merge. */
  #jitter = { ms: 0, untilMs: -Infinity }

  constructor(deps: JobProcessorDeps<K, V>) {
    const { cluster, group } = deps
    const options = { ...deps.options, deadLetter: deps.deadLetter }
    const policy = queuePolicy(options)
    this.#deps = deps
    this.#reporter = new JobReporter(deps)
    this.#flows = workerVersion in deps.options ? new FlowWorker(deps) : undefined
    deps.ending.addEventListener('abort', () => {
      this.#ended.notify()
    })
    const isStopping = (): boolean => deps.ending.aborted
    this.#isolatedAttempt = Math.max(policy.attempts, crashCountMin) + 1
    this.#failures = new FailureHandler({ cluster, group, options, policy, isStopping })
    const { waitMsMax = defaultWaitMsMax } = options.retry ?? {}
    // A job's age needs no stored state, so the limit survives every crash, failover and eviction.
    const mayWait = ({ timestampMs = -1 }: { timestampMs?: number }, waitMs: number): boolean =>
      cluster.ports.clock.wallMs() + waitMs <= timestampMs + waitMsMax
    this.attemptRules = { ...this.#failures.attemptRules, mayWait }
  }

  /**
   * Whether the record may be crashing its workers. If so, the worker holds no other record during the attempt. Records
   * that were always delivered together have the same delivery count, but only one of them is at fault.
   */
  needsIsolation(job: Job<K, V>): boolean {
    const priorAttempts = this.#isRetry(job) ? this.#originalOf(job, job.record).priorAttempts : 0
    const attempt = priorAttempts + job.deliveryCount
    const isLast = attempt >= Math.max(this.#failures.policy.attempts, crashCountMin)
    return attempt === this.#isolatedAttempt || (isLast && job.followsLostLock)
  }

  /**
   * Processes a record. Rejects if its last failure stops the run. Transient errors are retried here, under the same
   * lock and as the same attempt.
   */
  async process(
    job: Job<K, V>,
    channel: JobChannel<K, V>,
    gate?: StartGate<K, V>,
  ): Promise<JobOutcome> {
    const { cluster, admission, ending } = this.#deps
    const { clock, entropy } = cluster.ports
    const rules = this.attemptRules
    const { attempts } = this.#failures.policy
    let sinceMs: number | undefined
    for (let repeatCount = 0; ; repeatCount++) {
      const isFirst = repeatCount === 0
      const original = this.#originalOf(job, isFirst ? job.record : job.restore())
      const { record, priorAttempts, owner } = original
      const deferral = this.#deferralOf(record)
      if (deferral !== undefined) return deferral
      const report = this.#reporter.begin(job, original)
      const attempt = priorAttempts + job.deliveryCount
      const inFlow = this.#inFlow(job, original, report)
      const slot = inFlow && !isFresh(inFlow) ? await this.#begin(inFlow, original) : undefined
      if (slot !== undefined && ('type' in slot || 'later' in slot)) return slot
      // Most jobs must reach the handler synchronously.
      if (owner !== undefined || (isFirst && (job.followsLostLock || attempt > attempts))) {
        const decision = await this.#examine(job, { original, report, isFirst }, channel)
        if (decision !== undefined) return decision
      }
      if (job.isAborted()) return returnUncounted
      const decoded =
        attempt > this.#isolatedAttempt ? deliveryLimitFailure(attempt - 1) : decode(record)
      const expiry = 'error' in decoded ? undefined : this.#expiryOf(decoded, attempt)
      // An expired job does not count toward the rate limit, or a backlog of them would hold up the live ones.
      if (expiry !== undefined) return this.#rejectUnhandled(job, original, expiry, report)
      if (!admission.tryStart()) return returnUncounted
      if ('error' in decoded) return this.#rejectUnhandled(job, original, decoded, report)
      // The last attempt is stored before it starts, so that a crash cannot cause another.
      if (attempt >= attempts && !job.isReported) {
        job.report = { ...report }
        await channel.announce(job, ending)
        if (ending.aborted || job.isAborted()) return returnUncounted
      }
      for (let held = gate?.pass(job); held !== undefined; held = gate?.pass(job)) {
        await held
        if (ending.aborted || job.isAborted()) return returnUncounted
      }
      if (job.reportsStart && repeatCount === 0) channel.reportStart(job)
      const queued = queuedRecordOf(decoded, original, slot)
      const context = new JobContext(job, attempt, this.#reporter.ignoreProgress)
      const span = startSpan(queued, attempt, rules)
      const own = gate?.handlerOf?.(job) ?? this.#deps.handler
      const call = { record: queued, context, span }
      const outcome = runAttempt(this.#reporter.recording(own, job, report), call, rules)
      let failure = outcome === undefined ? undefined : await outcome
      const children = failure === undefined ? queued[flowSlot]?.waitsFor : undefined
      // Adding the children is part of the attempt, with its time limit and its kinds of failure.
      if (children) failure = await runAttempt(this.#suspension(job, report, children), call, rules)
      if (failure === undefined) {
        span?.end()
        return children ? leftToFlow('accept', { report }) : this.#complete(job, report, inFlow)
      }
      // A handler that was aborted has not failed.
      const step = job.isAborted() ? undefined : nextStep(failure, this.#failures.policy)
      if (step?.type === 'give-up') return this.#reject(job, failure, report)
      span?.end(failure)
      if (step === undefined) return returnUncounted
      if (step.type === 'retry' || failure.waitMs !== undefined)
        return this.#retry(job, failure, delayMsOf(step, attempt - 1, entropy), report)
      this.#failures.reportTransient(record, failure.error, (sinceMs ??= clock.nowMs()))
      const timeout = { clock, ms: delayMsOf(step, repeatCount, entropy) }
      await this.#ended.until(() => ending.aborted, { timeout })
      if (ending.aborted || job.isAborted()) return returnUncounted
    }
  }

  /** Returns undefined for a plain job. */
  #inFlow(
    job: Job<K, V>,
    original: OriginalRecord<K, V>,
    report: JobReport,
  ): FlowAttempt<K, V> | undefined {
    const { headers } = original.record
    const ticket = this.#flows !== undefined && headers.length > 0 ? ticketIn(headers) : undefined
    return ticket && { job, id: jobIdOf(original), report, ticket }
  }

  async #begin(
    inFlow: FlowAttempt<K, V>,
    original: OriginalRecord<K, V>,
  ): Promise<JobOutcome | FlowSlot | undefined> {
    const begun = await this.#flows?.begin(inFlow)
    if (!(begun instanceof SluiceError)) return begun
    const failure = { error: begun, attemptCount: 0, errorClass: 'record' } as const
    return this.#rejectUnhandled(inFlow.job, original, failure, inFlow.report)
  }

  #suspension(job: Job<K, V>, report: JobReport, children: FlowJobs): QueueHandler<K, V> {
    const original = this.#originalOf(job, job.restore())
    const attempt = this.#inFlow(job, original, report) ?? {
      job,
      id: jobIdOf(original),
      report,
      ticket: undefined,
    }
    return async (_, { signal }) => this.#flows?.suspend(attempt, original, children, signal)
  }

  #complete(job: Job<K, V>, report: JobReport, inFlow: FlowAttempt<K, V> | undefined): JobOutcome {
    const completion = this.#reporter.completion(job, report)
    const plain = completion === undefined ? accept : { ...accept, report: completion }
    return (
      (inFlow && this.#flows?.complete({ ...inFlow, report: completion ?? report }, plain)) ?? plain
    )
  }

  /** Looks into the past of a job that was delivered before. Returns undefined if its handler should get it. */
  async #examine(
    job: Job<K, V>,
    {
      original,
      report,
      isFirst,
    }: {
      readonly original: OriginalRecord<K, V>
      readonly report: JobReport
      readonly isFirst: boolean
    },
    channel: JobChannel<K, V>,
  ): Promise<JobOutcome | undefined> {
    const { id, priorAttempts, owner } = original
    const { ending } = this.#deps
    if (owner !== undefined && !this.#isOfCurrentTopic(id, owner)) {
      const decision = await this.#divert(job, original, owner)
      if (decision !== undefined) return decision
    }
    const attemptCount = priorAttempts + job.deliveryCount - 1
    if (isFirst && job.followsLostLock) this.#reportLostLock(job, attemptCount)
    const { attempts } = this.#failures.policy
    // A delivery may have been lost before its handler started, so only a reported last attempt ends the job.
    if (isFirst && attemptCount >= attempts) {
      const reportedCount = await this.#reporter.reportedAttempts(job, report)
      if (reportedCount === undefined) return returnUncounted
      const error = job.followsLostLock
        ? lostLockError(attemptCount)
        : deliveryLimitFailure(attemptCount).error
      if (reportedCount >= attempts)
        return this.#rejectUnhandled(
          job,
          original,
          { error, attemptCount, errorClass: 'record' },
          report,
        )
    }
    if (
      isFirst &&
      report.job !== undefined &&
      (await this.#reporter.isCancelled(job, report, channel))
    )
      return { ...accept, report }
    return ending.aborted ? returnUncounted : undefined
  }

  /** The worker that lost the lock may be gone, so the next one reports its attempt. */
  #reportLostLock(job: Job<K, V>, attemptCount: number): void {
    const { cluster, group } = this.#deps
    const original = this.#originalOf(job, job.restore())
    const error = lostLockError(attemptCount)
    const decoded = decode(original.record)
    if (!('error' in decoded))
      this.#failures.attemptRules.onFailed(queuedRecordOf(decoded, original), {
        error,
        attemptCount,
        errorClass: 'record',
      })
    // One crash can cost thousands of prefetched records their locks.
    const nowMs = cluster.ports.clock.nowMs()
    if (nowMs < this.#logsLostLockAtMs) return
    this.#logsLostLockAtMs = nowMs + lostLockLogMs
    const reason = `In group ${group}, job ${jobIdOf(original)} was delivered again, because ${error.message}. Further such jobs are not logged for ${lostLockLogMs / 1000} s.`
    cluster.ports.telemetry.log('warn', 'queue-job-stalled', { group, reason })
  }

  /** Returns the acknowledgement that leaves a job to a newer worker, or undefined if this one understands it. */
  #deferralOf(record: ConsumedRecord<K, V>): AckDecision | undefined {
    const { cluster, group, options } = this.#deps
    const own = options[workerVersion]
    const version = own === undefined ? 1 : jobVersionOf(record.headers)
    if (own === undefined || version <= own) return undefined
    if (version > this.#loggedVersion) {
      this.#loggedVersion = version
      const reason = `Jobs of version ${version} of queue ${group} wait for a worker of that version, because this one has version ${own}. Deploy the workers, or pass them the queue's options.`
      cluster.ports.telemetry.log('warn', 'queue-job-too-new', { group, reason })
    }
    const { clock, entropy } = cluster.ports
    // In step with its own fetches, this worker would always be the first to receive the job again.
    if (clock.nowMs() >= this.#jitter.untilMs)
      this.#jitter = { ms: Math.floor(entropy.random() * 1000), untilMs: clock.nowMs() + 500 }
    const waitMs = deferralMs(clock.wallMs() - record.timestampMs) + this.#jitter.ms
    return { type: 'return', waitMs }
  }

  #ttlMsOf({ headers, timestampMs }: Pick<HandledRecord<K, V>, 'headers' | 'timestampMs'>): number {
    const ttlMs = (headers.length > 0 ? ttlMsOf(headers) : undefined) ?? this.#deps.options.ttlMs
    // A Kafka producer may omit the timestamp, which is then -1.
    return ttlMs === undefined || timestampMs < 0 ? Infinity : ttlMs
  }

  #untilExpiryMs(job: Job<K, V>): number {
    const { record } = this.#originalOf(job, job.restore())
    const leftMs =
      record.timestampMs + this.#ttlMsOf(record) - this.#deps.cluster.ports.clock.wallMs()
    return Math.max(0, Math.ceil(leftMs) + expiryMarginMs)
  }

  #expiryOf(record: HandledRecord<K, V>, attempt: number): Failure | undefined {
    const ttlMs = this.#ttlMsOf(record)
    if (ttlMs === Infinity) return undefined
    if (this.#deps.cluster.ports.clock.wallMs() - record.timestampMs <= ttlMs) return undefined
    const error = new SluiceError('JOB_EXPIRED', `the job outlived its ttlMs (${ttlMs})`)
    return { error, attemptCount: attempt - 1, errorClass: 'record' }
  }

  #isOfCurrentTopic(id: string, owner: RetryOwner): boolean {
    const { cluster, topic } = this.#deps
    return queueTopicIdOf(id, owner) === cluster.cache.topic(topic.name)?.id
  }

  /**
   * Decides on a retry record whose job came from a topic with another ID. Returns undefined if the handler should get
   * it anyway, because it would otherwise be lost.
   */
  async #divert(
    job: Job<K, V>,
    original: OriginalRecord<K, V>,
    owner: RetryOwner,
  ): Promise<JobOutcome | undefined> {
    const { id, priorAttempts } = original
    const { cluster, group, topic, ending } = this.#deps
    if (owner.group !== group) {
      // Each group has its own delivery state in the retry topic, so the owner still receives the record.
      this.#logOtherQueue(owner)
      return accept
    }
    if (owner.topic !== topic.name || owner.retryTopicId !== job.source.topicId) return undefined
    try {
      // The cached ID may be the outdated one.
      const current = await existingTopic(cluster, topic.name, { atMs: Infinity, signal: ending })
      const oldId = queueTopicIdOf(id, owner)
      if (current?.id === oldId) return undefined
      // A topic that was restored after its deletion continues the old one, so its retries are still wanted.
      const deadline = { atMs: Infinity, signal: ending }
      const origins = current === undefined ? [] : await readOrigins(cluster, topic.name, deadline)
      if (origins.some(({ topicId }) => topicId === oldId)) return undefined
    } catch (cause) {
      if (ending.aborted) return returnUncounted
      throw cause
    }
    const message = `the topic ${topic.name} was deleted while this job waited for its next attempt`
    const error = new SluiceError('HANDLER_FAILED', message)
    return this.#rejectUnhandled(job, original, {
      error,
      attemptCount: priorAttempts,
      errorClass: 'record',
    })
  }

  #logOtherQueue(owner: RetryOwner): void {
    if (this.#hasLoggedOtherQueue) return
    this.#hasLoggedOtherQueue = true
    const { cluster, group, retryTopic } = this.#deps
    const reason = `Group ${group} skips the jobs of topic ${owner.topic} and group ${owner.group} in ${retryTopic}, and leaves them to that group. Give each queue its own retry.topic.`
    cluster.ports.telemetry.log('warn', 'retry-topic-shared', { group, reason })
  }

  /** A wait that uses no attempt returns the delivery, and is otherwise like a backoff. */
  async #retry(
    job: Job<K, V>,
    failure: Failure,
    exactDelayMs: number,
    attemptReport: JobReport,
  ): Promise<AckDecision> {
    const isCounted = failure.waitMs === undefined
    const priorAttempts = failure.attemptCount - Number(!isCounted)
    const [delayMs, report] = [Math.ceil(exactDelayMs), failureReport(attemptReport, failure.error)]
    const release = (waitMs: number): AckDecision => ({
      type: isCounted ? 'release' : 'return',
      waitMs,
      report,
    })
    const { cluster, group, producer, retryTopic, requireRetryTopic } = this.#deps
    // A job that expires during its backoff must not block its key for the rest of it.
    if (job.isOrdered) return release(Math.min(delayMs, orderedWaitMsMax, this.#untilExpiryMs(job)))
    if (delayMs <= releaseWaitMsMax) return release(delayMs)
    const original = this.#originalOf(job, job.restore())
    try {
      if (!this.#isRetry(job)) await this.#reporter.requireBackoffSpace(job)
      await requireRetryTopic()
      const retryTopicId = cluster.cache.topic(retryTopic)?.id
      const topicId = topicIdOf(original.id) === job.source.topicId ? undefined : job.source.topicId
      const owner =
        this.#isRetry(job) || retryTopicId === undefined
          ? original.owner
          : { retryTopicId, topicId, topic: this.#deps.topic.name, group }
      await producer().send(retryTopic, {
        ...retryOf({ ...original, owner }, { priorAttempts, delayMs }),
        deduplicationId: retryNameOf(original.id, group),
      })
      return { ...accept, report: { ...report, delayMs } }
    } catch (cause) {
      const reason = `${positionOf(original.record)} will be retried in a minute, not in ${delayMs} ms, because the write to ${retryTopic} failed: ${reasonOf(cause)}`
      cluster.ports.telemetry.log('warn', 'retry-not-written', { group, reason })
      return release(releaseWaitMsMax)
    }
  }

  /** Rejects a job that fails without a call of its handler. The failure still gets a span. */
  async #rejectUnhandled(
    job: Job<K, V>,
    original: OriginalRecord<K, V>,
    failure: Failure,
    report?: JobReport,
  ): Promise<JobOutcome> {
    const { record, priorAttempts } = original
    const { topic, partition, offset, headers } = record
    const attempt = priorAttempts + job.deliveryCount
    const span = startSpan(
      { topic, partition, offset, headers, id: jobIdOf(original) },
      attempt,
      this.#failures.attemptRules,
    )
    // This delivery was no attempt.
    return this.#reject(job, { ...failure, span }, report && { ...report, attempts: attempt - 1 })
  }

  /** A dead job of a flow stays in its flow, and has no dead-letter record. */
  async #reject(
    job: Job<K, V>,
    failure: Failure,
    report: JobReport | undefined,
  ): Promise<JobOutcome> {
    const deadLetter = async (): Promise<AckDecision> => this.#deadLetter(job, failure, report)
    const inFlow =
      report &&
      this.#inFlow(job, this.#originalOf(job, job.restore()), failureReport(report, failure.error))
    if (
      inFlow === undefined ||
      this.#flows === undefined ||
      defaultAction(failure, this.#failures.policy) === 'stop'
    )
      return deadLetter()
    failure.span?.end(failure)
    return this.#flows.fail(inFlow, deadLetter)
  }

  async #deadLetter(
    job: Job<K, V>,
    failure: Failure,
    report: JobReport | undefined,
  ): Promise<AckDecision> {
    const read = (): ConsumedRecord<K, V> => this.#originalOf(job, job.restore()).record
    try {
      const jobId = jobIdOf(this.#originalOf(job, job.restore()))
      const send: RecordWriter['send'] = async (topic, record) => {
        await this.#deps.requireDeadLetterTopic()
        return this.#deps.producer().send(topic, record)
      }
      await this.#failures.giveUp(read, { ...failure, jobId }, { send })
    } catch (cause) {
      throw withRecoveryHint(cause, failure)
    } finally {
      failure.span?.end(failure)
    }
    return { type: 'reject', ...(report && { report: failureReport(report, failure.error) }) }
  }

  #isRetry({ source }: Job<K, V>): boolean {
    return source.topic !== this.#deps.topic
  }

  #originalOf(job: Job<K, V>, record: ConsumedRecord<K, V>): OriginalRecord<K, V> {
    const original = this.#isRetry(job) ? originalOf(record, this.#deps.topic) : undefined
    if (original !== undefined) return original
    const id = recordIdOf(job.originId, job.source.partition, record.offset)
    return { id, record, priorAttempts: 0 }
  }
}

function queuedRecordOf<K, V>(
  decoded: HandledRecord<K, V>,
  original: OriginalRecord<K, V>,
  slot?: FlowSlot,
): QueuedRecord<K, V> & { [flowSlot]?: FlowSlot } {
  const { topic, partition, offset, timestampMs, key, value, headers } = decoded
  const queued = {
    topic,
    partition,
    offset,
    timestampMs,
    key,
    value,
    headers,
    id: jobIdOf(original),
  }
  return slot === undefined ? queued : { ...queued, [flowSlot]: slot }
}

/** The ID that applications see. Brokers know a job by its position. */
function jobIdOf<K, V>({ id, record: { headers } }: OriginalRecord<K, V>): string {
  return (headers.length > 0 ? jobIdIn(headers) : undefined) ?? id
}

/** The ID that the queue's topic had when a job went to the retry topic. */
function queueTopicIdOf(recordId: string, { topicId }: RetryOwner): string {
  return topicId ?? topicIdOf(recordId)
}

/**
 * An error classified as fatal may be specific to one record after all. That record would then stop one worker after
 * another.
 */
function withRecoveryHint(cause: unknown, { error, errorClass }: Failure): unknown {
  const isStop = cause instanceof SluiceError && cause.code === 'HANDLER_FAILED'
  if (!isStop || errorClass !== 'fatal') return cause
  const message = `${cause.message.replace(/\.$/, '')}. The record stays in the queue and will stop the next run too. If only this record is affected, as when it names a topic that is missing or forbidden, catch the error in the handler, or have onFailure return 'dead-letter' or 'skip'.`
  return new SluiceError('HANDLER_FAILED', message, { cause: error })
}

/**
 * The broker counts deliveries but not how they ended, so the message names both ways of exceeding the last attempt.
 */
function deliveryLimitFailure(attemptCount: number): Failure {
  const message = `${attemptCount} deliveries exceed retry.attempts: its worker crashed or became unresponsive, or attempts was lowered`
  return { error: new SluiceError('HANDLER_FAILED', message), attemptCount, errorClass: 'record' }
}
