/**
 * An extent is a run of batches together with its location on disk, and is the unit that the segment table indexes. Its
 * row is keyed by (log ID, last offset) and has a 62-byte value:
 *
 *     offset  bytes  field
 *          0      1  format version
 *          1      1  kind
 *          2      4  file ID
 *          6      8  position
 *         14      4  length
 *         18      4  leader epoch
 *         22      4  batch count
 *         26      8  first offset
 *         34      8  maximum timestamp
 *         42      8  next offset
 *         50      4  CRC of the batch headers
 *         54      4  segment ID
 *         58      4  CRC of the key and the preceding bytes
 */
import { portableCrc32c } from '../../../base/crc32c.ts'
import { int32At, int64At, setInt32, setInt64, uint32At } from '../../../base/big-endian.ts'
import { epoch, offset, type Offset } from '../../../base/id.ts'
import { type KeyValueEntry } from '../../../ports/key-value-store.ts'
import { correctRow } from './rows.ts'
import { extentKey } from './keys.ts'
import { type RunSummary } from '../log/run.ts'

/** A run that is stored in a segment file. */
export interface Extent extends RunSummary {
  /** The segment that the extent belongs to, identified by the ID of the segment's dedicated file. */
  readonly segmentId: number
  /** The file that contains the bytes: the segment's dedicated file or a shared one. */
  readonly fileId: number
  readonly position: number
}

const formatNumber = 1
const kindFile = 1
const rowBytes = 62
const crcAt = 58

/** Encodes an extent as a table row. */
export function extentRow(logId: number, extent: Extent): KeyValueEntry {
  const key = extentKey('extent', logId, extent.next - 1)
  const value = new Uint8Array(rowBytes)
  value[0] = formatNumber
  value[1] = kindFile
  setInt32(value, 2, extent.fileId)
  setInt64(value, 6, extent.position)
  setInt32(value, 14, extent.length)
  setInt32(value, 18, extent.epoch)
  setInt32(value, 22, extent.batchCount)
  setInt64(value, 26, extent.first)
  setInt64(value, 34, extent.maxTimestampMs)
  setInt64(value, 42, extent.next)
  setInt32(value, 50, extent.headersCrc)
  setInt32(value, 54, extent.segmentId)
  setInt32(value, crcAt, rowCrc(key, value))
  return { key, value }
}

/** Encodes the row that quarantines an extent. It applies while it has the value of the extent's row. */
export function quarantineRow(logId: number, extent: Extent): KeyValueEntry {
  return { ...extentRow(logId, extent), key: extentKey('quarantine', logId, extent.next - 1) }
}

/** Decodes an extent row. Returns undefined if its length, CRC or format is wrong. */
export function decodeExtent(row: KeyValueEntry): Extent | undefined {
  const { key, value } = row
  if (value.length !== rowBytes) return undefined
  if (uint32At(value, crcAt) !== rowCrc(key, value)) return undefined
  if (value[0] !== formatNumber || value[1] !== kindFile) return undefined
  return {
    fileId: uint32At(value, 2),
    position: int64At(value, 6),
    length: uint32At(value, 14),
    epoch: epoch(int32At(value, 18)),
    batchCount: uint32At(value, 22),
    first: offset(int64At(value, 26)),
    maxTimestampMs: int64At(value, 34),
    next: offset(int64At(value, 42)),
    headersCrc: uint32At(value, 50),
    segmentId: uint32At(value, 54),
  }
}

/** Like `decodeExtent`, but corrects flipped bits. Readers do not, so that they report the row and a repair replaces it. */
export function correctedExtent(row: KeyValueEntry): Extent | undefined {
  return decodeExtent(row) ?? decodeExtent(correctRow(row) ?? row)
}

function rowCrc(key: Uint8Array, value: Uint8Array): number {
  return portableCrc32c(value, portableCrc32c(key), 0, crcAt)
}

/** True if the extent is in a shared file. */
export function isShared({ segmentId, fileId }: Extent): boolean {
  return segmentId !== fileId
}

/** Returns the index of the extent that contains `target` in a gapless ascending list, or -1. */
export function extentIndex(extents: readonly Extent[], target: Offset): number {
  let low = 0
  let high = extents.length
  while (low < high) {
    const middle = (low + high) >> 1
    if ((extents[middle]?.next ?? 0) <= target) low = middle + 1
    else high = middle
  }
  const found = extents[low]
  return found !== undefined && found.first <= target ? low : -1
}
