/**
 * A partition remembers the idempotent producers that write to it, so that a retry is
 * recognised: for each its epoch and its newest stretches of the log. A leader checks claims against
 * it in the turn of the append; every replica replays each batch into it, and from a snapshot and the
 * headers of the batches behind it the same state comes about on any replica. Sources: KIP-98,
 * KIP-360, KIP-447.
 *
 *   claim ─▶ check ─┬─ accept ─▶ append ─▶ replay
 *                   ├─ duplicate ─▶ answered with the offset that it has
 *                   └─ out of order, old epoch ─▶ refused, nothing appended
 *
 * Invariants: sequences and offsets of a stretch run in step; a producer has at most five stretches,
 * oldest first, and none only behind a marker that gave it a new epoch; nothing is kept per record.
 */
import { type Offset, offset } from '../../base/id.ts'
import { type ActiveProducer } from '../api/describe-producers.ts'
import {
  baseOffset,
  baseSequence,
  batchBytes,
  forEachBatch,
  hasLogAppendTime,
  isControl,
  isTransactional,
  maxTimestampMs,
  nextOffset,
  producerEpoch,
  producerId,
  recordCount,
} from '../record/batch-header.ts'
import { isProducerReset } from '../record/producer-reset.ts'
import { sequenceDistance, sequencePlus } from '../record/sequence.ts'
import { markerCoordinatorEpoch, markerKind } from '../record/transaction-marker.ts'
import { Transactions } from './transactions.ts'

/** The producer and sequences that a run of batches claims: one claim for all, since they follow on each other. */
export interface ProducerClaim {
  readonly producerId: number
  readonly producerEpoch: number
  readonly firstSequence: number
  readonly recordCount: number
}

/** A batch in the log that has a producer. */
export interface ProducerBatch extends ProducerClaim {
  readonly baseOffset: Offset
  /** The broker's time of append; -1 when the records carry the producer's. */
  readonly appendTimeMs: number
}

/** Consecutive sequences at consecutive offsets: one batch, or more that were appended in a row. */
export type Stretch = Omit<ProducerBatch, 'producerId' | 'producerEpoch'>

/** One producer, as snapshots have it. */
export interface ProducerEntry {
  readonly producerId: number
  readonly producerEpoch: number
  /** How long ago its last batch came. */
  readonly idleMs: number
  readonly stretches: readonly Stretch[]
  /** The highest in its markers; absent: 0. */
  readonly coordinatorEpoch?: number
  /** Its next sequence is not known. */
  readonly mayBeFurther?: boolean
}

/** A corrupt range that a state has skipped. */
export interface SkippedRange {
  readonly first: Offset
  readonly next: Offset
  /** Where the oldest transaction began that was open at `first`: its marker may lie in the range. */
  readonly openFrom: Offset | undefined
}

/** Why a claim is refused. */
export type ClaimError = 'OUT_OF_ORDER_SEQUENCE_NUMBER' | 'INVALID_PRODUCER_EPOCH'

/** Whether a claim is accepted, a duplicate, or refused. */
export type ClaimVerdict =
  | { readonly type: 'accept' }
  | { readonly type: 'duplicate'; readonly baseOffset: Offset; readonly appendTimeMs: number }
  | { readonly type: 'refuse'; readonly code: ClaimError; readonly message: string }

interface Remembered {
  epoch: number
  /** Some of its batches could not be read, so its next sequence is not known. */
  mayBeFurther: boolean
  /** The highest in its markers, since it has had this epoch. */
  coordinatorEpoch?: number
  seenAtMs: number
  stretches: readonly Stretch[]
}

/** As many requests as a producer may have in flight to a partition (KIP-98). */
export const stretchCountMax = 5
/** Far below 2^31, so that "in it" and "next after it" never mean the same sequence. */
const stretchRecordsMax = 1 << 30

/** The producers of one partition. */
export class ProducerState {
  /** Which of them have a transaction here. */
  readonly transactions: Transactions
  readonly #producers = new Map<number, Remembered>()
  #endOffset: Offset
  #mayHaveForgotten: boolean
  #skipped: readonly SkippedRange[] = []

  /** Knows of all producers in a log from its very first record up to `endOffset`, which has none. */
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
    for (const { producerId: id, producerEpoch: epoch, idleMs, ...rest } of entries)
      state.#producers.set(id, { epoch, mayBeFurther: false, seenAtMs: at.nowMs - idleMs, ...rest })
    return state
  }

  /** Offset after the last batch that was replayed. */
  endOffset(): Offset {
    return this.#endOffset
  }

  /** How many producers are remembered. */
  producerCount(): number {
    return this.#producers.size
  }

  /** True when producers may be missing that once wrote: expired ones, or those of records that are gone. */
  mayHaveForgotten(): boolean {
    return this.#mayHaveForgotten
  }

  /** Producers may be missing from now on. */
  haveForgotten(): void {
    this.#mayHaveForgotten = true
  }

  /**
   * All producers, for a snapshot. One whose next sequence is not known is left out once the skipped range is deleted: a
   * forgotten producer may go on with any sequence, too.
   */
  entries(nowMs: number): readonly ProducerEntry[] {
    const hasSkipped = this.#skipped.length > 0
    const kept = [...this.#producers].filter(([, { mayBeFurther }]) => hasSkipped || !mayBeFurther)
    return kept.map(([id, { epoch, seenAtMs, stretches, coordinatorEpoch = 0, mayBeFurther }]) => ({
      producerId: id,
      producerEpoch: epoch,
      idleMs: Math.max(0, nowMs - seenAtMs),
      stretches,
      ...(coordinatorEpoch > 0 && { coordinatorEpoch }),
      ...(mayBeFurther && { mayBeFurther }),
    }))
  }

  /** All producers, for people who look for the one that holds readers back. */
  describe(nowMs: number): readonly ActiveProducer[] {
    const starts = new Map(this.transactions.open().map((open) => [open.producerId, open.first]))
    return [...this.#producers].map(([id, { epoch, seenAtMs, stretches }]) => {
      const last = stretches.at(-1)
      const transactionStart = starts.get(id)
      return {
        producerId: id,
        producerEpoch: epoch,
        ...(last && { lastSequence: sequencePlus(last.firstSequence, last.recordCount - 1) }),
        idleMs: Math.max(0, Math.round(nowMs - seenAtMs)),
        ...(transactionStart !== undefined && { transactionStart }),
      }
    })
  }

  /** Where the last batch of each producer ends. */
  ends(): ReadonlyMap<number, Offset> {
    const ends = new Map<number, Offset>()
    for (const [id, { stretches }] of this.#producers) {
      const last = stretches.at(-1)
      if (last !== undefined) ends.set(id, offset(last.baseOffset + last.recordCount))
    }
    return ends
  }

  /** Whether a marker gave the producer this epoch or a later one, and it has written nothing since. */
  hasEnded(id: number, epoch: number): boolean {
    return (this.#producers.get(id)?.epoch ?? -1) >= epoch && !this.transactions.isOpen(id)
  }

  /** The newest coordinator epoch in a producer's markers, and how long ago its last batch came. */
  lastCoordinator(
    id: number,
    nowMs: number,
  ): { readonly coordinatorEpoch: number; readonly ageMs: number } | undefined {
    const known = this.#producers.get(id)
    return known && { coordinatorEpoch: known.coordinatorEpoch ?? 0, ageMs: nowMs - known.seenAtMs }
  }

  /** Judges a claim; changes nothing. */
  check(claim: ProducerClaim): ClaimVerdict {
    const known = this.#producers.get(claim.producerId)
    const { firstSequence } = claim
    if (known === undefined) {
      // As in Kafka, a producer that was forgotten may go on with any sequence.
      if (firstSequence === 0 || this.#mayHaveForgotten) return { type: 'accept' }
      return outOfOrder(claim, 0)
    }
    if (claim.producerEpoch < known.epoch) {
      const message = `epoch ${claim.producerEpoch} of producer ${claim.producerId}, which is at ${known.epoch}`
      return { type: 'refuse', code: 'INVALID_PRODUCER_EPOCH', message }
    }
    if (claim.producerEpoch > known.epoch) {
      const mayGoOn = firstSequence === 0 || known.mayBeFurther
      return mayGoOn ? { type: 'accept' } : outOfOrder(claim, 0)
    }
    const next = nextSequenceOf(known)
    if (firstSequence === next) return { type: 'accept' }
    const duplicate = duplicateOf(claim, known.stretches)
    if (duplicate === undefined && known.mayBeFurther) return { type: 'accept' }
    return duplicate ?? outOfOrder(claim, next)
  }

  /** Takes a run of stamped batches that is in the log now; nothing is checked. */
  replayRun(bytes: Uint8Array, nowMs: number): void {
    forEachBatch(bytes, (at) => {
      const id = producerId(bytes, at)
      if (id >= 0 && Number.isSafeInteger(id)) {
        if (isControl(bytes, at)) this.#replayMarker(bytes, at, nowMs)
        else {
          // A header without records is what compaction left: its transaction ended long ago.
          if (isTransactional(bytes, at) && recordCount(bytes, at) > 0)
            this.transactions.wrote({
              producerId: id,
              producerEpoch: producerEpoch(bytes, at),
              first: baseOffset(bytes, at),
            })
          this.replay(batchAt(bytes, at), nowMs)
        }
      } else if (isProducerReset(bytes, at)) this.#producers.clear()
      this.#endOffset = nextOffset(bytes, at)
    })
  }

  /** Takes one batch of a producer. */
  replay(batch: ProducerBatch, nowMs: number): void {
    const { producerId: id, producerEpoch: epoch, ...stretch } = batch
    const known = this.#producers.get(id)
    if (known?.epoch !== epoch) {
      this.#producers.set(id, {
        epoch,
        mayBeFurther: false,
        seenAtMs: nowMs,
        stretches: [stretch],
      })
    } else {
      known.mayBeFurther = false
      known.seenAtMs = nowMs
      known.stretches = withStretch(known.stretches, stretch)
    }
    this.#endOffset = offset(batch.baseOffset + batch.recordCount)
  }

  /** A marker ends the transaction; one with a greater epoch shuts out whatever its producer sent under the old one. */
  #replayMarker(bytes: Uint8Array, at: number, nowMs: number): void {
    const kind = markerKind(bytes, at)
    if (kind === undefined) return
    const id = producerId(bytes, at)
    const epoch = producerEpoch(bytes, at)
    const isCommit = kind === 'commit'
    this.transactions.marked({ producerId: id, last: baseOffset(bytes, at), isCommit })
    const known = this.#producers.get(id)
    const coordinatorEpoch = Math.max(
      known?.coordinatorEpoch ?? 0,
      markerCoordinatorEpoch(bytes, at),
    )
    const kept =
      known === undefined || epoch > known.epoch
        ? { epoch, mayBeFurther: false, stretches: [] }
        : known
    this.#producers.set(id, { ...kept, coordinatorEpoch, seenAtMs: nowMs })
  }

  /** Takes over the producers of a state at the same offset that has seen earlier records. Transactions stay as they are. */
  learnFrom(other: ProducerState): void {
    for (const [id, known] of other.#producers) this.#producers.set(id, known)
  }

  /** The corrupt ranges that it has skipped, in order. */
  skipped(): readonly SkippedRange[] {
    return this.#skipped
  }

  /** Forgets the aborted transactions and skipped ranges below the log's new start. */
  startMoved(start: Offset): void {
    this.transactions.startMoved(start)
    this.#skipped = this.#skipped.filter(({ next }) => next > start)
  }

  /**
   * Records up to `endOffset` could not be read, so their producers are not known. An open transaction may have ended
   * among them, and then no marker would ever close it. Its earlier records therefore have no known outcome, and its
   * later ones count as a new transaction.
   */
  skipTo(endOffset: Offset): void {
    const openFrom = this.transactions.forgetOpen()
    this.#skipped = [...this.#skipped, { first: this.#endOffset, next: endOffset, openFrom }]
    this.#endOffset = endOffset
    this.#mayHaveForgotten = true
    for (const known of this.#producers.values()) known.mayBeFurther = true
  }

  /** Forgets producers that wrote nothing for `idleMsMax`, but for those with an open transaction. */
  expire(nowMs: number, idleMsMax: number): void {
    for (const [id, { seenAtMs }] of this.#producers) {
      if (nowMs - seenAtMs < idleMsMax || this.transactions.isOpen(id)) continue
      this.#producers.delete(id)
      this.#mayHaveForgotten = true
    }
  }
}

/** The claim of sound batches, `none` without a producer, or undefined when its batches do not follow on each other. */
export function claimOf(bytes: Uint8Array): ProducerClaim | 'none' | undefined {
  const id = producerId(bytes, 0)
  const epoch = producerEpoch(bytes, 0)
  const firstSequence = baseSequence(bytes, 0)
  let count = 0
  for (let at = 0; at < bytes.length; at += batchBytes(bytes, at)) {
    if (producerId(bytes, at) !== id) return undefined
    if (id < 0) continue // then epoch and sequence mean nothing: JavaScript clients leave 0 in them
    if (producerEpoch(bytes, at) !== epoch) return undefined
    if (isTransactional(bytes, at) !== isTransactional(bytes, 0)) return undefined
    if (baseSequence(bytes, at) !== sequencePlus(firstSequence, count)) return undefined
    count += recordCount(bytes, at)
  }
  if (id < 0) return 'none'
  if (epoch < 0 || firstSequence < 0) return undefined
  return { producerId: id, producerEpoch: epoch, firstSequence, recordCount: count }
}

function batchAt(bytes: Uint8Array, at: number): ProducerBatch {
  return {
    producerId: producerId(bytes, at),
    producerEpoch: producerEpoch(bytes, at),
    firstSequence: baseSequence(bytes, at),
    // Not its record count: compaction takes records out, their sequences stay used.
    recordCount: nextOffset(bytes, at) - baseOffset(bytes, at),
    baseOffset: baseOffset(bytes, at),
    appendTimeMs: hasLogAppendTime(bytes, at) ? maxTimestampMs(bytes, at) : -1,
  }
}

function nextSequenceOf({ stretches }: Remembered): number {
  const last = stretches.at(-1)
  return last === undefined ? 0 : sequencePlus(last.firstSequence, last.recordCount)
}

/** The stretch that holds all records of a claim says where they are. */
function duplicateOf(
  claim: ProducerClaim,
  stretches: readonly Stretch[],
): ClaimVerdict | undefined {
  for (const stretch of stretches) {
    const ahead = sequenceDistance(stretch.firstSequence, claim.firstSequence)
    if (ahead + claim.recordCount > stretch.recordCount) continue
    const { appendTimeMs } = stretch
    return { type: 'duplicate', baseOffset: offset(stretch.baseOffset + ahead), appendTimeMs }
  }
  return undefined
}

/** A batch right behind the newest stretch makes it longer; else the oldest of too many goes. */
function withStretch(stretches: readonly Stretch[], next: Stretch): readonly Stretch[] {
  const last = stretches.at(-1)
  if (last === undefined || !continues(last, next))
    return [...stretches.slice(1 - stretchCountMax), next]
  const count = last.recordCount + next.recordCount
  const dropped = Math.max(0, count - stretchRecordsMax)
  return [
    ...stretches.slice(0, -1),
    {
      firstSequence: sequencePlus(last.firstSequence, dropped),
      recordCount: count - dropped,
      baseOffset: offset(last.baseOffset + dropped),
      appendTimeMs: last.appendTimeMs,
    },
  ]
}

function continues(last: Stretch, next: Stretch): boolean {
  return (
    last.baseOffset + last.recordCount === next.baseOffset &&
    sequencePlus(last.firstSequence, last.recordCount) === next.firstSequence &&
    last.appendTimeMs === next.appendTimeMs
  )
}

function outOfOrder(claim: ProducerClaim, next: number): ClaimVerdict {
  const message =
    `sequence ${claim.firstSequence} of producer ${claim.producerId} ` +
    `in epoch ${claim.producerEpoch}, expected ${next}`
  return { type: 'refuse', code: 'OUT_OF_ORDER_SEQUENCE_NUMBER', message }
}
