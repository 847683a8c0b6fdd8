/**
 * Collects fetched records for delivery, like Kafka's `FetchCollector`. It serves partitions round-robin, decompresses
 * batches and frees buffer space as records are delivered. Standalone and group consumers both use it, and decide which
 * partitions it reads and from which offsets.
 */
import { offset, type Offset, type TopicId } from '../../base/id.ts'
import { type PartitionReader, type StoredBatch } from '../core/partition-reader.ts'
import { batchHeaderBytes } from '../../protocol/core/record/batch-header.ts'
import { inflatedBytesMax } from '../../protocol/core/record/compression.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Tracer, type Operation } from '../../ports/tracer.ts'
import { keepAlive } from '../../runtime/background.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { TimeSlicer } from '../../runtime/time-slicer.ts'
import { type ClientPorts, type ClusterView } from '../cluster/cluster-view.ts'
import {
  BatchIterator,
  type OpenedBatch,
  RecordBatch,
  type RecordSource,
  type RecordTracker,
} from './consumed-record.ts'
import { SluiceError } from '../errors.ts'
import { Fetcher, type FetcherOptions } from './fetcher.ts'
import { type Handles } from '../topic-handle.ts'
import { cancelled, handlerSliceMs } from '../cluster/deadline.ts'
import { ConsumerSchemas } from './consumer-schemas.ts'
import { hasSchemas } from '../schema-binding.ts'
import { type RecordHeader } from '../../protocol/core/record/batch-writer.ts'

/** Limits on the size of a delivered batch, and on the wait for it. */
export interface BatchLimits {
  readonly recordCountMax?: number
  readonly waitMsMax?: number
  readonly signal?: AbortSignal
  /** The end offset of each partition. If absent, reading continues indefinitely. */
  readonly ends?: EndOffsets | undefined
}

/** The exclusive end offset for each reader, and the ID that its topic had then. */
export type EndOffsets = ReadonlyMap<
  PartitionReader,
  { readonly offset: Offset; readonly topicId: TopicId | undefined }
>

/** Collects records for one consumer. */
export class FetchCollector {
  readonly fetcher: Fetcher
  readonly schemas: ConsumerSchemas
  /** The group or Streams application that reads, if any. */
  readonly group: string | undefined
  /** Yields to the event loop while the application works through records that are already fetched. */
  readonly turns: TimeSlicer
  readonly #cluster: ClusterView
  readonly #bufferBytesMax: number
  readonly #isClosed: () => boolean
  readonly #confirmed: ((signal: AbortSignal | undefined) => Promise<unknown>) | undefined
  /** Returns the tracker of a partition's records. Undefined for a consumer without a group. */
  readonly ownerOf: (reader: PartitionReader) => RecordTracker | undefined
  /** All readers, in round-robin order. */
  #readers: readonly PartitionReader[] = []
  #nextReaderIndex = 0
  #failure: SluiceError | undefined
  #yielding: Promise<void> | undefined

  constructor(
    cluster: ClusterView,
    options: FetcherOptions,
    host: {
      /** True once the consumer is closed. */
      readonly isClosed: () => boolean
      readonly ownerOf?: (reader: PartitionReader) => RecordTracker | undefined
      /**
       * Resolves once the consumer has confirmed that it still owns its partitions, or has learned that it does not.
       */
      readonly confirmed?: (signal: AbortSignal | undefined) => Promise<unknown>
    },
  ) {
    this.#cluster = cluster
    this.#bufferBytesMax = options.bufferBytesMax
    this.#isClosed = host.isClosed
    this.group = options.group
    this.#confirmed = host.confirmed
    this.ownerOf = host.ownerOf ?? (() => undefined)
    this.schemas = new ConsumerSchemas(cluster)
    this.fetcher = new Fetcher(cluster, options)
    this.turns = new TimeSlicer(cluster.ports.clock, handlerSliceMs)
  }

  /** The readers of all current partitions. */
  get readers(): readonly PartitionReader[] {
    return this.#readers
  }

  /** Sets the readers to serve. The caller must also add them to, or remove them from, the fetcher. */
  setReaders(readers: readonly PartitionReader[]): void {
    this.#readers = readers
    this.#nextReaderIndex = 0
  }

  /** Makes the pending read, or else the next one, reject with `error`. */
  fail(error: SluiceError): void {
    this.#failure = error
    this.fetcher.arrived.notify()
  }

  /** Returns and clears the error that stopped consumption, if any. */
  takeFailure(): SluiceError | undefined {
    const failure = this.#failure ?? this.fetcher.takeFailure()
    this.#failure = undefined
    if (failure !== undefined) this.#traceFailure(failure)
    return failure
  }

  /** Reports that the records in `range` leave the fetch buffer for the application. */
  traceReceive<K, V>(
    source: RecordSource<K, V>,
    batches: readonly OpenedBatch[],
    range: { readonly from: Offset; readonly to: Offset },
  ): void {
    const tracer = this.#tracer()
    if (tracer === undefined) return
    const place = { topic: source.topic.name, partition: source.partition, group: this.group }
    const iterator = new BatchIterator(source, batches, range)
    traceReceive(tracer, place, { [Symbol.iterator]: () => iterator })
  }

  #traceFailure(error: unknown): void {
    this.#tracer()?.start({ name: 'receive', group: this.group }).fail(error)
  }

  #tracer(): Tracer | undefined {
    return this.#cluster.ports.diagnostics?.tracer()
  }

  /**
   * Waits for the next partition with records. Returns undefined if the consumer is closed or has reached all end
   * offsets.
   */
  async nextReader(
    signal: AbortSignal | undefined,
    ends?: EndOffsets,
  ): Promise<PartitionReader | undefined> {
    for (;;) {
      if (signal?.aborted === true) throw cancelled('reading', 'refused')
      if (this.#isClosed()) return undefined
      const failure = this.takeFailure()
      if (failure !== undefined) throw failure
      for (let step = 0; step < this.#readers.length; step++) {
        const reader = this.#readers[(this.#nextReaderIndex + step) % this.#readers.length]
        if (reader === undefined || reader.isPaused || reader.isHeld) continue
        if (reader.peek() === undefined || this.#isAtEnd(reader, ends)) continue
        this.#nextReaderIndex = (this.#nextReaderIndex + step + 1) % this.#readers.length
        return reader
      }
      if (ends !== undefined && this.#readers.every((reader) => this.#isAtEnd(reader, ends)))
        return undefined
      await this.waitForRecords(signal)
    }
  }

  /** A partition that was added or recreated after the end offsets were looked up counts as finished. */
  #isAtEnd(reader: PartitionReader, ends: EndOffsets | undefined): boolean {
    if (ends === undefined) return false
    const end = ends.get(reader)
    if (end === undefined || (reader.position ?? -1) >= end.offset) return true
    const { topic, topicId } = reader
    if (topicId === undefined || topicId === end.topicId) return false
    // Otherwise it is the reader that has the outdated ID.
    return topicId === this.#cluster.cache.topic(topic)?.id
  }

  /**
   * Waits until records may be available or one of `others` is notified. Unlike background fetching, this keeps the
   * process alive.
   */
  async waitForRecords(
    signal: AbortSignal | undefined,
    others: readonly Notifier[] = [],
  ): Promise<void> {
    const keepAliveTimer = keepAlive(this.#cluster.ports.clock)
    await Notifier.any([this.fetcher.arrived, ...others], signal === undefined ? {} : { signal })
    keepAliveTimer?.cancel()
    this.turns.restart()
  }

  /**
   * Yields to the event loop after the application has run for a while. An application that blocked or slept beyond its
   * session timeout may have lost its partitions, and finds that out here, before it gets another record.
   */
  async yieldToEventLoop(signal?: AbortSignal): Promise<void> {
    // Concurrent callers share one yield, and resume in arrival order.
    this.#yielding ??= this.#yieldAndConfirm(signal)
    await this.#yielding
  }

  /** Whether `yieldToEventLoop` must be awaited before the next record is delivered. */
  isYieldDue(): boolean {
    return this.#yielding !== undefined || this.turns.isPauseDue()
  }

  async #yieldAndConfirm(signal: AbortSignal | undefined): Promise<void> {
    try {
      await this.turns.pause()
      await this.#confirmed?.(signal)
    } finally {
      this.#yielding = undefined
    }
  }

  /** Suspends delivery from a partition for `ms`. */
  hold(reader: PartitionReader, ms: number): void {
    reader.isHeld = true
    // The delay may be hours, and must not keep the process alive once the consumer is closed.
    const { clock } = this.#cluster.ports
    const background = clock.background ?? clock
    background.after(ms, () => {
      reader.isHeld = false
      this.fetcher.arrived.notify()
    })
  }

  /** Returns the next batch of records from one partition, or undefined when `nextReader` does. */
  async nextBatch<K, V>(
    handles: Handles<K, V>,
    limits: BatchLimits,
  ): Promise<RecordBatch<K, V> | undefined> {
    const countMax = limits.recordCountMax ?? Infinity
    for (;;) {
      if (this.isYieldDue()) await this.yieldToEventLoop(limits.signal)
      const reader = await this.nextReader(limits.signal, limits.ends)
      if (reader === undefined) return undefined
      await this.#fill(reader, limits)
      const { generation, position } = reader
      const handle = handles.get(reader.topic)
      if (position === undefined || handle === undefined) continue
      const opened = await this.#openWithinLimit(reader.peekBatches(countMax))
      const last = opened.at(-1)?.stored
      if (last === undefined) continue
      const topic = hasSchemas(handle) ? await this.schemas.topicFor(handle, opened) : handle
      if (topic === undefined || reader.generation !== generation || reader.isPaused) continue
      // The consumer may have been stopped during one of the waits above.
      if (limits.signal?.aborted === true || this.#isClosed()) continue
      const owner = this.ownerOf(reader)
      const source = { topic, partition: reader.partition, owner, group: this.group }
      const fullRange = { from: position, to: last.nextOffset }
      // After compaction, the next record may be far beyond the position, so the limit is counted from that record.
      // A group may skip every record, and an empty batch would never be marked as done.
      const first =
        Number.isFinite(countMax) || this.group !== undefined
          ? new BatchIterator(source, opened, fullRange).nextRecord()?.offset
          : position
      const to = offset(Math.min((first ?? last.nextOffset) + countMax, last.nextOffset))
      reader.advance(to)
      if (first !== undefined) owner?.batchDelivered(position)
      this.fetcher.replan()
      if (first === undefined) continue
      this.traceReceive(source, opened, { from: position, to })
      return new RecordBatch(source, opened, { from: position, to })
    }
  }

  /** Decompresses a batch if necessary. */
  async open(stored: StoredBatch): Promise<OpenedBatch> {
    const opening = openBatch(this.#cluster.ports, stored)
    if (this.#tracer() !== undefined) opening.catch(this.#traceFailure.bind(this))
    return opening
  }

  /** Waits up to `waitMsMax` for `recordCountMax` records to be buffered. */
  async #fill(reader: PartitionReader, limits: BatchLimits): Promise<void> {
    const { recordCountMax, waitMsMax, signal } = limits
    if (recordCountMax === undefined || waitMsMax === undefined) return
    const { clock } = this.#cluster.ports
    const { fetcher } = this
    await fetcher.arrived.until(
      () =>
        this.#isClosed() || reader.bufferedOffsets() >= recordCountMax || fetcher.isPrefetchFull(),
      { ...(signal && { signal }), timeout: { clock, ms: waitMsMax } },
    )
  }

  /** Decompresses batches up to the consumer's buffer size, since 1 MiB of compressed data can expand to gigabytes. */
  async #openWithinLimit(batches: readonly StoredBatch[]): Promise<readonly OpenedBatch[]> {
    if (batches.every((batch) => batch.compression === 'none')) {
      return batches.map((stored) => openedBatchOf(this.#cluster.ports, stored))
    }
    const opened: OpenedBatch[] = []
    let inflatedBytes = 0
    for (const batch of batches) {
      const openedBatch = await this.open(batch)
      opened.push(openedBatch)
      inflatedBytes += openedBatch.decompressed?.length ?? 0
      if (inflatedBytes >= this.#bufferBytesMax) break
    }
    return opened
  }
}

/** Records are views of one buffer, so an application that transferred it for one record would empty all the others. */
export function openedBatchOf(
  ports: ClientPorts,
  stored: StoredBatch,
  decompressed?: Uint8Array,
): OpenedBatch {
  ports.markUntransferable?.((decompressed ?? stored.bytes).buffer)
  return { stored, decompressed }
}

/** Decompresses a batch if necessary. Rejects with `CORRUPT_MESSAGE` or `UNSUPPORTED_COMPRESSION_TYPE`. */
export async function openBatch(ports: ClientPorts, stored: StoredBatch): Promise<OpenedBatch> {
  const { bytes, at, length, compression } = stored
  if (compression === 'none') return openedBatchOf(ports, stored)
  const compressed = bytes.subarray(at + batchHeaderBytes, at + length)
  try {
    const records = await ports.compressor.decompress(compression, compressed, inflatedBytesMax)
    return openedBatchOf(ports, stored, records)
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    if (cause.code === 'no-codec')
      throw new SluiceError('UNSUPPORTED_COMPRESSION_TYPE', cause.message, { cause })
    const { baseOffset: first, nextOffset: next } = stored
    const message = `the batch at offset ${first} cannot be decompressed: ${cause.message}; the next batch starts at offset ${next}`
    throw new SluiceError('CORRUPT_MESSAGE', message, { cause })
  }
}

/**
 * Reports the records that a consumer or a queue worker takes from a fetch response. Creates one span, linked to the
 * context of each record. A corrupt batch fails the span, and later its reader.
 */
export function traceReceive(
  tracer: Tracer,
  from: Pick<Operation, 'topic' | 'partition' | 'group'>,
  records: Iterable<{ readonly headers: readonly RecordHeader[] }>,
): void {
  const span = tracer.start({ name: 'receive', ...from })
  let recordCount = 0
  try {
    for (const { headers } of records) {
      span.link(headers)
      recordCount += 1
    }
  } catch (error) {
    span.fail(error)
    return
  }
  span.end({ recordCount })
}
