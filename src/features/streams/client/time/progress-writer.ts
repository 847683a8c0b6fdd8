/** Passes one task's event-time progress on to the topics that it writes. */
import { type OutputRecord, type RecordHeader } from '../../core/topology/record.ts'
import { waitingBytesOf, LeadLimit } from '../../core/topology/time/lead-limit.ts'
import {
  markerHeaders,
  type Progress,
  stamperOf,
} from '../../core/topology/time/progress-header.ts'
import { type RecordCollector } from '../producer/record-collector.ts'
import { type ProgressBoard } from './progress-board.ts'
import { encodeProgress } from '../../core/topology/time/input-report.ts'

/** The interval at which an unchanged marker is repeated for a reader that asks for it. */
const repeatIntervalMs = 1000

/** The time of the records that reach a sink node. */
export interface SinkTime {
  readonly name: string
  readonly stampMs: () => number
  /** See `TaskClock.passableMsAt`. */
  readonly passableMs: () => number
}

/** Writes to one repartition topic: a stamp on each record, and markers to all partitions. */
export class ProgressWriter {
  /** The memory that all records so far would take while they wait downstream. */
  writtenBytes = 0
  readonly #topic: string
  readonly #writer: number
  readonly #sink: SinkTime
  readonly #stamp: ReturnType<typeof stamperOf>
  readonly #board: ProgressBoard
  #sent: (Progress & { readonly bytes: number; readonly atMs: number }) | undefined

  constructor(topic: string, writer: number, sink: SinkTime, board: ProgressBoard) {
    this.#topic = topic
    this.#writer = writer
    this.#sink = sink
    this.#stamp = stamperOf(writer)
    this.#board = board
  }

  /** Returns the headers with which to write a record. */
  stamp(record: OutputRecord): readonly RecordHeader[] {
    const { headers, timestampMs } = record
    this.writtenBytes += waitingBytesOf(record)
    return this.#stamp(headers, timestampMs, this.#sink.stampMs())
  }

  /** Sends markers if anything has changed. `inputs` are those whose records reach this topic. */
  mark(inputs: readonly Progress[], collector: RecordCollector, nowMs: number): void {
    const { watermarkMs, throughMs } = sinkProgress([this.#sink], inputs)
    const sent = this.#sent
    const bytes = this.writtenBytes
    const isSame =
      sent?.watermarkMs === watermarkMs && sent.throughMs === throughMs && sent.bytes === bytes
    if (isSame && nowMs - sent.atMs < repeatIntervalMs) return
    this.#sent = { watermarkMs, throughMs, bytes, atMs: nowMs }
    const headers = markerHeaders(this.#writer, this.#sent)
    const { topic, reports } = this.#board.topicOf(this.#topic)
    for (const [partition, report] of reports.entries()) {
      if (isSame && report?.lacksProgress !== true) continue
      collector.add(topic.fullName, {
        key: undefined,
        value: undefined,
        timestampMs: undefined,
        headers,
        partition,
      })
    }
  }
}

/**
 * Returns the progress of a topic's sinks, given the inputs whose records reach them. A task has no
 * such input if their topics have fewer partitions than its others.
 */
function sinkProgress(sinks: readonly SinkTime[], inputs: readonly Progress[]): Progress {
  if (inputs.length === 0)
    return { watermarkMs: Number.MAX_SAFE_INTEGER, throughMs: Number.MAX_SAFE_INTEGER }
  const watermarkMs = Math.min(...sinks.map((sink) => sink.stampMs()))
  // A clock that is behind its inputs has timers or held records to come.
  const isHeld = watermarkMs < Math.min(...inputs.map((input) => input.watermarkMs))
  const throughMs = isHeld
    ? -Infinity
    : Math.min(...inputs.map((input) => input.throughMs), ...sinks.map((sink) => sink.passableMs()))
  return { watermarkMs, throughMs: Math.max(watermarkMs - 1, throughMs) }
}

/** One task's output to an intermediate topic. Its records get no stamps, and its progress travels with its offsets. */
export class IntermediateWriter {
  readonly #topic: string
  readonly #sinks: readonly SinkTime[]
  readonly #board: ProgressBoard
  readonly #lead = new LeadLimit()
  #writtenBytes = 0

  constructor(topic: string, sinks: readonly SinkTime[], board: ProgressBoard) {
    this.#topic = topic
    this.#sinks = sinks
    this.#board = board
  }

  /** Returns the record's own headers. */
  stamp(record: OutputRecord): readonly RecordHeader[] {
    this.#writtenBytes += waitingBytesOf(record)
    return record.headers
  }

  /** True while the task is too far ahead of the topic's readers. */
  isLeading(): boolean {
    const watermarkMs = Math.min(...this.#sinks.map((sink) => sink.stampMs()))
    return this.#lead.isExceeded(
      { watermarkMs, bytes: this.#writtenBytes },
      this.#board.readersMs(this.#topic),
      this.#board.waitingBytesMax,
    )
  }

  /** Returns the entry for the offsets' metadata. `inputs` are those whose records reach this topic. */
  entryOf(inputs: readonly Progress[]): string {
    return encodeProgress(this.#topic, sinkProgress(this.#sinks, inputs))
  }
}
