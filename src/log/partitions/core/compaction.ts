/**
 * The per-batch logic of log compaction, as in Kafka's LogCleaner (KIP-58, KIP-534). The first pass maps each key to
 * its latest offset, and the second filters each batch. Both are generators that yield every few hundred records, so
 * that the caller can release the event loop.
 *
 * Retention rules:
 * - The latest record of each key is retained, and so is every record after the mapped range.
 * - A tombstone is retained until its batch's delete horizon. The first compaction that retains it sets the horizon to
 *   now + `delete.retention.ms`, which gives a consumer that reads from the start that long to see it.
 * - A marker is retained while records of its transaction remain, and then expires like a tombstone. Other control
 *   batches are always retained.
 * - Aborted records and records without a key are removed.
 *
 * An emptied batch is removed, unless `BatchEnds` requires its header. Retained records keep their offset, leader
 * epoch, timestamp, headers, producer and sequence number.
 */
import { type Offset } from '../../../base/id.ts'
import {
  baseTimestampMs,
  batchHeaderBytes,
  compression,
  deleteHorizonMs,
  hasLogAppendTime,
  isControl,
  maxTimestampMs,
  nextOffset,
  producerId,
  recordCount,
  writeFilteredHeader,
  baseOffset,
  isTransactional,
} from '../../../protocol/core/record/batch-header.ts'
import {
  afterVarint,
  cursorHeaderAt,
  deltaMsMax,
  RecordCursor,
  usesMaxTimestamp,
  varintAt,
} from '../../../protocol/core/record/batch-reader.ts'
import { varintBytesOf, writeVarint } from '../../../protocol/core/record/batch-writer.ts'
import { type OffsetMap } from './offset-map.ts'
import { type AbortedRange } from './producers/transactions.ts'

/** The number of records between two yields. */
const yieldRecordCount = 256
/** The year 73,326. Timestamps are stored relative to the horizon, so it must be within `deltaMsMax` of them. */
const horizonMsMax = 2 ** 51

/** A verified batch and its decompressed records section. */
export interface InflatedBatch {
  readonly batch: Uint8Array
  readonly records: Uint8Array
}

/** The inputs of the second pass. */
export interface RetentionRules {
  /** The latest offset of each key below `upTo`. */
  readonly keys: OffsetMap
  readonly upTo: Offset
  /** Milliseconds since the Unix epoch. */
  readonly nowMs: number
  readonly deleteRetentionMs: number
  /** Retains expired tombstones from this offset on, because a reader that has older values may not have seen them. */
  readonly keepsTombstonesFrom?: Offset | undefined
  readonly transactions: TransactionCleaning
}

/** The result of filtering a batch: unchanged (`whole`), emptied, or with fewer records and a new header. */
export type FilterResult =
  | { readonly type: 'whole' }
  | { readonly type: 'empty' }
  | {
      readonly type: 'fewer'
      readonly records: Uint8Array
      readonly recordCount: number
      readonly baseTimestampMs: number
      readonly maxTimestampMs: number
      readonly hasDeleteHorizon: boolean
    }

/** Determines which emptied batches keep their header. */
export interface BatchEnds {
  /** The end of the rewritten range. The last remaining batch must reach it. */
  readonly next: Offset
  /** True if a leader epoch starts at the offset. Keeping the batch before it preserves the epoch history. */
  readonly isEpochStart: (offset: Offset) => boolean
  /** The end of a producer's last batch. Its header is kept so that the producer state can be rebuilt from the log. */
  readonly producerEnd: (producerId: number) => Offset | undefined
}

/** Adds the keys of a batch to the offset map. If the map fills up, returns the first offset that was not added. */
export function* mapKeys(
  { batch, records }: InflatedBatch,
  keys: OffsetMap,
): Generator<undefined, Offset | undefined> {
  if (isControl(batch, 0)) return undefined
  const cursor = new RecordCursor().openInflated(batch, 0, records)
  for (let count = 1; cursor.next(); count++) {
    const offset = cursor.offset as Offset // decoder: the batch header was verified
    const { keyBytes } = cursor
    if (keyBytes >= 0 && !keys.hasCapacity(keyBytes)) yield* keys.grow(keyBytes)
    if (keyBytes >= 0 && !keys.put(cursor.bytes, cursor.keyAt, keyBytes, offset)) return offset
    if (count % yieldRecordCount === 0) yield
  }
  return undefined
}

/** Applies the retention rules to one batch. */
export function* filterBatch(
  { batch, records }: InflatedBatch,
  rules: RetentionRules,
): Generator<undefined, FilterResult> {
  const isMarker = isControl(batch, 0)
  if (isMarker && !rules.transactions.isMarkerObsolete(batch)) return { type: 'whole' }
  if (rules.transactions.isAborted(batch)) return { type: 'empty' }
  const horizonMs = deleteHorizonMs(batch, 0)
  const mayExpire = nextOffset(batch, 0) <= (rules.keepsTombstonesFrom ?? Infinity)
  const isPastHorizon = horizonMs !== undefined && rules.nowMs >= horizonMs && mayExpire
  const cursor = new RecordCursor().openInflated(batch, 0, records)
  /** Alternating start and end positions of runs of retained records. */
  const ranges: number[] = []
  let count = 0
  let [minMs, maxMs] = [0, -1]
  let hasTombstone = false
  let from = 0
  for (let seen = 1; cursor.next(); seen++) {
    if (isMarker ? !isPastHorizon : shouldRetain(cursor, rules, isPastHorizon)) {
      if (ranges.at(-1) === from) ranges[ranges.length - 1] = cursor.recordEnd
      else ranges.push(from, cursor.recordEnd)
      count += 1
      minMs = Math.min(minMs, cursor.timestampMs)
      maxMs = Math.max(maxMs, cursor.timestampMs)
      // Beyond `upTo`, older values of the key may remain, so a later compaction sets the horizon of those tombstones.
      hasTombstone ||= isMarker || (cursor.valueBytes < 0 && cursor.offset < rules.upTo)
    }
    from = cursor.recordEnd
    if (seen % yieldRecordCount === 0) yield
  }
  if (count > 0 && !isMarker) rules.transactions.markRetained(batch)
  // A later horizon than this one was set by a clock that was ahead, and is replaced.
  const newHorizonMs = Math.min(rules.nowMs + rules.deleteRetentionMs, horizonMsMax)
  // A batch with a timestamp that is too far from the horizon keeps its tombstones.
  const canShift = [minMs, maxMs].every((ms) => Math.abs(ms - newHorizonMs) <= deltaMsMax)
  const needsHorizon =
    hasTombstone && canShift && (horizonMs === undefined || horizonMs > newHorizonMs)
  if (count === recordCount(batch, 0) && !needsHorizon)
    return count === 0 ? { type: 'empty' } : { type: 'whole' }
  if (count === 0) return { type: 'empty' }
  const kept = yield* concatRanges(records, ranges)
  const base = baseTimestampMs(batch, 0)
  const newBase = needsHorizon ? newHorizonMs : base
  return {
    type: 'fewer',
    records: needsHorizon ? yield* shiftTimestamps(kept, batch, newBase) : kept,
    recordCount: count,
    baseTimestampMs: newBase,
    maxTimestampMs: hasLogAppendTime(batch, 0) ? maxTimestampMs(batch, 0) : maxMs,
    hasDeleteHorizon: needsHorizon || horizonMs !== undefined,
  }
}

/** Removes the records that `isRetained` rejects. The header keeps its timestamps. */
export function* retainRecords(
  { batch, records }: InflatedBatch,
  isRetained: (record: RecordCursor) => boolean,
): Generator<undefined, FilterResult> {
  const cursor = new RecordCursor().openInflated(batch, 0, records)
  const ranges: number[] = []
  for (let from = 0, seen = 1; cursor.next(); from = cursor.recordEnd, seen++) {
    if (isRetained(cursor)) ranges.push(from, cursor.recordEnd)
    if (seen % yieldRecordCount === 0) yield
  }
  const count = ranges.length / 2
  if (count === recordCount(batch, 0)) return { type: 'whole' }
  if (count === 0) return { type: 'empty' }
  return {
    type: 'fewer',
    records: yield* concatRanges(records, ranges),
    recordCount: count,
    baseTimestampMs: baseTimestampMs(batch, 0),
    maxTimestampMs: maxTimestampMs(batch, 0),
    hasDeleteHorizon: deleteHorizonMs(batch, 0) !== undefined,
  }
}

/** Whether the batch's header must be kept even if no record remains. */
export function mustKeepHeader(batch: Uint8Array, ends: BatchEnds): boolean {
  const next = nextOffset(batch, 0)
  if (next >= ends.next || ends.isEpochStart(next)) return true
  const producer = producerId(batch, 0)
  return producer >= 0 && ends.producerEnd(producer) === next
}

/** Builds the filtered batch. `compressed` is `filtered.records`, compressed with the batch's codec. */
export function sealFiltered(
  batch: Uint8Array,
  filtered: Extract<FilterResult, { readonly type: 'fewer' }>,
  compressed: Uint8Array,
): Uint8Array {
  const bytes = new Uint8Array(batchHeaderBytes + compressed.length)
  bytes.set(compressed, batchHeaderBytes)
  const codec = compression(batch, 0)
  writeFilteredHeader(bytes, batch, { ...filtered, compression: codec, batchBytes: bytes.length })
  return bytes
}

/** Builds a copy of the batch that has only its header. */
export function sealEmpty(batch: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(batchHeaderBytes)
  writeFilteredHeader(bytes, batch, {
    batchBytes: batchHeaderBytes,
    recordCount: 0,
    baseTimestampMs: -1,
    maxTimestampMs: -1,
    compression: 'none',
    hasDeleteHorizon: false,
  })
  return bytes
}

function shouldRetain(
  cursor: RecordCursor,
  rules: RetentionRules,
  isPastHorizon: boolean,
): boolean {
  if (cursor.offset >= rules.upTo) return true
  if (cursor.keyBytes < 0) return false
  if (cursor.valueBytes < 0 && isPastHorizon) return false
  return cursor.offset >= rules.keys.find(cursor.bytes, cursor.keyAt, cursor.keyBytes)
}

function* concatRanges(
  records: Uint8Array,
  ranges: readonly number[],
): Generator<undefined, Uint8Array> {
  let length = 0
  for (let index = 0; index < ranges.length; index += 2)
    length += (ranges[index + 1] ?? 0) - (ranges[index] ?? 0)
  const bytes = new Uint8Array(length)
  let at = 0
  for (let index = 0; index < ranges.length; index += 2) {
    const range = records.subarray(ranges[index], ranges[index + 1])
    bytes.set(range, at)
    at += range.length
    if (index % (2 * yieldRecordCount) === 0) yield
  }
  return bytes
}

/** Makes the timestamp deltas of records from `batch` relative to a new base timestamp. */
function* shiftTimestamps(
  records: Uint8Array,
  batch: Uint8Array,
  newBaseMs: number,
): Generator<undefined, Uint8Array> {
  const baseMs = baseTimestampMs(batch, 0)
  const ignoresDeltas = usesMaxTimestamp(cursorHeaderAt(batch, 0))
  const bytes = new Uint8Array(records.length + (yield* maxGrowthBytes(records)))
  const source = { bytes: records, at: 0 }
  let to = 0
  for (let count = 1; source.at < records.length; count++) {
    const length = takeVarint(source)
    const end = source.at + length
    const attributes = records[source.at++] ?? 0
    const timestampMs = ignoresDeltas
      ? maxTimestampMs(batch, 0)
      : baseMs + varintAt(records, source.at)
    source.at = afterVarint(records, source.at)
    const delta = timestampMs - newBaseMs
    to = writeVarint(bytes, to, 1 + varintBytesOf(delta) + (end - source.at))
    bytes[to++] = attributes
    to = writeVarint(bytes, to, delta)
    bytes.set(records.subarray(source.at, end), to)
    to += end - source.at
    source.at = end
    if (count % yieldRecordCount === 0) yield
  }
  return bytes.subarray(0, to)
}

/** How much shifting can enlarge the records: 9 bytes for each timestamp delta and 1 for each length. */
function* maxGrowthBytes(records: Uint8Array): Generator<undefined, number> {
  const source = { bytes: records, at: 0 }
  let count = 0
  while (source.at < records.length) {
    const length = takeVarint(source)
    source.at += length
    count += 1
    if (count % yieldRecordCount === 0) yield
  }
  return count * 10
}

/** Decodes a zigzag varint without bounds checks. A cursor has already validated these records. */
function takeVarint(source: { readonly bytes: Uint8Array; at: number }): number {
  const { bytes, at } = source
  source.at = afterVarint(bytes, at)
  return varintAt(bytes, at)
}

/**
 * Tracks transactions while compaction scans a log from its start, like Kafka's CleanedTransactionMetadata. Aborted
 * records do not supersede earlier values of their key. Once no record of a transaction remains, its marker expires
 * like a tombstone, after a delete horizon.
 */
export class TransactionCleaning {
  readonly #aborted = new Map<number, AbortedRange[]>()
  /** Producers with retained records since their last marker. */
  readonly #withRecords = new Set<number>()

  constructor(aborted: readonly AbortedRange[]) {
    for (const range of aborted) {
      this.#aborted.getOrInsert(range.producerId, []).push(range)
    }
  }

  isAborted(batch: Uint8Array): boolean {
    if (!isTransactional(batch, 0) || isControl(batch, 0)) return false
    const at = baseOffset(batch, 0)
    const ranges = this.#aborted.get(producerId(batch, 0)) ?? []
    return ranges.some(({ first, last }) => first <= at && at < last)
  }

  /** Notes that records of this batch are retained. */
  markRetained(batch: Uint8Array): void {
    if (isTransactional(batch, 0)) this.#withRecords.add(producerId(batch, 0))
  }

  /** Whether the control batch ends a transaction that has no records left. Call once per batch, in log order. */
  isMarkerObsolete(marker: Uint8Array): boolean {
    return isTransactional(marker, 0) && !this.#withRecords.delete(producerId(marker, 0))
  }
}
