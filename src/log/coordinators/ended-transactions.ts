/**
 * Remembers which transactions recently ended in a `__consumer_offsets` partition. An offset commit that was in flight
 * at the time must not add an offset to such a transaction, because no marker would ever follow. Memory is enough: a
 * new group coordinator verifies the request with the transaction coordinator again.
 */
import { type TransactionEnd } from './core/group/offsets.ts'
import { type Clock } from '../../ports/clock.ts'

interface EndedTransaction {
  /** The producer epoch in which the transaction was written. */
  readonly epoch: number
  readonly atMs: number
}

/** Longer than any request can be in flight. */
const retentionMs = 120_000

export class EndedTransactions {
  readonly #clock: Clock
  /** By producer ID, ordered by the time of the producer's last marker. */
  readonly #ended = new Map<number, EndedTransaction>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Records a marker, after which the transaction accepts no more offsets. Producers that keep their epoch are not
   * tracked, because their next transaction reuses it.
   */
  markEnded({ producerId, producerEpoch, hasNewEpoch }: TransactionEnd): void {
    const epoch = producerEpoch - 1
    if (hasNewEpoch !== true || this.hasEnded(producerId, epoch)) return
    const atMs = this.#clock.nowMs()
    this.#ended.delete(producerId)
    this.#ended.set(producerId, { epoch, atMs })
    for (const [id, oldest] of this.#ended) {
      if (oldest.atMs > atMs - retentionMs) break
      this.#ended.delete(id)
    }
  }

  /** Whether the producer's transaction in this epoch has ended in this partition. */
  hasEnded(producerId: number, producerEpoch: number): boolean {
    return (this.#ended.get(producerId)?.epoch ?? -1) >= producerEpoch
  }
}
