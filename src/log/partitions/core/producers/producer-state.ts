/**
 * Tracks the idempotent producers of one partition, to detect duplicates and sequence gaps (KIP-98, KIP-360, KIP-447).
 * It stores each producer's epoch and latest sequence ranges. The leader checks produced batches against it in the same
 * turn as the append. Every replica replays its log into it, so a snapshot plus the later batch headers yields the same
 * state everywhere.
 *
 *     batches ─▶ check ─┬─ accept ─▶ append ─▶ replay
 *                       ├─ duplicate ─▶ respond with the original offset
 *                       └─ out of order or old epoch ─▶ reject, nothing appended
 *
 * Invariants:
 * - Within a range, sequence numbers and offsets are both consecutive.
 * - A producer has at most five ranges, oldest first. It has none only after a marker bumped its epoch.
 * - No state is kept per record.
 */
import { assert } from '../../../../base/assert.ts'
import { type Offset, offset } from '../../../../base/id.ts'
import { type ActiveProducer } from '../../../../protocol/core/api/describe-producers.ts'
import { RecordCursor } from '../../../../protocol/core/record/batch-reader.ts'
import {
  parseBatches,
  type ParsedBatches,
  type ParsedHeader,
} from '../../../../protocol/core/record/parsed-batches.ts'
import { isProducerReset } from '../../../../protocol/core/record/producer-reset.ts'
import { sequencePlus, sequenceDistance } from '../../../../protocol/core/record/sequence.ts'
import { readMarker } from '../../../../protocol/core/record/transaction-marker.ts'
import { Transactions } from './transactions.ts'
import {
  crowdedCounts,
  EvictionCandidates,
  isShortLived,
  partitionProducerCountMax,
  type ProducerActivity,
  type ProducerCounts,
  retryWindowMs,
} from './producer-eviction.ts'

/** The maximum number of requests that a producer may have in flight for a partition (KIP-98). */
export const sequenceRangeCountMax = 5
/** Far below 2^31, so that wraparound never makes a sequence number both a duplicate and the next expected one. */
const rangeRecordsMax = 1 << 30

/** The producer and sequence numbers of one or more consecutive batches. */
export interface ProducerAppend {
  readonly producerId: number
  readonly producerEpoch: number
  readonly firstSequence: number
  readonly recordCount: number
}

/** A batch of an idempotent producer in the log. */
export interface ProducerBatch extends ProducerAppend {
  readonly baseOffset: Offset
  /** The LogAppendTime, or -1 for CreateTime. */
  readonly appendTimeMs: number
}

/** One producer in a snapshot. */
export interface ProducerEntry {
  readonly producerId: number
  readonly producerEpoch: number
  /** The time since the producer's last batch. */
  readonly idleMs: number
  readonly ranges: readonly SequenceRange[]
  /** The highest coordinator epoch in the producer's markers. Default: 0. */
  readonly coordinatorEpoch?: number
  /** The producer's next sequence number is unknown. */
  readonly isSequenceUnknown?: boolean
}

/** A corrupt range that replay has skipped. */
export interface SkippedRange {
  readonly first: Offset
  readonly next: Offset
  /** The start of the oldest transaction that was open at `first`. Its marker may lie in the range. */
  readonly openFrom: Offset | undefined
}

export type SequenceError = 'OUT_OF_ORDER_SEQUENCE_NUMBER' | 'INVALID_PRODUCER_EPOCH'

/** The result of the sequence check. */
export type SequenceVerdict =
  | { readonly type: 'accept' }
  | Duplicate
  | {
      readonly type: 'refuse'
      readonly code: SequenceError
      readonly message: string
      /** The partition has no state for the producer. */
      readonly isUnknownProducer?: true
    }

interface TrackedProducer {
  epoch: number
  /** Some of the producer's batches may have been unreadable, so its next sequence number is unknown. */
  isSequenceUnknown: boolean
  /** The highest coordinator epoch in the producer's markers. A data batch of another producer epoch resets it. */
  coordinatorEpoch?: number | undefined
  /** The value before that reset. It is only reported. */
  formerCoordinatorEpoch?: number | undefined
  seenAtMs: number
  ranges: readonly SequenceRange[]
}

export class ProducerState {
  readonly transactions: Transactions
  readonly #producers = new Map<number, TrackedProducer>()
  #evictedCount = 0
  /** Open transactions cannot be evicted, so they raise the partition's limit. */
  #pinnedCount = 0
  #endOffset: Offset
  #mayHaveForgotten: boolean
  #skipped: readonly SkippedRange[] = []

  /** Creates an empty state at `endOffset`. Set `mayHaveForgotten` if producers may have written below that offset. */
  constructor(endOffset: Offset, mayHaveForgotten = false, transactions = new Transactions()) {
    this.#endOffset = endOffset
    this.#mayHaveForgotten = mayHaveForgotten
    this.transactions = transactions
  }

  /** Rebuilds the state from a snapshot. */
  static restore(
    at: {
      readonly endOffset: Offset
      readonly mayHaveForgotten: boolean
      readonly nowMs: number
      readonly transactions?: Transactions
      readonly skipped?: readonly SkippedRange[]
    },
    entries: readonly ProducerEntry[],
  ): ProducerState {
    const state = new ProducerState(at.endOffset, at.mayHaveForgotten, at.transactions)
    state.#skipped = at.skipped ?? []
    for (const entry of entries) {
      const { producerEpoch: epoch, isSequenceUnknown = false, coordinatorEpoch, ranges } = entry
      const seenAtMs = at.nowMs - entry.idleMs
      state.#track(entry.producerId, {
        epoch,
        isSequenceUnknown,
        coordinatorEpoch,
        seenAtMs,
        ranges,
      })
    }
    return state
  }

  /** The offset after the last replayed batch. */
  endOffset(): Offset {
    return this.#endOffset
  }

  producerCount(): number {
    return this.#producers.size
  }

  /** True if producers may be missing, because they expired or their records were deleted. */
  mayHaveForgotten(): boolean {
    return this.#mayHaveForgotten
  }

  /** Notes that producers may be missing from now on. */
  markIncomplete(): void {
    this.#mayHaveForgotten = true
  }

  /**
   * Returns the producers for a snapshot. A producer with an unknown sequence number is omitted once the skipped range
   * is deleted, because a forgotten producer may also resume at any sequence number.
   */
  entries(nowMs: number): readonly ProducerEntry[] {
    const hasSkipped = this.#skipped.length > 0
    const entries: ProducerEntry[] = []
    this.#producers.forEach((known, producerId) => {
      const { epoch: producerEpoch, ranges, coordinatorEpoch = 0, isSequenceUnknown } = known
      if (isSequenceUnknown && !hasSkipped) return
      const idleMs = Math.max(0, nowMs - known.seenAtMs)
      entries.push({
        producerId,
        producerEpoch,
        idleMs,
        ranges,
        coordinatorEpoch,
        isSequenceUnknown,
      })
    })
    return entries
  }

  /** Returns the producers for DescribeProducers, which operators use to find hanging transactions. */
  describe(nowMs: number): readonly ActiveProducer[] {
    const starts = new Map(this.transactions.open().map((open) => [open.producerId, open.first]))
    return [...this.#producers].map(([id, { epoch, seenAtMs, ranges, ...known }]) => {
      const coordinatorEpoch = known.coordinatorEpoch ?? known.formerCoordinatorEpoch
      const last = ranges.at(-1)
      const transactionStart = starts.get(id)
      return {
        producerId: id,
        producerEpoch: epoch,
        ...(last && { lastSequence: sequencePlus(last.firstSequence, last.recordCount - 1) }),
        idleMs: Math.max(0, Math.round(nowMs - seenAtMs)),
        ...(transactionStart !== undefined && { transactionStart }),
        ...(coordinatorEpoch !== undefined && { coordinatorEpoch }),
      }
    })
  }

  /** The end offset of each producer's last batch. */
  ends(): ReadonlyMap<number, Offset> {
    const ends = new Map<number, Offset>()
    for (const [id, { ranges }] of this.#producers) {
      const last = ranges.at(-1)
      if (last !== undefined) ends.set(id, offset(last.baseOffset + last.recordCount))
    }
    return ends
  }

  /** Whether the producer has reached this epoch and has no open transaction, so its marker has been written. */
  hasEnded(id: number, epoch: number): boolean {
    return (this.#producers.get(id)?.epoch ?? -1) >= epoch && !this.transactions.isOpen(id)
  }

  /** The latest coordinator epoch in a producer's markers, and the time since its last batch. */
  lastCoordinator(
    id: number,
    nowMs: number,
  ): { readonly coordinatorEpoch: number; readonly ageMs: number } | undefined {
    const known = this.#producers.get(id)
    return known && { coordinatorEpoch: known.coordinatorEpoch ?? 0, ageMs: nowMs - known.seenAtMs }
  }

  /** Validates the producer epoch and sequence numbers. Has no side effects. */
  check(append: ProducerAppend): SequenceVerdict {
    const known = this.#producers.get(append.producerId)
    const { firstSequence } = append
    if (known === undefined) {
      // As in Kafka, a forgotten producer may resume at any sequence number.
      if (firstSequence === 0 || this.#mayHaveForgotten) return { type: 'accept' }
      return { ...outOfOrder(append, 0), isUnknownProducer: true }
    }
    if (append.producerEpoch < known.epoch) {
      const message = `epoch ${append.producerEpoch} of producer ${append.producerId}, which is at ${known.epoch}`
      return { type: 'refuse', code: 'INVALID_PRODUCER_EPOCH', message }
    }
    if (append.producerEpoch > known.epoch) {
      const isAllowed = firstSequence === 0 || known.isSequenceUnknown
      return isAllowed ? { type: 'accept' } : outOfOrder(append, 0)
    }
    const next = nextSequenceOf(known)
    if (firstSequence === next) return { type: 'accept' }
    const duplicate = duplicateOf(append, known.ranges)
    if (duplicate === undefined && known.isSequenceUnknown) return { type: 'accept' }
    return duplicate ?? outOfOrder(append, next)
  }

  /** Applies stamped batches that are already in the log, without validating them. */
  replayBatches(bytes: Uint8Array, nowMs: number): void {
    this.replayParsed(parseBatches(bytes), nowMs)
  }

  /** Like `replayBatches`, for batches whose headers are already parsed. */
  replayParsed({ bytes, headers, end }: ParsedBatches, nowMs: number): void {
    assert(end === bytes.length, 'replayed bytes end with a partial batch')
    for (const header of headers) {
      const id = header.producerId
      if (id >= 0 && Number.isSafeInteger(id)) this.#replayOfProducer(bytes, header, nowMs)
      else if (header.isControl && isProducerReset(bytes, header.at)) this.#reset()
      this.#endOffset = offset(header.nextOffset)
    }
  }

  /**
   * The leader has aborted the open transactions that it knows. One that is still open here has records only below the
   * offset at which the leader began to replicate, and no marker will ever end it.
   */
  #reset(): void {
    this.#producers.clear()
    this.transactions.forgetOpen()
  }

  #replayOfProducer(bytes: Uint8Array, header: ParsedHeader, nowMs: number): void {
    if (header.isControl) {
      this.#replayMarker(bytes, header, nowMs)
      return
    }
    const batch = producerBatchOf(header)
    // An empty batch was left by compaction, so its transaction has already ended.
    if (header.isTransactional && header.recordCount > 0)
      this.transactions.applyBatch({
        producerId: batch.producerId,
        producerEpoch: batch.producerEpoch,
        first: batch.baseOffset,
      })
    this.replay(batch, nowMs)
  }

  /** Applies one data batch. */
  replay(batch: ProducerBatch, nowMs: number): void {
    const { producerId: id, producerEpoch: epoch } = batch
    const range: SequenceRange = {
      firstSequence: batch.firstSequence,
      recordCount: batch.recordCount,
      baseOffset: batch.baseOffset,
      appendTimeMs: batch.appendTimeMs,
    }
    const known = this.#producers.get(id)
    if (known?.epoch !== epoch) {
      this.#track(id, {
        epoch,
        isSequenceUnknown: false,
        formerCoordinatorEpoch: known?.coordinatorEpoch ?? known?.formerCoordinatorEpoch,
        seenAtMs: nowMs,
        ranges: [range],
      })
    } else {
      known.isSequenceUnknown = false
      known.seenAtMs = nowMs
      known.ranges = withRange(known.ranges, range)
    }
    this.#endOffset = offset(batch.baseOffset + batch.recordCount)
  }

  /** A marker ends the open transaction. A marker with a higher epoch also fences the producer's old epoch. */
  #replayMarker(bytes: Uint8Array, header: ParsedHeader, nowMs: number): void {
    const { at, producerId: id, producerEpoch: epoch } = header
    if (!header.isTransactional) return
    const marker = readMarker(new RecordCursor().open(bytes, at))
    if (marker === undefined) return
    const isCommit = marker.kind === 'commit'
    this.transactions.applyMarker({ producerId: id, last: offset(header.baseOffset), isCommit })
    const known = this.#producers.get(id)
    const coordinatorEpoch = Math.max(known?.coordinatorEpoch ?? 0, marker.coordinatorEpoch)
    const kept =
      known === undefined || epoch > known.epoch
        ? { epoch, isSequenceUnknown: false, ranges: [] }
        : known
    this.#track(id, { ...kept, coordinatorEpoch, seenAtMs: nowMs })
  }

  /**
   * Copies the producers of a state at the same offset that has also seen earlier records. Transactions are unchanged.
   */
  mergeFrom(other: ProducerState): void {
    for (const [id, known] of other.#producers) this.#track(id, known)
  }

  /** The skipped corrupt ranges, in offset order. */
  skipped(): readonly SkippedRange[] {
    return this.#skipped
  }

  /** Drops the aborted transactions and skipped ranges below the new log start offset. */
  startMoved(start: Offset): void {
    this.transactions.startMoved(start)
    this.#skipped = this.#skipped.filter(({ next }) => next > start)
  }

  /**
   * Skips unreadable records up to `endOffset`, whose producers are unknown. An open transaction may have ended in that
   * range, and then no marker would ever close it. Its earlier records therefore have an unknown outcome, and its later
   * records count as a new transaction.
   */
  skipTo(endOffset: Offset): void {
    const openFrom = this.transactions.forgetOpen()
    this.#skipped = [...this.#skipped, { first: this.#endOffset, next: endOffset, openFrom }]
    this.#endOffset = endOffset
    this.#mayHaveForgotten = true
    for (const known of this.#producers.values()) known.isSequenceUnknown = true
  }

  /** Leaders admit fewer producers than this keeps, so only a replay of old batches makes it evict a recently seen one. */
  #track(id: number, producer: TrackedProducer): void {
    if (this.#producers.set(id, producer).size > partitionProducerCountMax + this.#pinnedCount)
      this.keepLatest(crowdedCounts.count)
  }

  knows(id: number): boolean {
    return this.#producers.has(id)
  }

  /** The producers that `evict` keeps in any case. */
  activeCount(nowMs: number): number {
    let count = 0
    this.#producers.forEach((known, id) => {
      if (this.#isActive(id, known, nowMs)) count += 1
    })
    return count
  }

  #isActive(id: number, { seenAtMs }: TrackedProducer, nowMs: number): boolean {
    return nowMs - seenAtMs < retryWindowMs || this.transactions.isOpen(id)
  }

  shortLivedCount(): number {
    let count = 0
    for (const id of this.#producers.keys()) if (isShortLived(id)) count += 1
    return count
  }

  /** Forgets producers down to `kept`, but none that has an open transaction or may still retry a batch. */
  evict(kept: ProducerCounts, nowMs: number): void {
    let { count, shortLivedCount } = kept
    if (this.#producers.size <= Math.min(count, shortLivedCount)) return
    const candidates = new EvictionCandidates()
    this.#producers.forEach((known, id) => {
      if (this.#isActive(id, known, nowMs)) {
        count -= 1
        if (isShortLived(id)) shortLivedCount -= 1
      } else candidates.add(id, known.seenAtMs, activityOf(known.ranges))
    })
    this.#forget(candidates.plan(Math.max(0, count), Math.max(0, shortLivedCount)))
  }

  /** Keeps the producers with an open transaction, and the `keptCount` others that were seen last. */
  keepLatest(keptCount: number): void {
    if (this.#producers.size <= keptCount) return
    const candidates = [...this.#producers].filter(([id]) => !this.transactions.isOpen(id))
    this.#pinnedCount = this.#producers.size - candidates.length
    const offsetOf = ({ ranges }: TrackedProducer): number => ranges.at(-1)?.baseOffset ?? 0
    candidates.sort(([, a], [, b]) =>
      a.seenAtMs === b.seenAtMs ? offsetOf(a) - offsetOf(b) : a.seenAtMs - b.seenAtMs,
    )
    this.#forget(candidates.slice(0, Math.max(0, candidates.length - keptCount)).map(([id]) => id))
  }

  #forget(ids: readonly number[]): void {
    for (const id of ids) this.#producers.delete(id)
    this.#evictedCount += ids.length
    this.#mayHaveForgotten ||= ids.length > 0
  }

  /** Returns the number of evictions since the previous call. */
  takeEvictedCount(): number {
    const count = this.#evictedCount
    this.#evictedCount = 0
    return count
  }

  hasIdle(nowMs: number, idleMsMax: number): boolean {
    for (const { seenAtMs } of this.#producers.values())
      if (nowMs - seenAtMs >= idleMsMax) return true
    return false
  }

  /** Removes producers that have been idle for `idleMsMax`, unless they have an open transaction. */
  expire(nowMs: number, idleMsMax: number): void {
    for (const [id, { seenAtMs }] of this.#producers) {
      if (nowMs - seenAtMs < idleMsMax || this.transactions.isOpen(id)) continue
      this.#producers.delete(id)
      this.#mayHaveForgotten = true
    }
  }
}

/**
 * Extracts the producer and sequence numbers of verified batches. Returns `none` if they have no producer ID, and
 * undefined if they are not consecutive batches of one producer.
 */
export function producerAppendOf(
  headers: readonly ParsedHeader[],
): ProducerAppend | 'none' | undefined {
  const first = headers[0]
  if (first === undefined) return 'none'
  const { producerId: id, producerEpoch: epoch, baseSequence: firstSequence } = first
  let count = 0
  for (const header of headers) {
    if (header.producerId !== id) return undefined
    if (id < 0) continue // Ignore epoch and sequence: JavaScript clients leave them at 0.
    if (header.producerEpoch !== epoch) return undefined
    if (header.isTransactional !== first.isTransactional) return undefined
    if (header.baseSequence !== sequencePlus(firstSequence, count)) return undefined
    count += header.recordCount
  }
  if (id < 0) return 'none'
  if (epoch < 0 || firstSequence < 0) return undefined
  return { producerId: id, producerEpoch: epoch, firstSequence, recordCount: count }
}

function producerBatchOf(header: ParsedHeader): ProducerBatch {
  return {
    producerId: header.producerId,
    producerEpoch: header.producerEpoch,
    firstSequence: header.baseSequence,
    // Use the offset span, because records that compaction removed still use their sequence numbers.
    recordCount: header.lastOffsetDelta + 1,
    baseOffset: offset(header.baseOffset),
    appendTimeMs: header.hasLogAppendTime ? header.maxTimestampMs : -1,
  }
}

function activityOf(ranges: readonly SequenceRange[]): ProducerActivity {
  if (ranges.length === sequenceRangeCountMax) return 'steady'
  return ranges.length > 1 || ranges[0]?.firstSequence !== 0 ? 'returned' : 'once'
}

function nextSequenceOf({ ranges }: TrackedProducer): number {
  const last = ranges.at(-1)
  return last === undefined ? 0 : sequencePlus(last.firstSequence, last.recordCount)
}

function outOfOrder(
  append: ProducerAppend,
  next: number,
): Extract<SequenceVerdict, { type: 'refuse' }> {
  const message =
    `sequence ${append.firstSequence} of producer ${append.producerId} ` +
    `in epoch ${append.producerEpoch}, expected ${next}`
  return { type: 'refuse', code: 'OUT_OF_ORDER_SEQUENCE_NUMBER', message }
}

/** Consecutive sequence numbers at consecutive offsets: one batch, or several that were appended back to back. */
export interface SequenceRange {
  readonly firstSequence: number
  readonly recordCount: number
  readonly baseOffset: Offset
  /** The LogAppendTime, or -1 for CreateTime. */
  readonly appendTimeMs: number
}

/** Where a retried batch was appended. */
interface Duplicate {
  readonly type: 'duplicate'
  readonly baseOffset: Offset
  readonly appendTimeMs: number
}

/** Finds the original offset of a retry. One range must contain all of its records. */
function duplicateOf(
  append: Pick<SequenceRange, 'firstSequence' | 'recordCount'>,
  ranges: readonly SequenceRange[],
): Duplicate | undefined {
  for (const range of ranges) {
    const distance = sequenceDistance(range.firstSequence, append.firstSequence)
    if (distance + append.recordCount > range.recordCount) continue
    const { appendTimeMs } = range
    return { type: 'duplicate', baseOffset: offset(range.baseOffset + distance), appendTimeMs }
  }
  return undefined
}

/** Extends the latest range if the batch continues it. Otherwise adds a range, evicting the oldest if necessary. */
function withRange(
  ranges: readonly SequenceRange[],
  next: SequenceRange,
): readonly SequenceRange[] {
  const last = ranges.at(-1)
  if (last === undefined || !continues(last, next))
    return [...ranges.slice(1 - sequenceRangeCountMax), next]
  const count = last.recordCount + next.recordCount
  const dropped = Math.max(0, count - rangeRecordsMax)
  return ranges.with(-1, {
    firstSequence: sequencePlus(last.firstSequence, dropped),
    recordCount: count - dropped,
    baseOffset: offset(last.baseOffset + dropped),
    appendTimeMs: last.appendTimeMs,
  })
}

function continues(last: SequenceRange, next: SequenceRange): boolean {
  return (
    last.baseOffset + last.recordCount === next.baseOffset &&
    sequencePlus(last.firstSequence, last.recordCount) === next.firstSequence &&
    last.appendTimeMs === next.appendTimeMs
  )
}
