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
import { type PartitionReader } from '../core/partition-reader.ts'
import { type Clock } from '../../ports/clock.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { Semaphore } from '../../runtime/semaphore.ts'
import { BatchIterator, type ConsumedRecord, restorerOf } from '../consumer/consumed-record.ts'
import { SluiceError, sluiceErrorOf } from '../errors.ts'
import { isOutage } from '../handler/error-classification.ts'
import { type WritesOutcome } from '../handler/pending-writes.ts'
import { type Handles } from '../topic-handle.ts'
import { combineSignals } from '../cluster/deadline.ts'
import { type GroupPartition, type PartitionTracker } from './group-partition.ts'
import { type GroupSession } from './group-session.ts'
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
    const executor = new KeyedExecutor(this.#byKey ? this.#handlerCountMax : 1, (cause) => {
      this.#fail(sluiceErrorOf(cause, 'processing a record'))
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
    const host: ProcessingHost<K, V> = {
      signals,
      // A handler may modify the record's bytes, so retries and dead-letter records use a copy.
      restore: restorerOf(source, [opened]),
      schedule: async (work) => this.#schedule(partition, owner, work),
      failed: (record, failure) => {
        partition.failed = { offset: record.offset, ...failure }
      },
    }
    const bytesMax = (): number =>
      Math.max(waitingBytesMin, this.#deps.waitingBytesMax / this.#loops.size)
    for (;;) {
      await executor.waitForCapacity(bytesMax)
      if (!isCurrent()) return
      const record = records.nextRecord()
      if (record === undefined) break
      reader.advance(offset(record.offset + 1))
      owner.delivered(record.offset)
      executor.add(this.#byKey ? keyOf(record) : '', {
        run: async () => this.#process(record, host, { partition, owner }),
        memory: opened.decompressed ?? stored.bytes,
      })
    }
    advanceTo(reader, stored.nextOffset)
    collector.fetcher.replan()
  }

  async #process(
    record: ConsumedRecord<K, V>,
    host: ProcessingHost<K, V>,
    source: RecordOwner,
  ): Promise<void> {
    try {
      const result = await this.#deps.processor.process(record, host)
      if (result === true) record.done()
      else if (result !== false)
        this.#finishAfter(result.writes, record, source).catch((cause: unknown) => {
          this.#fail(sluiceErrorOf(cause, 'processing a record'))
        })
    } catch (cause) {
      this.#fail(sluiceErrorOf(cause, 'processing a record'))
    }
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

  /**
   * Starts a handler once a concurrency slot is free and its partition is not paused. Gives up if processing ends
   * first, because the record may belong to another member by then, or this member has rewound to an earlier offset.
   */
  async #schedule<T>(
    partition: GroupPartition,
    owner: PartitionTracker,
    work: () => Promise<T>,
  ): Promise<T | 'ended'> {
    const { reader } = partition
    const hasEnded = (): boolean => this.#hasEnded(partition) || !owner.isCurrent()
    const { reading: collector } = this.#session
    const { arrived } = collector.fetcher
    for (;;) {
      if (reader.isPaused)
        await arrived.until(() => !reader.isPaused || hasEnded(), { signal: this.#ending.signal })
      if (hasEnded()) return 'ended'
      const started = await this.#semaphore.run(async () => {
        // Handlers that yielded together resume one by one, so each checks again whether the previous one ran for long.
        while (collector.isYieldDue() && !hasEnded())
          await collector.yieldToEventLoop(this.#ending.signal)
        return reader.isPaused || hasEnded() ? undefined : { outcome: await work() }
      })
      if (started !== undefined) return started.outcome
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

/** Returns the key that orders the record. Keyless records have none, and are not ordered relative to each other. */
function keyOf<K, V>(record: ConsumedRecord<K, V>): string | undefined {
  const { key } = record.raw()
  return key === undefined ? undefined : String.fromCharCode(...key.subarray(0, 1000))
}

interface KeyedTask {
  readonly run: () => Promise<void>
  /** The fetch buffer that contains the record. All of it is retained while the record waits. */
  readonly memory: Uint8Array
}

/**
 * Orders the processing of one partition's records in `run`. Tasks with the same key run sequentially, and those
 * with different keys concurrently. A task that waits for its key does not block other keys.
 */
class KeyedExecutor {
  readonly #busyCountMax: number
  readonly #onError: (cause: unknown) => void
  readonly #queues = new Map<string, KeyedTask[]>()
  /** Number of waiting tasks that retain each buffer. */
  readonly #memoryRefCounts = new Map<Uint8Array, number>()
  readonly #ended = new Notifier()
  #heldBytes = 0
  #busyCount = 0

  /**
   * At most `busyCountMax` tasks run concurrently. `onError` is called if a task rejects, which should never happen.
   */
  constructor(busyCountMax: number, onError: (cause: unknown) => void) {
    this.#busyCountMax = busyCountMax
    this.#onError = onError
  }

  /** Waits until another task could start immediately, and waiting tasks retain less than `bytesMax()`. */
  async waitForCapacity(bytesMax: () => number): Promise<void> {
    await this.#ended.until(
      () => this.#busyCount < this.#busyCountMax && this.#heldBytes < bytesMax(),
    )
  }

  /** Waits until all tasks have finished. */
  async idle(): Promise<void> {
    await this.#ended.until(() => this.#busyCount === 0)
  }

  /** Starts a task, or queues it if its key is busy. A task without a key starts immediately. */
  add(key: string | undefined, task: KeyedTask): void {
    const queue = key === undefined ? undefined : this.#queues.get(key)
    if (queue === undefined) {
      this.#drain(key, task.run).catch(this.#onError)
      return
    }
    queue.push(task)
    const count = this.#memoryRefCounts.get(task.memory) ?? 0
    if (count === 0) this.#heldBytes += task.memory.length
    this.#memoryRefCounts.set(task.memory, count + 1)
  }

  /** Runs the tasks of a key until none is left. */
  async #drain(key: string | undefined, first: () => Promise<void>): Promise<void> {
    const queue: KeyedTask[] = []
    if (key !== undefined) this.#queues.set(key, queue)
    this.#busyCount += 1
    await first()
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      this.#releaseMemory(next.memory)
      await next.run()
    }
    this.#busyCount -= 1
    if (key !== undefined) this.#queues.delete(key)
    this.#ended.notify()
  }

  #releaseMemory(memory: Uint8Array): void {
    const count = (this.#memoryRefCounts.get(memory) ?? 0) - 1
    if (count > 0) {
      this.#memoryRefCounts.set(memory, count)
      return
    }
    this.#memoryRefCounts.delete(memory)
    this.#heldBytes -= memory.length
    this.#ended.notify()
  }
}
