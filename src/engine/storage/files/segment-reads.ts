/**
 * Reads ranges of segment files for `LogReader`, eight at once. Logs that are written together lie in one file,
 * a piece of each after the other, and they are often read together, too: a consumer asks for all of its
 * partitions. So ranges that wait and lie side by side become one read of the file.
 *
 * Invariant: a range fails only when it cannot be read alone.
 */
import { present } from '../../../base/assert.ts'
import { lend } from '../../../base/lent-memory.ts'
import { GateFullError } from '../../runtime/gate.ts'
import { type SegmentFiles } from './segment-files.ts'

const readsAtOnce = 8
const waitingCountMax = 10_000
/** Ranges are joined as long as the read stays within this. */
const joinedBytesMax = 1024 * 1024
/** Ranges with at most this much between them are joined: these bytes cost less than another read. */
const gapBytesMax = 16 * 1024

/** A range that waits is told its bytes, if a neighbour has read them, or to read now, with these neighbours. */
type Turn = { readonly bytes: Uint8Array } | { readonly neighbours: readonly RangeToRead[] }

interface RangeToRead {
  readonly position: number
  readonly end: number
  readonly tell: (turn: Turn) => void
}

export class SegmentReads {
  readonly #files: SegmentFiles
  /** The ranges of each file in the order of their arrival. Files take turns. */
  readonly #waiting = new Map<number, RangeToRead[]>()
  #waitingCount = 0
  #activeCount = 0

  constructor(files: SegmentFiles) {
    this.#files = files
  }

  /** Bytes of a file, fewer than `length` only at its end. Rejects with `GateFullError` when too many reads wait. */
  async read(fileId: number, position: number, length: number): Promise<Uint8Array> {
    const end = position + length
    const turn = await this.#turnOf(fileId, { position, end })
    if ('bytes' in turn) return turn.bytes
    const { neighbours } = turn
    const from = neighbours.reduce((least, range) => Math.min(least, range.position), position)
    const to = neighbours.reduce((greatest, range) => Math.max(greatest, range.end), end)
    try {
      const bytes = await this.#readFile(fileId, from, to - from)
      const slice = bytes.subarray(position - from, end - from)
      const others = neighbours.map((range) =>
        bytes.subarray(range.position - from, range.end - from),
      )
      lend(bytes.buffer, [slice, ...others])
      for (const [index, range] of neighbours.entries())
        range.tell({ bytes: present(others[index], 'the bytes of a neighbour') })
      return slice
    } catch (cause) {
      if (neighbours.length === 0) throw cause
      this.#activeCount += neighbours.length
      for (const range of neighbours) range.tell({ neighbours: [] })
      return await this.#readFile(fileId, position, length)
    } finally {
      this.#activeCount -= 1
      this.#giveTurns()
    }
  }

  async #turnOf(fileId: number, place: Pick<RangeToRead, 'position' | 'end'>): Promise<Turn> {
    if (this.#waitingCount >= waitingCountMax) throw new GateFullError('too many reads are pending')
    this.#waitingCount += 1
    const turn = new Promise<Turn>((tell) => {
      const range = { ...place, tell }
      const others = this.#waiting.get(fileId)
      if (others === undefined) this.#waiting.set(fileId, [range])
      else others.push(range)
    })
    await Promise.resolve() // what else is asked for in this turn of the event loop comes along
    this.#giveTurns()
    return turn
  }

  #giveTurns(): void {
    while (this.#activeCount < readsAtOnce) {
      const [next] = this.#waiting
      if (next === undefined) return
      const [fileId, ranges] = next
      const { oldest, neighbours, others } = takeNeighbours(ranges)
      this.#waiting.delete(fileId)
      if (others.length > 0) this.#waiting.set(fileId, others)
      this.#waitingCount -= ranges.length - others.length
      this.#activeCount += 1
      oldest.tell({ neighbours })
    }
  }

  async #readFile(fileId: number, position: number, length: number): Promise<Uint8Array> {
    return this.#files.use(fileId, async (file) => file.read(position, length))
  }
}

/** Divides the ranges of a file into those that are read together with the oldest one, and the others. */
function takeNeighbours(ranges: readonly RangeToRead[]): {
  readonly oldest: RangeToRead
  readonly neighbours: readonly RangeToRead[]
  readonly others: RangeToRead[]
} {
  const oldest = present(ranges[0], 'a range of a file that waits')
  const joined = new Set<RangeToRead>()
  let { position, end } = oldest
  const join = (range: RangeToRead): boolean => {
    const isNear = range.position <= end + gapBytesMax && position <= range.end + gapBytesMax
    const from = Math.min(position, range.position)
    const to = Math.max(end, range.end)
    if (!isNear || to - from > joinedBytesMax) return false
    position = from
    end = to
    joined.add(range)
    return true
  }
  const inPlace = ranges.toSorted((a, b) => a.position - b.position)
  const at = inPlace.indexOf(oldest)
  // `every` ends with the first range that is not joined.
  inPlace.slice(at + 1).every(join)
  inPlace.slice(0, at).reverse().every(join)
  const others = ranges.filter((range) => range !== oldest && !joined.has(range))
  return { oldest, neighbours: [...joined], others }
}
