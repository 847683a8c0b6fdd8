/**
 * A hash map from bytes to bytes, for millions of small entries. Entries are packed into large blocks and indexed by an
 * open-addressing table of integers. The garbage collector sees a few arrays, whereas a `Map` would add two objects per
 * entry.
 */
import { assert } from '../../../../../base/assert.ts'
import { compareBytes } from '../../../../../base/bytes.ts'
import { copyOfBytes, pooledBytes } from '../../../../../base/deep-copy.ts'

const blockBytes = 1 << 20
/** An entry's address has 32 bits: 15 for the block index and 17 for the offset in the block, in units of 8 bytes. */
const offsetBits = 17
const blockCountMax = 1 << 15
const noAddress = -1
/** Entry layout: key length (4 bytes), value length (4 bytes), mark (1 byte), key, value. */
const markAt = 8
const keyAt = 9
/** Up to 32 bytes, a copy loop is faster than a call to `set`. */
const shortBytesMax = 32

type Entry = readonly [key: Uint8Array, value: Uint8Array, mark: number]

/** Each entry carries a mark from 0 to 255, whose meaning is up to the caller. The map holds up to 32 GiB. */
export class ByteMap {
  /**
   * The hash table, with linear probing. A slot starts at an even index and holds two integers, so that one memory read
   * fetches both: the entry's address, and its hash, which rules out most other keys.
   */
  #slots: Int32Array
  #size = 0
  #blocks: Uint8Array[] = []
  /** The offset of the next entry in the last block. */
  #end = 0
  #bytes = 0
  #garbageBytes = 0

  /** Sizes the table so that it need not grow for the first `expectedCount` entries. */
  constructor(expectedCount = 0) {
    let length = 128
    while (length < 4 * expectedCount) length *= 2
    this.#slots = new Int32Array(length).fill(noAddress)
  }

  get size(): number {
    return this.#size
  }

  /** The memory in use, including replaced and deleted entries. 0 until the first entry is added. */
  get bytes(): number {
    return this.#bytes === 0 ? 0 : this.#bytes + this.#slots.byteLength
  }

  /** Returns a copy of the value. */
  get(key: Uint8Array): Uint8Array | undefined {
    const address = this.#addressOf(key)
    if (address === noAddress) return undefined
    const block = blockOf(this.#blocks, address)
    const at = startOf(address)
    const value = pooledBytes(uint32(block, at + 4))
    const from = at + keyAt + key.length
    if (value.length > shortBytesMax) value.set(block.subarray(from, from + value.length))
    else for (let index = 0; index < value.length; index++) value[index] = block[from + index] ?? 0
    return value
  }

  markOf(key: Uint8Array): number | undefined {
    const address = this.#addressOf(key)
    return address === noAddress
      ? undefined
      : blockOf(this.#blocks, address)[startOf(address) + markAt]
  }

  /** Returns the key's previous mark, or undefined if the key is new. */
  set(key: Uint8Array, value: Uint8Array, mark = 0): number | undefined {
    const hash = hashOf(key)
    const slot = this.#slotOf(key, hash)
    const address = this.#slots[slot] ?? noAddress
    if (address === noAddress) {
      this.#slots[slot] = this.#append(key, value, mark)
      this.#slots[slot + 1] = hash
      this.#size += 1
      if (this.#size * 4 > this.#slots.length) this.#grow()
      return undefined
    }
    const block = blockOf(this.#blocks, address)
    const at = startOf(address)
    const before = block[at + markAt]
    if (uint32(block, at + 4) === value.length) {
      block[at + markAt] = mark
      copyTo(block, at + keyAt + key.length, value)
    } else {
      this.#garbageBytes += this.#lengthAt(address)
      this.#slots[slot] = this.#append(key, value, mark)
      this.#compact()
    }
    return before
  }

  delete(key: Uint8Array): void {
    const slots = this.#slots
    let free = this.#slotOf(key, hashOf(key))
    const address = slots[free] ?? noAddress
    if (address === noAddress) return
    this.#garbageBytes += this.#lengthAt(address)
    this.#size -= 1
    // Backward-shift deletion: move later entries into the gap where allowed, because a probe stops at a free slot.
    const mask = slots.length - 2
    for (let slot = (free + 2) & mask; slots[slot] !== noAddress; slot = (slot + 2) & mask) {
      const homeSlot = (slots[slot + 1] ?? 0) & mask
      if (((slot - homeSlot) & mask) < ((slot - free) & mask)) continue
      slots.copyWithin(free, slot, slot + 2)
      free = slot
    }
    slots[free] = noAddress
    this.#compact()
  }

  /** Returns up to `countMax` keys from `from` (inclusive) to `to` (exclusive), except those with `skippedMark`. */
  keysIn(from: Uint8Array, to: Uint8Array, countMax: number, skippedMark = -1): Uint8Array[] {
    const keys: Uint8Array[] = []
    for (const [key, , mark] of this.entries()) {
      if (keys.length >= countMax) break
      if (mark !== skippedMark && compareBytes(key, from) >= 0 && compareBytes(key, to) < 0)
        keys.push(copyOfBytes(key))
    }
    return keys
  }

  /**
   * Iterates over all entries in no particular order. The map must not change during iteration. Values are views, which
   * a later `set` may overwrite.
   */
  *entries(): Iterable<Entry> {
    for (let slot = 0; slot < this.#slots.length; slot += 2) {
      const address = this.#slots[slot] ?? noAddress
      if (address !== noAddress) yield entryAt(this.#blocks, address)
    }
  }

  #addressOf(key: Uint8Array): number {
    return this.#slots[this.#slotOf(key, hashOf(key))] ?? noAddress
  }

  /** Returns the slot of a key, or the free slot where it would be inserted. */
  #slotOf(key: Uint8Array, hash: number): number {
    const slots = this.#slots
    const mask = slots.length - 2
    for (let slot = hash & mask; ; slot = (slot + 2) & mask) {
      const address = slots[slot] ?? noAddress
      if (address === noAddress) return slot
      if (slots[slot + 1] === hash && this.#hasKey(address, key)) return slot
    }
  }

  #hasKey(address: number, key: Uint8Array): boolean {
    const block = blockOf(this.#blocks, address)
    const at = startOf(address)
    if (uint32(block, at) !== key.length) return false
    for (let index = 0; index < key.length; index++)
      if (block[at + keyAt + index] !== key[index]) return false
    return true
  }

  #append(key: Uint8Array, value: Uint8Array, mark: number): number {
    const length = entryBytes(key.length, value.length)
    let block = this.#blocks.at(-1)
    if (block === undefined || this.#end + length > block.length) {
      assert(
        this.#blocks.length < blockCountMax,
        'an in-memory store has reached its limit of 32 GiB: set stateDir',
      )
      // Small maps get small blocks, and an oversized entry gets a dedicated block.
      const defaultBytes = Math.min(blockBytes, Math.max(4096, this.#bytes))
      block = new Uint8Array(Math.max(defaultBytes, length))
      this.#blocks.push(block)
      this.#end = 0
    }
    const at = this.#end
    setUint32(block, at, key.length)
    setUint32(block, at + 4, value.length)
    block[at + markAt] = mark
    copyTo(block, at + keyAt, key)
    copyTo(block, at + keyAt + key.length, value)
    this.#end += length
    this.#bytes += length
    return ((this.#blocks.length - 1) << offsetBits) | (at >> 3)
  }

  #lengthAt(address: number): number {
    const block = blockOf(this.#blocks, address)
    const at = startOf(address)
    return entryBytes(uint32(block, at), uint32(block, at + 4))
  }

  /** Moves the live entries to new blocks once replaced and deleted entries take up half of the space. */
  #compact(): void {
    if (this.#garbageBytes <= blockBytes || this.#garbageBytes * 2 < this.#bytes) return
    const old = this.#blocks
    this.#blocks = []
    ;[this.#end, this.#bytes, this.#garbageBytes] = [0, 0, 0]
    for (let slot = 0; slot < this.#slots.length; slot += 2) {
      const address = this.#slots[slot] ?? noAddress
      if (address !== noAddress) this.#slots[slot] = this.#append(...entryAt(old, address))
    }
  }

  #grow(): void {
    const old = this.#slots
    const slots = new Int32Array(old.length * 2).fill(noAddress)
    const mask = slots.length - 2
    for (let from = 0; from < old.length; from += 2) {
      const address = old[from] ?? noAddress
      if (address === noAddress) continue
      const hash = old[from + 1] ?? 0
      let slot = hash & mask
      while (slots[slot] !== noAddress) slot = (slot + 2) & mask
      slots[slot] = address
      slots[slot + 1] = hash
    }
    this.#slots = slots
  }
}

function blockOf(blocks: readonly Uint8Array[], address: number): Uint8Array {
  return blocks[address >>> offsetBits] as Uint8Array // an address always refers to an existing block
}

/** Returns the offset of an entry in its block. */
function startOf(address: number): number {
  return (address & ((1 << offsetBits) - 1)) << 3
}

function entryBytes(keyBytes: number, valueBytes: number): number {
  return (keyAt + keyBytes + valueBytes + 7) & ~7
}

function entryAt(blocks: readonly Uint8Array[], address: number): Entry {
  const block = blockOf(blocks, address)
  const { buffer } = block
  const at = startOf(address)
  const keyLength = uint32(block, at)
  return [
    new Uint8Array(buffer, at + keyAt, keyLength),
    new Uint8Array(buffer, at + keyAt + keyLength, uint32(block, at + 4)),
    block[at + markAt] ?? 0,
  ]
}

function copyTo(block: Uint8Array, at: number, bytes: Uint8Array): void {
  if (bytes.length > shortBytesMax) block.set(bytes, at)
  else for (let index = 0; index < bytes.length; index++) block[at + index] = bytes[index] ?? 0
}

function uint32(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at] ?? 0) |
      ((bytes[at + 1] ?? 0) << 8) |
      ((bytes[at + 2] ?? 0) << 16) |
      ((bytes[at + 3] ?? 0) << 24)) >>>
    0
  )
}

function setUint32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value
  bytes[at + 1] = value >>> 8
  bytes[at + 2] = value >>> 16
  bytes[at + 3] = value >>> 24
}

/** FNV-1a with an extra mixing step, because only the low bits select the slot. */
function hashOf(key: Uint8Array): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ (key[at] ?? 0), 0x01000193)
  return hash ^ (hash >>> 15)
}
