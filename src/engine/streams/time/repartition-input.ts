/**
 * A partition of a repartition topic in a task with watermarks. It feeds records and markers to a `WriterMerge`, and
 * reads only as far as the merge needs.
 */
import { noHeaders } from '../../../core/topology/record.ts'
import {
  decodePosition,
  decodeReport,
  encodePosition,
  type InputReport,
} from '../../../core/topology/time/input-report.ts'
import {
  markedProgress,
  progressValueOf,
  soleWriterAt,
  stampOf,
  withoutProgress,
  writerOf,
} from '../../../core/topology/time/progress-header.ts'
import { type ClockInput } from '../../../core/topology/time/task-clock.ts'
import {
  isProcessed,
  type MergePosition,
  WriterMerge,
} from '../../../core/topology/time/writer-merge.ts'
import { ConsumedRecord } from '../../client/consumer/consumed-record.ts'
import { type FailedRecord } from '../streams-options.ts'
import { type SourcePosition, type TaskSource } from '../tasks/task-inputs.ts'
import { type TimedInput, type WaitingRecord } from './timed-input.ts'

export class RepartitionInput implements TimedInput {
  readonly source: TaskSource
  readonly clock: ClockInput
  readonly isAtEnd = false
  isLeading = false
  head: WaitingRecord | undefined
  readonly #merge: WriterMerge<WaitingRecord>
  readonly #resumed: MergePosition
  readonly #committedMs: number
  /** A record of a writer that uses stream time. Reading stops until all records up to it have been processed. */
  #unstamped: WaitingRecord | undefined

  constructor(source: TaskSource, clock: ClockInput, writerCount: number) {
    this.source = source
    this.clock = clock
    this.#merge = new WriterMerge(writerCount)
    this.#resumed = decodePosition(source.metadata)
    this.#committedMs = decodeReport(source.metadata)?.watermarkMs ?? -1
  }

  get watermarkMs(): number {
    return Math.max(this.#merge.watermarkMs, this.#committedMs, this.clock.ms)
  }

  get throughMs(): number {
    return this.head === undefined ? this.#merge.throughMs : this.watermarkMs - 1
  }

  get waitingCount(): number {
    return this.#merge.count + Number(this.#unstamped !== undefined)
  }

  fill(): void {
    const { input } = this.source
    while (this.head === undefined) {
      this.head =
        this.#unstamped === undefined
          ? this.#merge.peek()
          : (this.#merge.oldest() ?? this.#unstamped)
      const record = this.head === undefined ? input.peek() : undefined
      if (record === undefined) return
      this.#add(record)
      input.take()
    }
  }

  take(): void {
    if (this.head === this.#unstamped) this.#unstamped = undefined
    else if (this.head !== undefined) this.#merge.remove(this.head)
    this.head = undefined
  }

  position(): SourcePosition {
    const readOffset = this.#unstamped?.offset ?? this.source.input.reader.position
    if (readOffset === undefined) return { offset: undefined, entries: [] }
    const offset = this.#merge.oldest()?.offset ?? readOffset
    return {
      offset,
      entries: encodePosition(this.#merge.position(readOffset, this.#resumed), offset),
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

  #add(record: FailedRecord): void {
    const { offset, timestampMs } = record
    const sole = ConsumedRecord.scanHeaders(record, soleWriterAt)
    if (sole !== undefined && offset >= this.#resumed.end) {
      this.#merge.add(sole, {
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
      if (!isProcessed(this.#resumed, undefined, offset))
        this.#unstamped = { record, headers: all, offset, stampMs: -1, next: undefined }
      return
    }
    const writer = writerOf(value)
    const progress = markedProgress(value)
    if (progress !== undefined) this.#merge.mark(writer, progress)
    else {
      const stampMs = stampOf(value, timestampMs)
      const headers = withoutProgress(all)
      if (isProcessed(this.#resumed, writer, offset))
        this.#merge.mark(writer, { watermarkMs: stampMs, throughMs: stampMs - 1 })
      else this.#merge.add(writer, { record, headers, offset, stampMs, next: undefined })
    }
  }
}
