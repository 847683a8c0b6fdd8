/**
 * Schedules `LogReader`'s reads of segment files, up to eight at a time, and coalesces adjacent ranges into one read.
 * Logs that are written together are interleaved in one shared file, and they are often read together too, because a
 * consumer fetches all of its partitions at once.
 *
 * Invariant: a range fails only if it also fails when read alone.
 */
import { present } from '../../../base/assert.ts'
import { trackBuffer } from '../../../base/buffer-refcount.ts'
import { SemaphoreFullError } from '../../../runtime/semaphore.ts'
import { type SegmentFiles } from './segment-files.ts'

const concurrentReadsMax = 8
const waitingCountMax = 10_000
/** The maximum size of a coalesced read. */
const coalescedBytesMax = 1024 * 1024
/** Ranges at most this far apart are coalesced, because reading the gap costs less than a second read. */
const gapBytesMax = 16 * 1024

interface PendingRange {
  readonly position: number
  readonly end: number
  readonly resolve: (bytes: Uint8Array) => void
  readonly reject: (cause: unknown) => void
}

const endOfTick = Promise.resolve()

export class ReadScheduler {
  readonly #files: SegmentFiles
  /** The waiting ranges of each file, in arrival order. Files are served round-robin. */
  readonly #waiting = new Map<number, PendingRange[]>()
  #waitingCount = 0
  #activeCount = 0

  constructor(files: SegmentFiles) {
    this.#files = files
  }

  /**
   * Reads a range of a file. The result is short only at the end of the file. Rejects with `SemaphoreFullError` if too many
   * reads are waiting.
   */
  read(fileId: number, position: number, length: number): PromiseLike<Uint8Array> {
    if (this.#waitingCount >= waitingCountMax)
      return Promise.reject(new SemaphoreFullError('too many reads are pending'))
    // The other reads of this tick join the queue first. A queue that is not empty is dispatched anyway.
    if (this.#waitingCount === 0) endOfTick.then(this.#dispatch, this.#dispatch)
    this.#waitingCount += 1
    return new Promise((resolve, reject) => {
      const range = { position, end: position + length, resolve, reject }
      const others = this.#waiting.get(fileId)
      if (others === undefined) this.#waiting.set(fileId, [range])
      else others.push(range)
    })
  }

  readonly #dispatch = (): void => {
    while (this.#activeCount < concurrentReadsMax) {
      const [next] = this.#waiting
      if (next === undefined) return
      const [fileId, ranges] = next
      const { joined, others } = takeNeighbours(ranges)
      this.#waiting.delete(fileId)
      if (others.length > 0) this.#waiting.set(fileId, others)
      this.#waitingCount -= joined.length
      this.#readTogether(fileId, joined)
    }
  }

  #readTogether(fileId: number, ranges: readonly PendingRange[]): void {
    const from = ranges.reduce((least, { position }) => Math.min(least, position), Infinity)
    const to = ranges.reduce((greatest, { end }) => Math.max(greatest, end), 0)
    const onRead = (bytes: Uint8Array): void => {
      const slices = ranges.map(({ position, end }) => bytes.subarray(position - from, end - from))
      trackBuffer(bytes.buffer, slices)
      slices.forEach((slice, index) => ranges[index]?.resolve(slice))
      this.#onEnded()
    }
    const onFailed = (cause: unknown): void => {
      for (const range of ranges)
        if (ranges.length === 1) range.reject(cause)
        else this.#readTogether(fileId, [range])
      this.#onEnded()
    }
    this.#activeCount += 1
    this.#files.use(fileId, async (file) => await file.read(from, to - from)).then(onRead, onFailed)
  }

  #onEnded(): void {
    this.#activeCount -= 1
    this.#dispatch()
  }
}

/** Splits the waiting ranges of a file into the oldest with those that are coalesced with it, and the rest. */
function takeNeighbours(ranges: readonly PendingRange[]): {
  readonly joined: readonly PendingRange[]
  readonly others: PendingRange[]
} {
  if (ranges.length === 1) return { joined: ranges, others: [] }
  const oldest = present(ranges[0], 'a waiting range of the file')
  const joined = new Set([oldest])
  let { position, end } = oldest
  const join = (range: PendingRange): boolean => {
    const isNear = range.position <= end + gapBytesMax && position <= range.end + gapBytesMax
    const from = Math.min(position, range.position)
    const to = Math.max(end, range.end)
    if (!isNear || to - from > coalescedBytesMax) return false
    position = from
    end = to
    joined.add(range)
    return true
  }
  const byPosition = ranges.toSorted((a, b) => a.position - b.position)
  const at = byPosition.indexOf(oldest)
  // `every` stops at the first range that cannot be coalesced.
  byPosition.slice(at + 1).every(join)
  byPosition.slice(0, at).reverse().every(join)
  return { joined: [...joined], others: ranges.filter((range) => !joined.has(range)) }
}
