/**
 * The types and codecs of all segment table rows except extents. Each value starts with a format version and ends with
 * a CRC32C of the key and the value. A row that fails this check decodes to undefined.
 */
import { clampTimestamp } from '../../../base/timestamp.ts'
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../base/bytes.ts'
import { crc32c, portableCrc32c } from '../../../base/crc32c.ts'
import { setInt32, uint32At } from '../../../base/big-endian.ts'
import {
  epoch,
  isUuid,
  offset,
  partitionIndex,
  topicId,
  type Offset,
  type PartitionIndex,
  type TopicId,
} from '../../../base/id.ts'
import { type EpochEntry } from '../../../protocol/core/record/epoch-history.ts'
import { type KeyValueEntry } from '../../../ports/key-value-store.ts'
import { batchKey, idKey, lastOffsetOf, producersKey, segmentKey, contentsKey } from './keys.ts'
import { type FlushMode } from '../log-policy.ts'
import { type ProducersSnapshot } from '../log-query.ts'

const formatNumber = 1
const crcBytes = 4
const modes: readonly FlushMode[] = ['ack', 'interval']
const roles: readonly LogRole[] = ['current', 'future', 'leaving']
const reasons = [undefined, 'interval', 'corrupt'] as const

/** Up to this size the correction is unique, and fewer than one in 8,000 arbitrary values seem to have one. */
const correctableBytesMax = 128

/**
 * Why a log is unclean. `interval`: the host lost power, possibly before the last writes were synced. `corrupt`:
 * records may be missing or corrupt.
 */
export type UncleanReason = 'interval' | 'corrupt'

/**
 * A log's role in a move between directories.
 *
 * - `current`: the log is served.
 * - `future`: the log is the destination of a move into this directory.
 * - `leaving`: the log is about to be replaced by a copy in another directory. It is used only if that copy turns out
 *   not to be `current`.
 */
export type LogRole = 'current' | 'future' | 'leaving'

/** Maps a log ID to its partition, and stores the log's configuration and status. */
export interface LogRow {
  readonly logId: number
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly flush: FlushMode
  readonly segmentBytes: number
  readonly role: LogRole
  /**
   * The copy number. If a broker has several logs of one partition, the highest number wins. It increases with each
   * move between directories, and when a replica is recreated while a failed directory holds an earlier log.
   */
  readonly copy: number
  /** Set until the controller has recorded that the log is unclean. */
  readonly unclean: UncleanReason | undefined
  /** The journal group that dropped the log. The row is kept until no live journal file can reference the log. */
  readonly droppedBy: number | undefined
}

/** A log's offset range, and the last journal group whose records are in the table (`settledThrough`). */
export interface TailRow {
  readonly logId: number
  readonly start: Offset
  readonly end: Offset
  readonly extentCount: number
  readonly settledThrough: number
  /** Everything below this offset is compacted. */
  readonly cleanedTo: Offset
  /** See `PartitionLog.supersededBy`. */
  readonly supersededBy: Offset
  /** See `LogTable.erasedTo`. Older releases omit it. */
  readonly erasedTo?: Offset
}

/** A segment of a log, with the totals of its extents. */
export interface TableSegment {
  /**
   * The ID of the segment's dedicated file. The file may not exist, because all of the bytes can be in shared files.
   */
  readonly fileId: number
  /** The first offset of the remaining extents. */
  base: Offset
  next: Offset
  extentCount: number
  bytes: number
  /** The maximum timestamp of the first extent. */
  firstTimestampMs: number
  maxTimestampMs: number
  /** The first offset of the first extent that has `maxTimestampMs`. */
  maxTimestampAt: Offset
  epochs: EpochEntry[]
}

/** A decoded segment row. Unless `isSealed`, the segment may have more extents than the row summarizes. */
export interface SegmentRow {
  readonly segment: TableSegment
  readonly isSealed: boolean
}

/** The count and checksum of the rows in one table batch. */
export interface BatchRow {
  readonly number: number
  readonly rowCount: number
  readonly rowsCrc: number
  /** Every batch from this number up to `number` has a batch row. */
  readonly denseFrom: number
}

/** The scrubber's position in its current pass. Times are wall-clock times. */
export interface ScrubCursor {
  readonly startedAtMs: number
  /** When the last complete pass ended, or undefined if there has been none. */
  readonly lastEndedAtMs: number | undefined
  /** The log and offset at which the pass resumes. */
  readonly logId: number
  readonly next: Offset
  /** The extents and bytes that this pass has read so far. */
  readonly extentCount: number
  readonly bytes: number
  readonly damagedCount: number
  /** The number of corrupt ranges that the last complete pass found. */
  readonly lastDamagedCount: number
}

/** The byte counts of a shared segment file. */
export interface SharedUsage {
  /** Bytes that extents still reference. */
  readonly live: number
  readonly written: number
  /**
   * The dead bytes that have been overwritten. Absent if the file is *unverified*: it may have bytes that `written` does
   * not count, because its process ended while it was open, or an older release wrote the row.
   */
  readonly erased?: number | undefined
}

/** Returns the row of a newly created log. */
export function newLogRow(
  logId: number,
  options: Pick<LogRow, 'topicId' | 'partition' | 'flush' | 'segmentBytes'> & {
    readonly role?: LogRole
    readonly copy?: number
  },
): LogRow {
  const { topicId, partition, flush, segmentBytes, role = 'current', copy = 0 } = options
  const fresh = { unclean: undefined, droppedBy: undefined }
  return { logId, topicId, partition, flush, segmentBytes, role, copy, ...fresh }
}

export function logRow(row: LogRow): KeyValueEntry {
  const writer = new ByteWriter(64)
    .uint8(formatNumber)
    .text(row.topicId)
    .int32(row.partition)
    .uint8(modes.indexOf(row.flush))
    .int64(row.segmentBytes)
    .uint8(reasons.indexOf(row.unclean))
    .int64(row.droppedBy ?? -1)
    .uint8(roles.indexOf(row.role))
    .uint32(row.copy)
  return withChecksum(idKey('log', row.logId), writer)
}

export function decodeLogRow(entry: KeyValueEntry): LogRow | undefined {
  return decodeChecked(entry, (reader) => {
    const id = reader.text()
    if (!isUuid(id)) return undefined
    const partition = partitionIndex(reader.int32())
    const flush = modes[reader.uint8()]
    const segmentBytes = reader.int64()
    const unclean = reasons[reader.uint8()]
    const droppedBy = reader.int64()
    const role = roles[reader.remaining > 0 ? reader.uint8() : 0]
    const copy = reader.remaining > 0 ? reader.uint32() : 0
    if (flush === undefined || role === undefined) return undefined
    return {
      logId: uint32At(entry.key, 1),
      topicId: topicId(id),
      partition,
      flush,
      segmentBytes,
      role,
      copy,
      unclean,
      droppedBy: droppedBy < 0 ? undefined : droppedBy,
    }
  })
}

export function tailRow(row: TailRow): KeyValueEntry {
  const writer = new ByteWriter(48)
    .uint8(formatNumber)
    .int64(row.start)
    .int64(row.end)
    .uint32(row.extentCount)
    .int64(row.settledThrough)
    .int64(row.cleanedTo)
    .int64(row.supersededBy)
  if (row.erasedTo !== undefined) writer.int64(row.erasedTo)
  return withChecksum(idKey('tail', row.logId), writer)
}

export function decodeTailRow(entry: KeyValueEntry): TailRow | undefined {
  return decodeChecked(entry, (reader) => {
    const row = {
      logId: uint32At(entry.key, 1),
      start: offset(reader.int64()),
      end: offset(reader.int64()),
      extentCount: reader.uint32(),
      settledThrough: reader.int64(),
      cleanedTo: offset(reader.int64()),
    }
    const supersededBy = reader.remaining > 0 ? offset(reader.int64()) : row.cleanedTo
    return {
      ...row,
      supersededBy,
      ...(reader.remaining > 0 && { erasedTo: offset(reader.int64()) }),
    }
  })
}

/** Returns a segment that has no extents. */
export function emptySegment(fileId: number, base: Offset): TableSegment {
  const noTime = { firstTimestampMs: -1, maxTimestampMs: -1, maxTimestampAt: base }
  return { fileId, base, next: base, extentCount: 0, bytes: 0, ...noTime, epochs: [] }
}

export function segmentRow(logId: number, { segment, isSealed }: SegmentRow): KeyValueEntry {
  const { extentCount, epochs } = segment
  const writer = new ByteWriter(64).uint8(formatNumber).int64(segment.base)
  writer.uint8(isSealed ? 1 : extentCount === 0 ? 0 : 2)
  if (isSealed || extentCount > 0) {
    writer.int64(segment.next).uint32(extentCount).int64(segment.bytes)
    writer
      .int64(clampTimestamp(segment.firstTimestampMs))
      .int64(clampTimestamp(segment.maxTimestampMs))
    writer.int64(segment.maxTimestampAt).uint32(epochs.length)
    for (const each of epochs) writer.int32(each.epoch).int64(each.startOffset)
  }
  return withChecksum(segmentKey(logId, segment.fileId), writer)
}

export function decodeSegmentRow(entry: KeyValueEntry): SegmentRow | undefined {
  return decodeChecked(entry, (reader) => {
    const segment = emptySegment(uint32At(entry.key, 5), offset(reader.int64()))
    const kind = reader.uint8()
    if (kind === 0) return { segment, isSealed: false }
    segment.next = offset(reader.int64())
    segment.extentCount = reader.uint32()
    segment.bytes = reader.int64()
    segment.firstTimestampMs = reader.int64()
    segment.maxTimestampMs = reader.int64()
    segment.maxTimestampAt = offset(reader.int64())
    for (let left = reader.uint32(); left > 0; left--)
      segment.epochs.push({ epoch: epoch(reader.int32()), startOffset: offset(reader.int64()) })
    return { segment, isSealed: kind === 1 }
  })
}

export function batchRow(row: BatchRow): KeyValueEntry {
  const writer = new ByteWriter(32)
    .uint8(formatNumber)
    .uint32(row.rowCount)
    .uint32(row.rowsCrc)
    .int64(row.denseFrom)
  return withChecksum(batchKey(row.number), writer)
}

export function decodeBatchRow(entry: KeyValueEntry): Omit<BatchRow, 'number'> | undefined {
  return decodeChecked(entry, (reader) => ({
    rowCount: reader.uint32(),
    rowsCrc: reader.uint32(),
    denseFrom: reader.int64(),
  }))
}

export function producersRow(logId: number, snapshot: ProducersSnapshot): KeyValueEntry {
  const { endOffset, epoch: lastEpoch, bytes } = snapshot
  const writer = new ByteWriter(bytes.length + 8).uint8(formatNumber).int32(lastEpoch).bytes(bytes)
  return withChecksum(producersKey(logId, endOffset), writer)
}

export function decodeProducersRow(entry: KeyValueEntry): ProducersSnapshot | undefined {
  return decodeChecked(entry, (reader) => {
    const lastEpoch = epoch(reader.int32())
    // `slice` of a Buffer is a view, which would keep a native buffer alive for each log.
    const bytes = new Uint8Array(reader.bytes(reader.remaining))
    return { endOffset: lastOffsetOf(entry.key), epoch: lastEpoch, bytes }
  })
}

export function scrubRow(cursor: ScrubCursor): KeyValueEntry {
  const writer = new ByteWriter(64)
    .uint8(formatNumber)
    .int64(cursor.startedAtMs)
    .int64(cursor.lastEndedAtMs ?? -1)
    .uint32(cursor.logId)
    .int64(cursor.next)
    .int64(cursor.extentCount)
    .int64(cursor.bytes)
    .int64(cursor.damagedCount)
    .int64(cursor.lastDamagedCount)
  return withChecksum(idKey('scrub', 0), writer)
}

export function decodeScrubRow(entry: KeyValueEntry): ScrubCursor | undefined {
  return decodeChecked(entry, (reader) => {
    const startedAtMs = reader.int64()
    const lastEndedAtMs = reader.int64()
    return {
      startedAtMs,
      lastEndedAtMs: lastEndedAtMs < 0 ? undefined : lastEndedAtMs,
      logId: reader.uint32(),
      next: offset(reader.int64()),
      extentCount: reader.int64(),
      bytes: reader.int64(),
      damagedCount: reader.int64(),
      lastDamagedCount: reader.remaining > 0 ? reader.int64() : 0,
    }
  })
}

export function sharedRow(fileId: number, { live, written, erased }: SharedUsage): KeyValueEntry {
  const writer = new ByteWriter(24).uint8(formatNumber).int64(live).int64(written)
  if (erased !== undefined) writer.int64(erased)
  return withChecksum(idKey('shared', fileId), writer)
}

export function decodeSharedRow(entry: KeyValueEntry): SharedUsage | undefined {
  return decodeChecked(entry, (reader) => ({
    live: reader.int64(),
    written: reader.int64(),
    ...(reader.remaining > 0 && { erased: reader.int64() }),
  }))
}

/** Encodes the row that marks a file as obsolete, so that it is deleted even after a restart. */
export function obsoleteFileRow(fileId: number): KeyValueEntry {
  return withChecksum(idKey('obsolete', fileId), new ByteWriter(8).uint8(formatNumber))
}

/** Encodes the row that says that entire logs may be missing. It is kept until the controller has recorded that. */
export function missingLogsRow(): KeyValueEntry {
  return withChecksum(idKey('missing', 0), new ByteWriter(8).uint8(formatNumber))
}

export function zeroingRow(fileId: number): KeyValueEntry {
  return withChecksum(idKey('zeroing', fileId), new ByteWriter(8).uint8(formatNumber))
}

export function erasureRow(wallMs: number): KeyValueEntry {
  return withChecksum(idKey('erasure', 0), new ByteWriter(16).uint8(formatNumber).int64(wallMs))
}

export function decodeErasureRow(entry: KeyValueEntry): number | undefined {
  return decodeChecked(entry, (reader) => reader.int64())
}

/** True if an obsolete-file row passes its CRC check. With a corrupt key, the wrong file would be deleted. */
export function isObsoleteFileRow(entry: KeyValueEntry): boolean {
  return decodeChecked(entry, () => true) === true
}

function withChecksum(key: Uint8Array, writer: ByteWriter): KeyValueEntry {
  const body = writer.finish()
  const value = new Uint8Array(body.length + crcBytes)
  value.set(body)
  setInt32(value, body.length, crc32c(body, crc32c(key)))
  return { key, value }
}

function decodeChecked<T>(
  entry: KeyValueEntry,
  read: (reader: ByteReader) => T | undefined,
): T | undefined {
  const { key, value } = entry
  const bodyBytes = value.length - crcBytes
  if (bodyBytes < 1 || value[0] !== formatNumber) return undefined
  const body = value.subarray(0, bodyBytes)
  if (uint32At(value, bodyBytes) !== crc32c(body, crc32c(key))) return undefined
  try {
    const reader = new ByteReader(body)
    reader.uint8()
    return read(reader)
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}

/** Corrects up to two flipped bits in the value of a row. Returns undefined if it is intact, or cannot be corrected. */
export function correctRow({ key, value: corrupt }: KeyValueEntry): KeyValueEntry | undefined {
  if (corrupt.length <= crcBytes || corrupt.length > correctableBytesMax) return undefined
  const value = Uint8Array.from(corrupt)
  const [keyCrc, crcAt] = [portableCrc32c(key), value.length - crcBytes]
  const syndromeOf = (): number => portableCrc32c(value, keyCrc, 0, crcAt) ^ uint32At(value, crcAt)
  const flip = (bit: number): void => {
    value[bit >> 3] = (value[bit >> 3] ?? 0) ^ (1 << (bit & 7))
  }
  const syndrome = syndromeOf()
  if (syndrome === 0) return undefined
  // A CRC is linear, so a second flipped bit is the one whose effect is what remains after the first.
  const bitByEffect = new Map<number, number>()
  for (let bit = 0; bit < 8 * value.length; bit++) {
    flip(bit)
    const rest = syndromeOf()
    const other = bitByEffect.get(rest)
    if (other !== undefined) flip(other)
    if (rest === 0 || other !== undefined) return { key, value }
    flip(bit)
    bitByEffect.set(rest ^ syndrome, bit)
  }
  return undefined
}

/** Identifies the row of an extent. */
export interface ExtentRef {
  readonly logId: number
  readonly lastOffset: number
}

/**
 * The rows that say which extents a shared file holds. Each table batch writes one for every file to which it adds
 * extents. Its value lists their keys, and it stays unchanged until the file is deleted.
 *
 * The rows are hints: a listed extent may have moved, and older releases list nothing. `files/file-index.ts` verifies
 * them.
 */
export function contentsRow(
  fileId: number,
  batchNumber: number,
  refs: readonly ExtentRef[],
): KeyValueEntry {
  const writer = new ByteWriter(1 + 12 * refs.length).uint8(formatNumber)
  for (const { logId, lastOffset } of refs) writer.uint32(logId).int64(lastOffset)
  return withChecksum(contentsKey(fileId, batchNumber), writer)
}

export function decodeContentsRow(entry: KeyValueEntry): readonly ExtentRef[] | undefined {
  return decodeChecked(entry, (reader) => {
    const refs: ExtentRef[] = []
    while (reader.remaining > 0) refs.push({ logId: reader.uint32(), lastOffset: reader.int64() })
    return refs
  })
}
