/**
 * Tracks when a copy of compacted partitions was last complete. Compaction removes a tombstone `delete.retention.ms`
 * after it was written, so a copy that has been incomplete for that long may keep deleted rows. It does not matter
 * whether the process was suspended, the leader was unreachable, or the reader was too slow.
 */
import { type PartitionReader } from '../../../client/core/partition-reader.ts'

/** Half of the default `delete.retention.ms`. The other half allows for clock adjustments. */
export const incompleteMsMax = 43_200_000
/** A failed fetch is retried. A reader that has not failed again for this long has reached a leader with nothing to send. */
const recoveredAfterMs = 120_000

type Reader = Pick<
  PartitionReader,
  'position' | 'highWatermark' | 'isBehind' | 'failureCount' | 'retryAtMs'
>

export class CatchUp {
  readonly #readers: readonly Reader[]
  #completeAtMs: number
  /** The partitions' end offsets at `atMs`. The copy is complete as of that time once it has reached them. */
  #target: { readonly atMs: number; readonly ends: readonly number[] } | undefined
  #isOutdated = false

  /** `completeAtMs` is the time of the checkpoint that reading starts from, or the present for an empty copy. */
  constructor(readers: readonly Reader[], completeAtMs: number) {
    this.#readers = readers
    this.#completeAtMs = completeAtMs
  }

  /** The copy has every record that was written before this wall-clock time. */
  get completeAtMs(): number {
    return this.#completeAtMs
  }

  /** True once the copy may have missed a tombstone. It must then be rebuilt. */
  get isOutdated(): boolean {
    return this.#isOutdated
  }

  /** Call this after records are applied, since the process may be suspended between any two of them. */
  update(
    { wallMs, nowMs }: { readonly wallMs: number; readonly nowMs: number },
    hasRead: boolean,
  ): void {
    const isReachable = this.#readers.every(
      ({ failureCount, retryAtMs }) => failureCount === 0 || nowMs - retryAtMs > recoveredAfterMs,
    )
    // A rebuild needs the leaders too, so it waits until they respond again.
    if (isReachable || hasRead) this.#isOutdated ||= wallMs - this.#completeAtMs >= incompleteMsMax
    if (this.#isOutdated || !isReachable) return
    // A leader with nothing to send leaves the high watermark unknown.
    const ends = this.#readers.map(
      ({ position, highWatermark, isBehind }) => highWatermark ?? (isBehind ? undefined : position),
    )
    if (ends.every((end) => end !== undefined)) this.#target ??= { atMs: wallMs, ends }
    const target = this.#target
    if (target?.ends.every((end, at) => (this.#readers[at]?.position ?? -1) >= end) !== true) return
    this.#completeAtMs = target.atMs
    this.#target = undefined
  }
}
