/**
 * Reads journal files efficiently during recovery. The first pass reads the header and entries of every group and skips
 * the bodies. The second pass reads only the bodies that are needed, combining small ones into one read.
 */
import { Defect } from '../../../base/assert.ts'
import { pageBytes } from '../../ports/file-store.ts'
import { decodeGroup, groupHeadBytesAt, type DecodedGroup } from '../journal/journal-group.ts'
import { type RingFile } from '../journal/journal-ring.ts'

/** A decoded group and its location in a journal file. */
export interface ScannedGroup extends Omit<DecodedGroup, 'bodiesAt' | 'endAt'> {
  readonly file: RingFile
  readonly bodiesPosition: number
}

const windowBytesMin = 64 * 1024
const windowBytesMax = 1024 * 1024
const spanBytesMax = 256 * 1024
const spansAhead = 4
const emptyBytes = new Uint8Array(0)

/** Checks every boundary before `end`, and returns the groups that have a valid CRC and are not below the floor. */
export async function scanGroups(
  file: RingFile,
  floor: number,
  seed: number,
  end = file.capacity,
): Promise<readonly ScannedGroup[]> {
  const groups: ScannedGroup[] = []
  const window = new ReadWindow(file)
  let at = 0
  while (at < Math.min(end, file.capacity)) {
    if (!window.has(at, pageBytes)) await window.moveTo(at)
    const headBytes = groupHeadBytesAt(window.bytes, at - window.from) ?? 0
    if (!window.has(at, headBytes) && at + headBytes <= file.capacity)
      await window.moveTo(at, headBytes)
    const group = decodeGroup(window.bytes, at - window.from, seed)
    at += pageBytes
    if (group === undefined) continue
    const { bodiesAt, endAt, ...rest } = group
    const bodiesPosition = window.from + bodiesAt
    if (bodiesPosition + group.bodiesBytes > file.capacity) continue
    at = window.from + endAt
    if (group.number >= floor) groups.push({ ...rest, file, bodiesPosition })
  }
  return groups
}

/** A buffered part of a file. It is small after a seek, and doubles while the reads are sequential. */
class ReadWindow {
  from = 0
  bytes: Uint8Array = emptyBytes
  readonly #file: RingFile
  #length = windowBytesMin

  constructor(file: RingFile) {
    this.#file = file
  }

  /** True if the window contains `length` bytes from `position`, or everything from there to the end of the file. */
  has(position: number, length: number): boolean {
    const end = Math.min(position + length, this.#file.capacity)
    return position >= this.from && end <= this.from + this.bytes.length
  }

  async moveTo(position: number, lengthMin = 0): Promise<void> {
    const isNext = position === this.from + this.bytes.length
    this.#length = isNext ? Math.min(this.#length * 2, windowBytesMax) : windowBytesMin
    this.bytes = await this.#file.file.read(position, Math.max(this.#length, lengthMin))
    this.from = position
  }
}

/** Adjacent groups in a file whose bodies are fetched with one read. */
interface Span {
  readonly file: RingFile
  readonly from: number
  readonly end: number
  /** The index of the first group after the span. */
  readonly next: number
  readonly bytes: Promise<Uint8Array>
}

/** Reads the bodies of groups in order, a few spans ahead, so that disk reads overlap with replay. */
export class BodyReader {
  readonly #groups: readonly ScannedGroup[]
  readonly #spans: Span[] = []
  #next = 0

  /** `groups` lists every group that will be requested, in request order. */
  constructor(groups: readonly ScannedGroup[]) {
    this.#groups = groups
  }

  /** Returns the bodies of a group, which must come after the previously requested one. */
  async read(group: ScannedGroup): Promise<Uint8Array> {
    const { bodiesPosition, bodiesBytes } = group
    this.#readAhead()
    for (let [span] = this.#spans; span !== undefined; [span] = this.#spans) {
      if (spanContains(span, group)) {
        const at = bodiesPosition - span.from
        return (await span.bytes).subarray(at, at + bodiesBytes)
      }
      this.#spans.shift()
      this.#readAhead()
    }
    throw new Defect('requested the bodies of a group that was not scheduled for reading')
  }

  #readAhead(): void {
    while (this.#spans.length < spansAhead) {
      const first = this.#groups[this.#next]
      if (first === undefined) return
      const span = this.#startSpan(first)
      span.bytes.catch(() => undefined) // The error surfaces when `read` awaits the span.
      this.#next = span.next
      this.#spans.push(span)
    }
  }

  /** Starts a read that also covers the bodies of the following groups, up to 256 KiB. */
  #startSpan({ file, bodiesPosition: from, bodiesBytes }: ScannedGroup): Span {
    let end = from + bodiesBytes
    let next = this.#next + 1
    for (; next < this.#groups.length; next++) {
      const group = this.#groups[next]
      if (group?.file !== file || group.bodiesPosition < end) break
      const groupEnd = group.bodiesPosition + group.bodiesBytes
      if (groupEnd - from > spanBytesMax) break
      end = groupEnd
    }
    return { file, from, end, next, bytes: file.file.read(from, end - from) }
  }
}

function spanContains({ file, from, end }: Span, group: ScannedGroup): boolean {
  const { bodiesPosition, bodiesBytes } = group
  return file === group.file && bodiesPosition >= from && bodiesPosition + bodiesBytes <= end
}
