/**
 * Caches which offsets of a partition hold a committed record, for the parts of its log that were read. Each part is a
 * chunk with a record count, and with the runs of records that a count needs if it begins or ends inside the chunk.
 * A log without markers or gaps is one chunk with one run, whatever its size.
 */
import { assert } from '../../../../base/assert.ts'
import { type OffsetRange } from '../api/count-records.ts'

/** What one read has found. */
export interface ScannedRange extends OffsetRange {
  /** The committed records, in ascending order. */
  readonly runs: readonly OffsetRange[]
  readonly bytes: number
  /** The first offsets of the open transactions whose records `runs` omits. */
  readonly open: readonly number[]
}

interface Chunk {
  /** The sorted chunks of its partition. */
  readonly siblings: Chunk[]
  readonly from: number
  readonly open: readonly number[]
  to: number
  count: number
  bytes: number
  /** The first offset of each run, and the number of the chunk's records before it. Undefined once evicted. */
  runs: { readonly starts: number[]; readonly ranks: number[] } | undefined
}

/** Together about 50 MiB. */
const cachedChunksMax = 65_536
const cachedRunsMax = 1_048_576
/** A chunk whose runs were evicted may have to be read again, so it grows no further than this. */
const chunkBytesMax = 16 * 1024 * 1024

/** Limits the indexes of one broker together, by evicting the runs and the chunks that were used least recently. */
export class IndexBudget {
  readonly #limits: { readonly chunks: number; readonly runs: number }
  readonly #chunks = new Set<Chunk>()
  readonly #runCounts = new Map<Chunk, number>()
  #runCount = 0

  constructor(limits = { chunks: cachedChunksMax, runs: cachedRunsMax }) {
    this.#limits = limits
  }

  use(chunk: Chunk, needsRuns: boolean): void {
    this.#chunks.delete(chunk)
    this.#chunks.add(chunk)
    const runCount = chunk.runs?.starts.length ?? 0
    if (!needsRuns || runCount <= 1) return
    this.#releaseRuns(chunk)
    this.#runCounts.set(chunk, runCount)
    this.#runCount += runCount
  }

  release(chunk: Chunk): void {
    this.#chunks.delete(chunk)
    this.#releaseRuns(chunk)
  }

  /** Spares the chunk that was used last, so that every read makes progress. */
  evict(): void {
    for (const chunk of this.#chunks) {
      if (this.#chunks.size <= this.#limits.chunks) break
      this.release(chunk)
      chunk.siblings.splice(chunk.siblings.indexOf(chunk), 1)
    }
    for (const chunk of this.#runCounts.keys()) {
      if (this.#runCount <= this.#limits.runs || this.#runCounts.size === 1) break
      this.#releaseRuns(chunk)
      chunk.runs = undefined
    }
  }

  #releaseRuns(chunk: Chunk): void {
    this.#runCount -= this.#runCounts.get(chunk) ?? 0
    this.#runCounts.delete(chunk)
  }
}

export class RecordIndex {
  readonly #budget: IndexBudget
  readonly #chunks: Chunk[] = []

  constructor(budget: IndexBudget) {
    this.#budget = budget
  }

  /** Counts the records from `from` up to `next`. If that is below `to`, the log must be read from there. */
  count({ from, to }: OffsetRange): { readonly count: number; readonly next: number } {
    let [count, next] = [0, from]
    for (let at = this.#firstAfter(from); next < to; at++) {
      const chunk = this.#chunks[at]
      if (chunk === undefined || chunk.from > next) break
      const end = Math.min(to, chunk.to)
      const isPart = next > chunk.from || end < chunk.to
      if (isPart && chunk.runs === undefined) break
      count += isPart ? rankOf(chunk, end) - rankOf(chunk, next) : chunk.count
      this.#budget.use(chunk, isPart)
      next = end
    }
    return { count, next }
  }

  /** The number of offsets in a range that no chunk covers. */
  unreadCount({ from, to }: OffsetRange): number {
    if (from >= to) return 0
    let count = to - from
    for (let at = this.#firstAfter(from); ; at++) {
      const chunk = this.#chunks[at]
      if (chunk === undefined || chunk.from >= to) return count
      count -= Math.min(to, chunk.to) - Math.max(from, chunk.from)
    }
  }

  /** Adds a read up to the next known chunk. It replaces the chunk in which it begins. */
  add({ from, to, runs, bytes, open }: ScannedRange): void {
    assert(from < to, 'a read without progress')
    const siblings = this.#chunks
    const at = this.#firstAfter(from)
    if ((siblings[at]?.from ?? Infinity) <= from) this.#remove(at)
    const end = Math.min(to, siblings[at]?.from ?? Infinity)
    const chunk: Chunk = {
      siblings,
      from,
      to: end,
      open,
      bytes,
      count: 0,
      runs: { starts: [], ranks: [] },
    }
    for (const run of runs) addRun(chunk, Math.max(from, run.from), Math.min(end, run.to))
    siblings.splice(at, 0, chunk)
    this.#budget.use(chunk, true)
    this.#mergeWithNext(at)
    this.#mergeWithNext(at - 1)
    this.#budget.evict()
  }

  /** Drops the chunks below the log start offset, and those that omit a transaction which is no longer open. */
  prune(startOffset: number, open: ReadonlySet<number>): void {
    let keptCount = 0
    for (const chunk of this.#chunks)
      if (chunk.to > startOffset && chunk.open.every((first) => open.has(first)))
        this.#chunks[keptCount++] = chunk
      else this.#budget.release(chunk)
    this.#chunks.length = keptCount
  }

  #mergeWithNext(at: number): void {
    const [left, right] = [this.#chunks[at], this.#chunks[at + 1]]
    if (left?.runs === undefined || right?.runs === undefined || left.to !== right.from) return
    if (left.open.length + right.open.length > 0) return
    const count = left.count + right.count
    const isUniform = count === 0 || count === right.to - left.from
    if (!isUniform && left.bytes + right.bytes > chunkBytesMax) return
    const { starts, ranks } = right.runs
    for (const [run, start] of starts.entries())
      addRun(left, start, start + (ranks[run + 1] ?? right.count) - (ranks[run] ?? 0))
    left.to = right.to
    left.bytes += right.bytes
    this.#remove(at + 1)
    this.#budget.use(left, true)
  }

  #remove(at: number): void {
    for (const chunk of this.#chunks.splice(at, 1)) this.#budget.release(chunk)
  }

  /** The position of the first chunk that ends after an offset. */
  #firstAfter(offset: number): number {
    return prefixLength(this.#chunks, ({ to }) => to <= offset)
  }
}

function addRun(chunk: Chunk, from: number, to: number): void {
  if (from >= to || chunk.runs === undefined) return
  const { starts, ranks } = chunk.runs
  if ((starts.at(-1) ?? -1) + chunk.count - (ranks.at(-1) ?? 0) !== from) {
    starts.push(from)
    ranks.push(chunk.count)
  }
  chunk.count += to - from
}

/** The number of a chunk's records below an offset. */
function rankOf({ runs, count }: Chunk, offset: number): number {
  assert(runs !== undefined, 'a count within a chunk whose runs were evicted')
  const at = prefixLength(runs.starts, (start) => start < offset) - 1
  if (at < 0) return 0
  return Math.min(
    runs.ranks[at + 1] ?? count,
    (runs.ranks[at] ?? 0) + offset - (runs.starts[at] ?? 0),
  )
}

/** A binary search for the first item that fails a test. */
function prefixLength<T>(items: readonly T[], holds: (item: T) => boolean): number {
  let [low, high] = [0, items.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    const item = items[middle]
    if (item !== undefined && holds(item)) low = middle + 1
    else high = middle
  }
  return low
}
