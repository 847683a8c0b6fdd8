/**
 * Finds the intact batches of a run whose header CRC fails. Valid batches at the right offsets may still belong to another
 * log, after a misdirected write, so nothing here is served to a consumer unless that CRC proves it.
 */
import { int32At, int64At, setInt32, setInt64, uint32At } from '../../../../base/big-endian.ts'
import { crc32c, portableCrc32c } from '../../../../base/crc32c.ts'
import { offset } from '../../../../base/id.ts'
import {
  baseOffset,
  batchBytes,
  batchHeaderBytes,
  completeBatchBytes,
  crcFrom,
  lastOffsetDelta,
  lengthFrom,
  nextOffset,
} from '../../../../protocol/core/record/batch-header.ts'
import { parseBatches } from '../../../../protocol/core/record/parsed-batches.ts'
import {
  isStampedBatchAt,
  verifyBatch,
  verifyParsed,
} from '../../../../protocol/core/record/verify-batch.ts'
import { type EpochRange, type RangePart, salvageBodies } from './range-parts.ts'

interface StoredRun extends EpochRange {
  readonly headersCrc: number
}

const suspectsMax = 32
const rebuiltSuspectsMax = 8
const baseOffsetBytes = 8
const magic = { at: 16, value: 2 }
const crcAt = 17

/** Returns a copy of a run in which one flipped header bit is corrected, if that makes `isOriginal` hold. */
export function* correctHeader(
  corrupt: Uint8Array,
  run: EpochRange,
  isOriginal: (bytes: Uint8Array) => boolean,
): Generator<undefined, Uint8Array | undefined> {
  const bytes = Uint8Array.from(corrupt)
  for (const { at, length } of suspectHeaders(bytes, run).slice(0, suspectsMax))
    for (let bit = 0; bit < 8 * length; bit++) {
      flipBit(bytes, at, bit)
      if (isOriginal(bytes)) return bytes
      flipBit(bytes, at, bit)
      yield
    }
  return undefined
}

/**
 * Divides a run that has one header with several flipped bits. The fields before the batch CRC follow from the run and from
 * the next header. If the others are corrupt too, only that batch stays corrupt.
 */
export function* salvageAroundHeader(
  corrupt: Uint8Array,
  run: StoredRun,
): Generator<undefined, readonly RangePart[] | undefined> {
  const suspects = new Set(suspectHeaders(corrupt, run).map(({ at }) => at))
  for (const at of [...suspects].slice(0, rebuiltSuspectsMax))
    for (const bytes of rebuiltHeaders(corrupt, at, run)) {
      const syndrome = syndromeOf(bytes, at, run)
      if (syndrome === undefined) continue
      if (syndrome >> 32n === 0n) return salvageBodies(bytes, run.first)
      const resealed = Uint8Array.from(bytes)
      setInt32(resealed, at + crcAt, batchCrcOf(bytes, at))
      if (syndromeOf(resealed, at, run) === 0n) return salvageBodies(resealed, run.first)
      if (!(yield* isConfinedToHeader(bytes, at, run, syndrome))) continue
      const end = at + batchBytes(bytes, at)
      const next = end < bytes.length ? baseOffset(bytes, end) : run.next
      return salvageBodies(bytes, run.first, { at, next })
    }
  return undefined
}

/** The batches among the bytes of a run that look like its own, in offset order. */
export function findBatches(bytes: Uint8Array, run: EpochRange): readonly Uint8Array[] {
  const batches: Uint8Array[] = []
  let { first } = run
  for (let at = 0; (at = findHeader(bytes, at, { ...run, first })) < bytes.length;)
    if (verifyBatch(bytes, at) === undefined) {
      batches.push(bytes.subarray(at, at + batchBytes(bytes, at)))
      first = nextOffset(bytes, at)
      at += batchBytes(bytes, at)
    } else at += 1
  return batches
}

/** Adds the batches of `others` that fit between those of `preferred`. Both are in offset order. */
export function mergeBatches(
  preferred: readonly Uint8Array[],
  others: readonly Uint8Array[],
): readonly Uint8Array[] {
  const merged: Uint8Array[] = []
  let [index, next] = [0, offset(0)]
  const add = (batch: Uint8Array): void => {
    merged.push(batch)
    next = nextOffset(batch, 0)
  }
  for (const batch of [...preferred, undefined]) {
    const limit = batch === undefined ? Infinity : baseOffset(batch, 0)
    for (let other; (other = others[index]) !== undefined && nextOffset(other, 0) <= limit; index++)
      if (baseOffset(other, 0) >= next) add(other)
    if (batch !== undefined) add(batch)
  }
  return merged
}

/** The invalid headers, and then the base offsets beside a gap, which no batch CRC covers. */
function suspectHeaders(
  bytes: Uint8Array,
  run: EpochRange,
): readonly { readonly at: number; readonly length: number }[] {
  const { headers, end } = parseBatches(bytes)
  const invalid = headers
    .filter(
      (header) => header.leaderEpoch !== run.epoch || verifyParsed(bytes, header) !== undefined,
    )
    .map(({ at }) => at)
    .concat(end + batchHeaderBytes <= bytes.length ? [end] : [])
  const besideGap = headers.filter(
    (header, index) =>
      header.baseOffset !== (headers[index - 1]?.nextOffset ?? run.first) ||
      header.nextOffset !== (headers[index + 1]?.baseOffset ?? run.next),
  )
  return [
    ...invalid.map((at) => ({ at, length: batchHeaderBytes })),
    ...besideGap.map(({ at }) => ({ at, length: baseOffsetBytes })),
  ]
}

/** The position of the next plausible header of a run, or the end of the bytes. */
function findHeader(bytes: Uint8Array, from: number, run: EpochRange): number {
  for (let at = from; at + batchHeaderBytes <= bytes.length; at++) {
    if (bytes[at + magic.at] !== magic.value || int32At(bytes, at + lengthFrom) !== run.epoch)
      continue
    if (!isStampedBatchAt(bytes, at)) continue
    if (baseOffset(bytes, at) >= run.first && nextOffset(bytes, at) <= run.next) return at
  }
  return bytes.length
}

/** Copies of a run with each likely base offset and length in one header. Compaction may have left a gap on either side. */
function* rebuiltHeaders(corrupt: Uint8Array, at: number, run: EpochRange): Generator<Uint8Array> {
  const previous = parseBatches(corrupt.subarray(0, at)).headers.at(-1)
  const storedEnd = at + (completeBatchBytes(corrupt, at) ?? corrupt.length - at)
  for (const end of new Set([findHeader(corrupt, at + batchHeaderBytes, run), storedEnd])) {
    const next = end + batchHeaderBytes <= corrupt.length ? int64At(corrupt, end) : run.next
    const bases = [
      previous?.nextOffset ?? run.first,
      int64At(corrupt, at),
      next - lastOffsetDelta(corrupt, at) - 1,
    ]
    for (const base of new Set(bases.filter((one) => one >= run.first && one < run.next))) {
      const bytes = Uint8Array.from(corrupt)
      setInt64(bytes, at, base)
      setInt32(bytes, at + baseOffsetBytes, end - at - lengthFrom)
      setInt32(bytes, at + lengthFrom, run.epoch)
      bytes[at + magic.at] = magic.value
      yield bytes
    }
  }
}

/**
 * Whether the header at `at` alone explains why both CRCs fail, which proves all other headers. The batch CRC and the run's
 * header CRC have the same polynomial, so any error in the bytes that both cover looks like one in the last four of them.
 * Errors in the stored batch CRC are tried up to three bits, which leaves a chance of one in a million for other bytes.
 */
function* isConfinedToHeader(
  bytes: Uint8Array,
  at: number,
  run: StoredRun,
  syndrome: bigint,
): Generator<undefined, boolean> {
  const effectOf = (from: number, bit: number): bigint => {
    flipBit(bytes, from, bit)
    const effect = (syndromeOf(bytes, at, run) ?? 0n) ^ syndrome
    flipBit(bytes, from, bit)
    return effect
  }
  // Gaussian elimination over GF(2).
  const basis: bigint[] = []
  const reduce = (value: bigint): bigint =>
    basis.reduce((rest, vector) => ((rest ^ vector) < rest ? rest ^ vector : rest), value)
  for (let bit = 0; bit < 32; bit++) {
    basis.push(reduce(effectOf(at + batchHeaderBytes - 4, bit)))
    yield
  }
  const inCrc = [0n]
  for (let bit = 0; bit < 32; bit++) {
    inCrc.push(reduce(effectOf(at + crcAt, bit)))
    yield
  }
  const [rest, third] = [reduce(syndrome), new Set(inCrc)]
  return inCrc.some((first) => inCrc.some((second) => third.has(rest ^ first ^ second)))
}

/** How the run's header CRC (high half) and one batch's CRC differ from the stored ones. Undefined unless the batches fill the bytes. */
function syndromeOf(bytes: Uint8Array, batchAt: number, run: StoredRun): bigint | undefined {
  let [at, headersCrc] = [0, 0]
  for (let length; (length = completeBatchBytes(bytes, at)) !== undefined; at += length)
    headersCrc = portableCrc32c(bytes, headersCrc, at, at + batchHeaderBytes)
  if (at !== bytes.length) return undefined
  const ofBatch = (batchCrcOf(bytes, batchAt) ^ uint32At(bytes, batchAt + crcAt)) >>> 0
  return (BigInt((headersCrc ^ run.headersCrc) >>> 0) << 32n) | BigInt(ofBatch)
}

function batchCrcOf(bytes: Uint8Array, at: number): number {
  return crc32c(bytes.subarray(at + crcFrom, at + batchBytes(bytes, at)))
}

function flipBit(bytes: Uint8Array, from: number, bit: number): void {
  const at = from + (bit >> 3)
  bytes[at] = (bytes[at] ?? 0) ^ (1 << (bit & 7))
}
