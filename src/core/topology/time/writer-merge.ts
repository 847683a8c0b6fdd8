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

/**
 * Up to this many writers, a position lists an offset for each. More would not fit in the offset metadata. A _wide_ merge
 * therefore orders equal stamps by offset, so that one record divides the processed ones from the others.
 */
const listedWriterCountMax = 256

interface MergeKey {
  readonly stampMs: number
  readonly offset: number
}

/**
 * The records below `end` have been processed, except those of each writer from its offset in `firsts`. With `cut`, the
 * records that sort before it have been processed too, and a writer that `firsts` omits has no others.
 */
export interface MergePosition {
  readonly end: number
  readonly firsts: readonly number[]
  readonly cut?: MergeKey | undefined
}

/** `writer` is undefined for a record without a stamp. */
export function isProcessed(
  { end, firsts, cut }: MergePosition,
  writer: number | undefined,
  record: MergeKey,
): boolean {
  if (writer === undefined || record.offset >= end) return record.offset < end
  if (cut === undefined) return record.offset < (firsts[writer] ?? end)
  return record.offset < (firsts[writer] ?? 0) || isBefore(record, cut)
}

function isBefore(one: MergeKey, other: MergeKey): boolean {
  return one.stampMs === other.stampMs ? one.offset < other.offset : one.stampMs < other.stampMs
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
    for (const { records } of this.#writers)
      for (let record = records.first; record !== undefined; record = record.next)
        if (cut === undefined || isBefore(record, cut)) cut = record
    // The merge may have had fewer writers before partitions were added.
    const oldest = this.oldest()?.offset ?? readOffset
    const firsts = resumed.firsts.some((first) => first > oldest) ? resumed.firsts : []
    return { end: readOffset, firsts, cut }
  }

  #lowest(): Writer<T> {
    if (this.#next !== undefined) return this.#next
    const { isWide } = this
    const ordersTies = !isWide && this.#count < tiedCountMax
    let lowest = this.#writer(0)
    let lowestMs = Infinity
    for (const writer of this.#writers) {
      const { records, watermarkMs, throughMs } = writer
      // Half a millisecond sorts a writer after the records that have its watermark as their stamp.
      const ms =
        records.first?.stampMs ?? watermarkMs + (ordersTies && throughMs < watermarkMs ? 0 : 0.5)
      if (ms > lowestMs) continue
      if (
        ms === lowestMs &&
        !(isWide && (records.first?.offset ?? 0) < (lowest.records.first?.offset ?? 0))
      )
        continue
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
