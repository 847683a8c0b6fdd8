/**
 * Records the time, partition and offset of each acknowledgement in the failover demo. Comparing these with the records
 * that were read back reveals lost, duplicated and reordered records. The times give the longest pauses.
 */

/** A record that was read back, with its partition and offset. */
export interface ReadRecord {
  readonly partition: number
  readonly offset: number
  readonly index: number
}

/** The result of verifying a run. */
export interface Audit {
  readonly acknowledgedCount: number
  readonly failedCount: number
  /** The error message of the first failed send, or empty if none failed. */
  readonly firstFailure: string
  readonly readCount: number
  /** Records that were acknowledged but never read. */
  readonly lostCount: number
  /** Repeated occurrences of a record, as a retried batch would cause. */
  readonly duplicateCount: number
  /** Records whose first occurrence in a partition is out of send order. */
  readonly disorderCount: number
  /** Acknowledged records that were not read at their acknowledged partition and offset. */
  readonly misplacedCount: number
}

/** Tracks the records of one run by index. */
export class Ledger {
  readonly #ackedAtMs: Float64Array
  readonly #ackedPartition: Int32Array
  readonly #ackedOffset: Float64Array
  readonly #sentAtMs: Float64Array
  #failedCount = 0
  #firstFailure = ''
  #acknowledgedCount = 0

  constructor(recordCount: number) {
    this.#ackedAtMs = new Float64Array(recordCount).fill(Infinity)
    this.#sentAtMs = new Float64Array(recordCount).fill(Infinity)
    this.#ackedPartition = new Int32Array(recordCount).fill(-1)
    this.#ackedOffset = new Float64Array(recordCount).fill(-1)
  }

  get acknowledgedCount(): number {
    return this.#acknowledgedCount
  }

  get failedCount(): number {
    return this.#failedCount
  }

  /** Records that a record was passed to the producer. */
  sent(index: number, nowMs: number): void {
    this.#sentAtMs[index] = nowMs
  }

  acknowledged(
    index: number,
    at: { readonly partition: number; readonly offset: number; readonly nowMs: number },
  ): void {
    this.#ackedAtMs[index] = at.nowMs
    this.#ackedPartition[index] = at.partition
    this.#ackedOffset[index] = at.offset
    this.#acknowledgedCount += 1
  }

  /** Records that a send failed without an acknowledgement. */
  failed(cause: unknown): void {
    if (this.#failedCount === 0)
      this.#firstFailure = cause instanceof Error ? cause.message : String(cause)
    this.#failedCount += 1
  }

  /** Counts the records acknowledged in [fromMs, toMs). */
  countBetween(fromMs: number, toMs: number): number {
    return this.#ackedAtMs.reduce(
      (count, atMs) => (atMs >= fromMs && atMs < toMs ? count + 1 : count),
      0,
    )
  }

  /**
   * Returns the longest time that any partition had a pending record but received no acknowledgement. Only pauses that
   * overlap [fromMs, toMs) count.
   */
  longestPauseMs(fromMs: number, toMs: number): number {
    let longestMs = 0
    for (const acks of this.#byPartition().values()) {
      let lastAckMs = -Infinity
      for (const { sentAtMs, ackedAtMs } of acks) {
        const waitedMs = ackedAtMs - Math.max(lastAckMs, sentAtMs)
        if (ackedAtMs >= fromMs && ackedAtMs - waitedMs < toMs)
          longestMs = Math.max(longestMs, waitedMs)
        lastAckMs = Math.max(lastAckMs, ackedAtMs)
      }
    }
    return longestMs
  }

  /** Compares the acknowledgements with `read`, which must be in offset order within each partition. */
  audit(read: readonly ReadRecord[]): Audit {
    const seen = new Set<number>()
    const lastIndexByPartition = new Map<number, number>()
    const locations = new Set<string>()
    let duplicateCount = 0
    let disorderCount = 0
    for (const { partition, offset, index } of read) {
      locations.add(`${partition}/${offset}/${index}`)
      if (seen.has(index)) {
        duplicateCount += 1
        continue
      }
      seen.add(index)
      if (index < (lastIndexByPartition.get(partition) ?? -1)) disorderCount += 1
      lastIndexByPartition.set(partition, index)
    }
    const acked = Array.from(this.#ackedOffset.keys()).filter(
      (index) => (this.#ackedOffset[index] ?? -1) >= 0,
    )
    return {
      acknowledgedCount: this.#acknowledgedCount,
      failedCount: this.#failedCount,
      firstFailure: this.#firstFailure,
      readCount: read.length,
      lostCount: acked.filter((index) => !seen.has(index)).length,
      duplicateCount,
      disorderCount,
      misplacedCount: acked.filter((index) => !locations.has(this.#locationOf(index))).length,
    }
  }

  #locationOf(index: number): string {
    return `${this.#ackedPartition[index] ?? -1}/${this.#ackedOffset[index] ?? -1}/${index}`
  }

  #byPartition(): Map<number, { sentAtMs: number; ackedAtMs: number }[]> {
    const partitions = new Map<number, { sentAtMs: number; ackedAtMs: number }[]>()
    this.#ackedAtMs.forEach((ackedAtMs, index) => {
      if (ackedAtMs === Infinity) return
      const partition = this.#ackedPartition[index] ?? -1
      partitions
        .getOrInsert(partition, [])
        .push({ sentAtMs: this.#sentAtMs[index] ?? ackedAtMs, ackedAtMs })
    })
    for (const acks of partitions.values()) acks.sort((a, b) => a.ackedAtMs - b.ackedAtMs)
    return partitions
  }
}
