/**
 * Decides which records of a share-partition must wait for earlier records of their key. It indexes the keys of the
 * unfinished records below `indexedTo`. Nothing here is persisted: a new leader reads the keys from the log again.
 *
 * Invariant: an indexed record is blocked unless it is among the first `concurrency` unfinished records of its key.
 */
import { type RecordCursor } from '../../record/batch-reader.ts'
import { type Span, sizeOf } from './open-ranges.ts'

/** The keys of all records from `first` to `last`. Records without a key are omitted, because they have no order. */
export interface ReadKeys {
  first: number
  last: number
  /** Ascending. */
  readonly offsets: number[]
  readonly hashes: number[]
}

interface KeyQueue {
  readonly hash: number
  /** The key's unfinished records, ascending. */
  readonly offsets: number[]
}

export class KeyOrder {
  readonly concurrency: number
  /** No record at or after this offset may be delivered yet, because its key is unknown. */
  indexedTo = 0
  /** The number of records that wait for their key. Only this class changes it. */
  blockedCount = 0
  readonly #byHash = new Map<number, KeyQueue>()
  readonly #byOffset = new Map<number, KeyQueue>()
  #unblocked: number[] = []

  constructor(concurrency: number) {
    this.concurrency = concurrency
  }

  /** Indexes a record that follows all indexed ones, and returns whether it is blocked. */
  add(at: number, hash: number): boolean {
    const known = this.#byHash.get(hash)
    const queue = known ?? { hash, offsets: [at] }
    if (known === undefined) this.#byHash.set(hash, queue)
    else known.offsets.push(at)
    this.#byOffset.set(at, queue)
    const isBlocked = queue.offsets.length > this.concurrency
    if (isBlocked) this.blockedCount += 1
    return isBlocked
  }

  /** Forgets finished records. The span may be far larger than the index. */
  remove(span: Span): void {
    const { first, last } = span
    if (sizeOf(span) <= this.#byOffset.size) for (let at = first; at <= last; at++) this.#remove(at)
    else for (const at of this.#byOffset.keys()) if (first <= at && at <= last) this.#remove(at)
  }

  /** Returns the offsets that were unblocked since the last call, ascending, or undefined if there are none. */
  takeUnblocked(): Float64Array | undefined {
    if (this.#unblocked.length === 0) return undefined
    const offsets = Float64Array.from(this.#unblocked).sort()
    this.#unblocked = []
    return offsets
  }

  #remove(at: number): void {
    const queue = this.#byOffset.get(at)
    if (queue === undefined) return
    this.#byOffset.delete(at)
    const { offsets } = queue
    const index = offsets.indexOf(at)
    const firstBlocked = offsets[this.concurrency]
    if (firstBlocked !== undefined) this.blockedCount -= 1
    if (firstBlocked !== undefined && index < this.concurrency) this.#unblocked.push(firstBlocked)
    if (offsets.length === 1) this.#byHash.delete(queue.hash)
    else if (index === 0) offsets.shift()
    else offsets.splice(index, 1)
  }
}

/**
 * Adds the records of a batch that follow `keys.last`, up to `countMax` of them. Returns how many it has added, with or
 * without a key. Throws `MalformedBytesError`.
 */
export function collectKeys(cursor: RecordCursor, keys: ReadKeys, countMax: number): number {
  let count = 0
  while (count < countMax && cursor.next()) {
    if (cursor.offset <= keys.last) continue
    count += 1
    keys.last = cursor.offset
    if (cursor.keyBytes < 0) continue
    keys.offsets.push(cursor.offset)
    keys.hashes.push(hashOf(cursor.bytes, cursor.keyAt, cursor.keyAt + cursor.keyBytes))
  }
  return count
}

/**
 * A 52-bit hash, so that the index has a fixed size per record. Two keys with one hash would share a limit, and each
 * would still be in order. It is not the partitioner's hash, which the keys of one partition partly share.
 */
function hashOf(bytes: Uint8Array, from: number, to: number): number {
  let [high, low] = [0x811c9dc5, to - from]
  for (let at = from; at < to; at++) {
    const byte = bytes[at] ?? 0
    high = Math.imul(high ^ byte, 0x01000193)
    low = Math.imul(low ^ byte, 0x5bd1e995)
    low ^= low >>> 15
  }
  return (high >>> 12) * 2 ** 32 + (low >>> 0)
}
