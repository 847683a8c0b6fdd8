/**
 * Collects the records that tasks write, to topics and to changelogs, and sends those of each topic in the order
 * in which they were written. Tasks write without waiting; the worker waits in `send`, between two turns of a task.
 * Without transactions, a row is sent to its changelog only when the results before it are acknowledged.
 */
import { type BytesRecord } from '../../core/topology/record.ts'
import { type Admin } from '../client/admin.ts'
import { SluiceError } from '../client/errors.ts'
import { type ProducerRecord } from '../client/records.ts'
import { type BytesTopic, topic } from '../client/topic-handle.ts'
import { batchBytesOf, limitsOf, type TopicLimits } from './topic-limits.ts'

/** Rows wait for the commit until they take this much memory. Each time that they do, tasks wait for the brokers. */
const rowsBytesMax = 8 * 1024 * 1024
/** The memory of a waiting row beside its key and value, roughly. */
const rowOverheadBytes = 256

type BytesInput = ProducerRecord<Uint8Array, Uint8Array | undefined>

/** A record that a task writes. */
export type Output = Pick<BytesRecord, 'key' | 'value'> &
  Partial<Pick<BytesRecord, 'timestampMs' | 'headers'>> & {
    readonly topic: string
    /** Absent: the key decides. */
    readonly partition?: number | undefined
  }

/** A dead letter, and the headers that are sent in its place where it would be too large. */
interface Letter {
  readonly whole: BytesRecord & { readonly topic: string }
  readonly shortHeaders: BytesRecord['headers']
  /** When its record failed: the letter has this time where its topic would refuse the record's own. */
  readonly failedAtMs: number
}

/** The producer that sends the records, or a transaction of it. */
export interface OutputWriter {
  /** True when a crash keeps all records since the last commit or none. */
  readonly isAtomic?: boolean
  readonly sendMany: (topic: BytesTopic, records: readonly BytesInput[]) => Promise<void>
  readonly flush: () => Promise<void>
}

/** The records that all tasks of a process write. */
export class Outputs {
  readonly #writer: OutputWriter
  #waiting = new Map<string, BytesInput[]>()
  #waitingCount = 0
  /** Rows for changelogs, by the stage of their store (`changelogStages`). */
  #rows = new Map<number, Output[]>()
  /** Bytes of the rows in stages above 0. `#rowsBytes` counts those of stage 0. */
  #stagedBytes = 0
  #rowsBytes = 0
  #last: Output[] = []
  #letters: Letter[] = []
  readonly #admin: Pick<Admin, 'describeConfig'>
  /** The limits of each topic of dead letters; undefined where they are not told. */
  readonly #limits = new Map<string, TopicLimits | undefined>()

  /** `admin` is asked once for each topic of dead letters. */
  constructor(writer: OutputWriter, admin: Pick<Admin, 'describeConfig'>) {
    this.#writer = writer
    this.#admin = admin
  }

  /** How many records wait for `send`. */
  get waitingCount(): number {
    return this.#waitingCount
  }

  add({ topic: name, key, value, timestampMs, headers, partition }: Output): void {
    const records = this.#waiting.get(name) ?? []
    if (records.length === 0) this.#waiting.set(name, records)
    this.#waitingCount += 1
    // Nearly all records are of the first kind, which is made without copies.
    if (timestampMs !== undefined && headers !== undefined && partition === undefined)
      records.push({ key, value, timestampMs, headers })
    else
      records.push({
        key,
        value,
        ...(timestampMs !== undefined && { timestampMs }),
        ...(headers !== undefined && { headers }),
        ...(partition !== undefined && { partition }),
      })
  }

  /** Adds a dead letter. Its topic has to take it: else the next start would meet the same record. */
  addLetter(letter: Letter): void {
    this.#letters.push(letter)
  }

  /**
   * Adds a row for a changelog. A store that has the row may never make the same results again, such as the
   * deletion of a session that grew: so a crash must not keep the row without them.
   */
  addRow(row: Output, stage: number): void {
    if (this.#writer.isAtomic === true) {
      this.add(row)
      return
    }
    const rows = this.#rows.get(stage) ?? []
    if (rows.length === 0) this.#rows.set(stage, rows)
    rows.push(row)
    const bytes = (row.key?.length ?? 0) + (row.value?.length ?? 0) + rowOverheadBytes
    if (stage === 0) this.#rowsBytes += bytes
    else this.#stagedBytes += bytes
  }

  /** True when only a commit can free the memory: rows of later stages wait until every store has been flushed. */
  isFull(): boolean {
    return this.#stagedBytes >= rowsBytesMax
  }

  /** Adds a record for `flushLast`. */
  addLast(output: Output): void {
    this.#last.push(output)
  }

  /** Gives the results to the producer, and the rows if too many wait. Waits while its memory is used up. */
  async send(): Promise<void> {
    await (this.#rowsBytes < rowsBytesMax ? this.#sendWaiting() : this.#sendRows(0))
  }

  async #sendRows(stage: number): Promise<void> {
    const rows = this.#rows.get(stage) ?? []
    this.#rows.delete(stage)
    if (stage === 0) this.#rowsBytes = 0
    await this.#sendWaiting()
    if (rows.length === 0) return
    await this.#writer.flush()
    for (const row of rows) this.add(row)
    await this.#sendWaiting()
  }

  async #sendWaiting(): Promise<void> {
    for (let letter = this.#letters.shift(); letter; letter = this.#letters.shift())
      this.add(await this.#fitting(letter))
    const waiting = this.#waiting
    if (waiting.size === 0) return
    this.#waiting = new Map()
    this.#waitingCount = 0
    for (const [name, records] of waiting) await this.#writer.sendMany(topic(name), records)
  }

  /** Drops the records that the producer did not get yet. */
  discard(): void {
    this.#waiting = new Map()
    this.#waitingCount = 0
    this.#rows = new Map()
    this.#rowsBytes = 0
    this.#stagedBytes = 0
    this.#last = []
    this.#letters = []
  }

  /** As `flush`, but leaves the rows of stages above 0. For use before the stores are flushed. */
  async flushResults(): Promise<void> {
    await this.#sendRows(0)
    await this.#writer.flush()
  }

  /** Resolves when all records are acknowledged; rejects if one was lost. */
  async flush(): Promise<void> {
    const stages = [...new Set([0, ...this.#rows.keys()])].sort((one, other) => one - other)
    this.#stagedBytes = 0
    for (const stage of stages) await this.#sendRows(stage)
    await this.#writer.flush()
  }

  async #fitting({ whole, shortHeaders, failedAtMs }: Letter): Promise<Output> {
    const { topic } = whole
    if (!this.#limits.has(topic)) await this.#learnLimits(topic)
    const { recordBytesMax = Infinity, behindMsMax = Infinity } = this.#limits.get(topic) ?? {}
    // Half of the limit is left for the way to the broker.
    const isTooOld = failedAtMs - whole.timestampMs > behindMsMax / 2
    const timestampMs = isTooOld ? failedAtMs : Math.min(whole.timestampMs, failedAtMs)
    if (batchBytesOf(whole) <= recordBytesMax) return { ...whole, timestampMs }
    return { topic, key: undefined, value: undefined, timestampMs, headers: shortHeaders }
  }

  /** A program that may write to a topic may have no right to see its settings. After other errors the next letter asks again. */
  async #learnLimits(topic: string): Promise<void> {
    try {
      this.#limits.set(topic, await limitsOf(topic, this.#admin))
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      if (!cause.isRetriable) this.#limits.set(topic, undefined)
    }
  }

  /** As `flush`, for the records of `addLast`: those before them must be acknowledged. */
  async flushLast(): Promise<void> {
    const last = this.#last
    this.#last = []
    for (const output of last) this.add(output)
    await this.flush()
  }
}
