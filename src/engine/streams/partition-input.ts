/**
 * One partition that a task reads, record by record. A record counts as read once it was taken: so the
 * reader's position is always the offset at which another process would have to go on.
 */
import { offset } from '../../base/id.ts'
import { type PartitionReader, type StoredBatch } from '../../core/client/partition-reader.ts'
import { type BytesRecord } from '../../core/topology/record.ts'
import { BatchIterator, type ConsumedRecord } from '../client/consumed-record.ts'
import { type Reading } from '../client/reading.ts'
import { type BytesTopic, topic } from '../client/topic-handle.ts'
import { type SchemaSides } from '../client/schemas/reading.ts'

type ConsumedBytes = ConsumedRecord<Uint8Array, Uint8Array | undefined>

interface OpenBatch {
  readonly stored: StoredBatch
  readonly generation: number
  readonly records: BatchIterator<Uint8Array, Uint8Array | undefined>
}

/** A partition, and its next record. */
export class PartitionInput {
  readonly reader: PartitionReader
  readonly #reading: Reading
  readonly #topic: BytesTopic
  readonly #schemas: SchemaSides | undefined
  #open: OpenBatch | undefined
  #next: ConsumedBytes | undefined

  /** With `schemas` a batch is opened only when the schemas of its records are known. */
  constructor(reading: Reading, reader: PartitionReader, schemas?: SchemaSides) {
    this.#schemas = schemas
    this.reader = reader
    this.#reading = reading
    this.#topic = topic(reader.topic)
  }

  /** True when a batch has arrived that was not opened yet: `refill` opens it. */
  isWaiting(): boolean {
    return this.peek() === undefined && this.reader.peek() !== undefined
  }

  /** True when the partition has no more records, by its leader's latest answer. */
  isAtEnd(): boolean {
    // A leader that has nothing for the reader says no more than that: its high watermark stays unknown.
    return !this.reader.isBehind && this.reader.peek() === undefined
  }

  /** The next record, if its batch is open. */
  peek(): ConsumedBytes | undefined {
    const open = this.#open
    if (open === undefined) return undefined
    if (open.generation !== this.reader.generation) {
      this.#open = undefined // the offset was deleted, and reading went on at another one
      this.#next = undefined
      return undefined
    }
    this.#next ??= open.records.nextRecord()
    if (this.#next === undefined) {
      this.#open = undefined
      this.reader.advance(open.stored.nextOffset)
      this.#reading.fetcher.reconsider()
    }
    return this.#next
  }

  /** Takes the next record, which then counts as read. */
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
    const part = await this.#reading.open(stored)
    if (this.#schemas !== undefined && !(await this.#reading.schemas.learn(this.#schemas, [part])))
      return
    if (reader.generation !== generation) return
    const source = { topic: this.#topic, partition: reader.partition }
    const range = { from: position, to: stored.nextOffset }
    this.#open = { stored, generation, records: new BatchIterator(source, [part], range) }
  }
}

/** The record as operators get it. One without a timestamp gets 0. */
export function bytesRecordOf(record: ConsumedBytes): BytesRecord {
  const { key, value } = record.raw()
  return { key, value, timestampMs: Math.max(0, record.timestampMs), headers: record.headers }
}
