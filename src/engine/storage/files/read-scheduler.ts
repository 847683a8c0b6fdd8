/**
 * Schedules `LogReader`'s reads of segment files, up to eight at a time, and coalesces adjacent ranges into one read.
 * Logs that are written together are interleaved in one shared file, and they are often read together too, because a
 * consumer fetches all of its partitions at once.
 *
 * Invariant: a range fails only if it also fails when read alone.
 */
import { present } from '../../../base/assert.ts'
import { trackBuffer } from '../../../base/buffer-refcount.ts'
import { SemaphoreFullError } from '../../runtime/semaphore.ts'
import { type SegmentFiles } from './segment-files.ts'

const concurrentReadsMax = 8
const waitingCountMax = 10_000
/** The maximum size of a coalesced read. */
const coalescedBytesMax = 1024 * 1024
/** Ranges at most this far apart are coalesced, because reading the gap costs less than a second read. */
const gapBytesMax = 16 * 1024

/**
 * What a waiting range receives: its bytes, if a neighbour read them, or permission to read for itself and these
 * neighbours.
 */
type Grant = { readonly bytes: Uint8Array } | { readonly neighbours: readonly PendingRange[] }

interface PendingRange {
  readonly position: number
  readonly end: number
  readonly resolve: (grant: Grant) => void
}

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
  async read(fileId: number, position: number, length: number): Promise<Uint8Array> {
    const end = position + length
    const grant = await this.#awaitGrant(fileId, { position, end })
    if ('bytes' in grant) return grant.bytes
    const { neighbours } = grant
    const from = neighbours.reduce((least, range) => Math.min(least, range.position), position)
    const to = neighbours.reduce((greatest, range) => Math.max(greatest, range.end), end)
    try {
      const bytes = await this.#readFile(fileId, from, to - from)
      const slice = bytes.subarray(position - from, end - from)
      const others = neighbours.map((range) =>
        bytes.subarray(range.position - from, range.end - from),
      )
      trackBuffer(bytes.buffer, [slice, ...others])
      for (const [index, range] of neighbours.entries())
        range.resolve({ bytes: present(others[index], 'the bytes of a neighbour') })
      return slice
    } catch (cause) {
      if (neighbours.length === 0) throw cause
      this.#activeCount += neighbours.length
      for (const range of neighbours) range.resolve({ neighbours: [] })
      return await this.#readFile(fileId, position, length)
    } finally {
      this.#activeCount -= 1
      this.#dispatch()
    }
  }

  async #awaitGrant(fileId: number, span: Pick<PendingRange, 'position' | 'end'>): Promise<Grant> {
    if (this.#waitingCount >= waitingCountMax)
      throw new SemaphoreFullError('too many reads are pending')
    this.#waitingCount += 1
    const grant = new Promise<Grant>((resolve) => {
      const range = { ...span, resolve }
      const others = this.#waiting.get(fileId)
      if (others === undefined) this.#waiting.set(fileId, [range])
      else others.push(range)
    })
    await Promise.resolve() // Let other reads that are issued in this tick join the queue.
    this.#dispatch()
    return grant
  }

  #dispatch(): void {
    while (this.#activeCount < concurrentReadsMax) {
      const [next] = this.#waiting
      if (next === undefined) return
      const [fileId, ranges] = next
      const { oldest, neighbours, others } = takeNeighbours(ranges)
      this.#waiting.delete(fileId)
      if (others.length > 0) this.#waiting.set(fileId, others)
      this.#waitingCount -= ranges.length - others.length
      this.#activeCount += 1
      oldest.resolve({ neighbours })
    }
  }

  async #readFile(fileId: number, position: number, length: number): Promise<Uint8Array> {
    return this.#files.use(fileId, async (file) => file.read(position, length))
  }
}

/** Splits the waiting ranges of a file into those that are coalesced with the oldest range, and the rest. */
function takeNeighbours(ranges: readonly PendingRange[]): {
  readonly oldest: PendingRange
  readonly neighbours: readonly PendingRange[]
  readonly others: PendingRange[]
} {
  const oldest = present(ranges[0], 'a waiting range of the file')
  const joined = new Set<PendingRange>()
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
  const others = ranges.filter((range) => range !== oldest && !joined.has(range))
  return { oldest, neighbours: [...joined], others }
}
