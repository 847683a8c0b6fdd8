/**
 * Tracks the open and aborted transactions of one partition, and its last stable offset (KIP-98, KIP-890). Every
 * replica replays its batch headers into this state, so all replicas agree on it.
 *
 *     offset      0    1    2    3    4    5         producer 7: 0, 2, aborted by the marker at 4
 *     batch of    7    8    7    8    ✗7   —         producer 8: 1, 3, still open
 *                      └ last stable offset: 1       aborted: { producerId: 7, first: 0, last: 4 }
 *
 * Invariants: a producer has at most one open transaction, and `aborted` is sorted by `last`.
 */
import { offset, type Offset } from '../../../../base/id.ts'

/** An aborted transaction: the producer's records from `first` up to its marker at `last`. */
export interface AbortedRange {
  readonly producerId: number
  readonly first: Offset
  readonly last: Offset
}

/** A transaction without a marker. */
export interface OpenTransaction {
  readonly producerId: number
  readonly producerEpoch: number
  readonly first: Offset
}

/** The transaction state in a snapshot. */
export interface TransactionEntries {
  readonly open: readonly OpenTransaction[]
  /** Transactions whose marker may not be committed yet. */
  readonly ended: readonly EndedTransaction[]
  readonly aborted: readonly AbortedRange[]
}

/** A transaction with a marker. It holds back the last stable offset until the marker is below the high watermark. */
interface EndedTransaction {
  readonly first: Offset
  readonly last: Offset
}

export class Transactions {
  /** Insertion order is the order of the first offsets. */
  readonly #open = new Map<number, OpenTransaction>()
  #ended: EndedTransaction[] = []
  #aborted: AbortedRange[] = []
  /** The offset of the last marker. Snapshots omit it. */
  lastMarker: Offset | undefined

  /** Rebuilds the state from a snapshot. */
  static restore({ open, ended, aborted }: TransactionEntries): Transactions {
    const transactions = new Transactions()
    for (const each of open) transactions.#open.set(each.producerId, each)
    transactions.#ended = [...ended]
    transactions.#aborted = [...aborted]
    return transactions
  }

  /** Returns the state for a snapshot. */
  entries(): TransactionEntries {
    return { open: [...this.#open.values()], ended: this.#ended, aborted: this.#aborted }
  }

  isEmpty(): boolean {
    return this.#open.size === 0 && this.#ended.length === 0 && this.#aborted.length === 0
  }

  /** Whether the producer has an open transaction. If an epoch is given, the transaction must belong to that epoch. */
  isOpen(producerId: number, producerEpoch?: number): boolean {
    const open = this.#open.get(producerId)
    return open !== undefined && (producerEpoch ?? open.producerEpoch) === open.producerEpoch
  }

  /**
   * Whether a marker belongs to an earlier transaction than the producer's open one. Such a marker is a retry, possibly
   * from a former coordinator, and would end the wrong transaction.
   */
  isStaleMarker({ producerId, producerEpoch, hasNewEpoch }: MarkerRequest): boolean {
    const endedEpoch = hasNewEpoch === true ? producerEpoch - 1 : producerEpoch
    return (this.#open.get(producerId)?.producerEpoch ?? -1) > endedEpoch
  }

  /** The open transactions, oldest first. */
  open(): readonly OpenTransaction[] {
    return this.entries().open
  }

  /** Applies a transactional data batch. The first one opens the transaction. */
  applyBatch(batch: OpenTransaction): void {
    this.#open.getOrInsert(batch.producerId, batch)
  }

  /**
   * Applies the marker at `last`. It ends nothing without an open transaction, which happens if it is a retry, or the
   * transaction has no records here.
   */
  applyMarker({ producerId, last, isCommit }: AppendedMarker): void {
    this.lastMarker = last
    const first = this.#open.get(producerId)?.first
    if (first === undefined) return
    this.#open.delete(producerId)
    this.#ended.push({ first, last })
    if (!isCommit) this.#aborted.push({ producerId, first, last })
  }

  /** Drops the open transactions, whose markers may have been lost. Returns the first offset of the oldest. */
  forgetOpen(): Offset | undefined {
    const first = this.open()[0]?.first
    this.#open.clear()
    return first
  }

  /** The offset below which every transaction has a marker that can no longer be truncated. */
  lastStableOffset(highWatermark: Offset): Offset {
    if (this.#ended.length > 0 && (this.#ended[0]?.last ?? 0) < highWatermark)
      this.#ended = this.#ended.filter(({ last }) => last >= highWatermark)
    let stable: number = highWatermark
    for (const { first } of this.#open.values()) {
      stable = Math.min(stable, first)
      break
    }
    for (const { first } of this.#ended) stable = Math.min(stable, first)
    return offset(stable)
  }

  /** The aborted transactions that overlap an offset range. */
  abortedIn(from: Offset, upTo: Offset): readonly AbortedRange[] {
    const ranges = this.#aborted
    const found: AbortedRange[] = []
    for (let index = this.#firstEndingAt(from); index < ranges.length; index++) {
      const range = ranges[index]
      if (range !== undefined && range.first < upTo) found.push(range)
    }
    return found
  }

  /** Drops the aborted transactions that end below the new log start offset. */
  startMoved(start: Offset): void {
    const count = this.#firstEndingAt(start)
    if (count > 0) this.#aborted.splice(0, count)
  }

  /** The index of the first aborted range whose marker is at or after an offset. */
  #firstEndingAt(at: Offset): number {
    let [low, high] = [0, this.#aborted.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#aborted[middle]?.last ?? 0) < at) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** A marker that a coordinator requests. */
export interface MarkerRequest {
  readonly producerId: number
  readonly producerEpoch: number
  /** The marker carries the bumped epoch, so the transaction was written in the previous one (KIP-890). */
  readonly hasNewEpoch?: true
}

export interface AppendedMarker {
  readonly producerId: number
  readonly last: Offset
  readonly isCommit: boolean
}
