/**
 * The standalone consumer, without a consumer group. It delivers the records of its partitions one by one or in
 * batches, and prefetches in the background up to its buffer limit.
 *
 * Invariants: between seeks, the delivered offsets of a partition strictly increase. `position` is always the offset
 * after the last delivered record. At most one iteration runs at a time.
 */
import { offset, partitionIndex, type Offset } from '../../base/id.ts'
import { type ConsumedRecord, type RecordBatch } from './consumed-record.ts'
import { type Isolation } from '../../protocol/core/api/fetch.ts'
import { PartitionReader, type StartSpec } from '../core/partition-reader.ts'
import { consumerDefaults } from '../../config/client-defaults.ts'
import { Lifecycle } from '../../runtime/lifecycle.ts'
import { retryUntilDone, requestOffsets } from '../cluster/request-leaders.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { isCancelledOrClosed, SluiceError, sluiceErrorOf } from '../errors.ts'
import { withMissingPermissions } from '../cluster/permissions.ts'
import { rejectForeignOptions, rejectUnknown } from '../option-checks.ts'
import { type EndOffsets, FetchCollector } from './fetch-collector.ts'
import { RecordIterator } from './record-iterator.ts'
import {
  handlesOf,
  type Handles,
  type TopicHandle,
  type PartitionRef,
  topicPartitionFrom,
} from '../topic-handle.ts'
import { awaitTopic } from '../cluster/topic-lookup.ts'
import { combineSignals, type CombinedSignal } from '../cluster/deadline.ts'
import { type TopicPurpose } from '../core/topic-uses.ts'

/**
 * A start position: `earliest` (alias `beginning`), `latest` (alias `end`), an offset, or the first record at or after
 * a timestamp (integer ms since the Unix epoch).
 */
export type StartFrom =
  | 'earliest'
  | 'beginning'
  | 'latest'
  | 'end'
  | number
  | { readonly timestampMs: number }

/** Consumer options. Every field has a default. */
export interface ConsumerOptions {
  /**
   * Start position for partitions that have no other position. Default: `earliest` in a group and with `until: 'end'`,
   * otherwise `latest`.
   */
  readonly from?: StartFrom
  /** Isolation level. `committed` excludes records of open and aborted transactions. Default `committed`. */
  readonly isolation?: Isolation
  /**
   * What happens if records were deleted before they were read. `fail` rejects with `OFFSET_OUT_OF_RANGE`. `earliest`
   * and `latest` log a warning and continue there. Default `fail`.
   */
  readonly outOfRange?: 'earliest' | 'latest' | 'fail'
  /** Maximum size of a fetch response, in bytes. A larger batch is still returned whole. Default 1 048 576. */
  readonly fetchBytesMax?: number
  /** Buffer size for records fetched but not yet delivered, in bytes. Default 33 554 432. */
  readonly bufferBytesMax?: number
  /** Maximum time that a broker holds a fetch while no records are available, in ms. Default 500. */
  readonly fetchWaitMsMax?: number
  /** Request timeout, in ms, excluding the fetch wait time. Default 30 000. */
  readonly requestTimeoutMs?: number
}

/** Options of `Consumer.subscribe`: which partitions to consume, and where to start and stop. */
export interface SubscribeOptions {
  /** Partitions to consume. Default: all, including partitions added later. */
  readonly partitions?: readonly number[]
  /**
   * Start position for all partitions, or a function that returns one per partition. Default: the consumer's current
   * position, or else its `from` option. Partitions added later are consumed from the beginning.
   */
  readonly from?: StartFrom | ((topicPartition: TopicPartition) => StartFrom)
  /** Ends the iteration with `CANCELLED`. */
  readonly signal?: AbortSignal
  /**
   * `end`: stop at the end offsets as of the start of the iteration. `from` then defaults to `earliest`. Default: wait
   * for new records.
   */
  readonly until?: 'end'
}

/** Options of `batches`. */
export interface BatchOptions extends SubscribeOptions {
  /** Maximum records per batch. Default: all available. At most `bufferBytesMax` is decompressed at a time. */
  readonly recordCountMax?: number
  /** Maximum wait for `recordCountMax` records of a partition before a smaller batch is delivered, in ms. Default 0. */
  readonly waitMsMax?: number
}

const subscribeNames = ['partitions', 'from', 'signal', 'until']

/** @internal The option names of `subscribe` and `batches`. */
export const loopOptionNames = {
  subscribe: subscribeNames,
  batches: [...subscribeNames, 'recordCountMax', 'waitMsMax'],
}

/** A partition of a topic, by name and index. */
export interface TopicPartition {
  /** Name of the topic. */
  readonly topic: string
  /** Index of the partition, starting at 0. */
  readonly partition: number
}

/** The default of `from` depends on the iteration, so it is not filled in. */
type FullOptions = Required<Omit<ConsumerOptions, 'from'>> & {
  readonly from: StartFrom | undefined
}

/** The consumer's state for one topic. */
interface Subscription {
  readonly partitions: readonly number[] | undefined
  readonly readers: Map<number, PartitionReader>
}

/**
 * Consumes records without a consumer group. Create it with `client.consumer` and close it when done.
 *
 * It reads the specified partitions up to the high watermark. Leader changes and reconnections are handled
 * automatically. Error codes include `UNKNOWN_TOPIC_OR_PARTITION`, `OFFSET_OUT_OF_RANGE`, `CORRUPT_MESSAGE`,
 * `DESERIALIZATION_FAILED` and `CANCELLED`. After an error, a new iteration resumes at `position`.
 *
 * @example
 * await using consumer = client.consumer({ from: 'earliest' })
 * for await (const record of consumer.subscribe(orders, { signal })) await bill(record.value)
 */
export class Consumer {
  readonly #cluster: ClusterView
  readonly #options: FullOptions
  readonly #purpose: TopicPurpose
  readonly #lifecycle: Lifecycle
  readonly #collector: FetchCollector
  readonly #subscriptions = new Map<string, Subscription>()
  #isIterating = false
  /** If true, newly assigned partitions start paused. */
  #isPaused = false

  constructor(cluster: ClusterView, options: FullOptions, purpose: TopicPurpose = 'consume') {
    if (options.from !== undefined) startSpecOf(options.from) // validates `from` early
    this.#cluster = cluster
    this.#options = options
    this.#purpose = purpose
    this.#lifecycle = new Lifecycle(cluster.ports.telemetry)
    this.#collector = new FetchCollector(cluster, options, {
      isClosed: () => this.#lifecycle.isClosing,
    })
    this.#lifecycle.spawn('follow-metadata', async (signal) => this.#followMetadata(signal))
  }

  /** True once `close` was called. */
  get isClosed(): boolean {
    return this.#lifecycle.isClosing
  }

  /**
   * Iterates over records, in offset order within each partition and alternating between partitions. Replaces the
   * previous subscription.
   */
  subscribe<K = Uint8Array, V = Uint8Array | undefined>(
    topics: TopicHandle<K, V> | string | readonly (TopicHandle<K, V> | string)[],
    options: SubscribeOptions = {},
  ): AsyncIterableIterator<ConsumedRecord<K, V>> {
    const handles = handlesOf<K, V>(topics)
    const loopExit = new AbortController()
    let ending: CombinedSignal | undefined
    let ends: EndOffsets | undefined
    return new RecordIterator(handles, {
      begin: async () => {
        ends = await this.#begin(handles, options, 'subscribe')
        ending = combineSignals(loopExit.signal, options.signal) // `end` is called, and releases this, only if `begin` succeeded
      },
      reading: this.#collector,
      next: async () =>
        this.#collector
          .nextReader(ending?.signal, ends)
          .catch(async (cause: unknown) => this.#fail(cause, handles)),
      isStopped: () => this.#lifecycle.isClosing || ending?.signal.aborted === true,
      end: () => {
        this.#isIterating = false
        loopExit.abort()
        ending?.release()
      },
    })
  }

  /** Like `subscribe`, but yields batches, which is fastest. The position advances by a whole batch at a time. */
  async *batches<K = Uint8Array, V = Uint8Array | undefined>(
    topics: TopicHandle<K, V> | string | readonly (TopicHandle<K, V> | string)[],
    options: BatchOptions = {},
  ): AsyncIterableIterator<RecordBatch<K, V>> {
    const handles = handlesOf<K, V>(topics)
    const ends = await this.#begin(handles, options, 'batches')
    try {
      for (;;) {
        const batch = await this.#collector.nextBatch(handles, { ...options, ends })
        if (batch === undefined) return
        yield batch
      }
    } catch (cause) {
      await this.#fail(cause, handles)
    } finally {
      this.#isIterating = false
    }
  }

  /** Returns the currently assigned partitions. */
  assignment(): readonly TopicPartition[] {
    return this.#collector.readers.map(({ topic, partition }) => ({ topic, partition }))
  }

  /**
   * Pauses the given partitions until `resume`. Without an argument, pauses the whole consumer, including partitions
   * assigned later.
   */
  pause(partitions?: readonly PartitionRef[]): void {
    this.#setPaused(partitions, true)
  }

  /** Resumes the given partitions, or all partitions. */
  resume(partitions?: readonly PartitionRef[]): void {
    this.#setPaused(partitions, false)
    this.#collector.fetcher.replan()
    this.#collector.fetcher.arrived.notify()
  }

  #setPaused(partitions: readonly PartitionRef[] | undefined, isPaused: boolean): void {
    if (partitions === undefined) this.#isPaused = isPaused
    const readers =
      partitions?.map((topicPartition) => this.#reader(topicPartition)) ?? this.#collector.readers
    for (const reader of readers) reader.isPaused = isPaused
  }

  /** Sets the position in an assigned partition. */
  seek(topicPartition: PartitionRef, to: StartFrom): void {
    this.#collector.fetcher.start(this.#reader(topicPartition), startSpecOf(to))
  }

  /** Returns the offset after the last delivered record, or undefined while the start offset is being resolved. */
  position(topicPartition: PartitionRef): Offset | undefined {
    return this.#reader(topicPartition).position
  }

  /**
   * Returns how many records were missing from the batches fetched so far, because they were compacted or aborted.
   * Unlike a gap between offsets, a transaction marker does not count.
   */
  removedCount(topicPartition: PartitionRef): number {
    return this.#reader(topicPartition).removedCount
  }

  /** Returns the lag between the position and the last known end offset, or undefined before the first fetch response. */
  lag(topicPartition: PartitionRef): number | undefined {
    const { highWatermark, position } = this.#reader(topicPartition)
    if (highWatermark === undefined || position === undefined) return undefined
    return Math.max(0, highWatermark - position)
  }

  /** Ends all iterations and requests. A second call also waits. */
  async close(): Promise<void> {
    const isFirst = !this.#lifecycle.isClosing
    const work = this.#lifecycle.close()
    if (isFirst)
      for (const topic of this.#subscriptions.keys()) this.#cluster.release(topic, this.#purpose)
    await this.#collector.fetcher.close()
    await work
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /** Subscribes to the topics. Returns the end offsets at which the iteration stops, if `until` is set. */
  async #begin<K, V>(
    handles: Handles<K, V>,
    options: SubscribeOptions,
    method: keyof typeof loopOptionNames,
  ): Promise<EndOffsets | undefined> {
    rejectForeignOptions(options)
    rejectUnknown(method, options, loopOptionNames[method])
    const until: unknown = options.until // untyped callers may pass anything
    if (until !== undefined && until !== 'end')
      throw new SluiceError('INVALID_ARGUMENT', "until can only be 'end'")
    if (this.#lifecycle.isClosing) throw new SluiceError('CLOSED', 'the consumer is closed')
    if (this.#isIterating) {
      throw new SluiceError('INVALID_ARGUMENT', 'the consumer is already being iterated')
    }
    // @warning input: A consumer has an empty list of topics.
    if (handles.size === 0)
      this.#cluster.ignored.warn('The consumer will receive no records: its topic list is empty')
    this.#isIterating = true
    try {
      for (const name of this.#subscriptions.keys()) if (!handles.has(name)) this.#unsubscribe(name)
      for (const name of handles.keys()) await this.#subscribe(name, options)
      return until === undefined ? undefined : await this.#currentEndOffsets(options.signal)
    } catch (cause) {
      this.#isIterating = false
      const error = sluiceErrorOf(cause, 'subscribing')
      // `close` ends the loop without an error, even before the first record.
      if (this.isClosed && isCancelledOrClosed(error)) return undefined
      return this.#fail(error, handles)
    }
  }

  async #fail<K, V>(cause: unknown, handles: Handles<K, V>): Promise<never> {
    throw await withMissingPermissions(this.#cluster, cause, { topics: [...handles.keys()] })
  }

  async #subscribe(name: string, options: SubscribeOptions): Promise<void> {
    const ending = combineSignals(this.#lifecycle.signal, options.signal)
    const isNew = !this.#subscriptions.has(name)
    if (isNew) this.#cluster.use(name, this.#purpose)
    let starts: ReadonlyMap<number, StartSpec>
    try {
      const deadline = { atMs: Infinity, signal: ending.signal }
      const topic = await awaitTopic(this.#cluster, name, deadline)
      checkPartitions(name, options.partitions, topic.partitions.length)
      const selected = options.partitions ?? [...topic.partitions.keys()]
      const fallback = options.until === undefined ? consumerDefaults.from : 'earliest'
      starts = startsOf(name, selected, options.from ?? this.#options.from ?? fallback)
    } catch (cause) {
      if (isNew) this.#cluster.release(name, this.#purpose)
      throw cause
    } finally {
      ending.release()
    }
    const readers = this.#subscriptions.get(name)?.readers ?? new Map<number, PartitionReader>()
    for (const [partition, reader] of readers) {
      if (starts.has(partition)) continue
      this.#collector.fetcher.remove(reader)
      readers.delete(partition)
    }
    for (const [partition, start] of starts) {
      const reader = readers.get(partition)
      if (reader === undefined) this.#addReader(readers, name, partition, start)
      else if (options.from !== undefined) this.#collector.fetcher.start(reader, start)
    }
    this.#subscriptions.set(name, { partitions: options.partitions, readers })
    this.#updateReaders()
  }

  async #currentEndOffsets(signal: AbortSignal | undefined): Promise<EndOffsets> {
    const ending = combineSignals(this.#lifecycle.signal, signal)
    const { isolation, requestTimeoutMs: timeoutMs } = this.#options
    const options = { timeoutMs, isolation, signal: ending.signal }
    const deadline = { atMs: Infinity, signal: ending.signal }
    const question = { type: 'latest' } as const
    const { readers } = this.#collector
    try {
      const found = await retryUntilDone(this.#cluster, readers, deadline, async (pending) => {
        const queries = pending.map(({ topic, partition }) => ({ topic, partition, question }))
        return requestOffsets(this.#cluster, queries, options)
      })
      return new Map(
        Array.from(found, ([reader, { offset: end }]) => [
          reader,
          { offset: end ?? offset(0), topicId: this.#cluster.cache.topic(reader.topic)?.id },
        ]),
      )
    } finally {
      ending.release()
    }
  }

  #unsubscribe(name: string): void {
    for (const reader of this.#subscriptions.get(name)?.readers.values() ?? []) {
      this.#collector.fetcher.remove(reader)
    }
    this.#subscriptions.delete(name)
    this.#cluster.release(name, this.#purpose)
    this.#updateReaders()
  }

  #addReader(
    readers: Map<number, PartitionReader>,
    topic: string,
    partition: number,
    start: StartSpec,
  ): void {
    const reader = new PartitionReader(topic, partitionIndex(partition))
    reader.isPaused = this.#isPaused
    readers.set(partition, reader)
    this.#collector.fetcher.add(reader, start)
  }

  #updateReaders(): void {
    const subscriptions = [...this.#subscriptions.values()]
    this.#collector.setReaders(subscriptions.flatMap(({ readers }) => [...readers.values()]))
  }

  /**
   * Picks up partitions that are added to a fully subscribed topic. They are read from the beginning, so that no record
   * is missed.
   */
  async #followMetadata(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#cluster.learned.wait({ signal })
      for (const [name, { partitions, readers }] of this.#subscriptions) {
        const count = this.#cluster.cache.topic(name)?.partitions.length ?? 0
        if (partitions !== undefined || count <= readers.size) continue
        for (let partition = readers.size; partition < count; partition++) {
          this.#addReader(readers, name, partition, { type: 'earliest' })
        }
        this.#updateReaders()
      }
    }
  }

  #reader(given: PartitionRef): PartitionReader {
    const topicPartition = topicPartitionFrom(given)
    const reader = this.#subscriptions
      .get(topicPartition.topic)
      ?.readers.get(topicPartition.partition)
    if (reader !== undefined) return reader
    const message = `${topicPartition.topic}-${topicPartition.partition} is not assigned to this consumer`
    throw new SluiceError('INVALID_ARGUMENT', message)
  }
}

function checkPartitions(
  name: string,
  partitions: readonly number[] | undefined,
  count: number,
): void {
  for (const partition of partitions ?? []) {
    if (Number.isInteger(partition) && partition >= 0 && partition < count) continue
    const message = `topic ${name} has partitions 0 to ${count - 1}, not ${partition}`
    throw new SluiceError('INVALID_ARGUMENT', message)
  }
}

/** The start position of each partition. */
function startsOf(
  topic: string,
  partitions: readonly number[],
  from: NonNullable<SubscribeOptions['from']>,
): ReadonlyMap<number, StartSpec> {
  const startOf = typeof from === 'function' ? from : (): StartFrom => from
  return new Map(
    partitions.map((partition) => [partition, startSpecOf(startOf({ topic, partition }))]),
  )
}

/** Converts a start position to an offset or an offset lookup. Throws `INVALID_ARGUMENT` if it is invalid. */
export function startSpecOf(from: StartFrom): StartSpec {
  if (from === 'beginning' || from === 'earliest') return { type: 'earliest' }
  if (from === 'end' || from === 'latest') return { type: 'latest' }
  // Untyped callers may pass anything.
  const value: unknown = typeof from === 'number' ? from : Reflect.get(Object(from), 'timestampMs')
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0) {
    const given: unknown = from
    const shown =
      typeof given === 'bigint' ? `${given}n, an offset must be a number` : JSON.stringify(given)
    throw new SluiceError('INVALID_ARGUMENT', `invalid start position: ${shown}`)
  }
  return typeof from === 'number'
    ? { type: 'offset', offset: offset(from) }
    : { type: 'at-time', timestampMs: value }
}
