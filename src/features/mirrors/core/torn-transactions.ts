/**
 * Finds commit markers of transactions that a promotion aborted in another partition. A marker does not identify which
 * of its producer's transactions it ends. If the producer bumps its epoch for each transaction (KIP-890), a higher
 * epoch is proof. Older producers keep their epoch, which leaves only timestamps, and those depend partly on the
 * producer's clock.
 */
import { type MirrorPartitionReport } from './api/mirrors.ts'
import { type UnfinishedTransaction } from '../../../protocol/core/api/mirror-state.ts'
import {
  forEachBatch,
  maxTimestampMs,
  producerEpoch,
  producerId,
} from '../../../protocol/core/record/batch-header.ts'
import { markerKind } from '../../../protocol/core/record/transaction-marker.ts'

/** Scans the batches of one partition in offset order. */
export class CommitSearch {
  readonly #aborted: readonly UnfinishedTransaction[]
  /** Maps the index of an aborted transaction to whether the match is certain. */
  readonly #found = new Map<number, boolean>()

  constructor(aborted: readonly UnfinishedTransaction[]) {
    this.#aborted = aborted
  }

  scan(batches: Uint8Array): void {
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

  found(): MirrorPartitionReport['commits'] {
    return Array.from(this.#found, ([index, isCertain]) => ({ index, isCertain }))
  }
}
