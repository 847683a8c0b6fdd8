/**
 * Tracks which records of one partition were delivered to the application and are not yet done. Records may finish in
 * any order. The offset to commit never passes an unfinished record, so a crash skips nothing.
 *
 * Example: offsets 5, 6 and 9 were delivered. When 6 is done, the offset to commit is still 5. When 5 is done too, it
 * is 9.
 */

export class CommitTracker {
  /**
   * First offset of each delivered work item, in order. An item is a record, or a batch whose records have not been
   * marked individually.
   */
  #starts: number[] = []
  #head = 0
  /** Items that finished before an earlier item. */
  readonly #doneEarly = new Set<number>()
  /** First offsets of the batches that count as a single item. */
  readonly #batches = new Set<number>()

  /** Number of items that are not done. */
  get unfinishedCount(): number {
    return this.#starts.length - this.#head - this.#doneEarly.size
  }

  /** The first offset that is not done, or undefined if all are done. */
  get firstUnfinished(): number | undefined {
    return this.#starts[this.#head]
  }

  /** Tracks a delivered record. Offsets must be passed in increasing order. */
  delivered(start: number): void {
    this.#starts.push(start)
  }

  /** Tracks a delivered batch by its first offset, which must follow all earlier deliveries. */
  batchDelivered(start: number): void {
    this.#starts.push(start)
    this.#batches.add(start)
  }

  /** Replaces a batch with one item per record, so that its records can be marked individually. */
  split(batch: number, offsets: () => Iterable<number>): void {
    if (!this.#batches.delete(batch)) return
    const index = this.#indexOf(batch)
    if (this.#starts[index] !== batch || this.#doneEarly.has(batch)) return
    const before = this.#starts.slice(this.#head, index)
    this.#starts = [...before, ...offsets(), ...this.#starts.slice(index + 1)]
    this.#head = 0
  }

  /** Marks all items that start in [`from`, `to`) as done. Idempotent. */
  done(from: number, to: number): void {
    let first = this.#starts[this.#head]
    if (first === undefined || to <= first) return
    if (from > first) {
      for (let index = this.#indexOf(from); ; index++) {
        const start = this.#starts[index]
        if (start === undefined || start >= to) return
        this.#doneEarly.add(start)
      }
    }
    while (first !== undefined && (this.#doneEarly.delete(first) || first < to)) {
      if (this.#batches.size > 0) this.#batches.delete(first)
      first = this.#starts[++this.#head]
    }
    if (this.#head < 1024 && first !== undefined) return
    this.#starts = this.#starts.slice(this.#head)
    this.#head = 0
  }

  /** Forgets all items that start at or after `from`, because they will be redelivered. */
  forgetFrom(from: number): void {
    const index = this.#indexOf(from)
    for (const start of this.#starts.slice(index)) {
      this.#doneEarly.delete(start)
      this.#batches.delete(start)
    }
    this.#starts.length = index
  }

  /** Index of the first item that starts at or after `from`. */
  #indexOf(from: number): number {
    let [low, high] = [this.#head, this.#starts.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#starts[middle] ?? Infinity) < from) low = middle + 1
      else high = middle
    }
    return low
  }
}
