/**
 * The watermark of a partition of an intermediate topic. A user's topic carries no stamps or markers, so its watermark
 * instead stays at or below that of the tasks that write it, and none of their records is late.
 */
import { type Progress } from './progress-header.ts'

/** The lowest progress of a topic's writers, and their highest watermark. */
export interface WritersProgress extends Progress {
  readonly highestMs: number
}

export class WriterLimit {
  /** The writers' delay, if the operators subtract it from the watermark. */
  readonly #delayMs: number
  /** The writers' delay, if it is subtracted here, because sorted records have their timestamps as stamps. */
  readonly #sortDelayMs: number
  #limitMs: number

  constructor(
    { delayMs, isSorted }: { readonly delayMs: number; readonly isSorted: boolean },
    committedMs: number,
  ) {
    this.#delayMs = isSorted ? 0 : delayMs
    this.#sortDelayMs = isSorted ? delayMs : 0
    this.#limitMs = committedMs
  }

  /** Call once all records that precede this progress have been read. `agedMs` is that of `SourceState`. */
  raise({ watermarkMs, throughMs, highestMs }: WritersProgress, agedMs: number): void {
    // A time beyond all writers comes from another producer or topic, which writers without a backlog must not hold back.
    const otherMs = Math.min(throughMs, agedMs)
    this.#limitMs = Math.max(
      this.#limitMs,
      (otherMs > highestMs ? otherMs : watermarkMs) - this.#sortDelayMs,
    )
  }

  /** Returns the limit of `Progress.throughMs`. Nothing waits for the open windows of idle writers. */
  throughMsOf({ throughMs, highestMs }: WritersProgress): number {
    return throughMs >= highestMs ? throughMs : throughMs - this.#sortDelayMs
  }

  /** Returns the watermark, given the highest event time read. The operators subtract the delay again. */
  apply(readMs: number): number {
    return Math.min(readMs + this.#delayMs, this.#limitMs)
  }
}
