/**
 * A run is a sequence of consecutive, complete record batches of one log and one leader epoch. The headers of a run are
 * parsed once, on arrival, into a `RunSummary` that the rest of the storage engine works with.
 *
 * A run covers every offset from `first` up to `next`, even where compaction has removed batches: an offset without a
 * batch belongs to the run of the following batch. The runs of a log therefore have no gaps, and a gap between two runs
 * always indicates corruption.
 */
import { assert } from '../../../base/assert.ts'
import { portableCrc32c } from '../../../base/crc32c.ts'
import { type Epoch, type Offset } from '../../../base/id.ts'
import { type Writable } from '../../../base/writable.ts'
import {
  batchBytes,
  batchHeaderBytes,
  forEachBatch,
  nextOffset,
  completeBatchBytes,
} from '../../../protocol/core/record/batch-header.ts'
import { hasValidOffsetAndEpoch, verifyParsed } from '../../../protocol/core/record/verify-batch.ts'
import { parseBatches, type ParsedBatches } from '../../../protocol/core/record/parsed-batches.ts'
import { type EpochRange } from '../../partitions/core/repair/range-parts.ts'

/** A summary of the batch headers of a run. */
export interface RunSummary {
  /** The first offset covered. This is the first record's offset, unless compaction removed the records before it. */
  readonly first: Offset
  /** The offset after the last record. */
  readonly next: Offset
  readonly epoch: Epoch
  readonly batchCount: number
  readonly maxTimestampMs: number
  /**
   * The CRC32C of the 61-byte batch headers, in order. Unlike the batch CRC, it covers base offsets and leader epochs.
   */
  readonly headersCrc: number
  readonly length: number
}

/**
 * Summarizes the headers of a run. Returns undefined unless the bytes are complete, consecutive batches of one epoch.
 * With `coveredFrom`, the run starts at that offset and may have gaps left by compaction.
 */
export function describeRun(
  slices: readonly Uint8Array[],
  coveredFrom?: Offset,
): RunSummary | undefined {
  return summarize(
    slices.map((bytes) => parseBatches(bytes)),
    coveredFrom,
  )
}

/** Like `describeRun`, but asserts that the bytes are a valid run. */
export function runOf(slices: readonly Uint8Array[], coveredFrom?: Offset): RunSummary {
  return assertRun(describeRun(slices, coveredFrom))
}

/** Like `runOf`, for batches whose headers are already parsed. */
export function runOfParsed(batches: ParsedBatches, coveredFrom?: Offset): RunSummary {
  return assertRun(summarize([batches], coveredFrom))
}

function assertRun(run: RunSummary | undefined): RunSummary {
  assert(run !== undefined, 'appended bytes are not consecutive whole batches of one leader epoch')
  return run
}

function summarize(
  slices: readonly ParsedBatches[],
  coveredFrom: Offset | undefined,
): RunSummary | undefined {
  let first = coveredFrom
  let next = coveredFrom
  let runEpoch: Epoch | undefined
  let batchCount = 0
  let maxTimestampMs = -1
  let headersCrc = 0
  let length = 0
  for (const { bytes, headers, end } of slices) {
    if (end < bytes.length) return undefined
    length += end
    batchCount += headers.length
    for (
      let headerIndex = 0, header;
      (header = headers[headerIndex]) !== undefined;
      headerIndex++
    ) {
      if (!hasValidOffsetAndEpoch(header)) return undefined
      const { at, baseOffset, leaderEpoch } = header
      first ??= baseOffset
      next ??= baseOffset
      runEpoch ??= leaderEpoch
      const isNext = coveredFrom === undefined ? baseOffset === next : baseOffset >= next
      if (!isNext || leaderEpoch !== runEpoch) return undefined
      next = header.nextOffset
      maxTimestampMs = Math.max(maxTimestampMs, header.maxTimestampMs)
      headersCrc = portableCrc32c(bytes, headersCrc, at, at + batchHeaderBytes)
    }
  }
  if (first === undefined || next === undefined || runEpoch === undefined) return undefined
  return { first, next, epoch: runEpoch, batchCount, maxTimestampMs, headersCrc, length }
}

/** Describes offsets whose records cannot be read. No bytes match it. */
export function unreadableRun({ first, next, epoch }: EpochRange, maxTimestampMs = -1): RunSummary {
  return {
    first,
    next,
    epoch,
    batchCount: 0,
    maxTimestampMs,
    headersCrc: 0,
    length: batchHeaderBytes,
  }
}

/** Extends `joined` by the next run, whose batches are `bytes`. It reads only their headers, for the CRC. */
export function extendRun(joined: Writable<RunSummary>, run: RunSummary, bytes: Uint8Array): void {
  assert(run.first === joined.next && run.epoch === joined.epoch, 'joined runs are not consecutive')
  for (let at = 0, count = 0; count < run.batchCount; count++) {
    if (count > 0) at += batchBytes(bytes, at)
    joined.headersCrc = portableCrc32c(bytes, joined.headersCrc, at, at + batchHeaderBytes)
  }
  joined.next = run.next
  joined.batchCount += run.batchCount
  joined.maxTimestampMs = Math.max(joined.maxTimestampMs, run.maxTimestampMs)
  joined.length += run.length
}

/** True if every batch passes its CRC check. */
export function bodiesAreValid(bytes: Uint8Array): boolean {
  return areVerified(parseBatches(bytes))
}

function areVerified({ bytes, headers, end }: ParsedBatches): boolean {
  return (
    end === bytes.length && headers.every((header) => verifyParsed(bytes, header) === undefined)
  )
}

/** Splits a run into its batches, without copying. */
export function batchesOf(bytes: Uint8Array): readonly Uint8Array[] {
  const batches: Uint8Array[] = []
  forEachBatch(bytes, (at, length) => {
    batches.push(bytes.subarray(at, at + length))
  })
  return batches
}

/** True if `bytes` match `run`, by the CRC of the headers and optionally by each batch's CRC. */
export function matchesRun(bytes: Uint8Array, run: RunSummary, verifiesBodies: boolean): boolean {
  // Equal headers imply everything else in the summary, so they need not be decoded.
  let headersCrc = 0
  let at = 0
  for (let length; (length = completeBatchBytes(bytes, at)) !== undefined; at += length)
    headersCrc = portableCrc32c(bytes, headersCrc, at, at + batchHeaderBytes)
  if (headersCrc !== run.headersCrc || at !== run.length || at !== bytes.length) return false
  return !verifiesBodies || bodiesAreValid(bytes)
}

/** Returns the byte position of the batch that contains `target`, or the run's length if the run ends before it. */
export function indexOfBatch(bytes: Uint8Array, target: Offset, startAt = 0): number {
  let at = startAt
  while (at < bytes.length && nextOffset(bytes, at) <= target) at += batchLengthAt(bytes, at)
  return at
}

/** A batch boundary: the batches before `position` end at offset `next`. */
export interface RunBoundary {
  readonly position: number
  readonly next: Offset
}

/** The default of Kafka's `index.interval.bytes`. */
const indexIntervalBytes = 4096

/** Builds a sparse index, with which `sliceRun` skips most batch headers. Each of those is a cache miss. */
export function indexRun(bytes: Uint8Array): readonly RunBoundary[] {
  const index: RunBoundary[] = []
  for (let at = 0, indexedAt = 0; at < bytes.length;) {
    const position = at + batchLengthAt(bytes, at)
    if (position - indexedAt >= indexIntervalBytes || position === bytes.length) {
      index.push({ position, next: nextOffset(bytes, at) })
      indexedAt = position
    }
    at = position
  }
  return index
}

/** The limits at which `sliceRun` stops. */
export interface SliceLimit {
  /** Batches that end after this offset are excluded. */
  readonly upTo: Offset
  readonly bytesMax: number
  /** Includes the first batch even if it exceeds `bytesMax`. */
  readonly atLeastOne: boolean
}

/** Complete batches from a run, and the offset that follows them. */
export interface BatchSlice {
  readonly slice: Uint8Array
  readonly next: Offset
}

/**
 * Returns the batches within the limits, starting with the one that contains `from`, or undefined if there are none.
 */
export function sliceRun(
  bytes: Uint8Array,
  from: Offset,
  limit: SliceLimit,
  index?: readonly RunBoundary[],
): BatchSlice | undefined {
  const start = indexOfBatch(bytes, from, index?.findLast(({ next }) => next <= from)?.position)
  const known = index?.findLast(
    ({ position, next }) =>
      position > start && next <= limit.upTo && position - start <= limit.bytesMax,
  )
  let end = known?.position ?? start
  let next = known?.next
  while (end < bytes.length) {
    const batchNext = nextOffset(bytes, end)
    const batchEnd = end + batchLengthAt(bytes, end)
    const isExempt = next === undefined && limit.atLeastOne
    if (batchNext > limit.upTo || (batchEnd - start > limit.bytesMax && !isExempt)) break
    end = batchEnd
    next = batchNext
  }
  return next === undefined ? undefined : { slice: bytes.subarray(start, end), next }
}

export function minOffset(left: Offset, right: Offset): Offset {
  return left < right ? left : right
}

export function maxOffset(left: Offset, right: Offset): Offset {
  return left > right ? left : right
}

function batchLengthAt(bytes: Uint8Array, at: number): number {
  const length = completeBatchBytes(bytes, at)
  assert(length !== undefined, 'a stored run does not end with a whole batch')
  return length
}
