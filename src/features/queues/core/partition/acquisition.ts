/**
 * Acquires records for one share fetch in one partition, from the batches that were read for it. If the member acquires
 * only a small part of a batch, the batch is sliced, so that 32 members do not each receive all of its bytes.
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { offset } from '../../../../base/id.ts'
import { type AcquiredRange } from '../api/share-groups.ts'
import {
  baseOffset,
  baseTimestampMs,
  batchHeaderBytes,
  compression,
  deleteHorizonMs,
  forEachBatch,
  isControl,
  lastOffset,
  maxTimestampMs,
  recordCount,
  writeFilteredHeader,
} from '../../../../protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../../../protocol/core/record/verify-batch.ts'
import { afterVarint, varintAt } from '../../../../protocol/core/record/batch-reader.ts'
import { type KeyClaim } from './key-locks.ts'
import { type Holder, sizeOf } from './open-ranges.ts'
import { type SharePartition, type ShareRules } from './share-partition.ts'

/** The remaining record and byte limits of one request, across all of its partitions. */
export interface FetchBudget {
  readonly holder: Holder
  readonly takesWholeBatches: boolean
  remainingCount: number
  remainingBytes: number
  /** Set once the request has a batch. Only the first batch may exceed `remainingBytes`. */
  hasBatch?: true
}

/** The result of one read. Its CRCs have been verified, unless it is suspect. */
export interface ReadBatches {
  readonly records: readonly Uint8Array[]
  readonly isSuspect?: boolean
}

/** Smaller batches are never sliced. */
const sliceBytesMin = 4096

export class Acquisition {
  readonly acquired: AcquiredRange[] = []
  readonly records: Uint8Array[] = []
  /** The offset after the last examined batch. */
  position = 0
  /** The number of acquired offsets. */
  count = 0
  /** How many more offsets the group's limits allow. */
  permitCount = Infinity
  /** Set if the records need key locks. */
  claimKey: ((at: number) => KeyClaim | undefined) | undefined
  readonly keyClaims: KeyClaim[] = []
  readonly #share: SharePartition
  readonly #budget: FetchBudget

  constructor(share: SharePartition, budget: FetchBudget) {
    this.#share = share
    this.#budget = budget
  }

  /** Acquires the available records of batches that were read from offset `from`. Aborted batches arrive empty. */
  add({ records, isSuspect = false }: ReadBatches, from: number, rules: ShareRules): void {
    this.position = from
    for (const slice of records) {
      forEachBatch(slice, (at, length) => {
        if (hasBudget(this.#budget) && this.permitCount > 0)
          this.#addBatch(slice.subarray(at, at + length), isSuspect, rules)
      })
    }
  }

  /** Removes ascending offsets from `acquired`. Members skip their records in the batches. */
  remove(offsets: readonly number[]): void {
    let index = 0
    for (const range of this.acquired.splice(0)) {
      let { first } = range
      for (let at = offsets[index]; at !== undefined && at <= range.last; at = offsets[++index]) {
        if (first < at) this.acquired.push({ ...range, first, last: offset(at - 1) })
        first = offset(at + 1)
      }
      if (first <= range.last) this.acquired.push({ ...range, first })
    }
  }

  #addBatch(batch: Uint8Array, isSuspect: boolean, rules: ShareRules): void {
    const budget = this.#budget
    if (budget.hasBatch === true && batch.length > budget.remainingBytes) {
      budget.remainingBytes = 0
      return
    }
    const [first, last] = [baseOffset(batch, 0), lastOffset(batch, 0)]
    const isEmpty = isControl(batch, 0) || recordCount(batch, 0) === 0
    const emptyTo = isEmpty ? last : first - 1
    if (this.position <= emptyTo)
      this.#share.skip({ first: offset(this.position), last: offset(emptyTo) })
    this.position = last + 1
    if (isEmpty) return
    const countMax = Math.min(
      this.permitCount,
      budget.takesWholeBatches ? Infinity : budget.remainingCount,
    )
    const acquired = this.#share.acquire(
      { first, last },
      { holder: budget.holder, countMax },
      rules,
    )
    if (acquired.length === 0) return
    const countBefore = this.count
    for (const range of acquired) this.#addRange(range)
    const isPart = (this.count - countBefore) * 2 <= last - first + 1
    // A corrupt batch is sent unchanged, because a new CRC would hide the corruption from the consumer.
    const isCorrupt = isSuspect && verifyBatch(batch, 0) !== undefined
    const sent = isPart && !isCorrupt ? sliceBatch(batch, acquired) : batch
    this.records.push(sent)
    budget.remainingBytes -= sent.length
    budget.hasBatch = true
  }

  #addRange(range: AcquiredRange): void {
    for (let at: number = range.first; this.claimKey !== undefined && at <= range.last; at++) {
      const claim = this.claimKey(at)
      if (claim !== undefined) this.keyClaims.push(claim)
    }
    this.#budget.remainingCount -= sizeOf(range)
    this.permitCount -= sizeOf(range)
    this.count += sizeOf(range)
    const previous = this.acquired.at(-1)
    if (
      previous?.deliveryCount === range.deliveryCount &&
      previous.followsLostLock === range.followsLostLock &&
      previous.last + 1 === range.first
    )
      this.acquired[this.acquired.length - 1] = { ...previous, last: range.last }
    else this.acquired.push(range)
  }
}

/** Whether the request may receive another batch. */
export function hasBudget({ remainingCount, remainingBytes }: FetchBudget): boolean {
  return remainingCount > 0 && remainingBytes > 0
}

/** Returns a batch with only the records of the ascending `ranges`, in the form that compaction would leave. */
function sliceBatch(batch: Uint8Array, ranges: readonly AcquiredRange[]): Uint8Array {
  if (batch.length < sliceBytesMin || compression(batch, 0) !== 'none') return batch
  const base = baseOffset(batch, 0)
  const runs: { readonly from: number; to: number }[] = []
  let [index, count, length] = [0, 0, batchHeaderBytes]
  try {
    // Most records are skipped, so only their lengths and offsets are decoded.
    for (let from = length, end = 0; index < ranges.length && from < batch.length; from = end) {
      const attributesAt = afterVarint(batch, from)
      end = attributesAt + varintAt(batch, from)
      if (end <= attributesAt || end > batch.length) return batch
      const at = base + varintAt(batch, afterVarint(batch, attributesAt + 1))
      while ((ranges[index]?.last ?? Infinity) < at) index += 1
      if ((ranges[index]?.first ?? Infinity) > at) continue
      const run = runs.at(-1)
      if (run?.to === from) run.to = end
      else runs.push({ from, to: end })
      length += end - from
      count += 1
    }
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return batch
    throw cause
  }
  const sliced = new Uint8Array(length)
  let at = batchHeaderBytes
  for (const run of runs) {
    sliced.set(batch.subarray(run.from, run.to), at)
    at += run.to - run.from
  }
  writeFilteredHeader(sliced, batch, {
    batchBytes: sliced.length,
    recordCount: count,
    baseTimestampMs: baseTimestampMs(batch, 0),
    maxTimestampMs: maxTimestampMs(batch, 0),
    compression: 'none',
    hasDeleteHorizon: deleteHorizonMs(batch, 0) !== undefined,
  })
  return sliced
}
