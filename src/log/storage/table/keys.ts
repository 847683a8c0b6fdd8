/**
 * The key layout of the segment table. The first byte identifies the kind of row. Numbers are big-endian, so that
 * LevelDB sorts rows numerically.
 *
 *     key                  row
 *     b  batch number      row count and checksum of a table batch, written by every batch
 *     c  0                 the scrubber's cursor
 *     d  file ID           an obsolete segment file that awaits deletion
 *     e  0                 when the last complete erasure pass started
 *     f  file ID           the live and written bytes of a shared file
 *     h  file ID, batch    the extents that a table batch added to a shared file
 *     l  log ID            a log in this directory
 *     m  0                 present if the rows of entire logs may be missing
 *     p  log ID, offset    a producer snapshot up to that offset
 *     q  log ID, offset    a quarantined range, with its former extent as the value
 *     s  log ID, file ID   a segment of a log
 *     t  log ID            the tail row: a log's offset range and checkpoint progress
 *     x  log ID, offset    an extent, keyed by its *last* offset so that one seek finds any offset
 *     z  file ID           present while erasure's zeros in that file may not be durable
 */
import { int64At, setInt32, setInt64, uint32At } from '../../../base/big-endian.ts'
import { offset, type Offset } from '../../../base/id.ts'
import { type KeyRange } from '../../../ports/key-value-store.ts'

const prefixes = {
  batch: 'b'.charCodeAt(0),
  scrub: 'c'.charCodeAt(0),
  obsolete: 'd'.charCodeAt(0),
  erasure: 'e'.charCodeAt(0),
  shared: 'f'.charCodeAt(0),
  contents: 'h'.charCodeAt(0),
  log: 'l'.charCodeAt(0),
  missing: 'm'.charCodeAt(0),
  producers: 'p'.charCodeAt(0),
  quarantine: 'q'.charCodeAt(0),
  segment: 's'.charCodeAt(0),
  tail: 't'.charCodeAt(0),
  extent: 'x'.charCodeAt(0),
  zeroing: 'z'.charCodeAt(0),
} as const

export type RowKind = keyof typeof prefixes

/** Returns the key of the row that describes a table batch. */
export function batchKey(number: number): Uint8Array {
  const key = new Uint8Array(9)
  key[0] = prefixes.batch
  setInt64(key, 1, number)
  return key
}

/** Extracts the batch number from a batch row's key. */
export function batchNumberOf(key: Uint8Array): number {
  return int64At(key, 1)
}

/** Returns the key of a row that a single log ID or file ID identifies. Directory-wide rows use ID 0. */
export function idKey(
  kind: 'log' | 'tail' | 'obsolete' | 'shared' | 'scrub' | 'missing' | 'erasure' | 'zeroing',
  id: number,
): Uint8Array {
  const key = new Uint8Array(5)
  key[0] = prefixes[kind]
  setInt32(key, 1, id)
  return key
}

/** Extracts the first ID from a key. */
export function idOf(key: Uint8Array): number {
  return uint32At(key, 1)
}

export function segmentKey(logId: number, fileId: number): Uint8Array {
  const key = new Uint8Array(9)
  key[0] = prefixes.segment
  setInt32(key, 1, logId)
  setInt32(key, 5, fileId)
  return key
}

/** Extracts the file ID from a segment row's key. */
export function fileIdOf(key: Uint8Array): number {
  return uint32At(key, 5)
}

/** Returns the key of an extent or quarantine row, given the offset of its last record. */
export function extentKey(
  kind: 'extent' | 'quarantine',
  logId: number,
  lastOffset: number,
): Uint8Array {
  const key = new Uint8Array(13)
  key[0] = prefixes[kind]
  setInt32(key, 1, logId)
  setInt64(key, 5, lastOffset)
  return key
}

/** Returns the key of a producer snapshot, given the offset after the last record that it covers. */
export function producersKey(logId: number, endOffset: number): Uint8Array {
  const key = new Uint8Array(13)
  key[0] = prefixes.producers
  setInt32(key, 1, logId)
  setInt64(key, 5, endOffset)
  return key
}

export function contentsKey(fileId: number, batchNumber: number): Uint8Array {
  const key = new Uint8Array(13)
  key[0] = prefixes.contents
  setInt32(key, 1, fileId)
  setInt64(key, 5, batchNumber)
  return key
}

/** Returns the key range of the rows that list a shared file's extents. */
export function rangeOfContents(fileId: number): KeyRange {
  return { from: contentsKey(fileId, 0), to: contentsKey(fileId + 1, 0) }
}

/** Extracts the last offset from an extent's key, or the end offset from a snapshot's key. */
export function lastOffsetOf(key: Uint8Array): Offset {
  return offset(int64At(key, 5))
}

/** Returns the key range of all rows of one kind. */
export function rangeOfKind(kind: RowKind): KeyRange {
  return { from: Uint8Array.of(prefixes[kind]), to: Uint8Array.of(prefixes[kind] + 1) }
}

/** Returns the key range of one log's rows of one kind. */
export function rangeOfLog(kind: 'extent' | 'segment' | 'quarantine', logId: number): KeyRange {
  return { from: logPrefix(kind, logId), to: logPrefix(kind, logId + 1) }
}

/** Returns the key range of a log's extents whose last offset is at least `from`. */
export function extentsFrom(logId: number, from: Offset): KeyRange {
  return { from: extentKey('extent', logId, from), to: logPrefix('extent', logId + 1) }
}

function logPrefix(kind: RowKind, logId: number): Uint8Array {
  const prefix = new Uint8Array(5)
  prefix[0] = prefixes[kind]
  setInt32(prefix, 1, logId)
  return prefix
}
