/**
 * Runs the transactions of one producer (KIP-98, KIP-890). Each runs a callback, whose records become visible
 * atomically or not at all. Every transaction has its own producer epoch, so a delayed request of an earlier
 * transaction cannot land in it.
 *
 * Invariant: one transaction is open at a time, and the next begins only after the outcome of the previous one is
 * final.
 */
import { type Timer } from '../../ports/clock.ts'
import { longTermOf } from '../../runtime/skipped-time.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { SluiceError, sluiceErrorOf } from '../errors.ts'
import { type TransactionalOffsets } from '../group/transactional-offsets.ts'
import {
  type CallOptions,
  type DelayedRecord,
  type NotInferred,
  type ProducerRecord,
  type ScheduledResult,
  type SendResult,
} from '../records.ts'
import { type TopicHandle } from '../topic-handle.ts'
import {
  type IdentityOptions,
  isEpochRejected,
  TransactionalIdentity,
  type TransactionIdentity,
} from './transactional-identity.ts'
import { checkDeadline, deadlineOf, type Deadline } from '../cluster/deadline.ts'

/** A group consumer whose offsets a transaction can commit. */
export interface OffsetSource {
  /** Returns the offsets of the records that are delivered but not yet done. */
  readonly forTransaction: () => TransactionalOffsets
  /** Keeps records that are marked as done from being committed, until the returned function is called. */
  readonly deferMarks?: () => () => void
}

/** Writes the records of transactions. Implemented by a dedicated inner `Producer`. */
export interface TransactionWriter {
  readonly send: <K = Uint8Array | string, V = Uint8Array | string | undefined>(
    topic: TopicHandle<K, V> | string,
    record: ProducerRecord<NotInferred<K>, NotInferred<V>>,
    options?: CallOptions,
  ) => Promise<SendResult>
  readonly sendMany: <K = Uint8Array | string, V = Uint8Array | string | undefined>(
    topic: TopicHandle<K, V> | string,
    records: Iterable<ProducerRecord<NotInferred<K>, NotInferred<V>>>,
    options?: CallOptions,
  ) => Promise<void>
  readonly flush: (options: CallOptions) => Promise<void>
  readonly close: (options: CallOptions) => Promise<void>
}

/** An open transaction, passed to the callback of `producer.transaction`. */
export class Transaction {
  /**
   * Set if the coordinator had already ended the transaction when the producer tried to abort it.
   *
   * @internal
   */
  interruption: SluiceError | undefined
  readonly #producer: TransactionWriter
  #sent: Promise<unknown>[] = []
  readonly #consumers = new Set<OffsetSource>()
  readonly #releases: (() => void)[] = []
  #isUsed = false
  #hasEnded = false
  /** Why the transaction could not begin. */
  #endError: SluiceError | undefined

  constructor(producer: TransactionWriter) {
    this.#producer = producer
  }

  /** True once the transaction has written anything. */
  get isUsed(): boolean {
    return this.#isUsed
  }

  /**
   * Like `Producer.send`. Until the commit, the record is visible only with `uncommitted` isolation. A scheduled record
   * is delivered only if the transaction commits.
   */
  send<K = Uint8Array | string, V = Uint8Array | string | undefined>(
    topic: TopicHandle<K, V> | string,
    record: DelayedRecord<NotInferred<K>, NotInferred<V>>,
    options?: CallOptions,
  ): Promise<ScheduledResult>
  send<K = Uint8Array | string, V = Uint8Array | string | undefined>(
    topic: TopicHandle<K, V> | string,
    record: ProducerRecord<NotInferred<K>, NotInferred<V>>,
    options?: CallOptions,
  ): Promise<SendResult>
  async send<K = Uint8Array | string, V = Uint8Array | string | undefined>(
    topic: TopicHandle<K, V> | string,
    record: ProducerRecord<NotInferred<K>, NotInferred<V>>,
    options?: CallOptions,
  ): Promise<SendResult> {
    this.#use()
    const sent = this.#producer.send(topic, record, options)
    this.#sent.push(sent)
    return sent
  }

  /** Like `Producer.sendMany`. */
  async sendMany<K = Uint8Array | string, V = Uint8Array | string | undefined>(
    topic: TopicHandle<K, V> | string,
    records: Iterable<ProducerRecord<NotInferred<K>, NotInferred<V>>>,
    options?: CallOptions,
  ): Promise<void> {
    this.#use()
    const sent = this.#producer.sendMany(topic, records, options)
    this.#sent.push(sent)
    await sent
  }

  /**
   * Commits the offsets of the records that a group consumer has delivered as part of this transaction. If it aborts,
   * they are redelivered. Call this first: afterwards, a record's `done()` and `commit()` commit nothing outside the
   * transaction.
   *
   * @example
   * for await (const batch of consumer.batches(orders)) {
   *   await producer.transaction(async (tx) => {
   *     tx.commitOffsets(consumer)
   *     for (const order of batch) await tx.send(invoices, { value: invoiceOf(order.value) })
   *   })
   * }
   */
  commitOffsets(consumer: OffsetSource): void {
    const given = consumer as Partial<OffsetSource> | null | undefined // untyped callers may pass anything
    if (typeof given?.forTransaction !== 'function') {
      const message =
        "commitOffsets requires a group consumer, created with client.consumer({ group: 'billing' })"
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    this.#consumers.add(consumer) // even if `#use` throws, since the consumer's records were delivered
    this.#use()
    if (consumer.deferMarks !== undefined) this.#releases.push(consumer.deferMarks())
  }

  /**
   * Called when the consumers know the outcome: their records can be marked as done again.
   *
   * @internal
   */
  release(): void {
    for (const release of this.#releases.splice(0)) release()
  }

  /** The consumers whose offsets this transaction commits. */
  consumers(): readonly OffsetSource[] {
    return [...this.#consumers]
  }

  /** Resolves when all writes complete. Rejects with the first failure, even of a call that was not awaited. */
  async settled(options: CallOptions): Promise<void> {
    await this.#producer.flush(options)
    await Promise.all(this.#sent)
    this.#sent = []
  }

  /** Rejects further writes, which would otherwise miss the commit or land in the next transaction. */
  end(why?: SluiceError): void {
    this.#hasEnded = true
    this.#endError ??= why
  }

  #use(): void {
    if (this.#endError !== undefined) throw this.#endError
    // Created here and not in `end`, because capturing a stack trace for every transaction is expensive.
    if (this.#hasEnded)
      throw new SluiceError('CLOSED', 'the transaction has ended: await every call inside it')
    this.#isUsed = true
  }
}

/** The inner producer, which writes one transaction after another. */
interface InnerProducer {
  readonly writer: TransactionWriter
  /** Records written from now on belong to this transaction. */
  readonly begin: (of: TransactionIdentity) => void
  /** Whether records were sent since `begin`. */
  readonly hasSent: () => boolean
}

export interface TransactionsOptions extends IdentityOptions {
  readonly newWriter: () => InnerProducer
}

/** The transactions of one producer. */
export class Transactions {
  readonly #cluster: ClusterView
  readonly #options: TransactionsOptions
  readonly #identity: TransactionalIdentity
  /** Reused while transactions commit, which preserves its topic metadata and its buffers. */
  #inner: InnerProducer | undefined
  #isRunning = false
  #isClosed = false
  #renewalTimer: Timer | undefined
  /** The renewal in flight. It never rejects. */
  #renewal: Promise<void> | undefined

  constructor(cluster: ClusterView, options: TransactionsOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#identity = new TransactionalIdentity(cluster, options)
  }

  /** Runs `work` and commits. Aborts if `work` throws or a record could not be written. */
  async run<T>(work: (transaction: Transaction) => Promise<T>, call: CallOptions): Promise<T> {
    const { transactionalId, transactionTimeoutMs } = this.#options
    if (typeof (work as unknown) !== 'function') {
      const message = 'transaction requires a function: producer.transaction(async (tx) => …)'
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    if (this.#isRunning) {
      const message = `“${transactionalId}” has a transaction in progress: await it, or use a producer with another transactionalId`
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    this.#isRunning = true
    const deadline = deadlineOf(this.#cluster.ports.clock, call, transactionTimeoutMs)
    try {
      if (this.#renewal !== undefined) await this.#renewal
      const writing = await this.#identity
        .acquire(deadline)
        .catch(async (cause: unknown) =>
          failBeforeBegin(
            work,
            sluiceErrorOf(cause, `initializing the producer “${transactionalId}”`),
          ),
        )
      return await this.#runOnce(writing, work, { call, deadline })
    } finally {
      this.#isRunning = false
      if (this.#isClosed) await this.close()
      else if (this.#renewalTimer === undefined) this.#scheduleRenewal()
    }
  }

  #scheduleRenewal(): void {
    const { background } = this.#cluster.ports.clock
    const intervalMs = this.#identity.renewalIntervalMs()
    // A simulation has no background clock, and ends long before an ID expires.
    if (background === undefined || intervalMs === undefined) return
    this.#renewalTimer = longTermOf(background).after(intervalMs, () => {
      this.#scheduleRenewal()
      // A transaction that writes nothing sends no request, so it does not renew the ID.
      this.#identity.requireRenewal()
      if (!this.#isRunning) this.#renewal ??= this.#renew()
    })
  }

  /** A failure is left to the next transaction, which repeats the request. */
  async #renew(): Promise<void> {
    await this.#identity.acquire(this.#cleanupDeadline()).catch(() => undefined)
    this.#renewal = undefined
  }

  /** Closes the inner producer. If a transaction is running, that happens when it ends. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#renewalTimer?.cancel()
    if (this.#isRunning) return
    const writing = this.#inner
    this.#inner = undefined
    await writing?.writer.close({ timeoutMs: 0 }).catch(() => undefined)
  }

  async #runOnce<T>(
    writing: TransactionIdentity,
    work: (transaction: Transaction) => Promise<T>,
    { call, deadline }: { readonly call: CallOptions; readonly deadline: Deadline },
  ): Promise<T> {
    this.#inner ??= this.#options.newWriter()
    const { writer, begin, hasSent } = this.#inner
    begin(writing)
    const transaction = new Transaction(writer)
    let offsets: readonly TransactionalOffsets[] | undefined
    let isCommitRequested = false
    const what = `the transaction of “${writing.transactionalId}”`
    try {
      const result = await work(transaction)
      transaction.end()
      await transaction.settled(call)
      if (transaction.isUsed) checkDeadline(this.#cluster.ports.clock, deadline, { what })
      offsets = transaction.consumers().map((consumer) => consumer.forTransaction())
      for (const each of offsets) await each.commitIn(writing, deadline)
      // The coordinator rejects the commit of a transaction that has no partitions.
      isCommitRequested = hasSent() || offsets.some((each) => !each.isEmpty())
      if (isCommitRequested) await this.#identity.end(writing, true, deadline)
      for (const each of offsets) each.committed()
      return result
    } catch (cause) {
      const mayBeCommitted = isCommitRequested && this.#identity.mayHaveHappened()
      this.#inner = undefined
      await writer.close({ timeoutMs: 0 }).catch(() => undefined) // nothing more may be written
      const abortError = transaction.isUsed ? await this.#abort(writing) : undefined
      if (isEpochRejected(abortError))
        transaction.interruption = await this.#identity.recoverFrom(
          abortError,
          this.#cleanupDeadline(),
        )
      offsets ??= transaction.consumers().map((consumer) => consumer.forTransaction())
      for (const each of offsets) each.goBack()
      if (abortError === undefined) throw cause
      const error = mayBeCausedByAbort(cause) ? (transaction.interruption ?? cause) : cause
      throw mayBeCommitted ? uncertainCommitError(error, what) : error
    } finally {
      transaction.end()
      transaction.release()
    }
  }

  /**
   * Tries to abort, and returns the error if the coordinator did not confirm it. The transaction is then aborted when
   * the producer reinitializes or the transaction times out, unless it was already committed.
   */
  async #abort(writing: TransactionIdentity): Promise<SluiceError | undefined> {
    const { telemetry } = this.#cluster.ports
    try {
      await this.#identity.end(writing, false, this.#cleanupDeadline())
      return undefined
    } catch (cause) {
      telemetry.log('warn', 'transaction-not-aborted', {
        transactionalId: writing.transactionalId,
        cause,
      })
      return sluiceErrorOf(cause, 'aborting')
    }
  }

  /** A fresh deadline for cleanup requests, since the transaction's own deadline may have passed. */
  #cleanupDeadline(): Deadline {
    return deadlineOf(this.#cluster.ports.clock, {}, this.#options.transactionTimeoutMs)
  }
}

/** Whether an error may be just a symptom of the coordinator having ended the transaction. */
function mayBeCausedByAbort(error: unknown): boolean {
  const codes: readonly string[] = ['TIMED_OUT', 'TRANSACTION_ABORTABLE', 'INVALID_PRODUCER_EPOCH']
  return isEpochRejected(error) || (error instanceof SluiceError && codes.includes(error.code))
}

/**
 * Rejects with the reason why a transaction cannot begin. `work` still runs, up to its first use of the transaction,
 * because only it knows which consumers have to redeliver their records.
 */
async function failBeforeBegin(
  work: (transaction: Transaction) => Promise<unknown>,
  why: SluiceError,
): Promise<never> {
  const rejectCall = async (): Promise<never> => Promise.reject(why)
  const transaction = new Transaction({
    send: rejectCall,
    sendMany: rejectCall,
    flush: rejectCall,
    close: rejectCall,
  })
  transaction.end(why)
  try {
    await work(transaction)
  } catch {
    // The reason is thrown below.
  }
  for (const consumer of transaction.consumers()) consumer.forTransaction().goBack()
  throw why
}

/**
 * The error for a commit with an unknown outcome: the coordinator may have committed and only its response was lost.
 */
function uncertainCommitError(cause: unknown, what: string): SluiceError {
  const { code, message, isRetriable } = sluiceErrorOf(cause, 'committing')
  const text = `${message.replace(/\.$/, '')}: ${what} may still be committed`
  return new SluiceError(code, text, { outcome: 'unknown', isRetriable, cause })
}
