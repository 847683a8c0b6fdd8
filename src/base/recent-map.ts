/** A bounded map for caches. */

/** Holds at most `countMax` entries, and evicts the least recently set entry. `get` does not refresh an entry. */
export class RecentMap<K, V> {
  readonly #countMax: number
  /** Relies on the insertion order of `Map`: the first key is the oldest. */
  readonly #entries = new Map<K, V>()

  constructor(countMax: number) {
    this.#countMax = countMax
  }

  get(key: K): V | undefined {
    return this.#entries.get(key)
  }

  delete(key: K): void {
    this.#entries.delete(key)
  }

  set(key: K, value: V): void {
    this.#entries.delete(key)
    this.#entries.set(key, value)
    if (this.#entries.size <= this.#countMax) return
    for (const oldest of this.#entries.keys()) {
      this.#entries.delete(oldest)
      return
    }
  }
}
