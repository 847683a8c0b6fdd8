/**
 * Implements `consumer.run` without transactions. Each partition has its own loop, so a slow partition does not delay
 * the others. A record is taken from the fetch buffer only when a handler is free, or to wait behind another record
 * with the same key.
 *
 * Invariants: the records of a partition (or of a key) are processed in order. No handler starts after the run or its
 * partition has ended, or while the partition is paused. A record that is not done is redelivered, to this member or
 * another. A record is done only when its handler's writes are acknowledged, which the next handler does not wait for.
 */
import { offset } from '../../base/id.ts'
import { isReadOnlySerde } from '../../base/serde.ts'
import { murmur2 } from '../core/murmur2.ts'
import { type PartitionReader } from '../core/partition-reader.ts'
import { type Clock } from '../../ports/clock.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { Semaphore } from '../../runtime/semaphore.ts'
import {
  BatchIterator,
  ConsumedRecord,
  type RecordRestorer,
  restorerOf,
} from '../consumer/consumed-record.ts'
import { SluiceError, sluiceErrorOf } from '../errors.ts'
import { isOutage } from '../handler/error-classification.ts'
import { type WritesOutcome } from '../handler/pending-writes.ts'
import { type Handles } from '../topic-handle.ts'
import { combineSignals } from '../cluster/deadline.ts'
import { type GroupPartition, type PartitionTracker } from './group-partition.ts'
import { type GroupSession } from './group-session.ts'
import { KeyedExecutor } from './keyed-executor.ts'
import {
  type RecordProcessor,
  type ProcessingHost,
  type ProcessingSignals,
} from './record-processor.ts'
import { type RunOptions } from './run-options.ts'
import { hasSchemas } from '../schema-binding.ts'

const handlerCountMax = 64
/**
 * The minimum per-partition memory for records that wait behind others with the same key, whatever the consumer's
 * total.
 */
const waitingBytesMin = 1_048_576

export interface RunDeps<K, V> {
  readonly handles: Handles<K, V>
  readonly processor: RecordProcessor<K, V>
  readonly clock: Clock
  /** How long handlers may keep running after the run ends. */
  readonly handlerMsMax: number
  /** Memory limit for records that wait behind others with the same key. */
  readonly waitingBytesMax: number
}

interface RecordOwner {
  readonly partition: GroupPartition
  readonly owner: PartitionTracker
}

/** One call of `run`. */
export class HandlerRun<K, V> {
  readonly #session: GroupSession
  readonly #deps: RunDeps<K, V>
  readonly #byKey: boolean
  readonly #handlerCountMax: number
  readonly #semaphore: Semaphore
  readonly #loops = new Map<GroupPartition, Promise<void>>()
  /** Aborts when no more handlers may start. */
  readonly #ending = new AbortController()
  /** Aborts when running handlers must stop. */
  readonly #stopping = new AbortController()
  /** The records of each partition whose handlers have returned before their writes were acknowledged. */
  readonly #unwrittenCounts = new Map<GroupPartition, number>()
  readonly #written = new Notifier()
  #failure: SluiceError | undefined

  constructor(session: GroupSession, deps: RunDeps<K, V>, { concurrency }: RunOptions<K, V>) {
    this.#session = session
    this.#deps = deps
    this.#byKey = concurrency?.by === 'key'
    this.#handlerCountMax = concurrency?.max ?? handlerCountMax
    this.#semaphore = new Semaphore({
      concurrencyMax: this.#handlerCountMax,
      queueCountMax: Infinity,
    })
  }

  /**
   * Resolves after `signal` aborts or the consumer closes, once all handlers have finished. Processed offsets are
   * committed by then, or by the consumer's `close`.
   */
  async run(signal: AbortSignal | undefined): Promise<void> {
    const { changed, reading: collector } = this.#session
    const ending = combineSignals(this.#ending.signal, signal)
    ending.signal.addEventListener(
      'abort',
      () => {
        this.#ending.abort()
      },
      { once: true },
    )
    while (!this.#ending.signal.aborted && !this.#session.isClosed) {
      const failure = collector.takeFailure()
      if (failure !== undefined) this.#fail(failure)
      for (const partition of this.#session.activePartitions()) this.#startLoop(partition)
      await collector.waitForRecords(this.#ending.signal, [changed])
    }
    this.#ending.abort()
    ending.release()
    const { clock, handlerMsMax } = this.#deps
    const stopTimer = clock.after(handlerMsMax, () => {
      this.#stopping.abort()
    })
    await Promise.all(this.#loops.values())
    stopTimer.cancel()
    if (!this.#session.isClosed) await this.#session.commits.flush()
    if (this.#failure !== undefined) throw this.#failure
  }

  #fail(error: SluiceError): void {
    this.#failure ??= error
    this.#ending.abort()
  }

  #startLoop(partition: GroupPartition): void {
    if (this.#loops.has(partition)) return
    const loop = this.#readAll(partition)
      .catch((cause: unknown) => {
        this.#fail(sluiceErrorOf(cause, `reading ${partition.reader.topic}`))
      })
      .finally(() => this.#loops.delete(partition))
    this.#loops.set(partition, loop)
  }

  #hasEnded({ phase }: GroupPartition): boolean {
    return phase !== 'reading' || this.#ending.signal.aborted || this.#session.isClosed
  }

  async #readAll(partition: GroupPartition): Promise<void> {
    const { reader } = partition
    const { fetcher, turns } = this.#session.reading
    const executor = new KeyedExecutor({
      busyCountMax: this.#byKey ? this.#handlerCountMax : 1,
      heldBytesMax: () => Math.max(waitingBytesMin, this.#deps.waitingBytesMax / this.#loops.size),
      onError: (cause) => {
        this.#fail(sluiceErrorOf(cause, 'processing a record'))
      },
    })
    const ending = combineSignals(partition.revoking, this.#ending.signal)
    const stopping = combineSignals(partition.signal, this.#stopping.signal)
    const signals = { ending: ending.signal, stopping: stopping.signal }
    while (!this.#hasEnded(partition)) {
      if (reader.isPaused || reader.peek() === undefined) {
        await fetcher.arrived.wait({ signal: ending.signal })
        turns.restart()
      } else await this.#readBatch(partition, executor, signals)
    }
    await executor.idle()
    const isWritten = (): boolean => !this.#unwrittenCounts.has(partition)
    if (!isWritten()) await this.#written.until(isWritten, { signal: stopping.signal })
    partition.rewind()
    ending.release()
    stopping.release()
  }

  async #readBatch(
    partition: GroupPartition,
    executor: KeyedExecutor,
    signals: ProcessingSignals,
  ): Promise<void> {
    const { reader } = partition
    const { generation } = reader
    const { reading: collector } = this.#session
    const stored = reader.peek()
    const handle = this.#deps.handles.get(reader.topic)
    if (stored === undefined || handle === undefined) return
    const opened = await collector.open(stored)
    const topic = hasSchemas(handle) ? await collector.schemas.topicFor(handle, [opened]) : handle
    const isCurrent = (): boolean =>
      !this.#hasEnded(partition) && !reader.isPaused && reader.generation === generation
    const { position } = reader
    if (topic === undefined || position === undefined || !isCurrent()) return
    const owner = partition.owner()
    const source = { topic, partition: reader.partition, owner, group: collector.group }
    const range = { from: position, to: stored.nextOffset }
    collector.traceReceive(source, [opened], range)
    const records = new BatchIterator(source, [opened], range)
    // A serde or a handler may modify the bytes that it is given, so retries and dead-letter records then need a backup.
    const isExposed = !isReadOnlySerde(handle.key) || !isReadOnlySerde(handle.value)
    const restore: RecordRestorer<K, V> = isExposed
      ? restorerOf(source, [opened])
      : (record) => ConsumedRecord.copyOf(record)
    const host = this.#hostOf({ partition, owner }, signals, restore)
    const memory = opened.decompressed ?? stored.bytes
    await executor.feed(() => {
      const record = isCurrent() ? records.nextRecord() : undefined
      if (record === undefined) return undefined
      reader.advance(offset(record.offset + 1))
      owner.delivered(record.offset)
      // eslint-disable-next-line @typescript-eslint/promise-function-async -- async would add promises to every record
      const run = (): Promise<boolean> => this.#deps.processor.process(record, host)
      return { key: this.#byKey ? keyOf(record) : undefined, run, memory }
    })
    if (!isCurrent()) return
    advanceTo(reader, stored.nextOffset)
    collector.fetcher.replan()
  }

  #hostOf(
    source: RecordOwner,
    signals: ProcessingSignals,
    restore: RecordRestorer<K, V>,
  ): ProcessingHost<K, V> {
    const { partition } = source
    const { reading: collector } = this.#session
    return {
      signals,
      restore,
      schedule: <T>(start: () => T | Promise<T>): T | Promise<T | 'ended'> => {
        const mustWait = partition.reader.isPaused || this.#isOver(source) || collector.isYieldDue()
        return mustWait || !this.#semaphore.tryAcquire() ? this.#startLater(source, start) : start()
      },
      returned: () => {
        this.#semaphore.release()
      },
      finished: (record, writes) => {
        if (writes === undefined) record.done()
        else
          this.#finishAfter(writes, record, source).catch((cause: unknown) => {
            this.#fail(sluiceErrorOf(cause, 'processing a record'))
          })
      },
      failed: (record, failure) => {
        partition.failed = { offset: record.offset, ...failure }
      },
    }
  }

  /** Whether the record may belong to another member by now, or this member has rewound to an earlier offset. */
  #isOver({ partition, owner }: RecordOwner): boolean {
    return this.#hasEnded(partition) || !owner.isCurrent()
  }

  /** Later records may have been handled by the time a write fails, so the failure policy cannot apply to it. */
  async #finishAfter(
    writes: WritesOutcome,
    record: ConsumedRecord<K, V>,
    { partition, owner }: RecordOwner,
  ): Promise<void> {
    const counts = this.#unwrittenCounts
    counts.set(partition, (counts.get(partition) ?? 0) + 1)
    const failure = await writes
    if (failure === undefined) record.done()
    else if (!isOutage(failure)) this.#fail(writeError(record, failure))
    else if (owner.isCurrent() && !this.#hasEnded(partition)) {
      partition.rewind()
      this.#session.reading.fetcher.replan()
    }
    const count = (counts.get(partition) ?? 0) - 1
    if (count > 0) counts.set(partition, count)
    else {
      counts.delete(partition)
      this.#written.notify()
    }
  }

  /** Starts a handler once a concurrency slot is free and its partition is not paused, unless processing ends first. */
  async #startLater<T>(source: RecordOwner, start: () => T | Promise<T>): Promise<T | 'ended'> {
    const { reader } = source.partition
    const { reading: collector } = this.#session
    const { signal } = this.#ending
    const isOver = (): boolean => this.#isOver(source)
    const isPaused = (): boolean => reader.isPaused
    for (;;) {
      if (isPaused())
        await collector.fetcher.arrived.until(() => !isPaused() || isOver(), { signal })
      if (isOver()) return 'ended'
      await this.#semaphore.acquire()
      // Handlers that yielded together resume one by one, so each checks again whether the previous one ran for long.
      while (collector.isYieldDue() && !isOver()) await collector.yieldToEventLoop(signal)
      if (!isPaused() && !isOver()) return start()
      this.#semaphore.release()
    }
  }
}

function writeError<K, V>(record: ConsumedRecord<K, V>, cause: SluiceError): SluiceError {
  const { code, outcome, isRetriable } = cause
  const message = `the record at offset ${record.offset} of ${record.topic}-${record.partition} was not committed, because a write of its handler failed: ${cause.message}. To retry or dead-letter such a record, await send or flush in the handler`
  return new SluiceError(code, message, { outcome, isRetriable, cause })
}

function advanceTo(reader: PartitionReader, next: number): void {
  if ((reader.position ?? next) < next) reader.advance(offset(next))
}

/**
 * Returns a hash of the key that orders the record. Two keys with the same hash merely run one after the other. Keyless
 * records have none, and are not ordered relative to each other.
 */
function keyOf<K, V>(record: ConsumedRecord<K, V>): number | undefined {
  const { key } = record.raw()
  return key && murmur2(key)
}
