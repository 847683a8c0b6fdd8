/**
 * Maps the leader epochs of one log to their start offsets, like Kafka's leader epoch cache. With the entries (3, 0)
 * and (5, 120), offsets up to 119 were written in epoch 3 and later ones in epoch 5. The metadata quorum, replication
 * and storage use it to compare logs and to truncate by epoch (KIP-101, KIP-279).
 *
 * Invariant: epochs and start offsets both increase strictly.
 */
import { assert } from '../../../base/assert.ts'
import { type Epoch, type Offset } from '../../../base/id.ts'

/** The records from `startOffset` up to the next entry were written in `epoch`. */
export interface EpochEntry {
  readonly epoch: Epoch
  readonly startOffset: Offset
}

/** An epoch and the offset after its last record. */
export interface EpochEnd {
  readonly epoch: Epoch
  readonly endOffset: Offset
}

export class EpochHistory {
  #entries: EpochEntry[]

  constructor(entries: readonly EpochEntry[] = []) {
    this.#entries = []
    for (const entry of entries) this.assign(entry.epoch, entry.startOffset)
  }

  /** All entries, oldest first. */
  entries(): readonly EpochEntry[] {
    return this.#entries
  }

  /** The epoch of the last record, or undefined for an empty log. */
  lastEpoch(): Epoch | undefined {
    return this.#entries.at(-1)?.epoch
  }

  /** Records an append in `epoch` at `startOffset`. Adds an entry only if the epoch is new. */
  assign(epoch: Epoch, startOffset: Offset): void {
    const last = this.#entries.at(-1)
    if (epoch === last?.epoch && startOffset >= last.startOffset) return
    if (last !== undefined) {
      assert(epoch >= last.epoch, `epoch ${epoch} was appended after epoch ${last.epoch}`)
      assert(
        startOffset >= last.startOffset,
        `offset ${startOffset} was appended below ${last.startOffset}`,
      )
      assert(startOffset > last.startOffset, `epoch ${last.epoch} would be empty`)
    }
    this.#entries.push({ epoch, startOffset })
  }

  /** Removes the epochs that start at or after the new log end offset. */
  truncateTo(endOffset: Offset): void {
    this.#entries = this.#entries.filter((entry) => entry.startOffset < endOffset)
  }

  /** Advances the log start offset. The epoch that covers `startOffset` now starts there, unless the log is empty. */
  truncateStart(startOffset: Offset, endOffset: Offset): void {
    const covering = this.#entries.findLast((entry) => entry.startOffset <= startOffset)
    const later = this.#entries.filter((entry) => entry.startOffset > startOffset)
    this.#entries =
      covering === undefined || startOffset >= endOffset
        ? later
        : [{ epoch: covering.epoch, startOffset }, ...later]
  }

  /**
   * The epoch of the record at `offset`, which must be below the log end offset. Undefined below the log start offset.
   */
  epochAt(offset: Offset): Epoch | undefined {
    return this.#entries.findLast((entry) => entry.startOffset <= offset)?.epoch
  }

  /**
   * Returns the largest epoch that is at most `epoch`, with its end offset. The last epoch ends at `endOffset`, the log
   * end offset. This is the lookup behind OffsetForLeaderEpoch. Returns undefined if the log has no such epoch.
   */
  endOffsetFor(epoch: Epoch, endOffset: Offset): EpochEnd | undefined {
    if (epoch === this.lastEpoch()) return { epoch, endOffset }
    return this.#searchEnd(epoch, endOffset)
  }

  #searchEnd(epoch: Epoch, endOffset: Offset): EpochEnd | undefined {
    const index = this.#entries.findLastIndex((entry) => entry.epoch <= epoch)
    const found = this.#entries[index]
    if (found === undefined) return undefined
    return { epoch: found.epoch, endOffset: this.#entries[index + 1]?.startOffset ?? endOffset }
  }
}
