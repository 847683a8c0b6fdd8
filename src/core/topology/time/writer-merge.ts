/**
 * Merges the records that several writers sent to one repartition partition: by stamp, then by writer, then by offset.
 * Records are thus processed out of offset order. The committed offset is that of the oldest waiting record, and
 * `MergePosition` says which later ones must not be processed again.
 */
import { present } from '../../../base/assert.ts'
import { type Progress } from './progress-header.ts'
import { type Stamped, StampedQueue } from './stamped-queue.ts'

/** With this many waiting records, equal stamps no longer wait for a lower writer, which could take unlimited memory. */
const tiedCountMax = 50_000

/** The records below `end` have been processed, except those of each writer from its offset in `firsts`. */
export interface MergePosition {
  readonly end: number
  readonly firsts: readonly number[]
}

export function isProcessed(
  position: MergePosition,
  writer: number | undefined,
  offset: number,
): boolean {
  return offset < ((writer === undefined ? undefined : position.firsts[writer]) ?? position.end)
}

interface Writer<T extends Stamped<T>> {
  readonly index: number
  readonly records: StampedQueue<T>
  watermarkMs: number
  throughMs: number
  isKnown: boolean
}

export class WriterMerge<T extends Stamped<T>> implements Progress {
  readonly #writers: Writer<T>[] = []
  /** The writer whose record is next, or for which all records wait. Undefined if it must be determined again. */
  #next: Writer<T> | undefined
  #count = 0

  constructor(writerCount: number) {
    this.#writer(writerCount - 1)
  }

  /** The number of waiting records. */
  get count(): number {
    return this.#count
  }

  get watermarkMs(): number {
    const { records, watermarkMs } = this.#lowest()
    return records.first?.stampMs ?? watermarkMs
  }

  get throughMs(): number {
    let ms = Infinity
    for (const { records, throughMs } of this.#writers)
      ms = Math.min(ms, records.first === undefined ? throughMs : records.first.stampMs - 1)
    return ms
  }

  /** The writer that holds the watermark back. */
  get slowestWriter(): number {
    return this.#lowest().index
  }

  /** True if some writer has sent nothing since this merge began. Its last marker may precede the committed offset. */
  get lacksProgress(): boolean {
    return this.#writers.some(({ isKnown }) => !isKnown)
  }

  add(index: number, record: T): void {
    const writer = this.#writer(index)
    if (++this.#count === tiedCountMax || writer.records.first === undefined) this.#next = undefined
    writer.records.push(record)
    // Without transactions, a restarted writer repeats older stamps. Its watermark goes back, so that the others wait.
    writer.watermarkMs = record.stampMs
    writer.throughMs = record.stampMs - 1
    writer.isKnown = true
  }

  mark(index: number, { watermarkMs, throughMs }: Progress): void {
    Object.assign(this.#writer(index), { watermarkMs, throughMs, isKnown: true })
    this.#next = undefined
  }

  /** Returns the next record, or undefined while a writer may still send an earlier one. */
  peek(): T | undefined {
    return this.#lowest().records.first
  }

  /** Returns the waiting record with the lowest offset, regardless of the watermark. */
  oldest(): T | undefined {
    let oldest: T | undefined
    for (const { records } of this.#writers)
      if ((records.first?.offset ?? Infinity) < (oldest?.offset ?? Infinity)) oldest = records.first
    return oldest
  }

  /** Removes the record that `peek` or `oldest` returned. */
  remove(record: T): void {
    let writer = this.#next
    if (writer?.records.first !== record)
      writer = this.#writers.find(({ records }) => records.first === record)
    present(writer, 'the writer of a merged record').records.shift()
    this.#count--
    this.#next = undefined
  }

  /** Returns the position after reading up to `readOffset`. `resumed` is the position from which this merge began. */
  position(readOffset: number, resumed: MergePosition): MergePosition {
    const firsts = this.#writers.map(
      ({ records, index }) =>
        records.first?.offset ?? Math.max(readOffset, resumed.firsts[index] ?? resumed.end),
    )
    return { end: Math.max(readOffset, resumed.end), firsts }
  }

  #lowest(): Writer<T> {
    if (this.#next !== undefined) return this.#next
    const ordersTies = this.#count < tiedCountMax
    let lowest = this.#writer(0)
    let lowestMs = Infinity
    for (const writer of this.#writers) {
      const { records, watermarkMs, throughMs } = writer
      // Half a millisecond sorts a writer after the records that have its watermark as their stamp.
      const ms =
        records.first?.stampMs ?? watermarkMs + (ordersTies && throughMs < watermarkMs ? 0 : 0.5)
      if (ms >= lowestMs) continue
      lowest = writer
      lowestMs = ms
    }
    this.#next = lowest
    return lowest
  }

  /** A writer beyond the known ones reads a partition that was added to a source topic. */
  #writer(index: number): Writer<T> {
    while (this.#writers.length <= index) {
      const records = new StampedQueue<T>()
      const at = this.#writers.length
      this.#writers.push({ index: at, records, watermarkMs: -1, throughMs: -1, isKnown: false })
    }
    return present(this.#writers[index], 'a writer')
  }
}
