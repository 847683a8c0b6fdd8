/**
 * Decides which records of a share-partition must wait for earlier records of their key. It indexes the keys of the
 * unfinished records below `indexedTo`. Nothing here is persisted: a new leader reads the keys from the log again.
 *
 * Invariant: an indexed record is blocked unless it is among the first `concurrency` unfinished records of its key.
 */
import { type RecordCursor } from '../../../../protocol/core/record/batch-reader.ts'
import { type Span, sizeOf } from './open-ranges.ts'

/** The hash of a record without a key, which has no order and no limit. */
export const noKey = -1

/** The keys of all records from `first` to `last`. */
export interface ReadKeys {
  first: number
  last: number
  /** Ascending. */
  readonly offsets: number[]
  readonly hashes: number[]
}

interface KeyQueue {
  readonly hash: number
  /** Its key in `#byHash`. */
  readonly slot: number
  /** The key's unfinished records, ascending. */
  readonly offsets: number[]
}

/**
 * A backlog of many keys with several jobs each would always fill the lookahead, for few more available records. Those
 * would then be scattered over all of it, and every fetch and save would cost in proportion. So reading pauses after a
 * read that has blocked many records while many keys have blocked ones, until they are worked off or its time is over.
 * A few keys with a large backlog cause no pause, because their records form few ranges.
 */
const pause = { msPerRecord: 0.25, blockedCountMin: 64, keyCountMin: 128 }
/** Pauses hold up other keys once they have followed each other for `msMin`, with at most `gapMsMax` between two. */
const holdUp = { msMin: 1000, gapMsMax: 100 }

export class KeyOrder {
  readonly concurrency: number
  /** No record at or after this offset may be delivered yet, because its key is unknown. */
  indexedTo = 0
  /** The number of records that wait for their key. Only this class changes it. */
  blockedCount = 0
  /** The latest end of the current pause in reading keys. */
  pausedUntilMs = -Infinity
  /** The start of the current series of pauses, none of which has ended early. */
  #pausedSinceMs = Infinity
  /** The number of keys that have blocked records. */
  #blockedKeyCount = 0
  /** The records that the current read has added, and how many of them are blocked. */
  #read = { count: 0, blockedCount: 0 }
  /** By the low bits of the hash, which a map finds much faster. A key whose low bits are taken has its negated hash. */
  readonly #byHash = new Map<number, KeyQueue>()
  readonly #byOffset = new Map<number, KeyQueue>()
  #displacedCount = 0
  #unblocked: number[] = []

  constructor(concurrency: number) {
    this.concurrency = concurrency
  }

  /** Indexes a record that follows all indexed ones, and returns whether it is blocked. */
  add(at: number, hash: number): boolean {
    const queue = this.#queueOf(hash)
    queue.offsets.push(at)
    this.#byOffset.set(at, queue)
    const isBlocked = queue.offsets.length > this.concurrency
    this.#read.count += 1
    if (isBlocked) this.#read.blockedCount += 1
    if (isBlocked) this.blockedCount += 1
    if (queue.offsets.length === this.concurrency + 1) this.#blockedKeyCount += 1
    return isBlocked
  }

  /** Called when the records below `end` have been added. */
  completeRead(end: number, nowMs: number): void {
    const { count, blockedCount } = this.#read
    const pauses =
      blockedCount >= pause.blockedCountMin && this.#blockedKeyCount >= pause.keyCountMin
    if (!this.#isInSeries(nowMs) || nowMs < this.pausedUntilMs) this.#pausedSinceMs = nowMs
    this.#read = { count: 0, blockedCount: 0 }
    this.indexedTo = end
    this.pausedUntilMs = pauses ? nowMs + count * pause.msPerRecord : -Infinity
  }

  /** Whether no keys should be read now, because the blocked records will replace those in flight. */
  isPaused(nowMs: number): boolean {
    return nowMs < this.pausedUntilMs && this.#blockedKeyCount >= pause.keyCountMin
  }

  /** Whether the blocked records finish so slowly that only the timeouts of the pauses let reading advance. */
  isHeldUp(nowMs: number): boolean {
    return this.#isInSeries(nowMs) && nowMs - this.#pausedSinceMs >= holdUp.msMin
  }

  /** The hash of an indexed record's key, unless earlier records of that key block it. */
  unblockedHashOf(at: number): number | undefined {
    const queue = this.#byOffset.get(at)
    return at < (queue?.offsets[this.concurrency] ?? Infinity) ? queue?.hash : undefined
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

  #isInSeries(nowMs: number): boolean {
    return this.isPaused(nowMs - holdUp.gapMsMax)
  }

  #queueOf(hash: number): KeyQueue {
    const short = hash & 0x3fffffff
    const first = this.#byHash.get(short)
    if (first?.hash === hash) return first
    const displaced = this.#displacedCount === 0 ? undefined : this.#byHash.get(-1 - hash)
    if (displaced !== undefined) return displaced
    const queue: KeyQueue = { hash, slot: first === undefined ? short : -1 - hash, offsets: [] }
    if (first !== undefined) this.#displacedCount += 1
    this.#byHash.set(queue.slot, queue)
    return queue
  }

  #remove(at: number): void {
    const queue = this.#byOffset.get(at)
    if (queue === undefined) return
    this.#byOffset.delete(at)
    const { offsets } = queue
    const index = offsets[0] === at ? 0 : offsets.indexOf(at)
    const firstBlocked = offsets[this.concurrency]
    if (firstBlocked !== undefined) this.blockedCount -= 1
    if (firstBlocked !== undefined && index < this.concurrency) this.#unblocked.push(firstBlocked)
    if (offsets.length === this.concurrency + 1) this.#blockedKeyCount -= 1
    if (offsets.length === 1 && queue.slot < 0) this.#displacedCount -= 1
    if (offsets.length === 1) this.#byHash.delete(queue.slot)
    else if (index === 0) offsets.shift()
    else offsets.splice(index, 1)
  }
}

/**
 * Adds the records of a batch that follow `keys.last`, up to `countMax` of them. Returns how many it has added.
 * Throws `MalformedBytesError`.
 */
export function collectKeys(cursor: RecordCursor, keys: ReadKeys, countMax: number): number {
  let count = 0
  while (count < countMax && cursor.next()) {
    if (cursor.offset <= keys.last) continue
    count += 1
    keys.last = cursor.offset
    const { bytes, keyAt, keyBytes } = cursor
    keys.offsets.push(cursor.offset)
    keys.hashes.push(keyBytes < 0 ? noKey : hashOf(bytes, keyAt, keyAt + keyBytes))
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
