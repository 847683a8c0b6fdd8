/**
 * Finds the next jobs of each key in a backlog of any size. It keeps the first few offsets of a key, and only the span in
 * which the others lie. That span is read again when the key runs low. Nothing here is persisted.
 *
 * Invariant: a key's `waiting` offsets are ascending and below its `unread` span, and no unfinished record of the key
 * lies between them unless it was taken.
 */

export interface KeyBacklog {
  readonly hash: number
  /** It may contain records that have been cancelled since. */
  readonly waiting: number[]
  unread: { first: number; last: number } | undefined
}

/** The offsets of all keys of a share-partition. Each key has an equal part, but at least one. */
const waitingCountMax = 131_072
const depthMax = 4096

export class KeyBacklogs<Key extends KeyBacklog> {
  /** The keys with an unread span. */
  readonly #behind = new Set<Key>()
  /** Those of them that have run low. */
  readonly #hungry = new Set<Key>()
  #waitingCount = 0
  /** How many offsets a key may have. */
  #depth = depthMax
  /** Spans are read in ascending sweeps, so that one read serves all keys that are near each other. */
  #sweptTo = 0

  /** Whether a read from `first` on has seen all of the key's unread records before `at`. */
  continuesAt({ unread }: Key, first: number, at: number): boolean {
    return unread !== undefined && first <= unread.first && unread.first <= at
  }

  /** Adds the key's next record, and returns false if it is left unread instead. */
  add(key: Key, at: number): boolean {
    if (key.waiting.length >= this.#depth) {
      this.leaveUnread(key, at)
      return false
    }
    key.waiting.push(at)
    this.#waitingCount += 1
    if (key.unread !== undefined) this.#resumeAt(key, at + 1)
    return true
  }

  /** Extends the key's unread span to `at`. */
  leaveUnread(key: Key, at: number): void {
    if (key.unread === undefined) {
      key.unread = { first: at, last: at }
      this.#behind.add(key)
    } else if (at > key.unread.last) key.unread.last = at
  }

  /** Removes the key's first `count` offsets. */
  take(key: Key, count: number): readonly number[] {
    const taken = key.waiting.splice(0, count)
    this.#waitingCount -= taken.length
    this.#review(key)
    return taken
  }

  /** Called when the records of a read have been added. Returns the keys whose spans have changed without a record. */
  completeRead(first: number, last: number, all: () => Iterable<Key>): readonly Key[] {
    const passed = [...this.#hungry].filter(
      (key) => this.continuesAt(key, first, last) && key.waiting.length < this.#depth,
    )
    for (const key of passed) this.#resumeAt(key, last + 1)
    if (passed.length > 0) this.#sweptTo = last + 1
    while (this.#waitingCount > waitingCountMax && this.#depth > 1) {
      this.#depth /= 2
      for (const key of all()) this.#trim(key)
    }
    if (this.#waitingCount < waitingCountMax / 4 && this.#depth < depthMax) this.#depth *= 2
    return passed
  }

  /**
   * Where the next span should be read. With `isOldestOnly`, only the span that begins first is, because progress in any
   * other would leave more holes.
   */
  nextToRead(isOldestOnly: boolean): number | undefined {
    let [lowest, ahead] = [Infinity, Infinity]
    for (const { unread } of this.#hungry) {
      const first = unread?.first ?? Infinity
      lowest = Math.min(lowest, first)
      if (first >= this.#sweptTo) ahead = Math.min(ahead, first)
    }
    if (lowest === Infinity) return undefined
    if (!isOldestOnly) return ahead < Infinity ? ahead : lowest
    const isOldest = this.#behind.values().every(({ unread }) => (unread?.first ?? 0) >= lowest)
    return isOldest ? lowest : undefined
  }

  /** Moves the spans that are to be read past finished records. Returns their keys. */
  skipFinished(firstUnfinishedFrom: (at: number) => number): readonly Key[] {
    const keys = [...this.#hungry]
    for (const key of keys) this.#resumeAt(key, firstUnfinishedFrom(key.unread?.first ?? 0))
    return keys
  }

  #resumeAt(key: Key, at: number): void {
    if (key.unread !== undefined && at <= key.unread.last) key.unread.first = at
    else {
      key.unread = undefined
      this.#behind.delete(key)
    }
    this.#review(key)
  }

  #trim(key: Key): void {
    const dropped = key.waiting.splice(this.#depth)
    const [first, last] = [dropped[0], dropped.at(-1)]
    if (first === undefined || last === undefined) return
    this.#waitingCount -= dropped.length
    this.leaveUnread(key, last)
    this.#resumeAt(key, first)
  }

  #review(key: Key): void {
    if (key.unread !== undefined && key.waiting.length < this.#depth / 2) this.#hungry.add(key)
    else this.#hungry.delete(key)
  }
}
