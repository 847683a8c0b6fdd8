/**
 * Iterates over one input partition, record by record. The reader's position advances only when a record is taken.
 */
import { offset } from '../../../../base/id.ts'
import {
  newestTimestampMs,
  type PartitionReader,
  type StoredBatch,
} from '../../../../client/core/partition-reader.ts'
import { type BytesRecord, noHeaders, type RecordHeader } from '../../core/topology/record.ts'
import { BatchIterator, ConsumedRecord } from '../../../../client/consumer/consumed-record.ts'
import { type FetchCollector } from '../../../../client/consumer/fetch-collector.ts'
import { type BytesTopic, topic } from '../../../../client/topic-handle.ts'
import { type KeyValueSerdes } from '../../../../client/schema-binding.ts'

type ConsumedBytes = ConsumedRecord<Uint8Array, Uint8Array | undefined>

interface OpenBatch {
  readonly stored: StoredBatch
  readonly generation: number
  readonly records: BatchIterator<Uint8Array, Uint8Array | undefined>
  /** The records after the next one that `nextTimestampsMs` has read. */
  readonly ahead: ConsumedBytes[]
}

/** A partition reader with its current decoded batch. */
export class PartitionInput {
  readonly reader: PartitionReader
  readonly #reading: FetchCollector
  readonly #topic: BytesTopic
  readonly #schemas: KeyValueSerdes | undefined
  #open: OpenBatch | undefined
  #next: ConsumedBytes | undefined

  /** With `schemas`, a batch is opened only after the schemas of its records have been loaded. */
  constructor(reading: FetchCollector, reader: PartitionReader, schemas?: KeyValueSerdes) {
    this.#schemas = schemas
    this.reader = reader
    this.#reading = reading
    this.#topic = topic(reader.topic)
  }

  /** True if a fetched batch is waiting for `refill` to open it. */
  needsRefill(): boolean {
    return this.peek() === undefined && this.reader.peek() !== undefined
  }

  /** True if the partition has no more records, according to the latest fetch response. */
  isAtEnd(): boolean {
    // A leader with no new records may report nothing else, so the high watermark can be unknown.
    return !this.reader.isBehind && this.reader.peek() === undefined
  }

  /** Returns the next record without consuming it, if its batch is open. */
  peek(): ConsumedBytes | undefined {
    const open = this.#open
    if (open === undefined) return undefined
    if (open.generation !== this.reader.generation) {
      this.#open = undefined // the offset was deleted, and the reader was reset to another one
      this.#next = undefined
      return undefined
    }
    this.#next ??= open.ahead.shift() ?? open.records.nextRecord()
    if (this.#next === undefined) {
      this.#open = undefined
      // `isAtEnd` may already have skipped a transaction marker after the batch.
      this.reader.advance(offset(Math.max(open.stored.nextOffset, this.reader.position ?? 0)))
      this.#reading.fetcher.replan()
    }
    return this.#next
  }

  /** Returns the timestamps of the fetched records after the one that `peek` returned. A later batch counts as its newest record. */
  nextTimestampsMs(countMax: number): readonly number[] {
    const open = this.#open
    if (open === undefined) return []
    while (open.ahead.length < countMax) {
      const record = open.records.nextRecord()
      if (record === undefined) break
      open.ahead.push(record)
    }
    const timesMs = open.ahead.map(({ timestampMs }) => timestampMs)
    // Each transaction marker takes an offset too.
    const batches = timesMs.length < countMax ? this.reader.peekBatches(4 * countMax) : []
    for (const batch of batches)
      if (batch.baseOffset >= open.stored.nextOffset) timesMs.push(newestTimestampMs(batch))
    return timesMs.slice(0, countMax)
  }

  /** Consumes the record that `peek` returned. */
  take(): void {
    const record = this.#next
    if (record === undefined) return
    this.#next = undefined
    this.reader.advance(offset(record.offset + 1))
  }

  async refill(): Promise<void> {
    const { reader } = this
    const stored = reader.peek()
    const { generation, position } = reader
    if (this.#open !== undefined || stored === undefined || position === undefined) return
    const batch = await this.#reading.open(stored)
    if (this.#schemas !== undefined && !(await this.#reading.schemas.load(this.#schemas, [batch])))
      return
    if (reader.generation !== generation) return
    const source = { topic: this.#topic, partition: reader.partition, group: this.#reading.group }
    const range = { from: position, to: stored.nextOffset }
    this.#open = {
      stored,
      generation,
      records: new BatchIterator(source, [batch], range),
      ahead: [],
    }
  }
}

/** Converts a consumed record to the form that operators receive. A missing timestamp becomes 0. */
export function bytesRecordOf(record: ConsumedBytes, headers = headersOf(record)): BytesRecord {
  const { key, value } = record.raw()
  return { key, value, timestampMs: Math.max(0, record.timestampMs), headers }
}

function headersOf(record: ConsumedBytes): readonly RecordHeader[] {
  return ConsumedRecord.scanHeaders(record, isEmpty) ? noHeaders : record.headers
}

function isEmpty(bytes: Uint8Array, from: number, to: number): boolean {
  return to === from + 1 && bytes[from] === 0
}
