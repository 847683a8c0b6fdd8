/** A partition of a user's topic in a task with watermarks. It stamps the records, and detects idleness. */
import { type InputReport } from '../../core/topology/time/input-report.ts'
import { waitingOverheadBytes } from '../../core/topology/time/lead-limit.ts'
import { StampedQueue } from '../../core/topology/time/stamped-queue.ts'
import { type ClockInput } from '../../core/topology/time/task-clock.ts'
import { bytesRecordOf } from '../tasks/partition-input.ts'
import { type NextRecord, type SourcePosition, type TaskSource } from '../tasks/task-inputs.ts'
import { CheckedOffsets } from './partition-check.ts'
import { type ProgressBoard } from './progress-board.ts'
import { SourceTime, IntermediateProgress } from './source-time.ts'
import { type TimedInput, type WaitingRecord } from './timed-input.ts'

/** The most records that one call reads ahead, which keeps the event loop responsive. */
const readAheadCountMax = 4096

export class SourceInput implements TimedInput {
  readonly source: TaskSource
  readonly clock: ClockInput
  /** They order nothing, so they advance when a record is processed, not when it is read. */
  readonly secondaryTimes: readonly SourceTime[]
  isLeading = false
  waitingCount = 0
  readonly #board: ProgressBoard
  readonly #eventTimeOf: (next: NextRecord) => number
  readonly #waiting = new StampedQueue<WaitingRecord>()
  #waitingBytes = 0
  readonly #time: SourceTime
  /** Only for an intermediate topic. */
  readonly #writers: IntermediateProgress | undefined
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
    this.#writers =
      board.writersOf(source.topic.name) &&
      new IntermediateProgress(source.input.reader, board.partitions)
    const partition = { source, writers: this.#writers, isDrained: () => this.#isDrained() }
    this.#time = new SourceTime(partition, board)
    this.secondaryTimes = board.plan
      .secondaryTimesOf(source.topic.name)
      .map((time) => new SourceTime(partition, board, time))
    source.input.reader.replica.pinToLeader() // a lagging follower would make a backlog look idle
  }

  get head(): WaitingRecord | undefined {
    return this.#waiting.first
  }

  get watermarkMs(): number {
    return this.head?.stampMs ?? this.#time.watermarkMs
  }

  get throughMs(): number {
    return this.head === undefined ? this.#time.throughMs : this.head.stampMs - 1
  }

  /** The writers of an intermediate topic may still have a backlog. */
  get isAtEnd(): boolean {
    return this.#writers === undefined && this.#isDrained()
  }

  get mayCatchUp(): boolean {
    return this.#time.mayCatchUp
  }

  /** Accounts for a record's event time, and returns its stamp. */
  stamp(timeMs: number): number {
    return this.#time.stamp(timeMs)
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
    const isAtEnd = this.source.input.isAtEnd() // skips transaction markers, so it precedes the position
    const { position: readOffset, highWatermark, confirmedAtMs } = this.source.input.reader
    if (readOffset === undefined) return
    // The records of an open transaction are a backlog too.
    const endOffset = highWatermark ?? readOffset
    const atEndMs = isAtEnd && endOffset <= readOffset ? confirmedAtMs : undefined
    const writers = this.#board.writersOf(this.source.topic.name)
    if (writers !== undefined) this.#writers?.observe(writers, nowMs)
    const seen = {
      nowMs,
      wallMs: this.#board.wallMs(),
      readOffset,
      endOffset,
      atEndMs,
      hasWaiting: this.head !== undefined,
    }
    this.#time.observe(seen)
    for (const time of this.secondaryTimes)
      time.observe({ ...seen, readOffset: this.head?.offset ?? readOffset })
  }

  position(): SourcePosition {
    return { offset: this.head?.offset ?? this.source.input.reader.position, entries: [] }
  }

  report(): InputReport {
    const isStalled = this.isLeading || this.#isFull()
    const reached = this.#writers?.reached
    const reachedMs = reached && Math.max(reached.watermarkMs, reached.throughMs)
    return { ...this.#time.report(), watermarkMs: this.watermarkMs, isStalled, reachedMs }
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
    const { headers } = bytes
    this.#waiting.push({ record, headers, offset: record.offset, stampMs, next: undefined })
    this.#waitingBytes += record.valueBytes + waitingOverheadBytes
    this.waitingCount++
    source.input.take()
    return true
  }
}
