/**
 * The async iterator behind `subscribe`. Within a fetched batch, a step is synchronous apart from the promise that the
 * iterator protocol requires. Between batches, it waits for the consumer. Exiting the loop loses no records, because a
 * batch stays in its reader until its last record is delivered.
 */
import { offset } from '../../base/id.ts'
import { type PartitionReader, type StoredBatch } from '../core/partition-reader.ts'
import { BatchIterator, type ConsumedRecord, type RecordTracker } from './consumed-record.ts'
import { sluiceErrorOf } from '../errors.ts'
import { type FetchCollector } from './fetch-collector.ts'
import { type Handles } from '../topic-handle.ts'
import { hasSchemas } from '../schema-binding.ts'

/** The consumer functions that the iterator needs. */
export interface IteratorHost {
  readonly begin: () => Promise<void>
  /** Returns the next partition with records, or undefined if the consumer is closed. */
  readonly next: () => Promise<PartitionReader | undefined>
  readonly isStopped: () => boolean
  readonly reading: FetchCollector
  /**
   * Called once. `hasExited` is true if the application exited the loop, most likely while it was processing a record.
   */
  readonly end: (options: { readonly hasExited: boolean }) => void
}

/** Yields records one at a time. Within a batch, `next` only advances the cursor and wraps the record. */
export class RecordIterator<K, V> implements AsyncIterableIterator<ConsumedRecord<K, V>> {
  readonly #handles: Handles<K, V>
  readonly #host: IteratorHost
  #hasBegun = false
  #hasEnded = false
  /** Set while a call of `next` is waiting. Later calls queue behind it. */
  #waiting: Promise<void> | undefined
  #current:
    | {
        readonly reader: PartitionReader
        readonly generation: number
        readonly records: BatchIterator<K, V>
        readonly stored: StoredBatch
        readonly owner: RecordTracker | undefined
      }
    | undefined

  constructor(handles: Handles<K, V>, host: IteratorHost) {
    this.#handles = handles
    this.#host = host
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  // eslint-disable-next-line @typescript-eslint/promise-function-async -- one promise a record: async would add a second
  next(): Promise<IteratorResult<ConsumedRecord<K, V>, undefined>> {
    if (this.#waiting !== undefined) return this.#waiting.then(async () => this.next())
    try {
      const record = this.#host.reading.turns.isPauseDueAfterStep()
        ? undefined
        : this.#nextInBatch()
      if (record !== undefined) return Promise.resolve({ done: false, value: record })
    } catch (cause) {
      this.#end()
      return Promise.reject(sluiceErrorOf(cause, 'reading'))
    }
    const next = this.#nextFromNewBatch()
    const clearWaiting = (): void => {
      this.#waiting = undefined
    }
    this.#waiting = next.then(clearWaiting, clearWaiting)
    return next
  }

  async return(): Promise<IteratorResult<ConsumedRecord<K, V>, undefined>> {
    this.#end({ hasExited: true })
    return Promise.resolve({ done: true, value: undefined })
  }

  #nextInBatch(): ConsumedRecord<K, V> | undefined {
    const current = this.#current
    if (current === undefined) return undefined
    const { reader, generation, records, stored, owner } = current
    if (reader.generation !== generation || reader.isPaused || this.#host.isStopped()) {
      this.#current = undefined
      return undefined
    }
    const record = records.nextRecord()
    if (record !== undefined) {
      reader.advance(offset(record.offset + 1))
      owner?.delivered(record.offset)
      return record
    }
    this.#current = undefined
    reader.advance(stored.nextOffset)
    this.#host.reading.fetcher.replan()
    return undefined
  }

  async #nextFromNewBatch(): Promise<IteratorResult<ConsumedRecord<K, V>, undefined>> {
    try {
      const { reading: collector } = this.#host
      if (collector.isYieldDue()) await collector.yieldToEventLoop()
      const next = this.#nextInBatch()
      if (next !== undefined) return { done: false, value: next }
      while (!this.#hasEnded) {
        if (!this.#hasBegun) await this.#begin()
        if (this.#hasExited()) break
        const reader = await this.#host.next()
        if (reader === undefined || this.#hasExited()) break
        await this.#openNext(reader)
        if (this.#hasExited()) break
        const record = this.#nextInBatch()
        if (record !== undefined) return { done: false, value: record }
      }
    } catch (cause) {
      if (!this.#hasExited()) {
        this.#end()
        throw sluiceErrorOf(cause, 'reading')
      }
    }
    this.#end()
    return { done: true, value: undefined }
  }

  async #begin(): Promise<void> {
    await this.#host.begin()
    this.#hasBegun = true
    if (this.#hasExited()) this.#host.end({ hasExited: true })
  }

  /** True if the application exited the loop during an `await`, so that no more records may be taken. */
  #hasExited(): boolean {
    return this.#hasEnded
  }

  async #openNext(reader: PartitionReader): Promise<void> {
    const { generation } = reader
    const stored = reader.peek()
    const handle = this.#handles.get(reader.topic)
    if (stored === undefined || handle === undefined) return
    const opened = await this.#host.reading.open(stored)
    const topic = hasSchemas(handle)
      ? await this.#host.reading.schemas.topicFor(handle, [opened])
      : handle
    const { position, partition } = reader
    if (topic === undefined || reader.generation !== generation || position === undefined) return
    const range = { from: position, to: stored.nextOffset }
    const owner = this.#host.reading.ownerOf(reader)
    const source = { topic, partition, owner, group: this.#host.reading.group }
    this.#host.reading.traceReceive(source, [opened], range)
    const records = new BatchIterator(source, [opened], range)
    this.#current = { reader, generation, records, stored, owner }
  }

  #end(options = { hasExited: false }): void {
    if (this.#hasBegun && !this.#hasEnded) this.#host.end(options)
    this.#hasEnded = true
    this.#current = undefined
  }
}
