/**
 * The public API of a group consumer. `GroupSession` manages its partitions, and `HandlerRun` or `TransactionalRun`
 * implements `run`.
 */
import { type Offset } from '../../base/id.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { type ConsumedRecord, type RecordBatch } from '../consumer/consumed-record.ts'
import {
  type BatchOptions,
  loopOptionNames,
  startSpecOf,
  type StartFrom,
  type TopicPartition,
} from '../consumer/consumer.ts'
import { isCancelledOrClosed, SluiceError } from '../errors.ts'
import { FailureHandler } from '../handler/failure-handler.ts'
import { consumerPolicy } from '../handler/retry-policy.ts'
import { type InstrumentedHandler, instrumentHandler } from '../handler/instrument-handler.ts'
import { rejectForeignOptions, rejectUnknown } from '../option-checks.ts'
import { compressingWriter } from '../producer/compressing-writer.ts'
import { type Producer } from '../producer/producer.ts'
import { RecordIterator } from '../consumer/record-iterator.ts'
import {
  handlesOf,
  type Handles,
  nameOf,
  type TopicHandle,
  type PartitionRef,
  topicPartitionFrom,
} from '../topic-handle.ts'
import { awaitTopic, awaitCluster } from '../cluster/topic-lookup.ts'
import { combineSignals, type CombinedSignal } from '../cluster/deadline.ts'
import { type CallOptions } from '../records.ts'
import { type GroupConsumerOptions } from './group-options.ts'
import { type GroupPartition } from './group-partition.ts'
import { GroupSession } from './group-session.ts'
import { RecordProcessor } from './record-processor.ts'
import {
  checkRun,
  type RecordHandler,
  type RunOptions,
  type TransactionalHandler,
  type TransactionalRunOptions,
} from './run-options.ts'
import {
  requirePermissions,
  type UsedResources,
  withMissingPermissions,
} from '../cluster/permissions.ts'
import { HandlerRun } from './handler-run.ts'
import { type TransactionalOffsets } from './transactional-offsets.ts'
import { firstRecordCountMax, TransactionalRun } from './transactional-run.ts'
import { type ActiveRuns } from '../handler/active-runs.ts'

/** Marks the batches of a transactional run, whose handlers' writes are tracked one by one. */
const ownsBatches = Symbol('ownsBatches')

type Topics<K, V> = TopicHandle<K, V> | string | readonly (TopicHandle<K, V> | string)[]

/** Options of `GroupConsumer.subscribe`: a signal that ends the iteration. */
export type GroupSubscribeOptions = Pick<BatchOptions, 'signal'>

/** Options of `GroupConsumer.batches`. */
export type GroupBatchOptions = Omit<BatchOptions, 'partitions' | 'from' | 'until'>

/**
 * Consumes records as a member of a consumer group. Partitions are assigned among the members and resume from the
 * committed offsets. Create it with `client.consumer({ group })`. Closing it triggers an immediate rebalance.
 *
 * Only records marked as done are committed; requesting the next record commits nothing. Heartbeats are independent of
 * processing time.
 *
 * @example
 * await using consumer = client.consumer({ group: 'billing' })
 * for await (const record of consumer.subscribe(orders)) {
 *   await bill(record.value)
 *   record.done()
 * }
 */
export class GroupConsumer {
  readonly #cluster: ClusterView
  readonly #options: Required<GroupConsumerOptions>
  readonly #newProducer: () => Producer
  readonly #clientRuns: ActiveRuns
  readonly #session: GroupSession
  #isIterating = false

  constructor(
    cluster: ClusterView,
    options: Required<GroupConsumerOptions>,
    newProducer: () => Producer,
    clientRuns: ActiveRuns,
  ) {
    startSpecOf(options.from) // validates `from` early
    this.#cluster = cluster
    this.#options = options
    this.#newProducer = newProducer
    this.#clientRuns = clientRuns
    this.#session = new GroupSession(cluster, options)
  }

  /** True once `close` was called. */
  get isClosed(): boolean {
    return this.#session.isClosed
  }

  /**
   * Iterates over records, in offset order within each partition. After the loop exits, partitions stay assigned until
   * `close`.
   */
  subscribe<K = Uint8Array, V = Uint8Array | undefined>(
    topics: Topics<K, V>,
    options: GroupSubscribeOptions = {},
  ): AsyncIterableIterator<ConsumedRecord<K, V>> {
    checkLoopOptions('subscribe', options)
    const handles = handlesOf<K, V>(topics)
    const loopExit = new AbortController()
    let ending: CombinedSignal | undefined
    const { reading: collector } = this.#session
    return new RecordIterator(handles, {
      begin: async () => {
        await this.#begin(handles, options.signal)
        this.#session.loopWrites.start()
        ending = combineSignals(loopExit.signal, options.signal)
      },
      reading: collector,
      next: async () =>
        collector
          .nextReader(ending?.signal)
          .catch(async (cause: unknown) => this.#fail(cause, handles)),
      isStopped: () => this.#session.isClosed || ending?.signal.aborted === true,
      end: ({ hasExited }) => {
        this.#isIterating = false
        if (hasExited) this.#session.loopExited()
        loopExit.abort()
        ending?.release()
      },
    })
  }

  /** Like `subscribe`, but yields batches, which is fastest. `batch.commit()` commits the whole batch. */
  async *batches<K = Uint8Array, V = Uint8Array | undefined>(
    topics: Topics<K, V>,
    options: GroupBatchOptions = {},
  ): AsyncIterableIterator<RecordBatch<K, V>> {
    checkLoopOptions('batches', options)
    const handles = handlesOf<K, V>(topics)
    await this.#begin(handles, options.signal)
    if (!(ownsBatches in options)) this.#session.loopWrites.start()
    let isInBody = false
    try {
      for (;;) {
        const batch = await this.#session.reading.nextBatch(handles, options)
        if (batch === undefined) return
        isInBody = true
        yield batch
        isInBody = false
      }
    } catch (cause) {
      await this.#fail(cause, handles)
    } finally {
      this.#isIterating = false
      if (isInBody) this.#session.loopExited()
    }
  }

  /**
   * Calls `handler` for each record and commits processed offsets. This is the recommended way to consume. After
   * `signal` aborts or `close` is called, it resolves once handlers have finished and offsets are committed. It rejects
   * if a record fails its last attempt and no failure policy applies; that record is redelivered. If the cluster is not
   * yet reachable, it logs a warning and waits.
   *
   * @example
   * await consumer.run(orders, async ({ value }) => bill(value), { signal, concurrency: { by: 'key' }, deadLetter: 'orders.dlq' })
   *
   * @example Consume, transform, produce: each order gives one invoice, whatever fails on the way.
   * const producer = client.producer({ transactionalId: 'billing-1' })
   * await consumer.run(orders, async ({ value }, { tx }) => tx.send(invoices, { value: invoiceOf(value) }), { transaction: producer })
   */
  run<K = Uint8Array, V = Uint8Array | undefined>(
    topics: Topics<K, V>,
    handler: TransactionalHandler<K, V>,
    options: TransactionalRunOptions<K, V>,
  ): Promise<void>
  run<K = Uint8Array, V = Uint8Array | undefined>(
    topics: Topics<K, V>,
    handler: RecordHandler<K, V>,
    options?: RunOptions<K, V>,
  ): Promise<void>
  async run<K, V>(
    topics: Topics<K, V>,
    handler: TransactionalHandler<K, V> & RecordHandler<K, V>,
    options: RunOptions<K, V> | TransactionalRunOptions<K, V> = {},
  ): Promise<void> {
    await this.#clientRuns.track(this, async () => this.#run(topics, handler, options))
  }

  async #run<K, V>(
    topics: Topics<K, V>,
    handler: TransactionalHandler<K, V> & RecordHandler<K, V>,
    options: RunOptions<K, V> | TransactionalRunOptions<K, V>,
  ): Promise<void> {
    checkRun(handler, options, this.#cluster.ignored)
    const { signal } = options
    const deadLetter = options.deadLetter === undefined ? undefined : nameOf(options.deadLetter)
    const used = {
      topics: [...handlesOf(topics).keys()],
      group: this.#options.group,
      deadLetter,
      transactionalId: 'transaction' in options ? options.transaction.transactionalId : undefined,
    }
    if (deadLetter !== undefined && used.topics.includes(deadLetter)) {
      const message = `deadLetter is ${deadLetter}, which this run consumes: a record that always fails would loop indefinitely. Use another topic`
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    try {
      await this.#prepare(used, signal)
      if (this.isClosed) return
      if ('transaction' in options) await this.#runInTransactions(topics, handler, options)
      else await this.#runWithoutTransactions(topics, handler, options)
    } catch (cause) {
      // The signal aborted before the first record, which is a normal stop.
      const isCancelled = cause instanceof SluiceError && cause.code === 'CANCELLED'
      if (!isCancelled || signal?.aborted !== true) throw cause
    } finally {
      if (this.isClosed) await this.#session.close() // a `close` from inside a handler did not wait
    }
  }

  /** Waits for the cluster, then checks permissions and the dead-letter topic. A concurrent `close` is not an error. */
  async #prepare(used: UsedResources, signal: AbortSignal | undefined): Promise<void> {
    this.#checkOpen()
    try {
      await awaitCluster(this.#cluster, signal, () => this.isClosed)
      await requirePermissions(this.#cluster, used, signal)
      if (used.deadLetter !== undefined) await this.#requireTopic(used.deadLetter, signal)
    } catch (cause) {
      if (!this.isClosed || !isCancelledOrClosed(cause)) throw cause
    }
  }

  #checkOpen(): void {
    if (this.isClosed) throw new SluiceError('CLOSED', 'the consumer is closed')
  }

  #instrument<R extends object, C>(
    handler: (record: R, context: C) => unknown,
  ): InstrumentedHandler<R, C> {
    return instrumentHandler(this.#cluster.ports, this.#session, handler)
  }

  #failureHandler<K, V>(options: RunOptions<K, V>): FailureHandler<K, V> {
    const { group } = this.#options
    return new FailureHandler({
      cluster: this.#cluster,
      group,
      options,
      policy: consumerPolicy(options),
      isStopping: () => this.isClosed || options.signal?.aborted === true,
    })
  }

  async #runInTransactions<K, V>(
    topics: Topics<K, V>,
    handler: TransactionalHandler<K, V> & RecordHandler<K, V>,
    options: TransactionalRunOptions<K, V>,
  ): Promise<void> {
    const { recordCountMax = Infinity, signal, transaction: producer } = options
    const { ports, waits } = this.#cluster
    const limits = { recordCountMax: Math.min(firstRecordCountMax, recordCountMax) }
    this.#session.tracksCompletion = true // from the first transaction on
    const own: TransactionalHandler<K, V> = handler
    const instrumented = this.#instrument(own)
    const parts = {
      ports,
      waits,
      consumer: this,
      handler: instrumented,
      limits,
      batches: this.batches(
        topics,
        Object.assign(limits, signal && { signal }, { [ownsBatches]: true }),
      ),
      failures: this.#failureHandler(options),
      partitionOf: (batch: RecordBatch<K, V>) => this.#session.ownedPartition(batch),
      collector: this.#session.reading,
    }
    await new TransactionalRun(parts, options).run(producer, signal)
  }

  async #runWithoutTransactions<K, V>(
    topics: Topics<K, V>,
    handler: RecordHandler<K, V>,
    options: RunOptions<K, V>,
  ): Promise<void> {
    const handles = handlesOf<K, V>(topics)
    const { signal } = options
    await this.#begin(handles, signal)
    this.#session.tracksCompletion = true
    this.#session.loopWrites.stop()
    let producer: Producer | undefined
    const instrumented = this.#instrument(handler)
    const { ports } = this.#cluster
    const { rebalanceTimeoutMs: handlerMsMax, bufferBytesMax } = this.#options
    const processor = new RecordProcessor<K, V>({
      ports,
      handler: instrumented,
      failures: this.#failureHandler(options),
      producer: () => compressingWriter(this.#cluster, (producer ??= this.#newProducer())),
    })
    try {
      const { clock } = ports
      const parts = { handles, processor, clock, handlerMsMax, waitingBytesMax: bufferBytesMax }
      await new HandlerRun(this.#session, parts, options).run(signal)
    } finally {
      this.#isIterating = false
      await producer?.close()
    }
  }

  /** Returns this member's assigned partitions, including those whose committed offsets are still being fetched. */
  assignment(): readonly TopicPartition[] {
    return this.#session.assigned().map(({ reader }) => topicPartitionOf(reader))
  }

  /**
   * Pauses the given partitions until `resume`; they stay assigned. Without an argument, pauses the whole consumer,
   * including partitions assigned later.
   */
  pause(partitions?: readonly PartitionRef[]): void {
    this.#setPaused(partitions, true)
  }

  /** Resumes the given partitions, or all partitions. */
  resume(partitions?: readonly PartitionRef[]): void {
    this.#setPaused(partitions, false)
    this.#session.reading.fetcher.replan()
    this.#session.reading.fetcher.arrived.notify()
  }

  #setPaused(partitions: readonly PartitionRef[] | undefined, isPaused: boolean): void {
    if (partitions === undefined) this.#session.isPaused = isPaused
    const targets = partitions ?? this.assignment()
    for (const { reader } of targets.map((topicPartition) => this.#partition(topicPartition)))
      reader.isPaused = isPaused
  }

  /** Sets the position in an assigned partition. It applies to the group once it is committed. */
  seek(topicPartition: PartitionRef, to: StartFrom): void {
    const partition = this.#partition(topicPartition)
    const question = startSpecOf(to)
    partition.resetTracking()
    if (partition.phase === 'starting') partition.pendingSeek = question
    else this.#session.reading.fetcher.start(partition.reader, question)
  }

  /** Returns the offset after the last delivered record, or undefined while the start offset is being resolved. */
  position(topicPartition: PartitionRef): Offset | undefined {
    return this.#partition(topicPartition).reader.position
  }

  /** Returns the committed offset, or undefined before the first commit. */
  committed(topicPartition: PartitionRef): Offset | undefined {
    return this.#partition(topicPartition).committed
  }

  /**
   * Returns the lag between the committed offset and the last known end offset, or undefined before the first response.
   */
  lag(topicPartition: PartitionRef): number | undefined {
    const { reader, committed } = this.#partition(topicPartition)
    const { highWatermark, position } = reader
    const from = committed ?? position
    if (highWatermark === undefined || from === undefined) return undefined
    return Math.max(0, highWatermark - from)
  }

  /** Commits the offsets of all records marked as done. Resolves when the commit is durable. */
  async commit(): Promise<void> {
    await this.#session.loopWrites.marked()
    await this.#session.commits.flush()
  }

  /** For `Transaction.commitOffsets`: the offsets of records delivered but not yet done. */
  forTransaction(): TransactionalOffsets {
    return this.#session.forTransaction()
  }

  /**
   * For `Transaction.commitOffsets`: `done()` and `commit()` of records take effect when the returned function is called.
   *
   * @internal
   */
  deferMarks(): () => void {
    return this.#session.commits.deferMarks()
  }

  /** Whether the current call comes from a `run` handler. */
  isCalledByHandler(): boolean {
    return this.#session.isCalledByHandler()
  }

  /**
   * Waits for in-flight records, commits processed offsets and leaves the group. A second call also waits. Inside a
   * `run` handler it returns immediately, and `run` resolves when closing completes. If some records were marked as
   * done, unmarked records count as in flight for up to `rebalanceTimeoutMs`; the record at which a loop exited counts
   * for one second. If the cluster is unreachable, the commit is then retried for `requestTimeoutMs`, or for a shorter
   * `timeoutMs` (at least 2 s). Records that are not committed by then are delivered again.
   */
  async close(options: Pick<CallOptions, 'timeoutMs'> = {}): Promise<void> {
    await this.#session.close(this.#cluster.ignored.callOptionsOf('close', options))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  async #begin<K, V>(handles: Handles<K, V>, signal: AbortSignal | undefined): Promise<void> {
    if (this.#isIterating) {
      throw new SluiceError('INVALID_ARGUMENT', 'the consumer is already being iterated')
    }
    this.#checkOpen()
    // @warning input: A group member has an empty list of topics.
    if (handles.size === 0)
      this.#cluster.ignored.warn(
        `A consumer of group ${this.#options.group} will receive no records: its topic list is empty`,
      )
    this.#isIterating = true
    try {
      await this.#session.subscribe([...handles.keys()], signal)
    } catch (cause) {
      this.#isIterating = false
      // `close` ends the loop without an error, even before the first record.
      if (!this.isClosed || !isCancelledOrClosed(cause)) await this.#fail(cause, handles)
    }
  }

  async #fail<K, V>(cause: unknown, handles: Handles<K, V>): Promise<never> {
    const used = { topics: [...handles.keys()], group: this.#options.group }
    throw await withMissingPermissions(this.#cluster, cause, used)
  }

  async #requireTopic(name: string, signal: AbortSignal | undefined): Promise<void> {
    this.#cluster.use(name)
    try {
      await awaitTopic(this.#cluster, name, { atMs: Infinity, ...(signal && { signal }) })
    } finally {
      this.#cluster.release(name)
    }
  }

  #find(topicPartition: TopicPartition): GroupPartition | undefined {
    return this.#session.assigned().find(({ reader }) => {
      return reader.topic === topicPartition.topic && reader.partition === topicPartition.partition
    })
  }

  #partition(given: PartitionRef): GroupPartition {
    const topicPartition = topicPartitionFrom(given)
    const found = this.#find(topicPartition)
    if (found !== undefined) return found
    const message = `${topicPartition.topic}-${topicPartition.partition} is not assigned to this member of the group`
    throw new SluiceError('INVALID_ARGUMENT', message)
  }
}

/** Rejects unknown options, and those that apply only to standalone consumers. */
function checkLoopOptions(method: keyof typeof loopOptionNames, options: object): void {
  rejectForeignOptions(options)
  const standalone = 'it is for consumers without a group'
  const hints = {
    from: `${standalone}. Set the start position of a new group with client.consumer({ group, from })`,
    until: standalone,
    partitions: standalone,
  }
  const known = loopOptionNames[method].filter((name) => !Object.hasOwn(hints, name))
  rejectUnknown(method, options, known, hints)
}

function topicPartitionOf({ topic, partition }: TopicPartition): TopicPartition {
  return { topic, partition }
}
