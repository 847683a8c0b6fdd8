/**
 * Watermark alignment. What a task writes beyond the watermark of its slowest peer waits in memory downstream, so the
 * lead is limited in bytes. A limit in event time would need tuning for each topic. The slowest task has no lead, and
 * so never waits.
 */
import { type OutputRecord } from '../record.ts'
import { type InputReport } from './input-report.ts'

/** The approximate memory of a waiting record, excluding its key and value. */
export const waitingOverheadBytes = 200
const sampleCountMax = 64

/** Readers may wait for a record that their paused writer has yet to read, so after this long it writes another share. */
const stuckMsMax = 10_000

type Reports = readonly (InputReport | undefined)[]

export function waitingBytesOf({ key, value }: OutputRecord): number {
  return (key?.length ?? 0) + (value?.length ?? 0) + waitingOverheadBytes
}

export class LeadLimit {
  readonly #samples: { readonly watermarkMs: number; readonly bytes: number }[] = []
  /** The bytes written up to the slowest watermark. */
  #passedBytes = 0

  /** `own.bytes` counts all that was written up to `own.watermarkMs`. */
  isExceeded(
    own: { readonly watermarkMs: number; readonly bytes: number },
    slowestMs: number,
    bytesMax: number,
  ): boolean {
    const samples = this.#samples
    const newBytes = own.bytes - (samples.at(-1)?.bytes ?? this.#passedBytes)
    if (newBytes > bytesMax / sampleCountMax) samples.push(own)
    for (let first = samples[0]; first && first.watermarkMs <= slowestMs; first = samples[0]) {
      this.#passedBytes = first.bytes
      samples.shift()
    }
    return own.bytes - this.#passedBytes > bytesMax
  }
}

/**
 * Backpressure from the readers of an intermediate topic to its writers. The writers' progress applies only at the end of
 * the topic, so a reader holds its whole backlog in open windows or a reorder buffer. The writers keep that backlog short.
 */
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
