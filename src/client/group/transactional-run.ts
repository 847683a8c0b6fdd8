/**
 * Implements `consumer.run` with transactions. The handlers' writes and their records' offsets are committed
 * atomically, one batch at a time. A failing handler aborts the transaction, whose records are redelivered. The failed
 * record then gets a transaction to itself, so that it cannot abort other records again.
 *
 * Invariant: an error counts against a record only if that record certainly caused it.
 */
import { type Offset } from '../../base/id.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type ClientPorts } from '../cluster/cluster-view.ts'
import {
  type ConsumedRecord,
  type RecordRestorer,
  RecordBatch,
} from '../consumer/consumed-record.ts'
import { SluiceError } from '../errors.ts'
import { decode, runAttempt, startSpan } from '../handler/attempt.ts'
import { reasonOf } from '../handler/dead-letter.ts'
import { classifyError, type ErrorClass, sluiceCauseOf } from '../handler/error-classification.ts'
import {
  DeadLetterTooLarge,
  type FailureHandler,
  type FinalFailure,
} from '../handler/failure-handler.ts'
import { type InstrumentedHandler } from '../handler/instrument-handler.ts'
import { PendingWrites, type WritesOutcome } from '../handler/pending-writes.ts'
import { type ProcessSpan } from '../handler/process-span.ts'
import { delayMsOf, type Failure, nextStep, requestedDelayMs } from '../handler/retry-policy.ts'
import { type LongWaits } from '../cluster/long-waits.ts'
import { type Producer } from '../producer/producer.ts'
import { type FetchCollector } from '../consumer/fetch-collector.ts'
import { type OffsetSource, type Transaction } from '../producer/transaction.ts'
import { isFencedPermanently } from '../producer/transactional-identity.ts'
import { type GroupPartition } from './group-partition.ts'
import { type TransactionalHandler, type TransactionalRunOptions } from './run-options.ts'

export interface TransactionalRunDeps<K, V> {
  readonly ports: ClientPorts
  readonly waits: LongWaits
  readonly consumer: OffsetSource
  readonly batches: AsyncIterable<RecordBatch<K, V>>
  /** The size limit for `batches`. A change applies from the next batch on. */
  readonly limits: { recordCountMax: number }
  readonly handler: InstrumentedHandler<
    Parameters<TransactionalHandler<K, V>>[0],
    Parameters<TransactionalHandler<K, V>>[1]
  >
  readonly failures: FailureHandler<K, V>
  /** The partition from which a batch was just read. Undefined if it was lost at that moment. */
  readonly partitionOf: (batch: RecordBatch<K, V>) => GroupPartition | undefined
  readonly collector: FetchCollector
}

/**
 * Maximum records in the first transaction. Later transactions take as many as can be processed in about
 * `transactionMs`. No handler starts later than that within a transaction, which keeps transactions within their
 * timeout.
 */
export const firstRecordCountMax = 100
const transactionMs = 1000

/** Thrown to abort a transaction whose handler failed. */
class HandlerError extends Error {
  readonly errorClass: ErrorClass

  constructor({ error, errorClass }: Failure) {
    super('its transaction was aborted', { cause: error })
    this.errorClass = errorClass
  }
}
/** Thrown to end the run. */
class FinalError extends Error {}

/** The first record of a partition that has failed and is not yet resolved. */
interface FailingRecord extends FinalFailure {
  readonly offset: Offset
}

/** The progress of one transaction: how many of its records were started, and the last of them. */
interface TransactionProgress<K, V> {
  readonly startedAtMs: number
  /**
   * The partition at the time when the batch was delivered. If it is lost and assigned again, it is a different object.
   */
  readonly partition: GroupPartition | undefined
  count: number
  last: ConsumedRecord<K, V> | undefined
  /** The spans of the handlers that were called. They end with the transaction, which decides their outcome. */
  readonly spans: ProcessSpan[]
  /** The span of `last`, if its handler was called. */
  lastSpan: ProcessSpan | undefined
  /** What the handlers write with other producers. The offsets must not be committed without it. */
  readonly writes: WritesOutcome[]
  transaction?: Transaction
}

/** One call of `run`. */
export class TransactionalRun<K, V> {
  readonly #deps: TransactionalRunDeps<K, V>
  readonly #options: TransactionalRunOptions<K, V>
  readonly #backoff: Backoff
  /** Keyed by partition name. */
  readonly #failing = new Map<string, FailingRecord>()
  /** For each partition, the offset up to which every record gets its own transaction, to find the one at fault. */
  readonly #isolatedThrough = new Map<string, Offset>()
  #waitsSinceMs: number | undefined

  constructor(deps: TransactionalRunDeps<K, V>, options: TransactionalRunOptions<K, V>) {
    this.#deps = deps
    this.#options = options
    this.#backoff = new Backoff(deps.failures.policy.transientBackoff, deps.ports.entropy)
  }

  /**
   * Resolves when there are no more batches. After `signal` aborts, finishes the current transaction and rejects with
   * `CANCELLED`.
   */
  async run(producer: Producer, signal: AbortSignal | undefined): Promise<void> {
    const { batches, consumer, partitionOf, ports } = this.#deps
    for await (const batch of batches) {
      const progress: TransactionProgress<K, V> = {
        startedAtMs: ports.clock.nowMs(),
        partition: partitionOf(batch),
        count: 0,
        last: undefined,
        spans: [],
        lastSpan: undefined,
        writes: [],
      }
      try {
        await producer.transaction(async (transaction) => {
          progress.transaction = transaction
          transaction.commitOffsets(consumer)
          await this.#processBatch(batch, { transaction, progress, producer, signal })
          for (const writes of progress.writes) {
            const failure = await writes
            if (failure !== undefined) throw failure
          }
        })
        this.#committed(progress)
      } catch (cause) {
        // A producer that has another transaction open rejects this one without ever seeing the batch, so it is rewound
        // here.
        consumer.forTransaction().goBack()
        // Whatever a handler threw may follow from the abort, so it does not count against the record.
        const failure = progress.transaction?.interruption ?? cause
        const pauseMs = this.#onAborted(failure, progress, producer.transactionTimeoutMs)
        if (pauseMs !== undefined) await sleep(ports.clock, pauseMs, signal)
      } finally {
        this.#resizeBatch(progress)
      }
    }
  }

  async #processBatch(
    batch: RecordBatch<K, V>,
    options: {
      readonly transaction: Transaction
      readonly progress: TransactionProgress<K, V>
      readonly producer: Producer
      readonly signal: AbortSignal | undefined
    },
  ): Promise<void> {
    const { transaction, progress, producer, signal } = options
    const { collector } = this.#deps
    const { partition } = progress
    if (partition === undefined) return // the transaction will fail, since its records may belong to another member
    const owner = partition.owner()
    const restore = RecordBatch.restorerOf(batch)
    for (const record of batch) {
      if (collector.isYieldDue()) await collector.yieldToEventLoop(signal)
      if (!owner.isCurrent()) return // the handler has called `seek`
      const isStopped =
        signal?.aborted === true || partition.phase !== 'reading' || partition.reader.isPaused
      if (isStopped || this.#isFull(record, progress, producer.transactionTimeoutMs)) {
        // This also applies during a revocation: the transaction commits the offset at which the next owner resumes.
        partition.redeliverFrom(record.offset)
        return
      }
      progress.count += 1
      progress.last = record
      progress.lastSpan = undefined
      await this.#process(record, { signal: partition.signal, transaction, restore, progress })
    }
  }

  /** Whether this record and all later ones must be left for the next transaction. */
  #isFull(
    record: ConsumedRecord<K, V>,
    { count, startedAtMs }: TransactionProgress<K, V>,
    timeoutMs: number,
  ) {
    if (count === 0) return false
    const partitionName = partitionText(record)
    const isolatedFrom = this.#failing.get(partitionName)?.offset ?? Infinity
    if (
      record.offset >= isolatedFrom ||
      record.offset <= (this.#isolatedThrough.get(partitionName) ?? -1)
    )
      return true
    const tookMs = this.#deps.ports.clock.nowMs() - startedAtMs
    return tookMs >= Math.min(transactionMs, timeoutMs / 2)
  }

  async #process(
    record: ConsumedRecord<K, V>,
    options: {
      readonly signal: AbortSignal
      readonly transaction: Transaction
      readonly restore: RecordRestorer<K, V>
      readonly progress: TransactionProgress<K, V>
    },
  ): Promise<void> {
    const { signal, transaction, restore, progress } = options
    const { handler, failures } = this.#deps
    const failing = this.#failing.get(partitionText(record))
    const known = failing?.offset === record.offset ? failing : undefined
    const isFinal = known !== undefined && nextStep(known, failures.policy).type === 'give-up'
    // This check precedes deserialization, which may modify the bytes that the dead-letter record needs.
    if (isFinal) return this.#giveUp(record, known, transaction)
    const decoded = decode(record)
    const attempt = (known?.attemptCount ?? 0) + 1
    const span = startSpan(record, attempt, failures.attemptRules)
    if ('error' in decoded) {
      const undecodable = { ...decoded, ...known, error: decoded.error, span }
      return this.#giveUp(restore(record), undecodable, transaction)
    }
    progress.lastSpan = span
    if (span !== undefined) progress.spans.push(span)
    const context = { signal, attempt, tx: transaction }
    const writes = new PendingWrites()
    const call: TransactionalHandler<K, V> = (given, own) => handler(given, own, writes)
    const failure = await runAttempt(
      call,
      { record: decoded, context, span },
      failures.attemptRules,
    )
    const outcome = writes.close()
    if (outcome !== undefined) progress.writes.push(outcome)
    if (failure === undefined) return
    span?.stopClock()
    throw new HandlerError(failure)
  }

  async #giveUp(
    record: ConsumedRecord<K, V>,
    failure: FinalFailure,
    transaction: Transaction,
  ): Promise<void> {
    try {
      await this.#deps.failures.giveUpOnce(record, failure, transaction)
    } catch (error) {
      if (!(error instanceof DeadLetterTooLarge))
        throw new FinalError('the run is stopping', { cause: error })
      // A transaction with a rejected write cannot be committed.
      const { offset } = record
      this.#failing.set(partitionText(record), { ...failure, offset, omitsStack: true })
      throw error
    } finally {
      failure.span?.end(failure)
    }
  }

  #committed({ last, spans }: TransactionProgress<K, V>): void {
    for (const span of spans) span.end()
    this.#backoff.reset()
    this.#waitsSinceMs = undefined
    if (last === undefined) return
    const partitionName = partitionText(last)
    if ((this.#failing.get(partitionName)?.offset ?? Infinity) <= last.offset)
      this.#failing.delete(partitionName)
    if ((this.#isolatedThrough.get(partitionName) ?? Infinity) <= last.offset)
      this.#isolatedThrough.delete(partitionName)
  }

  /** Returns the delay before the next transaction, if it needs one. Throws if the run must stop. */
  #onAborted(
    cause: unknown,
    progress: TransactionProgress<K, V>,
    timeoutMs: number,
  ): number | undefined {
    try {
      if (cause instanceof FinalError) throw cause.cause
      if (cause instanceof DeadLetterTooLarge) return undefined
      if (isFencedPermanently(cause)) throw cause
      return this.#onTransactionFailure(cause, progress, timeoutMs)
    } finally {
      endAbortedSpans(progress, cause)
    }
  }

  /**
   * Attributes the failure of a transaction to a record or to the cluster, and returns the delay before the next one.
   * Throws if the run must stop.
   */
  #onTransactionFailure(
    cause: unknown,
    progress: TransactionProgress<K, V>,
    timeoutMs: number,
  ): number {
    const { ports, waits } = this.#deps
    const { count, last, startedAtMs, partition, lastSpan: span } = progress
    const tookMs = ports.clock.nowMs() - startedAtMs
    // A delay by the cluster says nothing about the handler.
    const isTimedOut = tookMs >= timeoutMs && waits.clusterReason(startedAtMs) === undefined
    const isHandlerError = cause instanceof HandlerError
    const error = isTimedOut
      ? transactionTimeoutError(timeoutMs)
      : isHandlerError
        ? cause.cause
        : cause
    const isReassigned = error instanceof SluiceError && error.code === 'UNKNOWN_MEMBER_ID'
    if (isReassigned) return this.#backoff.nextMs()
    // The run owns the transaction, so an abort from outside is no fault of the handler that notices it.
    const isAborted = sluiceCauseOf(error)?.code === 'PRODUCER_FENCED'
    const errorClass = isTimedOut
      ? 'record'
      : isHandlerError && !isAborted
        ? cause.errorClass
        : classifyError(error)
    if (errorClass === 'transient' || last === undefined) {
      if (errorClass !== 'transient') throw error
      this.#waitsSinceMs ??= startedAtMs
      if (last !== undefined) this.#deps.failures.reportTransient(last, error, this.#waitsSinceMs)
      const delayMs = requestedDelayMs(error)
      if (partition !== undefined && delayMs !== undefined)
        this.#deps.collector.hold(partition.reader, delayMs)
      return this.#backoff.nextMs()
    }
    if (!isHandlerError && errorClass === 'fatal') throw error
    // A send that no handler awaited has failed, or the batch as a whole timed out. Isolating each record shows which
    // is at fault.
    if (count > 1 && (isTimedOut || !isHandlerError))
      this.#isolatedThrough.set(partitionText(last), last.offset)
    else this.#countFailure(last, { error, errorClass, partition, isHandlerError, span })
    return 0
  }

  #countFailure(
    record: ConsumedRecord<K, V>,
    options: {
      readonly error: unknown
      readonly errorClass: ErrorClass
      readonly partition: GroupPartition | undefined
      readonly isHandlerError: boolean
      readonly span: ProcessSpan | undefined
    },
  ): void {
    const { ports, collector, failures } = this.#deps
    const { error, errorClass, partition, span } = options
    const partitionName = partitionText(record)
    const previous = this.#failing.get(partitionName)
    const known = previous?.offset === record.offset ? previous : undefined
    const attemptCount = (known?.attemptCount ?? 0) + 1
    const { offset } = record
    const failure = { offset, error, errorClass, attemptCount, span }
    this.#failing.set(partitionName, failure)
    // The handler returned, so `runAttempt` saw no failure.
    if (!options.isHandlerError) failures.attemptRules.onFailed(decode(record), failure)
    span?.end(failure)
    if (partition === undefined) return
    partition.failed = { offset, attemptCount, reason: reasonOf(error) }
    // `retry.when` is called only once per failure, in the record's next transaction.
    const step = nextStep(failure, { ...failures.policy, when: () => true })
    if (step.type === 'retry')
      collector.hold(partition.reader, delayMsOf(step, attemptCount - 1, ports.entropy))
  }

  /** Sets the size of the next batch, so that it takes about `transactionMs`. */
  #resizeBatch({ count, startedAtMs }: TransactionProgress<K, V>): void {
    const { recordCountMax = Infinity } = this.#options
    const tookMs = Math.max(1, this.#deps.ports.clock.nowMs() - startedAtMs)
    const fitting = Math.ceil((count * transactionMs) / tookMs)
    this.#deps.limits.recordCountMax = Math.min(recordCountMax, Math.max(1, fitting))
  }
}

/** No record of an aborted transaction is processed, even if its handler has returned. */
function endAbortedSpans<K, V>(
  { spans, lastSpan }: TransactionProgress<K, V>,
  cause: unknown,
): void {
  if (spans.length === 0) return
  if (cause instanceof HandlerError) lastSpan?.end({ error: cause.cause })
  const isOfOneRecord = [HandlerError, FinalError, DeadLetterTooLarge].some(
    (kind) => cause instanceof kind,
  )
  const message = 'another record aborted the transaction, so this record is redelivered'
  const error = isOfOneRecord ? new SluiceError('CANCELLED', message) : cause
  for (const span of spans) span.end({ error })
}

function partitionText<K, V>({ topic, partition }: ConsumedRecord<K, V>): string {
  return `${topic}-${partition}`
}

function transactionTimeoutError(ms: number): SluiceError {
  const message = `it exceeded the transaction timeout of ${ms} ms (transactionTimeoutMs)`
  return new SluiceError('TIMED_OUT', message)
}
