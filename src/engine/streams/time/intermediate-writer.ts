/** One task's output to an intermediate topic. Its records get no stamps, and its progress travels with its offsets. */
import { present } from '../../../base/assert.ts'
import { type TimeGap } from '../../../core/topology/discards.ts'
import { type OutputRecord, type RecordHeader } from '../../../core/topology/record.ts'
import { encodeProgress } from '../../../core/topology/time/input-report.ts'
import { LeadLimit, waitingBytesOf } from '../../../core/topology/time/lead-limit.ts'
import { type Progress } from '../../../core/topology/time/progress-header.ts'
import { type ProgressBoard } from './progress-board.ts'
import { sinkProgress, type SinkTime } from './progress-writer.ts'

export class IntermediateWriter {
  readonly #topic: string
  readonly #sinks: readonly SinkTime[]
  readonly #board: ProgressBoard
  readonly #onGap: (cause: TimeGap) => void
  /** How far a record may be behind its stamp before its readers sort it wrongly. */
  readonly #delayMs: number
  readonly #lead = new LeadLimit()
  #writtenBytes = 0

  constructor(
    topic: string,
    sinks: readonly SinkTime[],
    board: ProgressBoard,
    onGap: (operator: string, cause: TimeGap) => void,
  ) {
    this.#topic = topic
    this.#sinks = sinks
    this.#board = board
    this.#onGap = onGap.bind(undefined, present(sinks[0], `a sink of ${topic}`).name)
    this.#delayMs = board.plan.isSorted(topic) ? board.plan.writerDelayMs(topic) : Infinity
  }

  /** Returns the record's own headers, and reports a record that would need a stamp. */
  stamp(record: OutputRecord): readonly RecordHeader[] {
    this.#writtenBytes += waitingBytesOf(record)
    if (this.#sinks.some((sink) => sink.isRetimed())) this.#onGap('unknown-delay')
    else if (this.#sinks.every((sink) => record.timestampMs < sink.stampMs() - this.#delayMs))
      this.#onGap('intermediate-topic')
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
