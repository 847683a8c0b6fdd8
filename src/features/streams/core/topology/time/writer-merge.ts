/**
 * Merges the records that several writers sent to one repartition partition: by stamp, then by writer, then by offset.
 * Records are thus processed out of offset order. The committed offset is that of the oldest waiting record, and
 * `MergePosition` says which later ones must not be processed again.
 */
import { present } from '../../../../../base/assert.ts'
import { type Progress } from './progress-header.ts'
import { type Stamped, StampedQueue } from './stamped-queue.ts'
import { Tournament } from './tournament.ts'

/** With this many waiting records of one stamp, they no longer wait for a lower writer, which could take unlimited memory. */
const tiedCountMax = 50_000

/**
 * Up to this many writers, a position lists an offset for each. More would not fit in the offset metadata. In a _wide_
 * merge, one record therefore divides the processed ones from the others.
 */
const listedWriterCountMax = 256

interface StampedOffset {
  readonly stampMs: number
  readonly offset: number
}

interface MergeKey extends StampedOffset {
  readonly writer: number
}

/**
 * The records below `end` have been processed, except those of each writer from its offset in `firsts`. With `cut`, the
 * records that sort before it have been processed too, and a writer that `firsts` omits has no others.
 */
export interface MergePosition {
  readonly end: number
  readonly firsts: readonly number[]
  readonly cut?: MergeKey | undefined
  /** From a version that sorted equal stamps by offset: it has processed those with this stamp below this offset. */
  readonly ties?: StampedOffset | undefined
}

/** `writer` is undefined for a record without a stamp. */
export function isProcessed(
  { end, firsts, cut, ties }: MergePosition,
  writer: number | undefined,
  record: StampedOffset,
): boolean {
  if (writer === undefined || record.offset >= end) return record.offset < end
  if (cut === undefined) return record.offset < (firsts[writer] ?? end)
  if (record.stampMs === ties?.stampMs && record.offset < ties.offset) return true
  return record.offset < (firsts[writer] ?? 0) || isBefore(writer, record, cut)
}

function isBefore(writer: number, { stampMs, offset }: StampedOffset, other: MergeKey): boolean {
  if (stampMs !== other.stampMs) return stampMs < other.stampMs
  return writer === other.writer ? offset < other.offset : writer < other.writer
}

interface Writer<T extends Stamped<T>> {
  readonly index: number
  readonly records: StampedQueue<T>
  count: number
  watermarkMs: number
  throughMs: number
  isKnown: boolean
}

export class WriterMerge<T extends Stamped<T>> implements Progress {
  readonly #writers: Writer<T>[] = []
  /** Has the `orderMsOf` each writer. */
  #order = new Tournament(0)
  /** The writer whose record is next, or for which all records wait. Undefined if it must be determined again. */
  #next: Writer<T> | undefined
  #count = 0
  /** In a wide merge, the processed record that sorts last. */
  #processed: MergeKey = { stampMs: -1, writer: 0, offset: -1 }

  constructor(writerCount: number) {
    this.#writer(writerCount - 1)
  }

  get isWide(): boolean {
    return this.#writers.length > listedWriterCountMax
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
    const { first } = writer.records
    this.#count++
    writer.count++
    if (this.#count >= tiedCountMax && first?.stampMs === record.stampMs) this.#next = undefined
    writer.records.push(record)
    // Without transactions, a restarted writer repeats older stamps. Its watermark goes back, so that the others wait.
    writer.watermarkMs = record.stampMs
    writer.throughMs = record.stampMs - 1
    writer.isKnown = true
    if (first === undefined) this.#reorder(writer)
  }

  mark(index: number, { watermarkMs, throughMs }: Progress): void {
    this.#reorder(Object.assign(this.#writer(index), { watermarkMs, throughMs, isKnown: true }))
  }

  /** Accounts for a record that had been processed at the position from which this merge began. */
  skip(index: number, record: StampedOffset, { cut }: MergePosition): void {
    this.mark(index, { watermarkMs: record.stampMs, throughMs: record.stampMs - 1 })
    if (cut !== undefined && isBefore(index, record, cut)) this.#pass(index, record)
  }

  /** True if a record sorts before one that a wide merge has processed. It must not wait: no `cut` could describe that. */
  isOverdue(index: number, record: StampedOffset): boolean {
    return isBefore(index, record, this.#processed)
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
    writer = present(writer, 'the writer of a merged record')
    writer.records.shift()
    writer.count--
    if (this.isWide) this.#pass(writer.index, record)
    this.#count--
    this.#reorder(writer)
  }

  /** Returns the position after reading up to `readOffset`. `resumed` is the position from which this merge began. */
  position(readOffset: number, resumed: MergePosition): MergePosition {
    if (this.isWide) return this.#widePosition(readOffset, resumed)
    const firsts = this.#writers.map(
      ({ records, index }) =>
        records.first?.offset ?? Math.max(readOffset, resumed.firsts[index] ?? resumed.end),
    )
    return { end: Math.max(readOffset, resumed.end), firsts }
  }

  /** The caller processes nothing before it has read up to `resumed.end`. */
  #widePosition(readOffset: number, resumed: MergePosition): MergePosition {
    if (readOffset < resumed.end) return resumed
    let cut: MergeKey | undefined
    for (const { records, index } of this.#writers)
      for (let record = records.first; record !== undefined; record = record.next)
        if (cut === undefined || isBefore(index, record, cut))
          cut = { stampMs: record.stampMs, writer: index, offset: record.offset }
    // The merge may have had fewer writers before partitions were added.
    const oldest = this.oldest()?.offset ?? readOffset
    const firsts = resumed.firsts.some((first) => first > oldest) ? resumed.firsts : []
    const ties = (resumed.ties?.offset ?? 0) > oldest ? resumed.ties : undefined
    return { end: readOffset, firsts, cut, ties }
  }

  #pass(writer: number, record: StampedOffset): void {
    if (!this.isOverdue(writer, record))
      this.#processed = { stampMs: record.stampMs, writer, offset: record.offset }
  }

  #lowest(): Writer<T> {
    if (this.#next !== undefined) return this.#next
    const lowest = this.#writer(this.#order.lowestIndex)
    const isFull =
      lowest.count === 0 &&
      this.#count >= tiedCountMax &&
      this.#tiedCount(lowest.watermarkMs) >= tiedCountMax
    this.#next = isFull ? this.#lowestIgnoringTies() : lowest
    return this.#next
  }

  #reorder(writer: Writer<T>): void {
    this.#order.set(writer.index, orderMsOf(writer, true))
    this.#next = undefined
  }

  /** Counts the records of the writers that are still at this stamp. `LeadLimit` bounds those of the others. */
  #tiedCount(stampMs: number): number {
    let sum = 0
    for (const { count, watermarkMs } of this.#writers) if (watermarkMs === stampMs) sum += count
    return sum
  }

  #lowestIgnoringTies(): Writer<T> {
    let lowest = this.#writer(0)
    let lowestMs = Infinity
    for (const writer of this.#writers) {
      const ms = orderMsOf(writer, false)
      if (ms >= lowestMs) continue
      lowest = writer
      lowestMs = ms
    }
    return lowest
  }

  /** A writer beyond the known ones reads a partition that was added to a source topic. */
  #writer(index: number): Writer<T> {
    if (index >= this.#writers.length) this.#addWriters(index + 1)
    return present(this.#writers[index], 'a writer')
  }

  #addWriters(count: number): void {
    while (this.#writers.length < count) {
      const records = new StampedQueue<T>()
      const at = this.#writers.length
      this.#writers.push({
        index: at,
        records,
        count: 0,
        watermarkMs: -1,
        throughMs: -1,
        isKnown: false,
      })
    }
    this.#order = new Tournament(count)
    for (const writer of this.#writers) this.#reorder(writer)
  }
}

/** Half a millisecond sorts a writer after the records that have its watermark as their stamp. */
function orderMsOf<T extends Stamped<T>>(writer: Writer<T>, ordersTies: boolean): number {
  const { records, watermarkMs, throughMs } = writer
  return records.first?.stampMs ?? watermarkMs + (ordersTies && throughMs < watermarkMs ? 0 : 0.5)
}
