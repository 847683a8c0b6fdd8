/**
 * Keeps the newest batches of each log in memory. A log's tail is a gapless list with one entry per append, ending at
 * the log end offset. It always contains the batches that are not yet in a segment file. Older batches stay while the
 * cache has space, so followers and consumers that are caught up never read from disk.
 *
 * Small appends are copied out of the network frame that they arrived in, because a view would keep the entire 1 MiB
 * frame alive. They are packed into chunks in arrival order regardless of their log, so that ten thousand logs do not
 * hold a chunk each. A chunk that a reader has seen is never reused, but is freed once its readers have released it.
 * A replay would pay a cache miss for each such append, so consecutive ones of a log are later *gathered* in one buffer.
 *
 * A large append keeps its frame, and releases it on eviction (`base/buffer-refcount.ts`). Each read retains it too.
 */
import { assert, present } from '../../../base/assert.ts'
import {
  freeBuffer,
  releaseSlice,
  retainSlice,
  trackBuffer,
} from '../../../base/buffer-refcount.ts'
import { type Offset } from '../../../base/id.ts'
import { type Writable } from '../../../base/writable.ts'
import { type CacheMode } from '../../../ports/file-store.ts'
import { type CommitProgress, type LogQuery, type LogRead } from '../log-query.ts'
import {
  sliceRun,
  indexOfBatch,
  runOf,
  type BatchSlice,
  type SliceLimit,
  type RunSummary,
} from './run.ts'

const chunkBytes = 256 * 1024
/** A larger append is copied to a separate buffer instead of a chunk. */
const chunkedBytesMax = chunkBytes / 8
/** Of each of the two kinds. */
const freeChunksMax = 32
/** A read copies this many consecutive small appends into one slice, which costs less than passing on a view of each. */
const packing = { entriesMin: 8, entryBytesMax: 2048 } as const
/** A view that covers at least this fraction of its buffer is kept. A smaller one is copied. */
export const viewFractionMin = 1 / 8

/**
 * Beyond this fraction of its limit, the cache keeps only entries that are uncommitted or younger than `cachedMsMax`.
 * Readers at the tail are done by then. A buffer that lives longer is promoted to the old generation, where only a full
 * garbage collection frees it.
 */
const agelessFraction = 1 / 8
const cachedMsMax = 250
/** An entry takes about 400 bytes of heap however small it is, and every full garbage collection visits it. */
const cachedEntriesMax = 32_768

const emptyBytes = new Uint8Array(0)

interface Chunk {
  readonly list: ChunkList
  readonly bytes: Uint8Array
  entryCount: number
  usedBytes: number
  /** True if a reader may still reference the chunk. */
  isRead: boolean
  /** True if a write may still reference the chunk, which only the garbage collector can then free. */
  isTruncated: boolean
}

/** A buffer that cached entries view. It keeps the size, because a freed buffer has none. */
interface CachedBuffer {
  readonly bytes: number
  entryCount: number
}

/** One append in memory. */
export interface TailEntry {
  readonly tail: LogTail
  run: RunSummary
  bytes: Uint8Array
  chunk: Chunk | undefined
  /** The number of entries from this one to the end of its gathered buffer, or 0 if it is not gathered. */
  gatheredCount: number
  /** True once the entry is truncated or evicted. */
  isGone: boolean
  /** True if the bytes fail verification. Such an entry exists only while recovery replays the journal. */
  isCorrupt: boolean
  /** The buffer that the cache accounts for this entry. Neighbouring entries may share it. */
  cached: CachedBuffer | undefined
  cachedAtMs: number
}

/**
 * Allocates and recycles the chunks of one directory. Left to the garbage collector, they would cause a full collection
 * for every 64 MiB. Counting the readers of a tiny append costs more than its share of that, and not all of them release
 * it, so tiny appends have separate chunks.
 */
export class ChunkPool {
  readonly #tiny = new ChunkList(false)
  readonly #counted = new ChunkList(true)

  /** Copies bytes into a current chunk. */
  copy(bytes: Uint8Array): { readonly chunk: Chunk; readonly copy: Uint8Array } {
    const list = bytes.length <= packing.entryBytesMax ? this.#tiny : this.#counted
    const chunk = list.withSpaceFor(bytes.length)
    const at = chunk.usedBytes
    chunk.bytes.set(bytes, at)
    chunk.entryCount += 1
    chunk.usedBytes += bytes.length
    return { chunk, copy: chunk.bytes.subarray(at, at + bytes.length) }
  }

  /** Releases one entry's reference to a chunk. */
  release(chunk: Chunk): void {
    chunk.entryCount -= 1
    chunk.list.recycle(chunk)
  }
}

/** The current chunk of one kind, and the free ones. */
class ChunkList {
  readonly #countsReaders: boolean
  readonly #free: Uint8Array[] = []
  #current: Chunk | undefined

  constructor(countsReaders: boolean) {
    this.#countsReaders = countsReaders
  }

  withSpaceFor(length: number): Chunk {
    const full = this.#current
    if (full !== undefined && full.usedBytes + length <= chunkBytes) return full
    const bytes = this.#free.pop() ?? this.#allocate()
    const chunk = {
      list: this,
      bytes,
      entryCount: 0,
      usedBytes: 0,
      isRead: false,
      isTruncated: false,
    }
    this.#current = chunk
    if (full !== undefined) this.recycle(full)
    return chunk
  }

  recycle(chunk: Chunk): void {
    if (chunk.entryCount > 0 || chunk.isTruncated || chunk === this.#current) return
    if (chunk.isRead) releaseSlice(chunk.bytes)
    else if (this.#free.length < freeChunksMax) this.#free.push(chunk.bytes)
    else freeBuffer(chunk.bytes.buffer)
  }

  #allocate(): Uint8Array {
    const bytes = new Uint8Array(chunkBytes)
    if (this.#countsReaders) trackBuffer(bytes.buffer, [bytes])
    return bytes
  }
}

/** The in-memory tail of one log. */
export class LogTail {
  readonly #pool: ChunkPool
  #entries: TailEntry[] = []
  #headIndex = 0
  #progress: CommitProgress | undefined
  /** The last result of `totalsFrom`, which the next call extends. */
  #totals: Writable<RunSummary> | undefined

  constructor(pool: ChunkPool) {
    this.#pool = pool
  }

  /** See `PartitionLog.cacheUntilCommitted`. */
  cacheUntilCommitted(progress: CommitProgress): void {
    this.#progress = progress
  }

  /** Whether followers have yet to fetch an entry of this tail. */
  isUncommitted({ isGone, run }: TailEntry): boolean {
    return !isGone && this.#progress !== undefined && run.next > this.#progress.highWatermark()
  }

  push(run: RunSummary, bytes: Uint8Array): TailEntry {
    const entry: TailEntry = {
      tail: this,
      run,
      bytes,
      chunk: undefined,
      gatheredCount: 0,
      isGone: false,
      isCorrupt: false,
      cached: undefined,
      cachedAtMs: 0,
    }
    this.#entries.push(entry)
    return entry
  }

  /**
   * Copies an entry out of the network frame that it arrived in, unless it fills enough of that frame. Returns the slice
   * that the copy replaces, which the caller may release once no write uses it.
   */
  detach(entry: TailEntry): Uint8Array | undefined {
    if (entry.isGone || entry.chunk !== undefined) return undefined
    const { bytes } = entry
    if (bytes.length <= chunkedBytesMax) {
      const { chunk, copy } = this.#pool.copy(bytes)
      entry.chunk = chunk
      entry.bytes = copy
    } else if (bytes.length < bytes.buffer.byteLength * viewFractionMin)
      entry.bytes = new Uint8Array(bytes)
    return entry.bytes === bytes ? undefined : bytes
  }

  /** Moves consecutive entries from their chunks to one buffer, if all are small. No write may use their bytes. */
  gather(entries: readonly (TailEntry | undefined)[]): void {
    if (!entries.every(isGatherable)) return
    const buffer = new Uint8Array(entries.reduce((sum, { run }) => sum + run.length, 0))
    let at = 0
    let next = entries[0]?.run.first
    for (const [index, entry] of entries.entries()) {
      const { bytes, chunk, run, cached } = entry
      assert(
        run.first === next && cached === undefined,
        'gathered entries are not consecutive held ones',
      )
      buffer.set(bytes, at)
      entry.bytes = buffer.subarray(at, at + bytes.length)
      entry.chunk = undefined
      entry.gatheredCount = entries.length - index
      this.#pool.release(present(chunk, 'the chunk of a small entry'))
      at += bytes.length
      next = run.next
    }
  }

  /** Reads batches from memory. Returns undefined if the tail does not contain `query.from`. */
  read(query: LogQuery, upTo: Offset, atLeastOne = true): LogRead | undefined {
    let index = this.#indexOf(query.from)
    if (index < 0) return undefined
    let slices: Uint8Array[] = []
    let bytes = 0
    let next = query.from
    for (; index < this.#entries.length; index++) {
      const entry = this.#entries[index]
      if (entry === undefined) break
      const limit = {
        upTo,
        bytesMax: query.bytesMax - bytes,
        atLeastOne: atLeastOne && bytes === 0,
      }
      const packed = next <= entry.run.first ? joinEntries(this.#entries, index, limit) : undefined
      if (packed !== undefined) index += packed.entryCount - 1
      const part = packed ?? sliceEntry(entry, next, limit)
      if (part === undefined) break
      if (entry.chunk !== undefined) entry.chunk.isRead = true
      bytes += part.slice.length
      slices = withView(slices, part.slice)
      next = part.next
      if (next < entry.run.next) break
    }
    for (const slice of slices) retainSlice(slice)
    return { slices, nextOffset: next, bytes }
  }

  /**
   * Returns the run at `offset`, which must be the start of an append or the log end offset, and one that sums up the
   * offsets, sizes and timestamps of all later runs.
   */
  totalsFrom(offset: Offset): readonly RunSummary[] {
    const head = this.find(offset)?.run
    if (head === undefined) return []
    const totals =
      this.#totals?.first === head.next
        ? this.#totals
        : { ...head, first: head.next, length: 0, maxTimestampMs: -1 }
    this.#totals = totals
    for (
      let at = this.#indexOf(totals.next), run;
      (run = this.#entries[at]?.run) !== undefined;
      at++
    ) {
      totals.next = run.next
      totals.length += run.length
      totals.maxTimestampMs = Math.max(totals.maxTimestampMs, run.maxTimestampMs)
    }
    return [head, totals]
  }

  /** Returns the entry that contains `offset`, if it is in memory. */
  find(offset: Offset): TailEntry | undefined {
    return this.#entries[this.#indexOf(offset)]
  }

  /** Drops everything at or after `end`, which must be a batch boundary. */
  truncateTo(end: Offset): void {
    this.#totals = undefined
    let last = this.#entries.length - 1
    for (; last >= this.#headIndex; last--) {
      const entry = this.#entries[last]
      if (entry === undefined || entry.run.next <= end) break
      if (entry.chunk !== undefined) entry.chunk.isTruncated = true
      if (entry.run.first < end) {
        entry.bytes = entry.bytes.subarray(0, indexOfBatch(entry.bytes, end))
        entry.run = runOf([entry.bytes], entry.run.first)
        break
      }
      entry.isGone = true
      entry.bytes = emptyBytes
      this.#entries.pop()
    }
    if (this.#headIndex >= this.#entries.length) this.#reset()
  }

  /** Drops all entries, for a log that continues at another offset. */
  clear(): void {
    for (const entry of this.#entries) entry.isGone = true
    this.#reset()
  }

  /**
   * Evicts the oldest entry. Its bytes are released immediately, because the lists that still reference the entry are
   * compacted only occasionally.
   */
  dropFront(entry: TailEntry): void {
    if (this.#entries[this.#headIndex] !== entry) return
    this.#headIndex += 1
    releaseSlice(entry.bytes)
    entry.isGone = true
    entry.bytes = emptyBytes
    if (entry.chunk !== undefined) this.#pool.release(entry.chunk)
    if (this.#headIndex >= this.#entries.length) this.#reset()
    else if (this.#headIndex > 64 && this.#headIndex * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#headIndex)
      this.#headIndex = 0
    }
  }

  /** Evicts the entries that end at or before `end`, stopping at the first that is not yet in a segment file. */
  dropBefore(end: Offset): void {
    for (;;) {
      const entry = this.#entries[this.#headIndex]
      if (entry?.cached === undefined || entry.run.next > end) return
      this.dropFront(entry)
    }
  }

  #reset(): void {
    this.#entries = []
    this.#headIndex = 0
    this.#progress = undefined
    this.#totals = undefined
  }

  #indexOf(offset: Offset): number {
    let low = this.#headIndex
    let high = this.#entries.length
    // Followers and consumers at the tail read the last entry, and a search would touch cold ones.
    if (high > low && (this.#entries[high - 1]?.run.first ?? Infinity) <= offset) low = high - 1
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#entries[middle]?.run.next ?? 0) <= offset) low = middle + 1
      else high = middle
    }
    const found = this.#entries[low]
    return found !== undefined && found.run.first <= offset ? low : -1
  }
}

/**
 * Limits the memory of tail entries that are already in segment files, evicting the oldest first. It counts retained
 * buffers rather than entry sizes, so several views of one frame count as that frame, once.
 */
export class TailCache {
  readonly #bytesMax: number
  readonly #buffers = new WeakMap<ArrayBufferLike, CachedBuffer>()
  #entries: TailEntry[] = []
  #headIndex = 0
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /**
   * Makes a written entry eligible for eviction. An `uncached` one is evicted now, with the older entries of its log,
   * because a tail has no gaps. Its buffer then dies young, instead of waiting for a full garbage collection. So is a
   * corrupt one, because reads from memory are not verified.
   */
  add(entry: TailEntry, cacheMode: CacheMode, nowMs: number): void {
    if (cacheMode === 'uncached' || entry.isCorrupt) {
      entry.tail.dropBefore(entry.run.first)
      entry.tail.dropFront(entry)
    }
    if (entry.isGone) return
    const { buffer } = entry.bytes
    const cached = this.#buffers.get(buffer) ?? { bytes: buffer.byteLength, entryCount: 0 }
    if (cached.entryCount === 0) {
      this.#buffers.set(buffer, cached)
      this.#bytes += cached.bytes
    }
    cached.entryCount += 1
    entry.cached = cached
    entry.cachedAtMs = Math.floor(nowMs)
    this.#entries.push(entry)
    while (this.#mustEvict(nowMs)) this.#evict()
  }

  #mustEvict(nowMs: number): boolean {
    const oldest = this.#entries[this.#headIndex]
    if (this.#entries.length - this.#headIndex > cachedEntriesMax) return true
    if (oldest === undefined || this.#bytes <= this.#bytesMax * agelessFraction) return false
    if (this.#bytes > this.#bytesMax) return true
    return nowMs - oldest.cachedAtMs > cachedMsMax && !oldest.tail.isUncommitted(oldest)
  }

  #evict(): void {
    const entry = this.#entries[this.#headIndex]
    this.#headIndex += 1
    if (entry?.cached !== undefined) {
      entry.cached.entryCount -= 1
      if (entry.cached.entryCount === 0) this.#bytes -= entry.cached.bytes
      entry.cached = undefined
      entry.tail.dropFront(entry)
    }
    if (this.#headIndex > 1024 && this.#headIndex * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#headIndex)
      this.#headIndex = 0
    }
  }
}

/** Returns the part of an entry that is within the limits. If the entire entry fits, its batches are not parsed. */
function sliceEntry(entry: TailEntry, from: Offset, limit: SliceLimit): BatchSlice | undefined {
  const { bytes, run } = entry
  const fitsEntirely = from <= run.first && run.next <= limit.upTo && bytes.length <= limit.bytesMax
  return fitsEntirely ? { slice: bytes, next: run.next } : sliceRun(bytes, from, limit)
}

function isGatherable(entry: TailEntry | undefined): entry is TailEntry {
  return entry?.chunk !== undefined && !entry.isGone && entry.run.length <= packing.entryBytesMax
}

interface JoinedEntries extends BatchSlice {
  readonly entryCount: number
}

/** Returns several whole entries from `index` on as one slice, if they are small and within the limits. */
function joinEntries(
  entries: readonly TailEntry[],
  index: number,
  limit: SliceLimit,
): JoinedEntries | undefined {
  const { bytes, gatheredCount: entryCount } = present(entries[index], 'an entry of the tail')
  if (entryCount === 0)
    return entries.length - index < packing.entriesMin ? undefined : pack(entries, index, limit)
  const last = entries[index + entryCount - 1]
  // A truncation may have removed or replaced the last one.
  if (last?.bytes.buffer !== bytes.buffer) return undefined
  const length = last.bytes.byteOffset + last.bytes.length - bytes.byteOffset
  if (last.run.next > limit.upTo || length > limit.bytesMax) return undefined
  return {
    slice: new Uint8Array(bytes.buffer, bytes.byteOffset, length),
    next: last.run.next,
    entryCount,
  }
}

/** Copies the small entries from `index` on that are within the limits. Returns undefined if they are few. */
function pack(
  entries: readonly TailEntry[],
  index: number,
  { upTo, bytesMax }: SliceLimit,
): JoinedEntries | undefined {
  let end = index
  let length = 0
  for (let entry; (entry = entries[end]) !== undefined && entry.gatheredCount === 0; end++) {
    const { run } = entry
    if (run.length > packing.entryBytesMax || run.next > upTo || length + run.length > bytesMax)
      break
    length += run.length
  }
  if (end - index < packing.entriesMin) return undefined
  const slice = new Uint8Array(length)
  for (let at = 0, each = index; each < end; each++) {
    const bytes = entries[each]?.bytes ?? emptyBytes
    slice.set(bytes, at)
    at += bytes.length
  }
  return {
    slice,
    next: present(entries[end - 1], 'a packed entry').run.next,
    entryCount: end - index,
  }
}

/** Appends a new view of a slice, or extends the previous view if they are adjacent in the same buffer. */
function withView(slices: Uint8Array[], { buffer, byteOffset, length }: Uint8Array): Uint8Array[] {
  const last = slices.at(-1)
  if (last === undefined) return [new Uint8Array(buffer, byteOffset, length)]
  if (last.buffer === buffer && last.byteOffset + last.length === byteOffset)
    slices[slices.length - 1] = new Uint8Array(buffer, last.byteOffset, last.length + length)
  else slices.push(new Uint8Array(buffer, byteOffset, length))
  return slices
}
