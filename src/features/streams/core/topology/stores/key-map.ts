/**
 * A hash map for the keys of records, which are new strings at each lookup. `Map` interns such a string before it looks
 * for it. That is a search in a second, much larger table, and it moves each new key to V8's old generation.
 */

/** A key, or its serialized form (`identityOf`). */
export type KeyId = string | number

/** A slot has a hash, a key and a value. They are adjacent, so that one memory read fetches them all. */
const slotLength = 3
const slotCountMin = 8
/** The map doubles when this share of its slots is in use. */
const growthLoad = 3 / 4

/** Uses linear probing. Keys are equal as in `Map`. Entries are not removed: a cache replaces its whole map. */
export class KeyMap<V> {
  #slots = emptySlots(slotCountMin)
  #mask = slotCountMin - 1
  #size = 0

  get size(): number {
    return this.#size
  }

  get(key: KeyId): V | undefined {
    if (this.#size === 0) return undefined
    return this.#slots[this.#find(key, hashOf(key)) + 2] as V | undefined // see `slotLength`
  }

  set(key: KeyId, value: V): void {
    const hash = hashOf(key)
    const at = this.#find(key, hash)
    const slots = this.#slots
    slots[at + 2] = value
    if (slots[at] !== undefined) return
    slots[at] = hash
    slots[at + 1] = key
    if (++this.#size > growthLoad * this.#mask) this.#grow()
  }

  /** Returns the index of the key's slot, or of the free one that it would get. */
  #find(key: unknown, hash: number): number {
    const slots = this.#slots
    for (let slot = hash & this.#mask; ; slot = (slot + 1) & this.#mask) {
      const at = slot * slotLength
      const found = slots[at]
      if (found === undefined) return at
      if (found === hash && (slots[at + 1] === key || Object.is(slots[at + 1], key))) return at
    }
  }

  #grow(): void {
    const old = this.#slots
    const slots = emptySlots(2 * (this.#mask + 1))
    this.#slots = slots
    this.#mask = 2 * this.#mask + 1
    for (let from = 0; from < old.length; from += slotLength) {
      const hash = old[from]
      if (typeof hash !== 'number') continue
      const at = this.#find(old[from + 1], hash)
      slots[at] = hash
      slots[at + 1] = old[from + 1]
      slots[at + 2] = old[from + 2]
    }
  }
}

function emptySlots(count: number): unknown[] {
  return new Array<unknown>(count * slotLength).fill(undefined)
}

/** FNV-1a, mixed so that the low bits depend on all others. It has 30 bits, which V8 stores without an allocation. */
function hashOf(key: KeyId): number {
  let hash = 0x811c9dc5 | 0
  if (typeof key === 'number' && Number.isSafeInteger(key))
    hash = key ^ Math.imul(key / 2 ** 32, hash)
  else {
    const text = typeof key === 'string' ? key : String(key)
    for (let at = 0; at < text.length; at++)
      hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  return (hash ^ (hash >>> 13)) & 0x3fffffff
}
