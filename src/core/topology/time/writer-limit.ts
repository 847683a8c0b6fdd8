/**
 * The watermark of a partition of an intermediate topic. A user's topic carries no stamps or markers, so its records are
 * not sorted. Its watermark instead stays at or below that of the tasks that write it, and none of their records is late.
 */
import { type Progress } from './progress-header.ts'

/** The lowest progress of a topic's writers, and their highest watermark. */
export interface WritersProgress extends Progress {
  readonly highestMs: number
}

export class WriterLimit {
  readonly #delayMs: number
  #limitMs: number

  /** `delayMs` is `TimePlan.writerDelayMs`. */
  constructor(delayMs: number, committedMs: number) {
    this.#delayMs = delayMs
    this.#limitMs = committedMs
  }

  /** Call once all records that precede this progress have been read. `agedMs` is that of `SourceState`. */
  raise({ watermarkMs, throughMs, highestMs }: WritersProgress, agedMs: number): void {
    // A time beyond all writers comes from another producer or topic, which writers without a backlog must not hold back.
    const otherMs = Math.min(throughMs, agedMs)
    this.#limitMs = Math.max(this.#limitMs, otherMs > highestMs ? otherMs : watermarkMs)
  }

  /** Returns the watermark, given the highest event time read. The operators subtract the delay again. */
  apply(readMs: number): number {
    return Math.min(readMs + this.#delayMs, this.#limitMs)
  }
}
