/**
 * The transactions of one partition: which are open, up to where everything is decided (the last
 * stable offset), and which ranges were aborted. Each replica replays the headers of its batches into
 * it, so any replica knows the same. Sources: KIP-98, KIP-890.
 *
 *   offset      0    1    2    3    4    5         producer 7: 0, 2, aborted by the marker at 4
 *   batch of    7    8    7    8    ✗7   —         producer 8: 1, 3, still open
 *                    └ last stable offset: 1       aborted: { producerId: 7, first: 0, last: 4 }
 *
 * Invariants: a producer has at most one open transaction; `aborted` is in the order of `last`.
 */
import { offset, type Offset } from '../../base/id.ts'

/** An aborted transaction: the records of that producer from `first` up to its marker at `last` do not count. */
export interface AbortedRange {
  readonly producerId: number
  readonly first: Offset
  readonly last: Offset
}

/** A transaction whose marker has not come. */
export interface OpenTransaction {
  readonly producerId: number
  readonly producerEpoch: number
  readonly first: Offset
}

/** The transactions of a partition, as a snapshot holds them. */
export interface TransactionEntries {
  readonly open: readonly OpenTransaction[]
  /** Transactions whose marker may not be committed yet. */
  readonly ended: readonly EndedTransaction[]
  readonly aborted: readonly AbortedRange[]
}

/** A transaction that has its marker: readers wait for it until the marker is committed. */
interface EndedTransaction {
  readonly first: Offset
  readonly last: Offset
}

/** The transactions of one partition. */
export class Transactions {
  /** In the order of their first offsets, since each is put in when it begins. */
  readonly #open = new Map<number, OpenTransaction>()
  #ended: EndedTransaction[] = []
  #aborted: AbortedRange[] = []

  /** Rebuilds the state from a snapshot. */
  static restore({ open, ended, aborted }: TransactionEntries): Transactions {
    const transactions = new Transactions()
    for (const each of open) transactions.#open.set(each.producerId, each)
    transactions.#ended = [...ended]
    transactions.#aborted = [...aborted]
    return transactions
  }

  /** The state, for a snapshot. */
  entries(): TransactionEntries {
    return { open: [...this.#open.values()], ended: this.#ended, aborted: this.#aborted }
  }

  /** True when there is nothing to remember. */
  isEmpty(): boolean {
    return this.#open.size === 0 && this.#ended.length === 0 && this.#aborted.length === 0
  }

  /** Whether this producer has an open transaction here; with an epoch, whether it is the one of that epoch. */
  isOpen(producerId: number, producerEpoch?: number): boolean {
    const open = this.#open.get(producerId)
    return open !== undefined && (producerEpoch ?? open.producerEpoch) === open.producerEpoch
  }

  /**
   * Whether a marker is for an earlier transaction than the one that its producer has open. Such a marker was
   * sent again though it had arrived, perhaps by a coordinator that is none any more, and would end the wrong one.
   */
  isLate({ producerId, producerEpoch, hasNewEpoch }: MarkerClaim): boolean {
    const endedEpoch = hasNewEpoch === true ? producerEpoch - 1 : producerEpoch
    return (this.#open.get(producerId)?.producerEpoch ?? -1) > endedEpoch
  }

  /** The open ones, oldest first. */
  open(): readonly OpenTransaction[] {
    return this.entries().open
  }

  /** Takes a batch of records that belongs to a transaction. */
  wrote(batch: OpenTransaction): void {
    if (!this.#open.has(batch.producerId)) this.#open.set(batch.producerId, batch)
  }

  /**
   * Takes the marker at `last`; one without records before it (a retry, or all of them compacted away)
   * changes nothing.
   */
  marked({ producerId, last, isCommit }: Marked): void {
    const first = this.#open.get(producerId)?.first
    if (first === undefined) return
    this.#open.delete(producerId)
    this.#ended.push({ first, last })
    if (!isCommit) this.#aborted.push({ producerId, first, last })
  }

  /** Forgets the open transactions, whose markers may have been lost. Returns where the oldest began. */
  forgetOpen(): Offset | undefined {
    const first = this.open()[0]?.first
    this.#open.clear()
    return first
  }

  /** Everything below it is decided: no open transaction, and no marker that could still be cut off. */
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

  /** Aborted transactions with records in a stretch of the log. */
  abortedIn(from: Offset, upTo: Offset): readonly AbortedRange[] {
    const ranges = this.#aborted
    const found: AbortedRange[] = []
    for (let index = this.#firstEndingAt(from); index < ranges.length; index++) {
      const range = ranges[index]
      if (range !== undefined && range.first < upTo) found.push(range)
    }
    return found
  }

  /** Forgets aborted transactions that lie wholly below the log's new start. */
  startMoved(start: Offset): void {
    const count = this.#firstEndingAt(start)
    if (count > 0) this.#aborted.splice(0, count)
  }

  /** Index of the first aborted range whose marker is at or behind an offset. */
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

/** A marker that a coordinator wants to have written. */
export interface MarkerClaim {
  readonly producerId: number
  readonly producerEpoch: number
  /** The transaction was written in the epoch before. */
  readonly hasNewEpoch?: true
}

/** A marker in the log. */
export interface Marked {
  readonly producerId: number
  readonly last: Offset
  readonly isCommit: boolean
}
