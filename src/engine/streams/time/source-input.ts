/** A partition of a user's topic in a task with watermarks. It stamps the records, and detects idleness. */
import { noHeaders } from '../../../core/topology/record.ts'
import { decodeReport, type InputReport } from '../../../core/topology/time/input-report.ts'
import { waitingOverheadBytes } from '../../../core/topology/time/lead-limit.ts'
import { SourceWatermark } from '../../../core/topology/time/source-watermark.ts'
import { StampedQueue } from '../../../core/topology/time/stamped-queue.ts'
import { type ClockInput } from '../../../core/topology/time/task-clock.ts'
import { bytesRecordOf } from '../tasks/partition-input.ts'
import { type NextRecord, type SourcePosition, type TaskSource } from '../tasks/task-inputs.ts'
import { type ProgressBoard } from './progress-board.ts'
import { type TimedInput, type WaitingRecord } from './timed-input.ts'

/** The most records that one call reads ahead, which keeps the event loop responsive. */
const readAheadCountMax = 4096

export class SourceInput implements TimedInput {
  readonly source: TaskSource
  readonly clock: ClockInput
  readonly watermark: SourceWatermark
  isLeading = false
  waitingCount = 0
  readonly #board: ProgressBoard
  readonly #eventTimeOf: (next: NextRecord) => number
  readonly #waiting = new StampedQueue<WaitingRecord>()
  #waitingBytes = 0

  constructor(
    source: TaskSource,
    clock: ClockInput,
    board: ProgressBoard,
    eventTimeOf: (next: NextRecord) => number,
  ) {
    this.source = source
    this.clock = clock
    this.#board = board
    this.#eventTimeOf = eventTimeOf
    this.watermark = new SourceWatermark(
      board.options.idlePartitionMs,
      decodeReport(source.metadata)?.watermarkMs ?? -1,
    )
    source.input.reader.replica.pinToLeader() // a lagging follower would make a backlog look idle
  }

  get head(): WaitingRecord | undefined {
    return this.#waiting.first
  }

  get watermarkMs(): number {
    return this.head?.stampMs ?? this.watermark.readMs
  }

  get throughMs(): number {
    return this.isAtEnd ? this.watermark.throughMs : this.watermarkMs - 1
  }

  get isAtEnd(): boolean {
    return this.head === undefined && this.source.input.isAtEnd()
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
    const { isAtEnd } = this // skips transaction markers, so it precedes the position
    const { position: readOffset, highWatermark, confirmedAtMs } = this.source.input.reader
    if (readOffset === undefined) return
    // The records of an open transaction are a backlog too.
    const endOffset = highWatermark ?? readOffset
    const atEndMs = isAtEnd && endOffset <= readOffset ? confirmedAtMs : undefined
    this.watermark.observe({ nowMs, readOffset, endOffset, atEndMs })
    const { domain, related } = this.#board.summaryOf(this.source.topic.name)
    this.watermark.follow(domain, related, this.#board.followedWallMs())
  }

  position(): SourcePosition {
    return { offset: this.head?.offset ?? this.source.input.reader.position, entries: [] }
  }

  report(): InputReport {
    const { readMs, agedMs, isIdle } = this.watermark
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

  #isFull(): boolean {
    return this.#waitingBytes >= this.#board.waitingBytesMax
  }

  #read(): boolean {
    const { source } = this
    const record = source.input.peek()
    if (record === undefined) return false
    const bytes = bytesRecordOf(record)
    const stampMs = this.watermark.read(this.#eventTimeOf({ source, record, bytes }))
    const headers = bytes.headers.length === 0 ? noHeaders : bytes.headers
    this.#waiting.push({ record, headers, offset: record.offset, stampMs, next: undefined })
    this.#waitingBytes += record.valueBytes + waitingOverheadBytes
    this.waitingCount++
    source.input.take()
    return true
  }
}
