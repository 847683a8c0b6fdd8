/**
 * Finds commits of transactions that a promotion aborted in another partition. Markers do not say which transaction of their
 * producer they end. With an epoch for each transaction (KIP-890) a greater epoch tells; older producers keep theirs, and then only
 * the time does, which the producer's clock has a part in.
 */
import { type CopyReport, type CutTransaction } from '../api/mirrors.ts'
import { forEachBatch, maxTimestampMs, producerEpoch, producerId } from '../record/batch-header.ts'
import { markerKind } from '../record/transaction-marker.ts'

/** Takes the batches of one partition in their order. */
export class CommitSearch {
  readonly #aborted: readonly CutTransaction[]
  /** Whether it is certain, by the index of the transaction. */
  readonly #found = new Map<number, boolean>()

  constructor(aborted: readonly CutTransaction[]) {
    this.#aborted = aborted
  }

  take(batches: Uint8Array): void {
    forEachBatch(batches, (at) => {
      if (markerKind(batches, at) !== 'commit') return
      const [id, epoch] = [producerId(batches, at), producerEpoch(batches, at)]
      for (const [index, cut] of this.#aborted.entries()) {
        if (cut.producerId !== id || epoch < cut.producerEpoch) continue
        if (epoch > cut.producerEpoch) this.#found.set(index, true)
        else if (maxTimestampMs(batches, at) > cut.sinceMs) this.#found.set(index, false)
      }
    })
  }

  found(): CopyReport['commits'] {
    return Array.from(this.#found, ([index, isCertain]) => ({ index, isCertain }))
  }
}
