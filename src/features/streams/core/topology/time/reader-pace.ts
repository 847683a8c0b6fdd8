/**
 * Backpressure from the readers of an intermediate topic to its writers. The writers' progress applies only at the end of
 * the topic, so a reader holds its whole backlog in open windows or a reorder buffer. The writers keep that backlog short.
 */
import { type InputReport } from './input-report.ts'

/** Readers may wait for a record that their paused writer has yet to read, so after this long it writes another share. */
const stuckMsMax = 10_000

type Reports = readonly (InputReport | undefined)[]

export class ReaderPace {
  /** What a writer has written beyond this time counts as its lead. */
  passedMs = -1
  #moved: { readonly reachedMs: number; readonly lowestMs: number; atMs: number } | undefined

  /** `readers` are the topic's partitions, `inputs` all partitions that their tasks read, and `writtenMs` the highest writer's time. */
  observe(readers: Reports, inputs: Reports, writtenMs: number, nowMs: number): void {
    const reachedMs = Math.min(...readers.map((report) => report?.reachedMs ?? -1))
    const lowestMs = Math.min(...inputs.map((report) => report?.watermarkMs ?? -1))
    if (this.#moved?.reachedMs !== reachedMs || this.#moved.lowestMs !== lowestMs)
      this.#moved = { reachedMs, lowestMs, atMs: nowMs }
    const isStuck = nowMs - this.#moved.atMs >= stuckMsMax
    if (isStuck) this.#moved.atMs = nowMs
    this.passedMs = Math.max(this.passedMs, reachedMs, isStuck ? writtenMs : -1)
  }
}
