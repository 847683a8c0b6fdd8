/**
 * Implements `consumer.run` without transactions. Each partition has its own loop, so a slow partition does not delay
 * the others. A record is taken from the fetch buffer only when a handler is free, or to wait behind another record
 * with the same key.
 *
 * Invariants: the records of a partition (or of a key) are processed in order. No handler starts after the run or its
 * partition has ended, or while the partition is paused. A record that is not done is redelivered, to this member or
 * another.
 */
import { offset } from '../../../base/id.ts'
import { type PartitionReader } from '../../../core/client/partition-reader.ts'
import { type Clock } from '../../ports/clock.ts'
import { Gate } from '../../runtime/gate.ts'
import { BatchIterator, type ConsumedRecord, spareOf } from '../consumed-record.ts'
import { type SluiceError, sluiceErrorOf } from '../errors.ts'
import { type Handles } from '../topic-handle.ts'
import { eitherOf } from '../waiting.ts'
import { type GroupPartition, type PartitionOwner } from './group-partition.ts'
import { type GroupSession } from './group-session.ts'
import { Lanes } from './lanes.ts'
import { type RecordWork, type WorkHost, type WorkSignals } from './record-work.ts'
import { type RunOptions } from './run-options.ts'
import { hasSchemas } from '../schemas/schema-serde.ts'

const handlerCountMax = 64
/**
 * The minimum per-partition memory for records that wait behind others with the same key, whatever the consumer's
 * total.
 */
const waitingBytesMin = 1_048_576

export interface RunDeps<K, V> {
  readonly handles: Handles<K, V>
  readonly work: RecordWork<K, V>
  readonly clock: Clock
  /** How long handlers may keep running after the run ends. */
  readonly handlerMsMax: number
  /** Memory limit for records that wait behind others with the same key. */
  readonly waitingBytesMax: number
}

/** One call of `run`. */
export class HandlerRun<K, V> {
  readonly #session: GroupSession
  readonly #deps: RunDeps<K, V>
  readonly #byKey: boolean
  readonly #handlerCountMax: number
  readonly #gate: Gate
  readonly #loops = new Map<GroupPartition, Promise<void>>()
  /** Aborts when no more handlers may start. */
  readonly #ending = new AbortController()
  /** Aborts when running handlers must stop. */
  readonly #stopping = new AbortController()
  #failure: SluiceError | undefined

  constructor(session: GroupSession, deps: RunDeps<K, V>, { concurrency }: RunOptions<K, V>) {
    this.#session = session
    this.#deps = deps
    this.#byKey = concurrency?.by === 'key'
    this.#handlerCountMax = concurrency?.max ?? handlerCountMax
    this.#gate = new Gate({ widthMax: this.#handlerCountMax, queueCountMax: Infinity })
  }

  /**
   * Resolves after `signal` aborts or the consumer closes, once all handlers have finished. Processed offsets are
   * committed by then, or by the consumer's `close`.
   */
  async toEnd(signal: AbortSignal | undefined): Promise<void> {
    const { changed, reading } = this.#session
    const ending = eitherOf(this.#ending.signal, signal)
    ending.signal.addEventListener(
      'abort',
      () => {
        this.#ending.abort()
      },
      { once: true },
    )
    while (!this.#ending.signal.aborted && !this.#session.isClosed) {
      const failure = reading.takeFailure()
      if (failure !== undefined) this.#fail(failure)
      for (const partition of this.#session.reads()) this.#begin(partition)
      await reading.news(this.#ending.signal, [changed])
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

  #begin(partition: GroupPartition): void {
    if (this.#loops.has(partition)) return
    const loop = this.#readAll(partition)
      .catch((cause: unknown) => {
        this.#fail(sluiceErrorOf(cause, `reading ${partition.reader.topic}`))
      })
      .finally(() => this.#loops.delete(partition))
    this.#loops.set(partition, loop)
  }

  #isOver({ phase }: GroupPartition): boolean {
    return phase !== 'reading' || this.#ending.signal.aborted || this.#session.isClosed
  }

  async #readAll(partition: GroupPartition): Promise<void> {
    const { reader } = partition
    const { fetcher, turns } = this.#session.reading
    const lanes = new Lanes(this.#byKey ? this.#handlerCountMax : 1, (cause) => {
      this.#fail(sluiceErrorOf(cause, 'processing a record'))
    })
    const ending = eitherOf(partition.leaving, this.#ending.signal)
    const stopping = eitherOf(partition.signal, this.#stopping.signal)
    const signals = { ending: ending.signal, stopping: stopping.signal }
    while (!this.#isOver(partition)) {
      if (reader.isPaused || reader.peek() === undefined) {
        await fetcher.arrived.wait({ signal: ending.signal })
        turns.restart()
      } else await this.#readBatch(partition, lanes, signals)
    }
    await lanes.idle()
    partition.rewind()
    ending.release()
    stopping.release()
  }

  async #readBatch(partition: GroupPartition, lanes: Lanes, signals: WorkSignals): Promise<void> {
    const { reader } = partition
    const { generation } = reader
    const { reading } = this.#session
    const stored = reader.peek()
    const given = this.#deps.handles.get(reader.topic)
    if (stored === undefined || given === undefined) return
    const opened = await reading.open(stored)
    const topic = hasSchemas(given) ? await reading.schemas.topicFor(given, [opened]) : given
    const isCurrent = (): boolean =>
      !this.#isOver(partition) && !reader.isPaused && reader.generation === generation
    const { position } = reader
    if (topic === undefined || position === undefined || !isCurrent()) return
    const owner = partition.owner()
    const source = { topic, partition: reader.partition, owner }
    const range = { from: position, to: stored.nextOffset }
    const records = new BatchIterator(source, [opened], range)
    const host: WorkHost<K, V> = {
      signals,
      // A handler may modify the record's bytes, so retries and dead-letter records use a copy.
      again: spareOf(source, [opened]),
      inTurn: async (work) => this.#inTurn(partition, owner, work),
      failed: (record, failure) => {
        partition.failed = { offset: record.offset, ...failure }
      },
    }
    const bytesMax = (): number =>
      Math.max(waitingBytesMin, this.#deps.waitingBytesMax / this.#loops.size)
    for (;;) {
      await lanes.waitForCapacity(bytesMax)
      if (!isCurrent()) return
      const record = records.nextRecord()
      if (record === undefined) break
      reader.advance(offset(record.offset + 1))
      owner.handedOver(record.offset)
      lanes.add(this.#byKey ? keyOf(record) : '', {
        work: async () => this.#deal(record, host),
        memory: opened.plain ?? stored.bytes,
      })
    }
    advanceOver(reader, stored.nextOffset)
    reading.fetcher.reconsider()
  }

  async #deal(record: ConsumedRecord<K, V>, host: WorkHost<K, V>): Promise<void> {
    try {
      if (await this.#deps.work.deal(record, host)) record.done()
    } catch (cause) {
      this.#fail(sluiceErrorOf(cause, 'processing a record'))
    }
  }

  /**
   * Starts a handler once a concurrency slot is free and its partition is not paused. Gives up if processing ends
   * first, because the record may belong to another member by then, or this member has rewound to an earlier offset.
   */
  async #inTurn<T>(
    partition: GroupPartition,
    owner: PartitionOwner,
    work: () => Promise<T>,
  ): Promise<T | 'ended'> {
    const { reader } = partition
    const isGivenUp = (): boolean => this.#isOver(partition) || !owner.isCurrent()
    const { reading } = this.#session
    const { arrived } = reading.fetcher
    for (;;) {
      if (reader.isPaused)
        await arrived.until(() => !reader.isPaused || isGivenUp(), { signal: this.#ending.signal })
      if (isGivenUp()) return 'ended'
      const begun = await this.#gate.run(async () => {
        // Handlers that yielded together resume one by one, so each checks again whether the previous one ran for long.
        while (reading.isRestDue() && !isGivenUp()) await reading.rest(this.#ending.signal)
        return reader.isPaused || isGivenUp() ? undefined : { outcome: await work() }
      })
      if (begun !== undefined) return begun.outcome
    }
  }
}

function advanceOver(reader: PartitionReader, next: number): void {
  if ((reader.position ?? next) < next) reader.advance(offset(next))
}

/** Returns the record's lane. Keyless records have none, and are not ordered relative to each other. */
function keyOf<K, V>(record: ConsumedRecord<K, V>): string | undefined {
  const { key } = record.raw()
  return key === undefined ? undefined : String.fromCharCode(...key.subarray(0, 1000))
}
