/**
 * The on-disk format of a journal group, the unit of group commit. A group starts at a 4 KiB boundary and consists of a
 * header, the entries, and the bodies (the batches of the `held` entries, in order).
 *
 *     header (64 bytes)                           entry (64 bytes)
 *      0  magic 'SLJG'                             0  kind (1 byte, 3 unused)
 *      4  format version                           4  log ID
 *      8  generation of the file                   8  first offset
 *     16  group number                            16  next offset
 *     24  last acknowledged group                 24  maximum timestamp
 *     32  previous generation                     32  position in the bodies or in the segment file
 *     40  last group kept of that generation      40  file ID
 *     48  entry count                             44  length
 *     52  size of the bodies                      48  leader epoch
 *     56  CRC of the previous group               52  batch count
 *     60  CRC of the header and entries           56  CRC of the batch headers
 *                                                 60  segment ID
 *
 * Each entry carries the CRC of its batch headers, so the group's CRC covers those too. Bodies are verified by their
 * batch CRCs. The group's CRC is seeded with the directory ID and the flush mode, so a journal file from another
 * directory or ring yields no valid groups.
 */
import { utf8 } from '../../../base/bytes.ts'
import { crc32c, portableCrc32c } from '../../../base/crc32c.ts'
import { int32At, int64At, setViewInt64, uint32At } from '../../../base/big-endian.ts'
import { epoch, offset, type DirectoryId, type Offset } from '../../../base/id.ts'
import { Slab } from '../../../base/slab.ts'
import { aligned } from '../files/page-alignment.ts'
import { type FlushMode } from '../log-policy.ts'
import { type RunSummary } from '../log/run.ts'

const magic = 0x534c4a47
const formatNumber = 1
const headerBytes = 64
const entryBytes = 64
/** Up to this size, a native CRC call costs more than it saves. */
const portableHeadBytesMax = groupHeadBytes(4)
const crc32cPolynomial = 0x82f63b78
const heads = new Slab()
const kinds = ['held', 'extent', 'truncate', 'restart', 'drop', 'start'] as const

/**
 * One entry of a group.
 *
 * - `held`: the run's bytes are in this group's bodies.
 * - `extent`: the bytes are in a segment file. The run may begin before the log's end, in which case it replaces what
 *   earlier groups held for those offsets.
 * - `start`: records below the offset are no longer part of the log.
 */
export type JournalEntry =
  | {
      readonly kind: 'held'
      readonly logId: number
      readonly run: RunSummary
      readonly position: number
    }
  | {
      readonly kind: 'extent'
      readonly logId: number
      readonly run: RunSummary
      readonly position: number
      readonly fileId: number
      readonly segmentId: number
    }
  | (TruncationEntry & { readonly logId: number })

/**
 * An entry that removes records from a log. `start` is queued among the appends, while the other kinds need exclusive
 * access to the log.
 */
export type TruncationEntry =
  | { readonly kind: 'truncate' | 'restart'; readonly offset: Offset }
  | { readonly kind: 'start'; readonly offset: Offset }
  | { readonly kind: 'drop' }

export interface GroupHeader {
  readonly generation: number
  readonly number: number
  /** The last group that was acknowledged when this one was written. */
  readonly acknowledged: number
  readonly previousGeneration: number
  /** Groups of the previous generation with a higher number are void, because recovery discarded them. */
  readonly keptThrough: number
  readonly previousCrc: number
}

/** A group whose header and entries passed the CRC check. */
export interface DecodedGroup extends GroupHeader {
  readonly entries: readonly JournalEntry[]
  readonly crc: number
  /** The position of the bodies in the buffer that was decoded. */
  readonly bodiesAt: number
  readonly bodiesBytes: number
  /** The position of the first boundary after the group. */
  readonly endAt: number
}

/** Returns the CRC seed of a ring, which keeps groups of another directory or flush mode from validating. */
export function ringSeed(directoryId: DirectoryId, mode: FlushMode): number {
  return crc32c(utf8(`${directoryId} ${mode}`))
}

/** Returns the size of a group's header and entries. */
export function groupHeadBytes(entryCount: number): number {
  return headerBytes + entryCount * entryBytes
}

/** Encodes the header and entries. The returned `crc` goes into the next group's header. */
export function encodeGroup(
  header: GroupHeader,
  entries: readonly JournalEntry[],
  options: { readonly bodiesBytes: number; readonly seed: number },
): { readonly bytes: Uint8Array; readonly crc: number } {
  const bytes = heads.take(groupHeadBytes(entries.length))
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  view.setUint32(0, magic)
  view.setUint32(4, formatNumber)
  setViewInt64(view, 8, header.generation)
  setViewInt64(view, 16, header.number)
  setViewInt64(view, 24, header.acknowledged)
  setViewInt64(view, 32, header.previousGeneration)
  setViewInt64(view, 40, header.keptThrough)
  view.setUint32(48, entries.length)
  view.setUint32(52, options.bodiesBytes)
  view.setUint32(56, header.previousCrc)
  for (const [index, entry] of entries.entries())
    encodeEntry(view, headerBytes + index * entryBytes, entry)
  const crc = groupCrc(bytes, options.seed)
  view.setUint32(60, crc)
  return { bytes, crc }
}

/**
 * Returns the size of the header and entries according to the unverified header, or undefined if no group starts at
 * `at`.
 */
export function groupHeadBytesAt(bytes: Uint8Array, at: number): number | undefined {
  if (at + headerBytes > bytes.length) return undefined
  if (uint32At(bytes, at) !== magic || uint32At(bytes, at + 4) !== formatNumber) return undefined
  return groupHeadBytes(uint32At(bytes, at + 48))
}

/**
 * Decodes the header and entries at a boundary. Returns undefined if they are missing or fail the CRC check. The caller
 * verifies the bodies.
 */
export function decodeGroup(bytes: Uint8Array, at: number, seed: number): DecodedGroup | undefined {
  const bodiesAt = at + (groupHeadBytesAt(bytes, at) ?? Infinity)
  if (bodiesAt > bytes.length) return undefined
  const entryCount = uint32At(bytes, at + 48)
  const bodiesBytes = uint32At(bytes, at + 52)
  const crc = uint32At(bytes, at + 60)
  if (groupCrc(bytes.subarray(at, bodiesAt), seed) !== crc) return undefined
  const entries: JournalEntry[] = []
  for (let index = 0; index < entryCount; index++) {
    const entry = decodeEntry(bytes, at + headerBytes + index * entryBytes)
    if (entry === undefined) return undefined
    entries.push(entry)
  }
  return {
    generation: int64At(bytes, at + 8),
    number: int64At(bytes, at + 16),
    acknowledged: int64At(bytes, at + 24),
    previousGeneration: int64At(bytes, at + 32),
    keptThrough: int64At(bytes, at + 40),
    previousCrc: uint32At(bytes, at + 56),
    entries,
    crc,
    bodiesAt,
    bodiesBytes,
    endAt: aligned(bodiesAt + bodiesBytes),
  }
}

/** True if the magic number and the format version at `at` differ from a group's in at most one bit. */
export function resemblesGroup(bytes: Uint8Array, at: number): boolean {
  if (at + headerBytes > bytes.length) return false
  const inMagic = uint32At(bytes, at) ^ magic
  const inFormat = uint32At(bytes, at + 4) ^ formatNumber
  const differing = inMagic | inFormat
  return (inMagic === 0 || inFormat === 0) && (differing & (differing - 1)) === 0
}

/**
 * Decodes the group at the start of `bytes` after correcting one flipped bit of its header or entries, in place. CRC32C
 * has a Hamming distance of at least 4 at these sizes, so two flipped bits are never mistaken for one.
 */
export function decodeCorrected(bytes: Uint8Array, seed: number): DecodedGroup | undefined {
  const flip = (bit: number): void => {
    bytes[bit >> 3] = (bytes[bit >> 3] ?? 0) ^ (1 << (bit & 7))
  }
  // The header determines what the CRC covers, so each of its bits is tried.
  const inHeader = Array.from({ length: 8 * headerBytes }, (_, bit) => bit)
  for (const bit of [...flippedEntryBits(bytes, seed), ...inHeader]) {
    flip(bit)
    const group = decodeGroup(bytes, 0, seed)
    if (group !== undefined) return group
    flip(bit)
  }
  return undefined
}

/** Finds the bit of the entries that explains the wrong CRC. A CRC is linear, so its error depends only on the position. */
function flippedEntryBits(bytes: Uint8Array, seed: number): readonly number[] {
  const headBytes = groupHeadBytesAt(bytes, 0) ?? Infinity
  if (headBytes > bytes.length) return []
  const syndrome = groupCrc(bytes.subarray(0, headBytes), seed) ^ uint32At(bytes, 60)
  for (let bit = 8 * headBytes - 1, error = 1; bit >= 8 * headerBytes; bit--) {
    error = (error >>> 1) ^ ((error & 1) === 1 ? crc32cPolynomial : 0)
    if (error === syndrome) return [bit]
  }
  return []
}

/** Computes the CRC of the header and entries, excluding the CRC field. */
function groupCrc(head: Uint8Array, seed: number): number {
  const ofHeader = portableCrc32c(head, seed, 0, headerBytes - 4)
  if (head.length <= portableHeadBytesMax) return portableCrc32c(head, ofHeader, headerBytes)
  return crc32c(head.subarray(headerBytes), ofHeader)
}

function encodeEntry(view: DataView, at: number, entry: JournalEntry): void {
  view.setUint8(at, kinds.indexOf(entry.kind))
  view.setUint32(at + 4, entry.logId)
  if (entry.kind === 'drop') return
  if ('offset' in entry) {
    setViewInt64(view, at + 8, entry.offset)
    return
  }
  const { run } = entry
  setViewInt64(view, at + 8, run.first)
  setViewInt64(view, at + 16, run.next)
  setViewInt64(view, at + 24, run.maxTimestampMs)
  setViewInt64(view, at + 32, entry.position)
  view.setUint32(at + 44, run.length)
  view.setUint32(at + 48, run.epoch)
  view.setUint32(at + 52, run.batchCount)
  view.setUint32(at + 56, run.headersCrc)
  if (entry.kind === 'held') return
  view.setUint32(at + 40, entry.fileId)
  view.setUint32(at + 60, entry.segmentId)
}

function decodeEntry(bytes: Uint8Array, at: number): JournalEntry | undefined {
  const kind = kinds[bytes[at] ?? 0]
  const logId = uint32At(bytes, at + 4)
  if (kind === undefined) return undefined
  if (kind === 'drop') return { kind, logId }
  const first = offset(int64At(bytes, at + 8))
  if (kind === 'truncate' || kind === 'restart') return { kind, logId, offset: first }
  if (kind === 'start') return { kind, logId, offset: first }
  const run: RunSummary = {
    first,
    next: offset(int64At(bytes, at + 16)),
    maxTimestampMs: int64At(bytes, at + 24),
    length: uint32At(bytes, at + 44),
    epoch: epoch(int32At(bytes, at + 48)),
    batchCount: uint32At(bytes, at + 52),
    headersCrc: uint32At(bytes, at + 56),
  }
  const position = int64At(bytes, at + 32)
  if (kind === 'held') return { kind, logId, run, position }
  const [fileId, segmentId] = [uint32At(bytes, at + 40), uint32At(bytes, at + 60)]
  return { kind, logId, run, position, fileId, segmentId }
}
