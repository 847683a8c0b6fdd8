/**
 * Reads journal files efficiently during recovery. The first pass reads the header and entries of every group and skips
 * the bodies. The second pass reads only the bodies that are needed, combining small ones into one read.
 */
import { Defect } from '../../../base/assert.ts'
import { pageBytes } from '../../../ports/file-store.ts'
import {
  decodeCorrected,
  decodeGroup,
  groupHeadBytesAt,
  type DecodedGroup,
  resemblesGroup,
} from '../journal/journal-group.ts'
import { type RingFile } from '../journal/journal-ring.ts'

/** A decoded group and its location in a journal file. */
export interface ScannedGroup extends Omit<DecodedGroup, 'bodiesAt' | 'endAt'> {
  readonly file: RingFile
  readonly bodiesPosition: number
  /** True if the file has a flipped bit in the group's header or entries. */
  readonly isCorrected: boolean
}

/** A boundary at which a group seems to start, but fails its CRC check. */
interface Suspect {
  readonly at: number
  /** The start of the next valid group, or the end of the file. */
  end: number
}

const windowBytesMin = 64 * 1024
const windowBytesMax = 1024 * 1024
const spanBytesMax = 256 * 1024
const spansAhead = 4
/** Limits the work for a file with many torn or corrupt groups. */
const correction = { suspectsMax: 16, headBytesMax: 2 * 1024 * 1024 } as const
const emptyBytes = new Uint8Array(0)

/**
 * Checks every boundary before `end`, and returns the groups that are not below the floor and have a valid CRC, if
 * necessary after the correction of one bit.
 */
export async function scanGroups(
  file: RingFile,
  floor: number,
  seed: number,
  end = file.capacity,
): Promise<readonly ScannedGroup[]> {
  const groups: ScannedGroup[] = []
  const window = new ReadWindow(file)
  const suspects: Suspect[] = []
  let hasValidGroup = false
  let at = 0
  while (at < Math.min(end, file.capacity)) {
    if (!window.has(at, pageBytes)) await window.moveTo(at)
    const headBytes = groupHeadBytesAt(window.bytes, at - window.from) ?? 0
    if (!window.has(at, headBytes) && at + headBytes <= file.capacity)
      await window.moveTo(at, headBytes)
    const group = decodeGroup(window.bytes, at - window.from, seed)
    const isSuspect = group === undefined && resemblesGroup(window.bytes, at - window.from)
    if (isSuspect && suspects.length < correction.suspectsMax)
      suspects.push({ at, end: file.capacity })
    if (group !== undefined) for (const suspect of suspects) suspect.end = Math.min(suspect.end, at)
    at += pageBytes
    if (group === undefined) continue
    hasValidGroup = true
    const { bodiesAt, endAt, ...rest } = group
    const bodiesPosition = window.from + bodiesAt
    if (bodiesPosition + group.bodiesBytes > file.capacity) continue
    at = window.from + endAt
    if (group.number >= floor) groups.push({ ...rest, file, bodiesPosition, isCorrected: false })
  }
  // Every group of another directory's file fails the check, and a correction could make one pass by chance.
  if (!hasValidGroup) return groups
  for (const suspect of suspects) {
    const group = await correctedGroup(file, suspect, seed)
    if (group !== undefined && group.number >= floor) groups.push(group)
  }
  return groups
}

async function correctedGroup(
  file: RingFile,
  { at, end }: Suspect,
  seed: number,
): Promise<ScannedGroup | undefined> {
  const bytes = await file.file.read(at, Math.min(end - at, correction.headBytesMax))
  const group = decodeCorrected(new Uint8Array(bytes), seed)
  if (group === undefined) return undefined
  const { bodiesAt, endAt: _endAt, ...rest } = group
  if (at + bodiesAt + group.bodiesBytes > end) return undefined
  return { ...rest, file, bodiesPosition: at + bodiesAt, isCorrected: true }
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
