/**
 * Measures how long the oldest committed record of a partition has been waiting for its upload. Record timestamps
 * are no use, because producers choose them. So the leader samples its high watermark instead.
 */
import { type Offset } from '../../../../base/id.ts'

/**
 * Samples that are closer together than this fraction of the lag are merged. That overstates the lag by at most this
 * fraction, and their number grows only with the logarithm of an outage's duration.
 */
const resolution = 1 / 32

export class UploadLag {
  /** Oldest first. The records between the previous sample's `end` and this one's were first seen at `atMs`. */
  readonly #samples: { end: Offset; readonly atMs: number }[] = []

  /** `uploadedEnd` is the first offset that still has to be uploaded. */
  sample(uploadedEnd: Offset, highWatermark: Offset, nowMs: number): void {
    const samples = this.#samples
    while ((samples[0]?.end ?? Infinity) <= uploadedEnd) samples.shift()
    const last = samples.at(-1)
    if (highWatermark <= (last?.end ?? uploadedEnd)) return
    if (last !== undefined && nowMs - last.atMs < this.lagMs(nowMs) * resolution)
      last.end = highWatermark
    else samples.push({ end: highWatermark, atMs: nowMs })
  }

  lagMs(nowMs: number): number {
    return nowMs - (this.#samples[0]?.atMs ?? nowMs)
  }
}
