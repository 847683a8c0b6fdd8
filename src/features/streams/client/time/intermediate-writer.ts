/** One task's output to an intermediate topic. Its records get no stamps, and its progress travels with its offsets. */
import { type OutputRecord, type RecordHeader } from '../../core/topology/record.ts'
import { encodeProgress } from '../../core/topology/time/input-report.ts'
import { LeadLimit, waitingBytesOf } from '../../core/topology/time/lead-limit.ts'
import { type Progress } from '../../core/topology/time/progress-header.ts'
import { type ProgressBoard } from './progress-board.ts'
import { sinkProgress, type SinkTime } from './progress-writer.ts'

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
