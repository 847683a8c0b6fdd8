/** A partition of a user's topic in a task with watermarks. It stamps the records, and detects idleness. */
import { noHeaders } from '../../../core/topology/record.ts'
import { decodeReport, type InputReport } from '../../../core/topology/time/input-report.ts'
import { waitingOverheadBytes } from '../../../core/topology/time/lead-limit.ts'
import { SourceWatermark } from '../../../core/topology/time/source-watermark.ts'
import { StampedQueue } from '../../../core/topology/time/stamped-queue.ts'
import { type ClockInput } from '../../../core/topology/time/task-clock.ts'
import { WriterLimit } from '../../../core/topology/time/writer-limit.ts'
import { bytesRecordOf } from '../tasks/partition-input.ts'
import { type NextRecord, type SourcePosition, type TaskSource } from '../tasks/task-inputs.ts'
import { IntermediateProgress } from './intermediate-progress.ts'
import { CheckedOffsets } from './partition-check.ts'
import { type ProgressBoard } from './progress-board.ts'
import { type TimedInput, type WaitingRecord } from './timed-input.ts'

/** The most records that one call reads ahead, which keeps the event loop responsive. */
const readAheadCountMax = 4096

export class SourceInput implements TimedInput {
  readonly source: TaskSource
  readonly clock: ClockInput
  isLeading = false
  waitingCount = 0
  readonly #board: ProgressBoard
  readonly #eventTimeOf: (next: NextRecord) => number
  readonly #waiting = new StampedQueue<WaitingRecord>()
  #waitingBytes = 0
  readonly #watermark: SourceWatermark
  /** Only for an intermediate topic. */
  readonly #writers: IntermediateProgress | undefined
  readonly #limit: WriterLimit | undefined
  /** Only if an added partition could become another input of this task. */
  readonly #checked: CheckedOffsets | undefined

  constructor(
    source: TaskSource,
    clock: ClockInput,
    board: ProgressBoard,
    task: { readonly eventTimeOf: (next: NextRecord) => number; readonly mayGainInput: boolean },
  ) {
    this.source = source
    this.clock = clock
    this.#board = board
    this.#eventTimeOf = task.eventTimeOf
    this.#checked = task.mayGainInput
      ? new CheckedOffsets(board.partitions, source.input.reader)
      : undefined
    const { watermarkMs = -1, readMs = -1 } = decodeReport(source.metadata) ?? {}
    const delayMs = board.plan.writerDelayMs(source.topic.name)
    this.#limit = delayMs === undefined ? undefined : new WriterLimit(delayMs, watermarkMs)
    this.#writers =
      board.writersOf(source.topic.name) &&
      new IntermediateProgress(source.input.reader, board.partitions)
    this.#watermark = new SourceWatermark(
      board.options.idlePartitionMs,
      delayMs === undefined ? watermarkMs : readMs,
    )
    source.input.reader.replica.pinToLeader() // a lagging follower would make a backlog look idle
  }

  get head(): WaitingRecord | undefined {
    return this.#waiting.first
  }

  get watermarkMs(): number {
    return this.head?.stampMs ?? this.#limited(this.#watermark.readMs)
  }

  get throughMs(): number {
    if (!this.#isDrained()) return this.watermarkMs - 1
    const writersMs = this.#writers?.reached.throughMs ?? Infinity
    return Math.max(this.watermarkMs - 1, Math.min(this.#watermark.throughMs, writersMs))
  }

  /** The writers of an intermediate topic may still have a backlog. */
  get isAtEnd(): boolean {
    return this.#writers === undefined && this.#isDrained()
  }

  /** Accounts for a record's event time, and returns its stamp. */
  stamp(timeMs: number): number {
    return this.#limited(this.#watermark.read(timeMs))
  }

  fill(): void {
    if (this.head === undefined) this.#read()
  }

  /**
   * Reads on while the task waits. An idle partition can follow only to the times that have been read, so without this
   * each record would cost a round trip.
   */
  readAhead(): void {
    for (let count = 0; count < readAheadCountMax && !this.#isFull(); count++)
      if (!this.#read()) return
  }

  take(): void {
    this.#waitingBytes -= (this.head?.record.valueBytes ?? 0) + waitingOverheadBytes
    this.waitingCount--
    this.#waiting.shift()
  }

  /** Updates the idleness, and follows the other partitions. */
  observe(nowMs: number): void {
    const isAtEnd = this.#isDrained() // skips transaction markers, so it precedes the position
    const { position: readOffset, highWatermark, confirmedAtMs } = this.source.input.reader
    if (readOffset === undefined) return
    // The records of an open transaction are a backlog too.
    const endOffset = highWatermark ?? readOffset
    const atEndMs = isAtEnd && endOffset <= readOffset ? confirmedAtMs : undefined
    this.#watermark.observe({ nowMs, readOffset, endOffset, atEndMs })
    const { domain, related } = this.#board.summaryOf(this.source.topic.name)
    this.#watermark.follow(domain, related, this.#board.followedWallMs())
    const writers = this.#board.writersOf(this.source.topic.name)
    if (writers === undefined || this.#writers === undefined) return
    this.#writers.observe(writers, nowMs)
    const { reached } = this.#writers
    this.#limit?.raise({ ...reached, highestMs: writers.highestMs }, this.#watermark.agedMs)
  }

  position(): SourcePosition {
    return { offset: this.head?.offset ?? this.source.input.reader.position, entries: [] }
  }

  report(): InputReport {
    const { readMs, agedMs, isIdle } = this.#watermark
    const isStalled = this.isLeading || this.#isFull()
    const { watermarkMs } = this
    return {
      watermarkMs,
      readMs,
      agedMs,
      isIdle,
      slowestWriter: -1,
      lacksProgress: false,
      isStalled,
    }
  }

  #limited(readMs: number): number {
    return this.#limit === undefined ? readMs : this.#limit.apply(readMs)
  }

  #isDrained(): boolean {
    return this.head === undefined && this.source.input.isAtEnd()
  }

  #isFull(): boolean {
    return this.#waitingBytes >= this.#board.waitingBytesMax
  }

  #read(): boolean {
    const { source } = this
    const record = source.input.peek()
    if (record === undefined || this.#checked?.admits(record.offset) === false) return false
    const bytes = bytesRecordOf(record)
    const stampMs = this.stamp(this.#eventTimeOf({ source, record, bytes }))
    const headers = bytes.headers.length === 0 ? noHeaders : bytes.headers
    this.#waiting.push({ record, headers, offset: record.offset, stampMs, next: undefined })
    this.#waitingBytes += record.valueBytes + waitingOverheadBytes
    this.waitingCount++
    source.input.take()
    return true
  }
}
