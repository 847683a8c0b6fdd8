/**
 * A map for short-lived items that turn over thousands of times per second: requests, batches and deadlines.
 *
 * A plain `Map` or `Set` retains such items after their removal. When V8 rehashes a table, the old table keeps a
 * pointer to the new one. Once an old table has been promoted to the old space, every minor GC retains all later
 * tables, and everything they ever held, until the next major GC. This map therefore stores each item in a slot, which
 * `take` empties.
 *
 * A `Map` also reallocates its table whenever its last item is deleted. An item that is added while there is no other,
 * such as a follower's only fetch, is therefore kept outside of it.
 */

interface ItemSlot<T> {
  item: T | undefined
}

/** Items by numeric ID, in insertion order. */
export class InFlight<T extends object> {
  readonly #slots = new Map<number, ItemSlot<T>>()
  /** If present, it is older than every item in `#slots`. */
  #first: T | undefined
  #firstId = 0
  #lastId = 0

  get size(): number {
    return this.#slots.size + (this.#first === undefined ? 0 : 1)
  }

  /** Adds an item under a generated ID and returns the ID. Do not mix it with `put` on one instance. */
  add(item: T): number {
    this.#lastId += 1
    this.put(this.#lastId, item)
    return this.#lastId
  }

  /** Adds an item under an ID that must not be in use. */
  put(id: number, item: T): void {
    if (this.#first !== undefined || this.#slots.size > 0) this.#slots.set(id, { item })
    else {
      this.#first = item
      this.#firstId = id
    }
  }

  has(id: number): boolean {
    return (this.#first !== undefined && this.#firstId === id) || this.#slots.has(id)
  }

  /** Removes and returns an item. Returns undefined if it was already removed. */
  take(id: number): T | undefined {
    const first = this.#first
    if (first !== undefined && this.#firstId === id) {
      this.#first = undefined
      return first
    }
    const slot = this.#slots.get(id)
    if (slot === undefined) return undefined
    this.#slots.delete(id)
    const { item } = slot
    slot.item = undefined
    return item
  }

  /** Iterates over IDs and items. Items that are removed during the iteration are skipped. Items added during it may be missed. */
  *entries(): IterableIterator<readonly [number, T]> {
    if (this.#first !== undefined) yield [this.#firstId, this.#first]
    for (const [id, { item }] of this.#slots) if (item !== undefined) yield [id, item]
  }

  /** Like `entries`, without the IDs. */
  *[Symbol.iterator](): IterableIterator<T> {
    if (this.#first !== undefined) yield this.#first
    for (const { item } of this.#slots.values()) if (item !== undefined) yield item
  }
}
