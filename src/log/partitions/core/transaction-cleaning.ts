/**
 * Tracks transactions while compaction scans a log from its start, like Kafka's CleanedTransactionMetadata. Aborted
 * records do not supersede earlier values of their key. Once no record of a transaction remains, its marker expires
 * like a tombstone, after a delete horizon.
 */
import {
  baseOffset,
  isControl,
  isTransactional,
  producerId,
} from '../../../protocol/core/record/batch-header.ts'
import { type AbortedRange } from './transactions.ts'

/** The transaction state of one compaction pass. */
export class TransactionCleaning {
  readonly #aborted = new Map<number, AbortedRange[]>()
  /** Producers with retained records since their last marker. */
  readonly #withRecords = new Set<number>()

  constructor(aborted: readonly AbortedRange[]) {
    for (const range of aborted) {
      this.#aborted.getOrInsert(range.producerId, []).push(range)
    }
  }

  isAborted(batch: Uint8Array): boolean {
    if (!isTransactional(batch, 0) || isControl(batch, 0)) return false
    const at = baseOffset(batch, 0)
    const ranges = this.#aborted.get(producerId(batch, 0)) ?? []
    return ranges.some(({ first, last }) => first <= at && at < last)
  }

  /** Notes that records of this batch are retained. */
  markRetained(batch: Uint8Array): void {
    if (isTransactional(batch, 0)) this.#withRecords.add(producerId(batch, 0))
  }

  /** Whether the control batch ends a transaction that has no records left. Call once per batch, in log order. */
  isMarkerObsolete(marker: Uint8Array): boolean {
    return isTransactional(marker, 0) && !this.#withRecords.delete(producerId(marker, 0))
  }
}
