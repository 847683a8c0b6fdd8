/**
 * A partition of a repartition topic in a task with watermarks. It feeds records and markers to a `WriterMerge`, and
 * reads only as far as the merge needs.
 */
import { noHeaders } from '../../core/topology/record.ts'
import {
  decodePosition,
  decodeReport,
  encodePosition,
  type InputReport,
  markersEntry,
} from '../../core/topology/time/input-report.ts'
import {
  markedProgress,
  progressValueOf,
  soleWriterAt,
  stampOf,
  withoutProgress,
  writerOf,
} from '../../core/topology/time/progress-header.ts'
import { type ClockInput } from '../../core/topology/time/task-clock.ts'
import {
  isProcessed,
  type MergePosition,
  WriterMerge,
} from '../../core/topology/time/writer-merge.ts'
import { ConsumedRecord } from '../../../../client/consumer/consumed-record.ts'
import { type FailedRecord } from '../streams-options.ts'
import { type SourcePosition, type TaskSource } from '../tasks/task-inputs.ts'
import { CheckedOffsets, type PartitionCheck } from './partition-check.ts'
import { type TimedInput, type WaitingRecord } from './timed-input.ts'

export class RepartitionInput implements TimedInput {
  readonly source: TaskSource
  readonly clock: ClockInput
  readonly isAtEnd = false
  readonly mayCatchUp = true
  readonly secondaryTimes: TimedInput['secondaryTimes'] = []
  isLeading = false
  head: WaitingRecord | undefined
  readonly #merge: WriterMerge<WaitingRecord>
  readonly #resumed: MergePosition
  readonly #committedMs: number
  /** A record of a writer that uses stream time. Reading stops until all records up to it have been processed. */
  #unstamped: WaitingRecord | undefined
  /** In a wide merge, a record that sorts before processed ones. It goes next, because no position could describe it. */
  #overdue: WaitingRecord | undefined
  readonly #checked: CheckedOffsets

  constructor(
    source: TaskSource,
    clock: ClockInput,
    writerCount: number,
    partitions: PartitionCheck,
  ) {
    this.#checked = new CheckedOffsets(partitions, source.input.reader)
    this.source = source
    this.clock = clock
    this.#merge = new WriterMerge(writerCount)
    this.#resumed = decodePosition(source.metadata)
    this.#committedMs = decodeReport(source.metadata)?.watermarkMs ?? -1
  }

  get watermarkMs(): number {
    const isUnknown = this.#overdue !== undefined || this.#isResuming()
    return Math.max(isUnknown ? -1 : this.#merge.watermarkMs, this.#committedMs, this.clock.ms)
  }

  get throughMs(): number {
    return this.head === undefined && !this.#isResuming()
      ? this.#merge.throughMs
      : this.watermarkMs - 1
  }

  get waitingCount(): number {
    return this.#merge.count + Number((this.#unstamped ?? this.#overdue) !== undefined)
  }

  fill(): void {
    const { input } = this.source
    while (this.head === undefined) {
      this.head = this.#next()
      const record = this.head === undefined ? input.peek() : undefined
      if (record === undefined || !this.#checked.admits(record.offset)) return
      this.#add(record)
      input.take()
    }
  }

  take(): void {
    if (this.head === this.#unstamped) this.#unstamped = undefined
    else if (this.head === this.#overdue) this.#overdue = undefined
    else if (this.head !== undefined) this.#merge.remove(this.head)
    this.head = undefined
  }

  position(): SourcePosition {
    const readOffset =
      (this.#unstamped ?? this.#overdue)?.offset ?? this.source.input.reader.position
    if (readOffset === undefined) return { offset: undefined, entries: [] }
    const offset = this.#merge.oldest()?.offset ?? readOffset
    return {
      offset,
      entries: [
        ...encodePosition(this.#merge.position(readOffset, this.#resumed), offset),
        markersEntry,
      ],
    }
  }

  report(): InputReport {
    const { lacksProgress } = this.#merge
    const isCaughtUp = this.head === undefined && this.source.input.isAtEnd()
    const slowestWriter = isCaughtUp ? this.#merge.slowestWriter : -1
    const { watermarkMs, isLeading: isStalled } = this
    return {
      watermarkMs,
      readMs: -1,
      agedMs: -1,
      isIdle: false,
      slowestWriter,
      lacksProgress,
      isStalled,
    }
  }

  #next(): WaitingRecord | undefined {
    if (this.#unstamped !== undefined) return this.#merge.oldest() ?? this.#unstamped
    return this.#overdue ?? (this.#isResuming() ? undefined : this.#merge.peek())
  }

  #isResuming(): boolean {
    return this.#merge.isWide && (this.source.input.reader.position ?? 0) < this.#resumed.end
  }

  #enqueue(writer: number, waiting: WaitingRecord): void {
    const { stampMs, offset } = waiting
    const isOverdue =
      this.#merge.isWide &&
      offset >= this.#resumed.end &&
      (stampMs < Math.max(this.#committedMs, this.clock.ms) ||
        this.#merge.isOverdue(writer, waiting))
    if (isOverdue) this.#overdue = waiting
    else this.#merge.add(writer, waiting)
  }

  #add(record: FailedRecord): void {
    const { offset, timestampMs } = record
    const sole = ConsumedRecord.scanHeaders(record, soleWriterAt)
    if (sole !== undefined && offset >= this.#resumed.end) {
      this.#enqueue(sole, {
        record,
        headers: noHeaders,
        offset,
        stampMs: timestampMs,
        next: undefined,
      })
      return
    }
    const all = record.headers
    const value = progressValueOf(all)
    if (value === undefined) {
      if (!isProcessed(this.#resumed, undefined, { stampMs: -1, offset }))
        this.#unstamped = { record, headers: all, offset, stampMs: -1, next: undefined }
      return
    }
    const writer = writerOf(value)
    const progress = markedProgress(value)
    if (progress !== undefined) this.#merge.mark(writer, progress)
    else {
      const stampMs = stampOf(value, timestampMs)
      const headers = withoutProgress(all)
      if (isProcessed(this.#resumed, writer, { stampMs, offset }))
        this.#merge.skip(writer, { stampMs, offset }, this.#resumed)
      else
        this.#enqueue(writer, {
          record,
          headers,
          offset,
          stampMs,
          next: undefined,
        })
    }
  }
}
