/**
 * Collects the output and changelog records that tasks write, like `RecordCollector` in Kafka Streams, and sends them
 * in order per topic. Tasks add records without waiting. Backpressure applies in `send`, between two steps of a task.
 *
 * Without transactions, a changelog record is sent only after the output records before it are acknowledged.
 */
import { markJson } from '../../../../base/json-key.ts'
import { type BytesRecord } from '../../core/topology/record.ts'
import { type Admin } from '../../../../client/admin/admin.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type ProducerRecord } from '../../../../client/records.ts'
import { untracedTopic } from '../../../../client/producer/send-trace.ts'
import { type BytesTopic } from '../../../../client/topic-handle.ts'
import { batchBytesOf, fetchLimits, type TopicLimits } from '../plan/topic-limits.ts'

/** Changelog records are buffered until the commit or until they reach this size. Each early send stalls the tasks. */
const rowsBytesMax = 8 * 1024 * 1024
/** The approximate memory overhead of a buffered changelog record, excluding its key and value. */
const rowOverheadBytes = 256

type BytesInput = ProducerRecord<Uint8Array, Uint8Array | undefined>

/** Consecutive records of one topic, whose keys have the same format. */
interface Run {
  readonly jsonKeyStart: number | undefined
  readonly records: BytesInput[]
}

/** A record that a task writes. The producer gets this same object, so it must have no other fields. */
interface Output extends Pick<BytesRecord, 'key' | 'value' | 'headers'> {
  /** If undefined, the producer sets it. */
  readonly timestampMs: number | undefined
  /** If undefined, the key determines the partition. */
  readonly partition: number | undefined
}

/** A record that is held back, with its topic. */
type Deferred = readonly [topic: string, record: Output]

interface DeadLetter {
  readonly record: BytesRecord & { readonly topic: string }
  /** When the record failed. Used as the timestamp if the topic would reject the original one. */
  readonly failedAtMs: number
}

/** Sends the records, with or without transactions. */
export interface OutputWriter {
  /** True if a crash preserves either all records since the last commit or none. */
  readonly isAtomic?: boolean
  readonly sendMany: (topic: BytesTopic, records: readonly BytesInput[]) => Promise<void>
  readonly flush: () => Promise<void>
}

/** Buffers the records of all tasks in a thread. */
export class RecordCollector {
  readonly #writer: OutputWriter
  #pending = new Map<string, Run[]>()
  #pendingCount = 0
  /** Changelog records, grouped by the stage of their store (`changelogStages`). */
  #rows = new Map<number, Deferred[]>()
  /** The size of the records in stages above 0. `#rowsBytes` counts those of stage 0. */
  #stagedBytes = 0
  #rowsBytes = 0
  #last: Deferred[] = []
  #deadLetters: DeadLetter[] = []
  readonly #admin: Pick<Admin, 'describeConfig'>
  /** The limits of each dead-letter topic. Undefined if they cannot be read. */
  readonly #limits = new Map<string, TopicLimits | undefined>()

  readonly #holdsOutput: boolean
  /** The size of the pending records, if they are held. */
  #heldBytes = 0

  /**
   * `admin` is queried once per dead-letter topic. With `holdsOutput`, nothing is sent before a flush, so that no
   * transaction is open, and can time out, while the tasks wait for a call.
   */
  constructor(writer: OutputWriter, admin: Pick<Admin, 'describeConfig'>, holdsOutput = false) {
    this.#holdsOutput = holdsOutput
    this.#writer = writer
    this.#admin = admin
  }

  /** The number of records waiting for `send`. */
  get pendingCount(): number {
    return this.#pendingCount
  }

  /** With `jsonKeyStart`, the key is JSON from that byte on, and gets the field order of its topic. */
  add(name: string, record: Output, jsonKeyStart?: number): void {
    const { key, value } = record
    const runs = this.#pending.get(name) ?? []
    if (runs.length === 0) this.#pending.set(name, runs)
    let run = runs.at(-1)
    if (run === undefined || (key !== undefined && run.jsonKeyStart !== jsonKeyStart))
      runs.push((run = { jsonKeyStart, records: [] }))
    if (this.#holdsOutput)
      this.#heldBytes += (key?.length ?? 0) + (value?.length ?? 0) + rowOverheadBytes
    else this.#pendingCount += 1
    run.records.push(record)
  }

  /** Adds a dead-letter record. If it is too large for its topic, every send and flush rejects until `discard`. */
  addDeadLetter(deadLetter: DeadLetter): void {
    this.#deadLetters.push(deadLetter)
  }

  /**
   * Adds a changelog record. A store that has this row may never emit the same output again, such as the tombstone of a
   * merged session. A crash must therefore not preserve the row without that output.
   */
  addRow(topic: string, row: Output, stage: number): void {
    if (this.#writer.isAtomic === true) {
      this.add(topic, row)
      return
    }
    const rows = this.#rows.get(stage) ?? []
    if (rows.length === 0) this.#rows.set(stage, rows)
    rows.push([topic, row])
    const bytes = (row.key?.length ?? 0) + (row.value?.length ?? 0) + rowOverheadBytes
    if (stage === 0) this.#rowsBytes += bytes
    else this.#stagedBytes += bytes
  }

  /** True if only a commit can free the buffer, because later stages must wait until every store has been flushed. */
  isFull(): boolean {
    return this.#stagedBytes + this.#heldBytes >= rowsBytesMax
  }

  /** Adds a record for `flushLast`. */
  addLast(topic: string, row: Output): void {
    this.#last.push([topic, row])
  }

  /**
   * Passes the output records to the producer, and the changelog records too if their buffer is full. Waits while the
   * producer's buffer is full.
   */
  async send(): Promise<void> {
    if (this.#holdsOutput) return
    await (this.#rowsBytes < rowsBytesMax ? this.#sendPending() : this.#sendRows(0))
  }

  async #sendRows(stage: number): Promise<void> {
    const rows = this.#rows.get(stage) ?? []
    this.#rows.delete(stage)
    if (stage === 0) this.#rowsBytes = 0
    await this.#sendPending()
    if (rows.length === 0) return
    await this.#writer.flush()
    for (const [topic, row] of rows) this.add(topic, row)
    await this.#sendPending()
  }

  async #sendPending(): Promise<void> {
    for (
      let deadLetter = this.#deadLetters.shift();
      deadLetter;
      deadLetter = this.#deadLetters.shift()
    )
      this.add(deadLetter.record.topic, await this.#fitToTopic(deadLetter))
    const pending = this.#pending
    if (pending.size === 0) return
    this.#pending = new Map()
    this.#pendingCount = 0
    this.#heldBytes = 0
    for (const [name, runs] of pending)
      for (const run of runs) await this.#writer.sendMany(topicOf(name, run), run.records)
  }

  /** Drops the records that have not been passed to the producer. */
  discard(): void {
    this.#pending = new Map()
    this.#pendingCount = 0
    this.#heldBytes = 0
    this.#rows = new Map()
    this.#rowsBytes = 0
    this.#stagedBytes = 0
    this.#last = []
    this.#deadLetters = []
  }

  /** Like `flush`, but keeps the changelog records of stages above 0. Call it before the stores are flushed. */
  async flushOutput(): Promise<void> {
    await this.#sendRows(0)
    await this.#writer.flush()
  }

  /** Resolves when all records are acknowledged. Rejects if any record failed. */
  async flush(): Promise<void> {
    const stages = [...new Set([0, ...this.#rows.keys()])].sort((one, other) => one - other)
    this.#stagedBytes = 0
    for (const stage of stages) await this.#sendRows(stage)
    await this.#writer.flush()
  }

  async #fitToTopic(deadLetter: DeadLetter): Promise<Output> {
    const { record, failedAtMs } = deadLetter
    const { topic } = record
    const bytes = batchBytesOf(record)
    // The limit may have been raised since it was read.
    if (!this.#limits.has(topic) || bytes > (this.#limits.get(topic)?.recordBytesMax ?? Infinity))
      await this.#loadLimits(topic)
    const { recordBytesMax = Infinity, behindMsMax = Infinity } = this.#limits.get(topic) ?? {}
    if (bytes > recordBytesMax) {
      this.#deadLetters.unshift(deadLetter) // so that no later flush lets its input be committed
      const message = `a dead-letter record has ${bytes} bytes, but ${topic} accepts at most ${recordBytesMax}. Its input is not committed: raise max.message.bytes of ${topic}, and start the application again`
      throw new SluiceError('MESSAGE_TOO_LARGE', message)
    }
    // Half of the limit is reserved for the time until the broker receives the record.
    const isTooOld = failedAtMs - record.timestampMs > behindMsMax / 2
    const timestampMs = isTooOld ? failedAtMs : Math.min(record.timestampMs, failedAtMs)
    const { key, value, headers } = record
    return { key, value, timestampMs, headers, partition: undefined }
  }

  /**
   * An application may have permission to write to a topic but not to describe its configuration. After a retriable
   * error, the next dead-letter record tries again.
   */
  async #loadLimits(topic: string): Promise<void> {
    try {
      this.#limits.set(topic, await fetchLimits(topic, this.#admin))
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      if (!cause.isRetriable) this.#limits.set(topic, undefined)
    }
  }

  /** Sends and flushes the records from `addLast`. All earlier records must already be acknowledged. */
  async flushLast(): Promise<void> {
    const last = this.#last
    this.#last = []
    for (const [topic, row] of last) this.add(topic, row)
    await this.flush()
  }
}

function topicOf(name: string, { jsonKeyStart }: Run): BytesTopic {
  const topic = untracedTopic(name)
  if (jsonKeyStart === undefined) return topic
  const key: BytesTopic['key'] = { ...topic.key, serialize: (bytes) => topic.key.serialize(bytes) }
  return { ...topic, key: markJson(key, jsonKeyStart) }
}
