/**
 * The records and batches that a consumer delivers. Both are views of the fetch response. Keys, values and headers are
 * decoded lazily, with the topic's serdes.
 */
import { MalformedBytesError, SharedBytes, utf8 } from '../../base/bytes.ts'
import { crc32c } from '../../base/crc32c.ts'
import { int32At } from '../../base/big-endian.ts'
import { offset, type Offset, type PartitionIndex } from '../../base/id.ts'
import { type StoredBatch } from '../core/partition-reader.ts'
import { afterVarint, readHeaders, RecordCursor } from '../../protocol/core/record/batch-reader.ts'
import { type RecordHeader } from '../../protocol/core/record/batch-writer.ts'
import {
  isRetryOfOtherGroup,
  withoutRetryGroup,
} from '../../protocol/core/record/retry-group-header.ts'
import { SluiceError } from '../errors.ts'
import { type Inspect, inspectSymbol, formatObject, formatText } from '../format-record.ts'
import { type TopicHandle } from '../topic-handle.ts'

/** The origin of a record, shared by all records of a batch. */
export interface RecordSource<K, V> {
  readonly topic: TopicHandle<K, V>
  readonly partition: PartitionIndex
  /** Set for group consumers, which commit the records that are marked as done. */
  readonly owner?: RecordTracker | undefined
  /** The group or Streams application that reads. It skips the dead-letter records that were retried for another. */
  readonly group?: string | undefined
}

/** Tracks the delivery and completion of a partition's records. */
export interface RecordTracker {
  readonly delivered: (record: Offset) => void
  /** Called when the batch that starts at this offset is delivered. */
  readonly batchDelivered: (start: Offset) => void
  /** Switches that batch to per-record tracking. `offsets` yields its records. */
  readonly split: (batch: Offset, offsets: () => Iterable<Offset>) => void
  /** Marks the records in [`from`, `to`) as done. */
  readonly done: (from: Offset, to: Offset) => void
  /** Marks all delivered records below `to` as done. Resolves with true once their offset is committed. */
  readonly commit: (to: Offset) => Promise<boolean>
}

/**
 * A structured clone would silently omit every getter, and own getters would slow down all consumption. A field that
 * holds a symbol makes the clone fail with this text instead.
 */
const cloneGuard = Symbol('pass record.toJSON(): a ConsumedRecord')

async function commitThrough(owner: RecordTracker | undefined, to: number): Promise<boolean> {
  if (owner !== undefined) return owner.commit(offset(to))
  const message = 'committing requires a consumer group: client.consumer({ group })'
  throw new SluiceError('INVALID_ARGUMENT', message)
}

/**
 * A consumed record. `key` and `value` are deserialized on every access, so store them if you need them twice.
 * Retaining the record retains its whole fetch response (up to 1 MiB).
 *
 * `console.log` shows all fields. Use `toJSON()` to compare it with a plain object, or to pass it to a worker or
 * `structuredClone`, which both reject the record itself.
 */
export class ConsumedRecord<K, V> {
  /** Offset of the record in its partition. */
  declare readonly offset: Offset
  /** Timestamp in ms since the Unix epoch: create time or log append time, depending on the topic. -1 if absent. */
  declare readonly timestampMs: number
  /**
   * A stable hash of the topic, partition and content. It lets `deepStrictEqual` and `toEqual`, which compare fields
   * but not getters, distinguish records.
   */
  declare readonly fingerprint: number
  /** @internal */
  declare readonly cloneGuard: symbol
  /**
   * The record's location is kept in as few flat fields as possible: a nested object, or more fields, slows down all
   * consumption.
   */
  readonly #source: RecordSource<K, V>
  readonly #bytes: SharedBytes
  readonly #keyAt: number
  readonly #keyBytes: number
  readonly #valueBytes: number
  readonly #recordEnd: number

  /** Creates a view of the record at the cursor. */
  constructor(source: RecordSource<K, V>, bytes: BatchBytes, cursor: RecordCursor) {
    this.offset = cursor.offset as Offset // decoder: the batch header was verified
    this.timestampMs = cursor.timestampMs
    this.fingerprint = bytes.fingerprint
    this.cloneGuard = cloneGuard
    this.#source = source
    this.#bytes = bytes.shared
    this.#keyAt = cursor.keyAt
    this.#keyBytes = cursor.keyBytes
    this.#valueBytes = cursor.valueBytes
    this.#recordEnd = cursor.recordEnd
  }

  /** @internal Copies the record into a separate buffer, which does not retain its batch. */
  static copyOf<K, V>(record: ConsumedRecord<K, V>): ConsumedRecord<K, V> {
    const bytes = record.#bytes.view(record.#keyAt, record.#recordEnd - record.#keyAt).slice()
    const cursor = new RecordCursor()
    cursor.offsetDelta = record.offset // The base offset of a new cursor is 0.
    cursor.baseTimestampMs = record.timestampMs
    cursor.keyBytes = record.#keyBytes
    cursor.valueBytes = record.#valueBytes
    cursor.recordEnd = bytes.length
    const own = { shared: new SharedBytes(bytes), fingerprint: record.fingerprint }
    return new ConsumedRecord(record.#source, own, cursor)
  }

  /** @internal Passes the encoded headers to `read`, without allocating. */
  static scanHeaders<K, V, R>(
    record: ConsumedRecord<K, V>,
    read: (bytes: Uint8Array, from: number, to: number) => R,
  ): R {
    return read(record.#bytes.bytes, record.#valueAt() + record.valueBytes, record.#recordEnd)
  }

  /** Name of the topic. */
  get topic(): string {
    return this.#source.topic.name
  }

  /** Index of the partition. */
  get partition(): PartitionIndex {
    return this.#source.partition
  }

  /** The key, or undefined if it is null. Throws `DESERIALIZATION_FAILED` if the serde rejects it. */
  get key(): K | undefined {
    if (this.#keyBytes < 0) return undefined
    const key = this.#bytes.view(this.#keyAt, this.#keyBytes)
    return this.#decoded(this.#source.topic.key.deserialize, key)
  }

  /**
   * The value. Throws `DESERIALIZATION_FAILED` if the serde rejects it. Raw bytes are a view that retains the whole
   * fetch response (up to 1 MiB), so store `value.slice()` instead. The view's buffer cannot be transferred to a worker.
   */
  get value(): V {
    const value =
      this.#valueBytes < 0 ? undefined : this.#bytes.view(this.#valueAt(), this.#valueBytes)
    return this.#decoded(this.#source.topic.value.deserialize, value)
  }

  /** The headers, in the producer's order; names may repeat. */
  get headers(): readonly RecordHeader[] {
    const headers = readHeaders(
      this.#bytes.bytes,
      this.#valueAt() + this.valueBytes,
      this.#recordEnd,
      Infinity,
    )
    // A handler that sends its headers on must not reserve the new record for its group.
    return this.#source.group === undefined ? headers : withoutRetryGroup(headers)
  }

  /** Size of the serialized value in bytes, or 0 if it is null. */
  get valueBytes(): number {
    return Math.max(0, this.#valueBytes)
  }

  /** Returns the key and value without deserializing them. Null is returned as undefined. */
  raw(): { readonly key: Uint8Array | undefined; readonly value: Uint8Array | undefined } {
    const bytes = this.#bytes
    return {
      key: this.#keyBytes < 0 ? undefined : bytes.view(this.#keyAt, this.#keyBytes),
      value: this.#valueBytes < 0 ? undefined : bytes.view(this.#valueAt(), this.#valueBytes),
    }
  }

  /**
   * Marks the record as processed (consumer groups only). Its offset is committed once all earlier records of the
   * partition are processed too. After `tx.commitOffsets`, `done` and `commit` take effect only if that transaction
   * commits.
   */
  done(): void {
    this.#source.owner?.done(this.offset, offset(this.offset + 1))
  }

  /**
   * Commits this record and all earlier records of the partition (consumer groups only). Resolves with `false` if the
   * partition was reassigned to another member, which consumes them again.
   */
  async commit(): Promise<boolean> {
    return commitThrough(this.#source.owner, this.offset + 1)
  }

  /** Returns a plain object with the deserialized key and value, for `JSON.stringify` and logging. */
  toJSON(): {
    readonly topic: string
    readonly partition: PartitionIndex
    readonly offset: Offset
    readonly timestampMs: number
    readonly key: K | undefined
    readonly value: V
    readonly headers: readonly RecordHeader[]
  } {
    const { topic, partition, offset, timestampMs, key, value, headers } = this
    return { topic, partition, offset, timestampMs, key, value, headers }
  }

  [inspectSymbol](_depth: number, options: unknown, inspect: Inspect): string {
    const fields = {
      topic: () => this.topic,
      partition: () => this.partition,
      offset: () => this.offset,
      timestampMs: () => this.timestampMs,
      key: () => this.key,
      value: () => this.value,
      headers: () => this.headers.map(({ name, value }) => formatHeader(name, value)),
    }
    return formatObject('ConsumedRecord', fields, { options, inspect })
  }

  /** The value follows the key and the value's length prefix. */
  #valueAt(): number {
    return afterVarint(this.#bytes.bytes, this.#keyAt + Math.max(0, this.#keyBytes))
  }

  #decoded<T>(deserialize: (bytes: Uint8Array | undefined) => T, bytes: Uint8Array | undefined): T {
    try {
      return deserialize(bytes)
    } catch (cause) {
      const why = cause instanceof Error ? cause.message : String(cause)
      const location = `${this.topic}-${this.partition} at offset ${this.offset}`
      throw new SluiceError('DESERIALIZATION_FAILED', `${location}: ${why}`, { cause })
    }
  }
}

function formatHeader(name: string, value: Uint8Array | undefined): string {
  if (value === undefined) return name
  return `${name}=${formatText(value) ?? `(${value.length} bytes)`}`
}

/** The buffer that holds a batch's records. */
interface BatchBytes {
  readonly shared: SharedBytes
  readonly fingerprint: number
}

/** Combines the topic and partition with the batch's CRC, which covers the content of all its records. */
function fingerprintOf<K, V>(source: RecordSource<K, V>, { bytes, at }: StoredBatch): number {
  return int32At(bytes, at + 17) ^ crc32c(utf8(`${source.topic.name}-${source.partition}`))
}

/** A fetched batch, with its decompressed records if it was compressed. */
export interface OpenedBatch {
  readonly stored: StoredBatch
  readonly decompressed: Uint8Array | undefined
}

/** Returns a fresh copy of a record as it was fetched, even if a serde or handler has modified its bytes. */
export type RecordRestorer<K, V> = (record: ConsumedRecord<K, V>) => ConsumedRecord<K, V>

/** Backs up batches before any serde sees them. One copy per batch is cheaper than one per record. */
export function restorerOf<K, V>(
  source: RecordSource<K, V>,
  batches: readonly OpenedBatch[],
): RecordRestorer<K, V> {
  const backups = batches.map(copyOfBatch)
  return (record) => {
    const holding = backups.filter(({ stored }) => stored.nextOffset > record.offset)
    const only = { from: record.offset, to: record.offset + 1 }
    return ConsumedRecord.copyOf(new BatchIterator(source, holding, only).nextRecord() ?? record)
  }
}

function copyOfBatch({ stored, decompressed }: OpenedBatch): OpenedBatch {
  // Avoids `slice`: the native codecs return a `Buffer`, whose `slice` does not copy.
  const bytes = new Uint8Array(stored.bytes.subarray(stored.at, stored.at + stored.length))
  return {
    stored: { ...stored, bytes, at: 0 },
    decompressed: decompressed && new Uint8Array(decompressed),
  }
}

/**
 * Consecutive records of one partition. Iterating is synchronous and lazy, and may be repeated.
 *
 * @example
 * for await (const batch of consumer.batches(orders)) for (const record of batch) bill(record.value)
 */
export class RecordBatch<K, V> {
  /** Offset of the first record, even if compaction has removed it. */
  readonly baseOffset: Offset
  /** Offset at which the next batch of the partition starts. */
  readonly nextOffset: Offset
  /** Like `ConsumedRecord.fingerprint`: distinguishes batches with different content. */
  readonly fingerprint: number
  readonly #source: RecordSource<K, V>
  readonly #batches: readonly OpenedBatch[]

  constructor(
    source: RecordSource<K, V>,
    batches: readonly OpenedBatch[],
    range: { readonly from: Offset; readonly to: Offset },
  ) {
    this.#source = source
    this.#batches = batches
    this.fingerprint = batches.reduce((sum, part) => sum ^ fingerprintOf(source, part.stored), 0)
    this.baseOffset = range.from
    this.nextOffset = range.to
  }

  /** @internal Like `restorerOf`, for the records of `batch`. */
  static restorerOf<K, V>(batch: RecordBatch<K, V>): RecordRestorer<K, V> {
    return restorerOf(batch.#source, batch.#batches)
  }

  /** Name of the topic. */
  get topic(): string {
    return this.#source.topic.name
  }

  /** Index of the partition. */
  get partition(): PartitionIndex {
    return this.#source.partition
  }

  /** Like `ConsumedRecord.done`, for all records of the batch. */
  done(): void {
    this.#source.owner?.done(this.baseOffset, this.nextOffset)
  }

  /** Like `ConsumedRecord.commit`, for all records of the batch. */
  async commit(): Promise<boolean> {
    return commitThrough(this.#source.owner, this.nextOffset)
  }

  [inspectSymbol](_depth: number, options: unknown, inspect: Inspect): string {
    const { topic, partition, baseOffset, nextOffset } = this
    return `RecordBatch ${inspect({ topic, partition, baseOffset, nextOffset }, options)}`
  }

  [Symbol.iterator](): Iterator<ConsumedRecord<K, V>> {
    return this.#records(this.#perRecordOwner())
  }

  #records(owner: RecordTracker | undefined): BatchIterator<K, V> {
    const range = { from: this.baseOffset, to: this.nextOffset }
    return new BatchIterator({ ...this.#source, owner }, this.#batches, range)
  }

  /**
   * Wraps the owner for per-record marks. Until the first such mark, the batch is tracked as one item, which is
   * cheaper.
   */
  #perRecordOwner(): RecordTracker | undefined {
    const { owner } = this.#source
    if (owner === undefined) return undefined
    const split = (): void => {
      owner.split(this.baseOffset, () => this.#offsets())
    }
    return {
      ...owner,
      done: (from, to) => {
        split()
        owner.done(from, to)
      },
      commit: async (to) => {
        split()
        return owner.commit(to)
      },
    }
  }

  *#offsets(): Generator<Offset> {
    const records = this.#records(undefined)
    for (let record = records.nextRecord(); record !== undefined; record = records.nextRecord())
      yield record.offset
  }
}

/** Iterates over the records of several batches within an offset range. */
export class BatchIterator<K, V> implements Iterator<ConsumedRecord<K, V>> {
  readonly #source: RecordSource<K, V>
  readonly #batches: readonly OpenedBatch[]
  readonly #from: number
  readonly #to: number
  readonly #cursor = new RecordCursor()
  #bytes: BatchBytes = { shared: new SharedBytes(this.#cursor.bytes), fingerprint: 0 }
  #batchIndex = 0

  constructor(
    source: RecordSource<K, V>,
    batches: readonly OpenedBatch[],
    range: { readonly from: number; readonly to: number },
  ) {
    this.#source = source
    this.#batches = batches
    this.#from = range.from
    this.#to = range.to
  }

  next(): IteratorResult<ConsumedRecord<K, V>, undefined> {
    const record = this.nextRecord()
    return record === undefined ? { done: true, value: undefined } : { done: false, value: record }
  }

  /** The next record, or undefined after the last. */
  nextRecord(): ConsumedRecord<K, V> | undefined {
    try {
      while (this.#step()) {
        if (this.#cursor.offset < this.#from) continue
        if (this.#cursor.offset >= this.#to) return undefined
        const { topic, group } = this.#source
        if (group !== undefined && isRetryOfOtherGroup(this.#cursor, topic.name, group)) continue
        return new ConsumedRecord(this.#source, this.#bytes, this.#cursor)
      }
      return undefined
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      const location = `${this.#source.topic.name}-${this.#source.partition}`
      const message = `${location}: cannot decode the records of a batch: ${cause.message}`
      throw new SluiceError('CORRUPT_MESSAGE', message, { cause })
    }
  }

  /** Advances the cursor to the next record, and opens the next batch if necessary. */
  #step(): boolean {
    while (!this.#cursor.next()) if (!this.#openNext()) return false
    return true
  }

  #openNext(): boolean {
    const part = this.#batches[this.#batchIndex++]
    if (part === undefined) return false
    const { bytes, at } = part.stored
    if (part.decompressed === undefined) this.#cursor.open(bytes, at)
    else this.#cursor.openInflated(bytes, at, part.decompressed)
    this.#bytes = {
      shared: new SharedBytes(this.#cursor.bytes),
      fingerprint: fingerprintOf(this.#source, part.stored),
    }
    return true
  }
}
