/**
 * Watermark alignment. What a task writes beyond the watermark of its slowest peer waits in memory downstream, so the
 * lead is limited in bytes. A limit in event time would need tuning for each topic. The slowest task has no lead, and
 * so never waits.
 */
import { type OutputRecord } from '../record.ts'

/** The approximate memory of a waiting record, excluding its key and value. */
export const waitingOverheadBytes = 200
const sampleCountMax = 64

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
