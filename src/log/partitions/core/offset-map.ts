/**
 * Maps each key in a range of a log to its latest offset, for compaction (Kafka's OffsetMap). It is a hash table over
 * typed arrays with a memory limit. Unlike Kafka, it stores and compares complete keys, so a hash collision never loses
 * a record. When the map is full, `put` returns false and the next compaction resumes at that offset. It grows
 * incrementally, because rehashing millions of keys would block the event loop.
 *
 * Invariants: at most half of the slots are used, and `bytes()` never exceeds the limit, even while an array grows.
 */
import { type Offset } from '../../../base/id.ts'

const initialKeyCount = 1024
const initialKeysBytes = 16 * 1024
/** Two slots of 4 bytes, an offset of 8, a hash of 4 and a key end of 4. */
const entryBytes = 24
/** How many bytes are copied, and how many entries rehashed, between two yields while the map grows. */
const stepBytes = 256 * 1024
const stepCount = 8192

export class OffsetMap {
  readonly #bytesMax: number
  readonly #seed: number
  /** The index of an entry plus 1, or 0 for a free slot. */
  #slots: Int32Array
  #hashes: Int32Array
  #offsets: Float64Array
  #keyEnds: Uint32Array
  #keys: Uint8Array
  #count = 0

  /** `seed` must be unknown to producers, so that they cannot choose keys that collide. */
  constructor(options: { readonly bytesMax: number; readonly seed: number }) {
    this.#bytesMax = options.bytesMax
    this.#seed = options.seed | 0
    this.#slots = new Int32Array(initialKeyCount * 2)
    this.#hashes = new Int32Array(initialKeyCount)
    this.#offsets = new Float64Array(initialKeyCount)
    this.#keyEnds = new Uint32Array(initialKeyCount)
    this.#keys = new Uint8Array(initialKeysBytes)
  }

  count(): number {
    return this.#count
  }

  /** The allocated memory. */
  bytes(): number {
    return this.#hashes.length * entryBytes + this.#keys.length
  }

  /** Whether one more key of this length fits. If not, call `grow` first. */
  hasCapacity(length: number): boolean {
    return this.#count < this.#hashes.length && this.#keysEnd() + length <= this.#keys.length
  }

  /** Makes space for one more key of this length, if the limit allows. No other method may run until it finishes. */
  *grow(length: number): Generator<undefined, void> {
    yield* this.#growKeys(this.#keysEnd() + length)
    if (this.#count === this.#hashes.length) yield* this.#growEntries()
  }

  /** Maps the key at `at` to `offset`, which must exceed all earlier offsets. Returns false if the map is full. */
  put(bytes: Uint8Array, at: number, length: number, offset: Offset): boolean {
    const hash = this.#hashOf(bytes, at, length)
    const slot = this.#slotOf(hash, bytes, at, length)
    const found = this.#slots[slot] ?? 0
    if (found > 0) {
      this.#offsets[found - 1] = offset
      return true
    }
    if (!this.hasCapacity(length)) return false
    const keysBefore = this.#keysEnd()
    const entry = this.#count++
    this.#slots[slot] = entry + 1
    this.#hashes[entry] = hash
    this.#offsets[entry] = offset
    const keys = this.#keys
    for (let index = 0; index < length; index++) keys[keysBefore + index] = bytes[at + index] ?? 0
    this.#keyEnds[entry] = keysBefore + length
    return true
  }

  /** The latest offset of the key at `at`, or -1 if the key is not in the map. */
  find(bytes: Uint8Array, at: number, length: number): number {
    const entry = this.#slots[this.#slotOf(this.#hashOf(bytes, at, length), bytes, at, length)] ?? 0
    return entry === 0 ? -1 : (this.#offsets[entry - 1] ?? -1)
  }

  /** The slot that holds the key, or the free slot where it belongs. */
  #slotOf(hash: number, bytes: Uint8Array, at: number, length: number): number {
    const mask = this.#slots.length - 1
    let slot = hash & mask
    for (;;) {
      const entry = (this.#slots[slot] ?? 0) - 1
      if (entry < 0) return slot
      if (this.#hashes[entry] === hash && this.#isKey(entry, bytes, at, length)) return slot
      slot = (slot + 1) & mask
    }
  }

  #isKey(entry: number, bytes: Uint8Array, at: number, length: number): boolean {
    const from = entry === 0 ? 0 : (this.#keyEnds[entry - 1] ?? 0)
    if ((this.#keyEnds[entry] ?? 0) - from !== length) return false
    const keys = this.#keys
    for (let index = 0; index < length; index++)
      if (keys[from + index] !== bytes[at + index]) return false
    return true
  }

  #hashOf(bytes: Uint8Array, at: number, length: number): number {
    let hash = this.#seed ^ length
    for (let index = at; index < at + length; index++)
      hash = Math.imul(hash ^ (bytes[index] ?? 0), 0x01000193)
    hash = Math.imul(hash ^ (hash >>> 16), 0x45d9f3b)
    return hash ^ (hash >>> 15)
  }

  #keysEnd(): number {
    return this.#keyEnds[this.#count - 1] ?? 0
  }

  *#growKeys(end: number): Generator<undefined, void> {
    if (end <= this.#keys.length) return
    let length = this.#keys.length * 2
    while (length < end) length *= 2
    if (this.bytes() + length > this.#bytesMax) return
    const keys = new Uint8Array(length)
    yield* copy(this.#keys, keys)
    this.#keys = keys
  }

  *#growEntries(): Generator<undefined, void> {
    const count = this.#hashes.length * 2
    if (this.bytes() + count * entryBytes > this.#bytesMax) return
    const hashes = new Int32Array(count)
    const offsets = new Float64Array(count)
    const keyEnds = new Uint32Array(count)
    yield* copy(this.#hashes, hashes)
    yield* copy(this.#offsets, offsets)
    yield* copy(this.#keyEnds, keyEnds)
    const slots = new Int32Array(count * 2)
    const mask = slots.length - 1
    for (let entry = 0; entry < this.#count; entry++) {
      let slot = (hashes[entry] ?? 0) & mask
      while (slots[slot] !== 0) slot = (slot + 1) & mask
      slots[slot] = entry + 1
      if (entry % stepCount === 0) yield
    }
    this.#hashes = hashes
    this.#offsets = offsets
    this.#keyEnds = keyEnds
    this.#slots = slots
  }
}

function* copy(from: ArrayBufferView, to: ArrayBufferView): Generator<undefined, void> {
  const source = new Uint8Array(from.buffer, from.byteOffset, from.byteLength)
  const target = new Uint8Array(to.buffer, to.byteOffset, to.byteLength)
  for (let at = 0; at < source.length; at += stepBytes) {
    target.set(source.subarray(at, at + stepBytes), at)
    yield
  }
}
