/**
 * The idempotent producers of one hosted partition: the state of `core/replica`, kept at the end of
 * the log. It is replayed with every append; after a restart or a cut it is brought back from the
 * newest snapshot and the headers of the batches behind it.
 *
 * Invariant: while it is not at the log's end (`isCurrent`), nothing is appended: a leader refuses,
 * a follower fetches again. A state that skipped a damaged range is valid, in memory or as a
 * snapshot, only while the log knows that damage.
 */
import { offset, type Offset } from '../../base/id.ts'
import { type ActiveProducer } from '../../core/api/describe-producers.ts'
import { batchBytes, isControl, verifyBatch } from '../../core/record/batch-header.ts'
import { decodeProducers, encodeProducers } from '../../core/replica/producer-snapshot.ts'
import {
  ProducerState,
  type ClaimVerdict,
  type ProducerClaim,
  type SkippedRange,
} from '../../core/replica/producer-state.ts'
import {
  type AbortedRange,
  type MarkerClaim,
  type OpenTransaction,
} from '../../core/replica/transactions.ts'
import { type Clock } from '../ports/clock.ts'
import { StorageFault } from '../ports/fault.ts'
import { type PartitionLog } from '../storage/partition-log.ts'

/** A snapshot is due after so many appended bytes: they are what is read again after a crash. */
const snapshotAfterBytes = 8 * 1024 * 1024
/** A smaller snapshot is taken sooner, once 4 times its own size was appended: so snapshots add a quarter at most. */
const worthFactor = 4
const readBytesMax = 1024 * 1024
const loadTryCountMax = 10

/** The producers of one partition. */
export class PartitionProducers {
  readonly #log: PartitionLog
  readonly #clock: Clock
  #state: ProducerState | undefined
  #loading: Promise<void> | undefined
  /** The state that `learnFrom` has filled up. */
  #learned: ProducerState | undefined
  #generation = 0
  #savedEnd: Offset | undefined
  #savedBytes = 0
  #unsavedBytes = 0

  constructor(log: PartitionLog, clock: Clock) {
    this.#log = log
    this.#clock = clock
    const state = this.#newestState()
    if (state.endOffset() === log.endOffset()) this.#state = state
  }

  /** True while it knows all that the log holds. */
  isCurrent(): boolean {
    if (this.#isDamageGone()) this.invalidate()
    return this.#state?.endOffset() === this.#log.endOffset()
  }

  /** Where the last batch of each producer ends; only while it is current. */
  ends(): ReadonlyMap<number, Offset> {
    return this.#state?.ends() ?? new Map()
  }

  /** All producers, for people; undefined while it does not know them. */
  describe(): readonly ActiveProducer[] | undefined {
    return this.isCurrent() ? this.#state?.describe(this.#clock.nowMs()) : undefined
  }

  /**
   * Up to where every transaction is decided; what is not known yet counts as undecided. A transaction that began in deleted
   * records holds readers back at the log's start: they could not read from an offset below it.
   */
  lastStableOffset(highWatermark: Offset): Offset {
    if (this.#isDamageGone()) this.invalidate()
    const state = this.#state
    if (state === undefined) return this.#log.startOffset()
    const stable = state.transactions.lastStableOffset(highWatermark)
    const start = Math.min(this.#log.startOffset(), highWatermark)
    return offset(Math.max(start, Math.min(stable, state.endOffset())))
  }

  /**
   * The first offset from `from` on whose record may be of a transaction with a skipped marker, so that nobody here
   * knows how it ended. What follows a skipped range is decided by the markers behind it.
   */
  unsureFrom(from: Offset): Offset | undefined {
    for (const { first, openFrom } of this.#skipsInLog())
      if (openFrom !== undefined && from < first) return offset(Math.max(from, openFrom))
    return undefined
  }

  /** Aborted transactions with records in a stretch of the log. */
  abortedIn(from: Offset, upTo: Offset): readonly AbortedRange[] {
    return this.#state?.transactions.abortedIn(from, upTo) ?? []
  }

  /** The transactions without a marker, oldest first; only while it is current. */
  openTransactions(): readonly OpenTransaction[] {
    return this.#state?.transactions.open() ?? []
  }

  /** Whether the transaction that a producer writes in this epoch, or without one in any, has begun here. */
  hasTransaction(producerId: number, producerEpoch?: number): boolean {
    return this.#state?.transactions.isOpen(producerId, producerEpoch) === true
  }

  /** Whether the log has the marker that gave a producer this epoch, and nothing of its next transaction. */
  hasEnded(producerId: number, producerEpoch: number): boolean {
    return this.#state?.hasEnded(producerId, producerEpoch) === true
  }

  /** Whether a marker is for an earlier transaction than the one that its producer has open here. */
  isLate(marker: MarkerClaim): boolean {
    return this.#state?.transactions.isLate(marker) === true
  }

  /** The newest coordinator epoch in a producer's markers, and how long ago its last batch came. */
  lastCoordinator(producerId: number): ReturnType<ProducerState['lastCoordinator']> {
    return this.#state?.lastCoordinator(producerId, this.#clock.nowMs())
  }

  /** Judges a claim; to be called only while it is current. */
  check(claim: ProducerClaim): ClaimVerdict {
    // Compaction may drop the last batch of a producer that was idle for long: a replica that fetched the log
    // after that does not know the producer.
    if (this.#log.supersededBy() > this.#log.startOffset()) this.#state?.haveForgotten()
    const verdict = this.#state?.check(claim)
    if (verdict !== undefined) return verdict
    return { type: 'refuse', code: 'OUT_OF_ORDER_SEQUENCE_NUMBER', message: 'nothing is known' }
  }

  /** To be called when the log has appended a run. */
  appended(bytes: Uint8Array): void {
    this.#state?.replayRun(bytes, this.#clock.nowMs())
    this.#unsavedBytes += bytes.length
    if (this.#unsavedBytes >= snapshotAfterBytes) this.save()
  }

  /** To be called when the log was cut: the state has to be loaded again. */
  invalidate(): void {
    this.#savedEnd = undefined
    this.#generation += 1
    this.#state = undefined
  }

  /** How often the state was dropped: the log was cut or begun anew, or skipped damage is gone. */
  cutCount(): number {
    return this.#generation
  }

  /** Brings the state to the log's end. Rejects with `StorageFault` when the log cannot be read. */
  async load(): Promise<void> {
    this.#loading ??= this.#load().finally(() => {
      this.#loading = undefined
    })
    await this.#loading
  }

  /** True when producers may be missing that wrote only below the log's start. */
  mayLackSome(): boolean {
    const state = this.#state
    return (
      state !== this.#learned && state?.mayHaveForgotten() === true && this.#log.startOffset() > 0
    )
  }

  /**
   * Adds the producers of `earlier`, a state at some offset of this log that knows those from before its start. Takes ownership of it. Rejects as
   * `load` does.
   */
  async learnFrom(earlier: ProducerState): Promise<void> {
    const state = this.#state
    while (state === this.#state && earlier.endOffset() < this.#log.endOffset())
      if (!(await this.#replaySome(earlier))) return
    if (state !== this.#state || state?.endOffset() !== earlier.endOffset()) return
    state.learnFrom(earlier)
    this.#learned = state
    this.#savedEnd = undefined
    this.save()
  }

  /** As `save`, when enough was appended since the last one: with very many producers it is large. */
  saveIfWorth(): void {
    if (this.#unsavedBytes >= worthFactor * this.#savedBytes) this.save()
  }

  /** Hands a snapshot to the log, unless it has this one. */
  save(): void {
    const epoch = this.#log.lastEpoch()
    const endOffset = this.#log.endOffset()
    const state = this.#state
    if (state?.endOffset() !== endOffset || epoch === undefined) return
    // The log loses a snapshot with a cut, and takes none while its directory is full.
    const isKept = this.#log.producersSnapshot()?.endOffset === endOffset
    if (isKept && this.#savedEnd === endOffset) return
    this.#savedEnd = endOffset
    state.startMoved(this.#log.startOffset())
    this.#unsavedBytes = 0
    const bytes = encodeProducers(state, this.#clock.nowMs())
    this.#savedBytes = bytes.length
    this.#log.saveProducers({ endOffset, epoch, bytes })
  }

  /** Forgets producers that wrote nothing for so long. */
  expire(idleMsMax: number): void {
    this.#state?.expire(this.#clock.nowMs(), idleMsMax)
  }

  /** The corrupt ranges that a state has skipped and that are not deleted yet, in order. */
  #skipsInLog(state = this.#state): readonly SkippedRange[] {
    return state?.skipped().filter(({ next }) => next > this.#log.startOffset()) ?? []
  }

  /** A log forgets damage when compaction has a sound copy, or its directory could not write the quarantine and is opened again. */
  #isDamageGone(state = this.#state): boolean {
    return this.#skipsInLog(state).some((skip) => {
      const ranges = this.#log.damagedRanges()
      return !ranges.some(({ first, next }) => first < skip.next && skip.next <= next)
    })
  }

  /** Gives up when the log is cut again and again; the next append asks for it anew. */
  async #load(): Promise<void> {
    for (let tryCount = 0; tryCount < loadTryCountMax && !this.isCurrent(); tryCount++) {
      this.#state = undefined
      const generation = this.#generation
      const state = this.#newestState()
      let hasMore = true
      while (hasMore && state.endOffset() < this.#log.endOffset())
        hasMore = await this.#replaySome(state)
      if (generation === this.#generation) this.#state = state
    }
  }

  /** The state in the newest snapshot; without one, an empty state at the log's start. */
  #newestState(): ProducerState {
    const snapshot = this.#log.producersSnapshot()
    const start = this.#log.startOffset()
    if (snapshot === undefined) return new ProducerState(start, start > 0)
    const at = { endOffset: snapshot.endOffset, nowMs: this.#clock.nowMs() }
    const state = decodeProducers(snapshot.bytes, at)
    return state === undefined || this.#isDamageGone(state)
      ? new ProducerState(start, start > 0)
      : state
  }

  /** Replays the next batches. False when the log has none there, since it was cut or its start moved. */
  async #replaySome(state: ProducerState): Promise<boolean> {
    const from = state.endOffset()
    const known = this.#log.damagedRanges()
    try {
      for (const slice of await this.#read(from)) state.replayRun(slice, this.#clock.nowMs())
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      if (cause.code === 'not-found') return false
      if (cause.code !== 'corrupt') throw cause
      const damaged = this.#log.damagedRanges()
      // The read has found damage, perhaps further on: the next one ends before it.
      if (damaged !== known) return true
      // Consumers are refused the damaged range, but read what follows: its transactions must be known. Producers
      // may go on, though what the range held of them is lost.
      const range = damaged.find(({ first, next }) => first <= from && from < next)
      if (range === undefined) throw cause
      state.skipTo(offset(Math.min(range.next, this.#log.endOffset())))
    }
    return state.endOffset() > from
  }

  /**
   * Reads batches whose markers are sound: commit or abort stands in a marker's body, which a plain read does not check.
   * Other bodies are not checked, since a rotten record would then cost the markers that lie beside it.
   */
  async #read(from: Offset): Promise<readonly Uint8Array[]> {
    const query = { from, bytesMax: readBytesMax }
    const { slices } = await this.#log.read(query)
    if (!slices.some(hasRottenMarker)) return slices
    return (await this.#log.read({ ...query, provesBodies: true })).slices
  }
}

function hasRottenMarker(bytes: Uint8Array): boolean {
  for (let at = 0; at < bytes.length; at += batchBytes(bytes, at))
    if (isControl(bytes, at) && verifyBatch(bytes, at) !== undefined) return true
  return false
}
