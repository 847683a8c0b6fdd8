/**
 * The producer. It accepts records in call order, makes calls wait while the buffer is full, and passes records to the
 * sender. `send` allocates one promise per record, while `sendMany` keeps no per-record state.
 *
 * Invariants: the records of one topic enter the accumulator in call order, even if calls had to wait, unless
 * the scheduler holds them. A waiting call holds one entry in its topic's wait queue.
 */
import { type TopicQueues } from '../core/accumulator.ts'
import { idleMsMax } from '../core/producer-sequences.ts'
import { type RecordInput } from '../core/partition-queue.ts'
import { Lifecycle } from '../../runtime/lifecycle.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { PendingWrites } from '../handler/pending-writes.ts'
import { type Delivery, isAwaited } from './deliveries.ts'
import {
  copyOf,
  encodeRecord,
  iteratorOf,
  partitionFor,
  isScheduled,
  withOrderedKey,
} from './encode-record.ts'
import {
  partiallyAcceptedError,
  partiallyRejectedError,
  SluiceError,
  sluiceErrorOf,
} from '../errors.ts'
import { RecordFieldChecker } from './record-field-checker.ts'
import { ProduceSender, type WriteGuard } from './produce-sender.ts'
import {
  type CallOptions,
  type FullProducerOptions,
  type DelayedRecord,
  type NotInferred,
  type ProducerRecord,
  type ScheduledResult,
  type SendResult,
} from '../records.ts'
import { type SendManyHost, SendManyCall, trackingHost } from './send-many.ts'
import { sendManyTraceOf, type SendTrace, sendTraceOf } from './send-trace.ts'
import { handleOf, type TopicHandle } from '../topic-handle.ts'
import { ProducerTopics } from './producer-topics.ts'
import { Transactions, type Transaction } from './transaction.ts'
import {
  WaitingCalls,
  type Progress,
  type WaitingCall,
  type ProducerTopic,
} from './waiting-calls.ts'
import { withDeadline, cancelled, deadlineOf } from '../cluster/deadline.ts'
import { afterIds, type PendingIds } from './producer-schemas.ts'
import { type Scheduler } from './scheduler.ts'

/** Maximum bytes that `sendMany` accepts in one event loop turn, so that the socket gets to run too. */
const turnBytesMax = 1_048_576
const waitingSweepMs = 1000
/** How long `close` waits for the next acknowledgement, in ms. */
const closeStallMs = 10_000

/** Options for producers that are created internally, rather than by `client.producer`. */
export interface InternalProducerOptions {
  /** True for the inner producer that writes the successive transactions of a transactional producer. */
  readonly isForTransactions?: boolean
  readonly guard?: WriteGuard
}

let capturedDelivery: Delivery
const captureDelivery = (resolve: Delivery['resolve'], reject: Delivery['reject']): void => {
  capturedDelivery = { resolve, reject }
}

/**
 * Produces records. Create it with `client.producer` and close it when done; closing flushes buffered records.
 *
 * Keyed records are partitioned with Kafka's murmur2, and others with sticky partitioning (KIP-480). With `idempotent`,
 * up to five requests per partition are in flight, and retries neither duplicate nor reorder records. Without it, one
 * request is in flight, and retries may duplicate records. Error codes include `UNKNOWN_TOPIC_OR_PARTITION`,
 * `MESSAGE_TOO_LARGE`, `NOT_ENOUGH_REPLICAS` and `TIMED_OUT`. An error's `outcome` indicates whether the record may
 * have been written.
 *
 * @example
 * await using producer = client.producer({ acks: 'all' })
 * const { partition, offset } = await producer.send(orders, { key: 'k', value: order })
 */
export class Producer {
  readonly #cluster: ClusterView
  readonly #options: FullProducerOptions
  readonly #transactions: Transactions | undefined
  readonly #lifecycle: Lifecycle
  readonly #sender: ProduceSender
  readonly #topics: ProducerTopics
  readonly #waiting: WaitingCalls
  readonly #waitReason = (): unknown => this.#cluster.waits.reason()
  readonly #fields: RecordFieldChecker
  /** Undefined until the first scheduled record. */
  #scheduler: Scheduler | undefined
  /** The wall-clock time of the last record. */
  #encodedAtMs = Infinity
  readonly #sendManyHost: SendManyHost = {
    wallMs: () => this.#cluster.ports.clock.wallMs(),
    encode: (topic, record, wallMs) => this.#encode(topic, record, wallMs),
    append: (queues, input, partition, delivery) =>
      this.#append(queues, input, partition, delivery),
    countBytes: (bytes) => (this.#turnBytes += bytes),
    isTurnOver: () => this.#turnBytes >= turnBytesMax,
  }
  #turnBytes = 0
  #turnWallMs: number | undefined
  #isTurnDue = false
  #firstTopic = 0
  #closing: Promise<void> | undefined

  constructor(
    cluster: ClusterView,
    options: FullProducerOptions,
    { isForTransactions = false, guard }: InternalProducerOptions = {},
  ) {
    this.#cluster = cluster
    this.#options = options
    const { transactionalId, transactionTimeoutMs } = options
    if (transactionalId !== undefined && !isForTransactions)
      this.#transactions = new Transactions(cluster, {
        transactionalId,
        transactionTimeoutMs,
        newWriter: () => {
          const writer = new Producer(cluster, options, { isForTransactions: true })
          const begin = writer.#sender.beginTransaction.bind(writer.#sender)
          return { writer, begin, hasSent: () => writer.#sender.hasSent() }
        },
      })
    this.#waiting = new WaitingCalls(options)
    const lifecycle = new Lifecycle(cluster.ports.telemetry)
    this.#lifecycle = lifecycle
    this.#fields = new RecordFieldChecker(cluster.ignored)
    this.#sender = new ProduceSender(cluster, options, { lifecycle, ...(guard && { guard }) })
    this.#topics = new ProducerTopics(cluster, {
      sender: this.#sender,
      waiting: this.#waiting,
      lifecycle,
      timeoutMs: options.deliveryTimeoutMs,
      onKnown: this.#admit.bind(this),
    })
    this.#lifecycle.spawn('admit', async (signal) => this.#admitLoop(signal))
  }

  /** True once `close` was called. */
  get isClosed(): boolean {
    return this.#closing !== undefined
  }

  /** The transactional ID, or undefined for a non-transactional producer. */
  get transactionalId(): string | undefined {
    return this.#options.transactionalId
  }

  /** The transaction timeout, in ms. */
  get transactionTimeoutMs(): number {
    return this.#options.transactionTimeoutMs
  }

  /** Bytes of memory in use for records that are not yet acknowledged. */
  get bufferedBytes(): number {
    return this.#sender.accumulator.usedBytes
  }

  /**
   * Sends one record and resolves with its partition and offset once it is acknowledged. Calls in the same event loop
   * turn are batched, so many sends can be in flight. If the topic is given by name, keys and values are bytes or
   * strings. With `deliverAtMs` or `delayMs`, the record is scheduled: the call resolves with its `scheduleId` once the
   * cluster has stored it.
   *
   * @throws SluiceError See `Producer`. The record may still be written after `signal` aborts or `timeoutMs` (default
   * `deliveryTimeoutMs`) elapses.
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
  // eslint-disable-next-line @typescript-eslint/promise-function-async -- one promise a record: async would add a second
  send<K = Uint8Array | string, V = Uint8Array | string | undefined>(
    topic: TopicHandle<K, V> | string,
    record: ProducerRecord<NotInferred<K>, NotInferred<V>>,
    options?: CallOptions,
  ): Promise<SendResult> {
    if (options?.signal?.aborted === true) return Promise.reject(cancelled('the send', 'refused'))
    const sent = new Promise(captureDelivery)
    const delivery = capturedDelivery
    const trace = sendTraceOf(this.#cluster.ports, topic)
    try {
      if (options !== undefined) this.#fields.checkOptions('send', options)
      this.#accept(topic, record, delivery, trace)
    } catch (cause) {
      delivery.reject(cause as SluiceError)
    }
    const hasLimit = options?.signal !== undefined || options?.timeoutMs !== undefined
    const limited = hasLimit ? this.#limit(sent, options) : sent
    const traced = trace?.follow(limited) ?? limited
    return this.#handlerWrites()?.watch(traced) ?? traced
  }

  /** @internal Like `send`, but reports the outcome to `delivery`, without a promise and without tracing. */
  sendTo<K, V>(topic: TopicHandle<K, V>, record: ProducerRecord<K, V>, delivery: Delivery): void {
    try {
      this.#accept(topic, record, delivery, undefined)
    } catch (cause) {
      delivery.reject(cause as SluiceError)
    }
  }

  async #limit(sent: Promise<SendResult>, options: CallOptions): Promise<SendResult> {
    const { clock } = this.#cluster.ports
    const deadline = deadlineOf(clock, options, this.#options.deliveryTimeoutMs)
    const ending = { clock, what: 'the send', outcome: 'unknown', why: this.#waitReason } as const
    return withDeadline(sent, deadline, ending)
  }

  /** A transaction waits for its writes itself. */
  #handlerWrites(): PendingWrites | undefined {
    if (this.#options.transactionalId !== undefined) return undefined
    return PendingWrites.current(this.#cluster.ports)
  }

  #loopWrites(): readonly PendingWrites[] {
    if (this.#options.transactionalId !== undefined) return []
    return Array.from(this.#cluster.loops, ({ current }) => current)
  }

  /**
   * Buffers many records and resolves when all are accepted, waiting while `bufferBytesMax` is exhausted. Use `flush`
   * to wait for acknowledgements. If a record fails later, the next `sendMany`, `flush` or `close` rejects with the
   * first failure. Invalid records are skipped: the call accepts the others, then rejects with the first error.
   * In a handler of a consumer or queue, the record's commit waits for the acknowledgements, and is not made if one fails.
   *
   * @example
   * for (const chunk of chunks) await producer.sendMany(orders, chunk)
   * await producer.flush()
   */
  // eslint-disable-next-line @typescript-eslint/promise-function-async -- without tracing, async would only add a promise
  sendMany<K = Uint8Array | string, V = Uint8Array | string | undefined>(
    topic: TopicHandle<K, V> | string,
    records: Iterable<ProducerRecord<NotInferred<K>, NotInferred<V>>>,
    options: CallOptions = {},
  ): Promise<void> {
    const ofHandler = this.#handlerWrites()
    const writes = ofHandler === undefined ? this.#loopWrites() : [ofHandler]
    const isOfHandler = ofHandler !== undefined
    const own = this.#sendManyHost
    const host = writes.length === 0 ? own : trackingHost(own, writes, { isOfHandler })
    const trace = sendManyTraceOf(this.#cluster.ports, topic, host)
    const accepted = this.#acceptMany(topic, records, options, trace?.host ?? host)
    const traced = trace?.follow(accepted) ?? accepted
    return ofHandler?.watch(traced) ?? traced
  }

  async #acceptMany<K, V>(
    topic: TopicHandle<K, V> | string,
    records: Iterable<ProducerRecord<K, V>>,
    options: CallOptions,
    host: SendManyHost,
  ): Promise<void> {
    if (options.signal?.aborted === true) throw cancelled('sendMany', 'refused')
    this.#fields.checkOptions('sendMany', options)
    this.#throwUnawaitedFailure()
    this.#checkWritable()
    const handle = this.#topics.schemas.bind(handleOf<K, V>(topic))
    const producerTopic = this.#topics.of(handle.name)
    const manyCall = new SendManyCall(host, handle, iteratorOf(records))
    const proceed = afterIds(handle.pendingIds, (queues) => manyCall.proceed(queues))
    try {
      await this.#submit(producerTopic, proceed, options)
    } catch (cause) {
      if (manyCall.count === 0) throw cause
      throw partiallyAcceptedError(cause, manyCall.count)
    }
    if (manyCall.rejection === undefined) return
    if (manyCall.count === 0) throw manyCall.rejection
    throw partiallyRejectedError(manyCall.rejection, manyCall)
  }

  async #submit(
    producerTopic: ProducerTopic,
    proceed: WaitingCall['proceed'],
    options: CallOptions,
  ): Promise<void> {
    if (
      producerTopic.queues !== undefined &&
      producerTopic.waiting.size === 0 &&
      proceed(producerTopic.queues) === 'done'
    ) {
      return
    }
    const { clock } = this.#cluster.ports
    let call: WaitingCall | undefined
    const waiting = new Promise<void>((resolve, reject) => {
      call = { proceed, done: resolve, fail: reject, bytes: 0, progressAtMs: clock.nowMs() }
      this.#wait(producerTopic, call)
    })
    try {
      const deadline = deadlineOf(clock, options, Infinity)
      const ending = { clock, what: 'sendMany', outcome: 'unknown', why: this.#waitReason } as const
      await withDeadline(waiting, deadline, ending)
    } finally {
      if (call !== undefined) this.#topics.dequeue(producerTopic, call)
    }
  }

  /**
   * Runs `work` in a transaction and commits it. If `work` throws or a write fails, the transaction is aborted and the
   * call rejects. Requires `transactionalId`; one transaction can be open at a time. `PRODUCER_FENCED` means that a
   * newer producer has the ID (permanent) or, if `isRetriable`, that a timeout or an operator aborted the transaction.
   *
   * @example
   * await producer.transaction(async (tx) => {
   *   await tx.send(debits, { key: 'ann', value: 10 })
   *   await tx.send(credits, { key: 'bob', value: 10 })
   * })
   */
  async transaction<T>(
    work: (transaction: Transaction) => Promise<T>,
    options: CallOptions = {},
  ): Promise<T> {
    this.#checkOpen()
    const limits = this.#cluster.ignored.callOptionsOf('transaction', options)
    const running = this.#transactions?.run(work, limits)
    if (running !== undefined)
      return PendingWrites.current(this.#cluster.ports)?.watch(running) ?? running
    const message =
      'a transaction needs a producer with a transactionalId: client.producer({ transactionalId })'
    throw new SluiceError('INVALID_ARGUMENT', message)
  }

  /**
   * Sends buffered records immediately and waits for their acknowledgement. Rejects with the first failure of a
   * `sendMany` record, or with `TIMED_OUT` after `timeoutMs` (default: `deliveryTimeoutMs` plus one request timeout).
   */
  async flush(options: CallOptions = {}): Promise<void> {
    await this.#flush(this.#cluster.ignored.callOptionsOf('flush', options), Infinity)
    const ofHandler = this.#handlerWrites()?.takeFailure()
    if (ofHandler !== undefined) throw ofHandler
    this.#throwUnawaitedFailure()
  }

  /** @internal Waits for the buffered records within the limits of `close`, which reports their failures. */
  async drain(options: CallOptions): Promise<void> {
    await this.#flush(options, options.timeoutMs === undefined ? closeStallMs : Infinity)
  }

  /** Gives up if no record completes for `stallMsMax`. */
  async #flush(options: CallOptions, stallMsMax: number): Promise<void> {
    const { clock } = this.#cluster.ports
    // Every record has succeeded or failed by then.
    const limitMs = this.#options.deliveryTimeoutMs + this.#options.requestTimeoutMs
    const deadline = deadlineOf(clock, options, limitMs)
    const producerTopics = [...this.#topics.all()].map((producerTopic) => ({
      line: producerTopic,
      waiting: [...producerTopic.waiting],
    }))
    let acceptedAtMs: number | undefined
    let isSequenced: (() => boolean) | undefined
    let hasOutcomes: (() => boolean) | undefined
    const isFlushed = (): boolean => {
      const isWaiting = producerTopics.some(({ line: producerTopic, waiting }) =>
        waiting.some((call) => producerTopic.waiting.has(call)),
      )
      if (isWaiting) return false
      isSequenced ??= this.#scheduler?.sequencer.snapshot() ?? (() => true)
      if (!isSequenced()) return false
      acceptedAtMs ??= clock.nowMs()
      if (this.#sender.accumulator.hasIncompleteUntil(acceptedAtMs)) return false
      hasOutcomes ??= this.#scheduler?.outcomes.snapshot() ?? (() => true)
      return hasOutcomes()
    }
    const ending = { clock, what: 'the flush', outcome: 'unknown', why: this.#waitReason } as const
    const countLeft = (): number =>
      this.#waitingCount() +
      this.#sender.accumulator.unsettledCount +
      (this.#scheduler?.outcomes.count ?? 0)
    let left = { count: countLeft(), atMs: clock.nowMs() }
    // With no time left, nothing more is sent, since no response could arrive.
    const hasTime = deadline.atMs > clock.nowMs()
    if (hasTime) this.#sender.beginFlush()
    try {
      while (!isFlushed()) {
        if (countLeft() !== left.count || this.#sender.isTransferring())
          left = { count: countLeft(), atMs: clock.nowMs() }
        const atMs = Math.min(deadline.atMs, left.atMs + stallMsMax)
        await withDeadline(this.#sender.progressed.wait(), { ...deadline, atMs }, ending)
        this.#turnBytes = 0 // The socket has run, so the next `sendMany` need not yield midway.
      }
    } finally {
      if (hasTime) this.#sender.endFlush()
    }
  }

  #waitingCount(): number {
    return this.#waiting.count + (this.#scheduler?.sequencer.heldCount ?? 0)
  }

  #throwUnawaitedFailure(): void {
    const failure =
      this.#sender.takeUnawaitedFailure() ?? this.#scheduler?.sequencer.takeUnawaitedFailure()
    if (failure === undefined) return
    // A loop that marks its record after this error has dealt with it.
    for (const writes of this.#loopWrites()) writes.takeFailure()
    throw failure
  }

  /**
   * Flushes and closes the producer; later calls fail with `CLOSED`. Unacknowledged records fail with `CLOSED` when
   * `signal` aborts or after `timeoutMs` (default: 10 s without any acknowledgement). A second call waits for the
   * first. Rejects like `flush`.
   */
  async close(options: CallOptions = {}): Promise<void> {
    if (this.#closing !== undefined) {
      await this.#closing.catch(() => undefined) // the first call reports the failure
      return
    }
    this.#closing = this.#close(this.#cluster.ignored.callOptionsOf('close', options))
    await this.#closing
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  async #close(options: CallOptions): Promise<void> {
    let failure: unknown
    await this.#transactions?.close()
    try {
      await this.drain(options)
      this.#throwUnawaitedFailure()
    } catch (cause) {
      failure = cause
    }
    const error = new SluiceError('CLOSED', 'the producer was closed before it accepted the record')
    this.#topics.end(error)
    this.#scheduler?.sequencer.end(error)
    this.#sender.stop()
    await this.#lifecycle.close()
    if (failure !== undefined) throw sluiceErrorOf(failure, 'closing the producer')
  }

  #accept<K, V>(
    topic: TopicHandle<K, V> | string,
    record: ProducerRecord<K, V>,
    delivery: Delivery,
    trace: SendTrace | undefined,
  ): void {
    this.#checkWritable()
    const handle = this.#topics.schemas.bind(handleOf<K, V>(topic))
    const encoded = this.#encode(handle, record, this.#wallMs())
    const input = trace === undefined ? encoded : trace.start(encoded)
    const producerTopic = this.#topics.of(handle.name)
    const { pendingIds } = handle
    if (
      producerTopic.queues !== undefined &&
      producerTopic.waiting.size === 0 &&
      pendingIds === undefined
    ) {
      if (this.#append(producerTopic.queues, input, record.partition, delivery)) return
    }
    this.#acceptLater(
      producerTopic,
      input,
      { partition: record.partition, awaited: pendingIds },
      delivery,
    )
  }

  #encode<K, V>(topic: TopicHandle<K, V>, record: ProducerRecord<K, V>, atMs: number): RecordInput {
    if (atMs - this.#encodedAtMs > idleMsMax) this.#sender.accumulator.resumed(atMs)
    this.#encodedAtMs = atMs
    const added = this.#cluster.ports.diagnostics?.sending(topic.name, record)
    const encoded = encodeRecord(topic, record, atMs, added)
    const input = isScheduled(record)
      ? { ...encoded, due: (this.#scheduler ??= this.#newScheduler()).dueOf(record) }
      : encoded
    this.#fields.observe(record, topic.name)
    return input
  }

  #newScheduler(): Scheduler {
    const { newScheduler } = this.#cluster.hooks
    if (newScheduler === undefined)
      throw new SluiceError('INVALID_ARGUMENT', 'this client cannot send scheduled records')
    return newScheduler({
      options: this.#options,
      lifecycle: this.#lifecycle,
      topicOf: (name) => this.#topics.of(name),
      buffer: ({ topic, input, partition, delivery }) =>
        this.#buffer(topic, input, partition, delivery),
      wake: this.#admitSoon.bind(this),
      progressed: this.#sender.progressed,
    })
  }

  /**
   * Reads the wall clock once per event loop turn. Reading it for each record would be a twentieth of the record's
   * cost.
   */
  #wallMs(): number {
    if (this.#turnWallMs === undefined) {
      this.#turnWallMs = this.#cluster.ports.clock.wallMs()
      this.#lifecycle.spawn('turn', async () => {
        await Promise.resolve()
        this.#turnWallMs = undefined
      })
    }
    return this.#turnWallMs
  }

  /**
   * Queues a copy of the record, since the caller may reuse its buffers. This is a separate method so that `#accept`
   * allocates no closure per record.
   */
  #acceptLater(
    producerTopic: ProducerTopic,
    input: RecordInput,
    options: { readonly partition: number | undefined; readonly awaited: PendingIds | undefined },
    delivery: Delivery,
  ): void {
    const copy = copyOf(input)
    const append = (queues: TopicQueues<Delivery>): Progress =>
      this.#append(queues, copy, options.partition, delivery) ? 'done' : 'no-memory'
    const proceed = afterIds(options.awaited, append, copy)
    const progressAtMs = this.#cluster.ports.clock.nowMs()
    const { bytesMax: bytes } = copy
    this.#wait(producerTopic, {
      proceed,
      done: () => undefined,
      fail: delivery.reject.bind(delivery),
      bytes,
      progressAtMs,
    })
  }

  /**
   * Returns false if the buffer is full or `__scheduled` is being looked up. An invalid record is rejected here and
   * returns true.
   */
  #append(
    queues: TopicQueues<Delivery>,
    encoded: RecordInput,
    explicit: number | undefined,
    delivery: Delivery | undefined,
  ): boolean {
    let partition: number | undefined
    let input: RecordInput
    try {
      input = withOrderedKey(this.#cluster, queues.name, encoded)
      partition = partitionFor(input.key, explicit, queues.name, queues.partitionCount)
      const sequencer = this.#scheduler?.sequencer
      if (sequencer !== undefined && (input.due !== undefined || sequencer.isActive))
        return sequencer.accept({ topic: queues, partition, input, delivery })
    } catch (cause) {
      this.#cluster.refreshSoon() // the partition may have just been added
      if (!isAwaited(delivery)) throw cause
      delivery.reject(sluiceErrorOf(cause, 'the send'))
      return true
    }
    return this.#buffer(queues, input, partition, delivery)
  }

  #buffer(
    queues: TopicQueues<Delivery>,
    input: RecordInput,
    partition: number | undefined,
    delivery: Delivery | undefined,
  ): boolean {
    const { accumulator } = this.#sender
    const { nowMs } = this.#cluster.ports.clock
    const options = accumulator.append({ topic: queues, partition }, input, nowMs, delivery)
    if (options === 'opened') this.#sender.pumpSoon()
    return options !== 'full'
  }

  #wait(producerTopic: ProducerTopic, call: WaitingCall): void {
    this.#waiting.add(producerTopic.waiting, call, producerTopic.queues === undefined)
    this.#admitSoon()
  }

  /** Resumes waiting calls in the next event loop turn. */
  #admitSoon(): void {
    if (this.#isTurnDue) return
    this.#isTurnDue = true
    this.#cluster.ports.clock.after(0, () => {
      this.#isTurnDue = false
      this.#turnBytes = 0
      this.#admit()
    })
  }

  /** Lets the calls at the head of each topic's wait queue append as much as they can. */
  #admit(): void {
    if (this.#scheduler?.sequencer.advance() === true) this.#sender.progressed.notify()
    const nowMs = this.#cluster.ports.clock.nowMs()
    // Rotates the first topic, so that one topic does not take all the freed buffer space.
    const producerTopics = [...this.#topics.all()]
    this.#firstTopic += 1
    for (let index = 0; index < producerTopics.length; index++) {
      const producerTopic = producerTopics[(this.#firstTopic + index) % producerTopics.length]
      if (producerTopic !== undefined) this.#admitTopic(producerTopic, nowMs)
    }
    this.#sender.pump()
  }

  #admitTopic(producerTopic: ProducerTopic, nowMs: number): void {
    for (const call of producerTopic.waiting) {
      if (producerTopic.queues === undefined) return
      const bytesBefore = this.#turnBytes
      const progress = this.#topics.proceed(producerTopic, call, producerTopic.queues)
      if (this.#turnBytes !== bytesBefore) call.progressAtMs = nowMs
      if (progress === 'turn-over') this.#admitSoon()
      if (progress !== 'done') return
    }
  }

  async #admitLoop(signal: AbortSignal): Promise<void> {
    const timeout = { clock: this.#cluster.ports.clock, ms: waitingSweepMs }
    while (!signal.aborted) {
      await this.#sender.progressed.wait(
        this.#waitingCount() > 0 ? { signal, timeout } : { signal },
      )
      if (this.#waitingCount() === 0) continue
      this.#topics.failExpired()
      this.#admit()
    }
  }

  /** A transactional producer accepts records only within a transaction. */
  #checkWritable(): void {
    this.#checkOpen()
    if (this.#transactions === undefined) return
    const message =
      'a producer with a transactionalId can only write in transactions: producer.transaction(async (tx) => { … })'
    throw new SluiceError('INVALID_ARGUMENT', message)
  }

  #checkOpen(): void {
    if (this.#closing !== undefined || this.#cluster.isClosed)
      throw new SluiceError('CLOSED', 'the producer is closed')
  }
}
