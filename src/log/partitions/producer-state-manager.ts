/**
 * Keeps a replica's `ProducerState` in step with its log, like Kafka's ProducerStateManager. Every append is replayed
 * into the state. After a restart or truncation, it is rebuilt from the latest snapshot and the later batch headers.
 *
 * Invariants:
 * - Nothing is appended until the state has reached the log end offset (`isCurrent`). Until then a leader rejects
 *   produces and a follower refetches.
 * - A state that skipped a corrupt range, in memory or in a snapshot, is valid only while the log still lists that
 *   range.
 */
import { ExpiryPacer } from '../../base/ages.ts'
import { offset, type Offset } from '../../base/id.ts'
import { type ActiveProducer } from '../../protocol/core/api/describe-producers.ts'
import { batchBytes, isControl } from '../../protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../protocol/core/record/verify-batch.ts'
import { type ParsedBatches } from '../../protocol/core/record/parsed-batches.ts'
import { decodeProducers, encodeProducers } from './core/producers/producer-snapshot.ts'
import {
  ProducerState,
  type SequenceVerdict,
  type ProducerAppend,
  type SkippedRange,
} from './core/producers/producer-state.ts'
import {
  type AbortedRange,
  type MarkerRequest,
  type OpenTransaction,
} from './core/producers/transactions.ts'
import { type Clock } from '../../ports/clock.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type PartitionLog } from '../storage/partition-log.ts'
import { longTermOf } from '../../runtime/skipped-time.ts'
import {
  crowdedCounts,
  type ProducerCounts,
  retryWindowMs,
} from './core/producers/producer-eviction.ts'

/** A snapshot is taken after this many appended bytes, which limits the replay after a crash. A large state waits for `maybeSave`. */
const snapshotAfterBytes = 8 * 1024 * 1024
/** `maybeSave` waits for this multiple of the last snapshot's size, so its snapshots add at most 25% to the writes. */
const snapshotCostFactor = 4
const largeProducerCount = 64
const readBytesMax = 1024 * 1024
const loadAttemptsMax = 10
const recountMs = 1000
/** A copy is at an earlier offset, so it may have producers that have expired here. */
const copyMarginCount = 100

export class ProducerStateManager {
  readonly #log: PartitionLog
  readonly #clock: Clock
  readonly #expiry = new ExpiryPacer()
  #state: ProducerState | undefined
  #loading: Promise<void> | undefined
  /** The state that `mergeFrom` has completed. */
  #merged: ProducerState | undefined
  #generation = 0
  /** When the state was last built, unless the object store has completed it since. */
  #builtAtMs = -Infinity
  /** When `keepLatest` last forgot producers that may still retry. */
  #overflowedAtMs = -Infinity
  /** When a producer was last rejected because it was unknown. */
  #rejectedAtMs = -Infinity
  #active = { count: 0, atMs: -Infinity }
  #savedEnd: Offset | undefined
  #savedBytes = 0
  #unsavedBytes = 0

  constructor(log: PartitionLog, clock: Clock) {
    this.#log = log
    this.#clock = longTermOf(clock)
    const state = this.#latestSnapshotState()
    if (state.endOffset() !== log.endOffset()) return
    this.#adopt(state)
    // A state beyond the log start offset comes from a snapshot. Saving it again would rewrite every log's at startup.
    if (state.endOffset() > log.startOffset()) this.#savedEnd = state.endOffset()
  }

  /** True if the state has reached the log end offset. */
  isCurrent(): boolean {
    if (this.#isSkipObsolete()) this.invalidate()
    return this.#state?.endOffset() === this.#log.endOffset()
  }

  /** The end offset of each producer's last batch. Valid only while the state is current. */
  ends(): ReadonlyMap<number, Offset> {
    return this.#state?.ends() ?? new Map()
  }

  /** The producers for DescribeProducers, or undefined while the state is loading. */
  describe(): readonly ActiveProducer[] | undefined {
    return this.isCurrent() ? this.#state?.describe(this.#clock.nowMs()) : undefined
  }

  /**
   * Records that have not been replayed yet count as undecided. A transaction that began in deleted records holds the
   * last stable offset at the log start offset, because consumers cannot read from a lower offset.
   */
  lastStableOffset(highWatermark: Offset): Offset {
    if (this.#isSkipObsolete()) this.invalidate()
    const state = this.#state
    if (state === undefined) return this.#log.startOffset()
    const stable = state.transactions.lastStableOffset(highWatermark)
    const start = Math.min(this.#log.startOffset(), highWatermark)
    return offset(Math.max(start, Math.min(stable, state.endOffset())))
  }

  /**
   * The first offset at or after `from` that may belong to a transaction whose marker was in a skipped range, so that
   * its outcome is unknown. Records after a skipped range are decided by later markers.
   */
  firstUndecidedFrom(from: Offset): Offset | undefined {
    for (const { first, openFrom } of this.#skipsInLog())
      if (openFrom !== undefined && from < first) return offset(Math.max(from, openFrom))
    return undefined
  }

  /** Whether the outcome of a transactional batch at this offset is unknown, because a skipped range may hide it. */
  isUndecided(at: Offset): boolean {
    return this.firstUndecidedFrom(at) === at
  }

  /** Whether the state lacks the batches of a corrupt range. */
  hasSkipped(): boolean {
    return (this.#state?.skipped().length ?? 0) > 0 && this.#skipsInLog().length > 0
  }

  /** The aborted transactions that overlap an offset range. */
  abortedIn(from: Offset, upTo: Offset): readonly AbortedRange[] {
    return this.#state?.transactions.abortedIn(from, upTo) ?? []
  }

  /** The open transactions, oldest first. Valid only while the state is current. */
  openTransactions(): readonly OpenTransaction[] {
    return this.#state?.transactions.open() ?? []
  }

  /** Whether a transaction is open, or has ended at or after `from` since this state was loaded. */
  hasTransactionFrom(from: Offset): boolean {
    const transactions = this.#state?.transactions
    if (transactions === undefined) return true
    return transactions.open().length > 0 || (transactions.lastMarker ?? -1) >= from
  }

  /** Whether the producer has an open transaction. If an epoch is given, the transaction must belong to that epoch. */
  hasTransaction(producerId: number, producerEpoch?: number): boolean {
    return this.#state?.transactions.isOpen(producerId, producerEpoch) === true
  }

  /** Whether the log has the marker that bumped the producer to this epoch, and no record of its next transaction. */
  hasEnded(producerId: number, producerEpoch: number): boolean {
    return this.#state?.hasEnded(producerId, producerEpoch) === true
  }

  /** Whether a marker belongs to an earlier transaction than the producer's open one. */
  isStaleMarker(marker: MarkerRequest): boolean {
    return this.#state?.transactions.isStaleMarker(marker) === true
  }

  /** The latest coordinator epoch in a producer's markers, and the time since its last batch. */
  lastCoordinator(producerId: number): ReturnType<ProducerState['lastCoordinator']> {
    return this.#state?.lastCoordinator(producerId, this.#clock.nowMs())
  }

  /** Validates the producer epoch and sequence numbers. Call it only while the state is current. */
  check(append: ProducerAppend): SequenceVerdict {
    // Compaction may remove the last batch of a long-idle producer. A replica that fetched the log after that does not
    // know the producer.
    if (this.#log.supersededBy() > this.#log.startOffset()) this.#state?.markIncomplete()
    const verdict = this.#state?.check(append)
    if (verdict !== undefined) return verdict
    return {
      type: 'refuse',
      code: 'OUT_OF_ORDER_SEQUENCE_NUMBER',
      message: 'the producer state is not loaded',
    }
  }

  /** Must be called after each append. */
  appended(batches: ParsedBatches): void {
    this.#state?.replayParsed(batches, this.#clock.nowMs())
    this.#unsavedBytes += batches.end
    if (this.#unsavedBytes >= snapshotAfterBytes && !this.isLarge()) this.save()
  }

  /** Must be called after a truncation. The state then has to be reloaded. */
  invalidate(): void {
    this.#savedEnd = undefined
    this.#generation += 1
    this.#state = undefined
  }

  /** Counts invalidations: the log was truncated or reset, or a skipped range is no longer corrupt. */
  generation(): number {
    return this.#generation
  }

  /** Rebuilds the state up to the log end offset. Throws `StorageFault` if the log cannot be read. */
  async load(): Promise<void> {
    this.#loading ??= this.#load().finally(() => {
      this.#loading = undefined
    })
    await this.#loading
  }

  /** True if producers that wrote only below the log start offset may be missing. */
  mayBeIncomplete(): boolean {
    const state = this.#state
    return (
      state !== this.#merged && state?.mayHaveForgotten() === true && this.#log.startOffset() > 0
    )
  }

  /**
   * Adds the producers of `earlier`, a state at some offset of this log that includes the producers from before its
   * start. Takes ownership of `earlier`. Throws like `load`.
   */
  async mergeFrom(earlier: ProducerState): Promise<void> {
    const state = this.#state
    while (state === this.#state && earlier.endOffset() < this.#log.endOffset())
      if (!(await this.#replayChunk(earlier))) return
    if (state !== this.#state || state?.endOffset() !== earlier.endOffset()) return
    state.mergeFrom(earlier)
    this.#merged = state
    this.#builtAtMs = -Infinity
    this.#savedEnd = undefined
    this.save()
  }

  /** Notes that the object store has no producers to add. */
  markNothingToMerge(): void {
    if (this.#state !== undefined) this.#builtAtMs = -Infinity
  }

  /** True while a producer that only the object store knows may retry a batch. */
  awaitsMerge(): boolean {
    return this.#isRecent(this.#builtAtMs)
  }

  /** True while a producer that `keepLatest` forgot may retry a batch. */
  hasOverflowed(): boolean {
    return this.#isRecent(this.#overflowedAtMs)
  }

  knows(producerId: number): boolean {
    return this.#state?.knows(producerId) === true
  }

  /** Notes whether the first batch of an unknown producer is appended. */
  noteAdmission(isAdmitted: boolean): void {
    if (isAdmitted) this.#active.count += 1
    else this.#rejectedAtMs = this.#clock.nowMs()
  }

  /** True if an unknown producer may have an earlier batch that was rejected, and that it has yet to retry. */
  hasRejectedUnknown(): boolean {
    return this.#isRecent(this.#rejectedAtMs)
  }

  /** The producers that cannot be evicted. They are recounted at most once a second. */
  activeCount(): number {
    const nowMs = this.#clock.nowMs()
    if (nowMs - this.#active.atMs >= recountMs)
      this.#active = { count: this.#state?.activeCount(nowMs) ?? 0, atMs: nowMs }
    return this.#active.count
  }

  /** Takes a snapshot if enough was appended since the last one. With many producers a snapshot is large. */
  maybeSave(): void {
    if (this.#unsavedBytes >= snapshotCostFactor * this.#savedBytes) this.save()
  }

  /** Whether a snapshot takes so long that it must not share a turn of the event loop with many others. */
  isLarge(): boolean {
    return this.count() >= largeProducerCount
  }

  /** Passes a snapshot to the log, unless the log already has this one. */
  save(): void {
    const epoch = this.#log.lastEpoch()
    const endOffset = this.#log.endOffset()
    const state = this.#state
    if (state?.endOffset() !== endOffset || epoch === undefined) return
    // Check the log too, because it drops a snapshot on truncation and accepts none while its directory is full.
    const isStored = this.#log.producersSnapshot()?.endOffset === endOffset
    if (isStored && this.#savedEnd === endOffset) return
    this.#savedEnd = endOffset
    state.startMoved(this.#log.startOffset())
    this.#unsavedBytes = 0
    const bytes = encodeProducers(state, this.#clock.nowMs())
    this.#savedBytes = bytes.length
    this.#log.saveProducers({ endOffset, epoch, bytes })
  }

  count(): number {
    return this.#state?.producerCount() ?? 0
  }

  counts(): ProducerCounts {
    return { count: this.count(), shortLivedCount: this.#state?.shortLivedCount() ?? 0 }
  }

  isCrowded(): boolean {
    if (this.count() < crowdedCounts.shortLivedCount) return false
    const { count, shortLivedCount } = this.counts()
    return count >= crowdedCounts.count || shortLivedCount >= crowdedCounts.shortLivedCount
  }

  evict(kept: ProducerCounts): void {
    this.#state?.evict(kept, this.#clock.nowMs())
  }

  /** Evicts even producers that may still retry, which `hasOverflowed` then reports. */
  keepLatest(keptCount: number): void {
    const before = this.count()
    this.#state?.keepLatest(keptCount)
    if (this.count() < before) this.#overflowedAtMs = this.#clock.nowMs()
  }

  /** Keeps the state of an upload or a backup of this log in proportion to this one, and so to the budget. */
  limitCopy(copy: ProducerState): void {
    if (this.#state !== undefined) copy.keepLatest(this.count() + copyMarginCount)
  }

  /** Returns the number of evictions since the previous call. */
  takeEvictedCount(): number {
    return this.#state?.takeEvictedCount() ?? 0
  }

  /** Scans the producers if a scan is due, and returns whether one has been idle for `idleMsMax`. */
  scanForIdle(idleMsMax: number): boolean {
    const nowMs = this.#clock.nowMs()
    if (this.#state === undefined || !this.#expiry.isDue(nowMs, idleMsMax)) return false
    this.#expiry.scanned(nowMs)
    return this.#state.hasIdle(nowMs, idleMsMax)
  }

  /** Removes producers that have been idle for `idleMsMax`. */
  expire(idleMsMax: number): void {
    this.#state?.expire(this.#clock.nowMs(), idleMsMax)
  }

  #adopt(state: ProducerState): void {
    this.#state = state
    this.#builtAtMs = this.mayBeIncomplete() ? this.#clock.nowMs() : -Infinity
  }

  #isRecent(atMs: number): boolean {
    return this.#clock.nowMs() - atMs < retryWindowMs
  }

  /** The skipped corrupt ranges that have not been deleted yet, in offset order. */
  #skipsInLog(state = this.#state): readonly SkippedRange[] {
    return state?.skipped().filter(({ next }) => next > this.#log.startOffset()) ?? []
  }

  /**
   * Whether the log no longer lists a skipped range as corrupt. That happens after a repair of any part of it, or
   * if the directory was reopened after failing to persist the quarantine.
   */
  #isSkipObsolete(state = this.#state): boolean {
    if (state === undefined || state.skipped().length === 0) return false
    return !areListedAsCorrupt(this.#skipsInLog(state), this.#log)
  }

  /** Gives up if the log keeps being truncated. The next append triggers another load. */
  async #load(): Promise<void> {
    for (let attempt = 0; attempt < loadAttemptsMax && !this.isCurrent(); attempt++) {
      this.#state = undefined
      const generation = this.#generation
      const state = this.#latestSnapshotState()
      let hasMore = true
      while (hasMore && state.endOffset() < this.#log.endOffset())
        hasMore = await this.#replayChunk(state)
      if (generation === this.#generation) this.#adopt(state)
    }
  }

  /** The state in the latest usable snapshot, or else an empty state at the log start offset. */
  #latestSnapshotState(): ProducerState {
    const snapshot = this.#log.producersSnapshot()
    const start = this.#log.startOffset()
    if (snapshot === undefined) return new ProducerState(start, start > 0)
    const at = { endOffset: snapshot.endOffset, nowMs: this.#clock.nowMs() }
    const state = decodeProducers(snapshot.bytes, at)
    return state === undefined || this.#isSkipObsolete(state)
      ? new ProducerState(start, start > 0)
      : state
  }

  /** Replays the next batches. Returns false if there are none, because the log was truncated or its start advanced. */
  async #replayChunk(state: ProducerState): Promise<boolean> {
    const from = state.endOffset()
    const known = this.#log.corruptRanges()
    try {
      for (const slice of await this.#read(from)) state.replayBatches(slice, this.#clock.nowMs())
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      if (cause.code === 'not-found') return false
      if (cause.code !== 'corrupt') throw cause
      const corrupt = this.#log.corruptRanges()
      // This read found new corruption, possibly further on. The next read stops before it.
      if (corrupt !== known) return true
      // Consumers cannot read the corrupt range but can read past it, so later transactions must still be replayed.
      // Producers may continue, although their state from that range is lost.
      const range = corrupt.find(({ first, next }) => first <= from && from < next)
      if (range === undefined) throw cause
      state.skipTo(offset(Math.min(range.next, this.#log.endOffset())))
    }
    return state.endOffset() > from
  }

  /**
   * Reads batches and verifies the markers among them. The marker type is in the batch body, which a plain read does
   * not verify. Other bodies are not verified, because one corrupt record would then make the adjacent markers
   * unreadable.
   */
  async #read(from: Offset): Promise<readonly Uint8Array[]> {
    const query = { from, bytesMax: readBytesMax }
    const { slices } = await this.#log.read(query)
    if (!slices.some(hasCorruptMarker)) return slices
    return (await this.#log.read({ ...query, verifiesBodies: true })).slices
  }
}

function hasCorruptMarker(bytes: Uint8Array): boolean {
  for (let at = 0; at < bytes.length; at += batchBytes(bytes, at))
    if (isControl(bytes, at) && verifyBatch(bytes, at) !== undefined) return true
  return false
}

function areListedAsCorrupt(
  skips: readonly SkippedRange[],
  log: Pick<PartitionLog, 'corruptRanges' | 'startOffset'>,
): boolean {
  return skips.every((skip) => {
    const from = Math.max(skip.first, log.startOffset())
    return log.corruptRanges().some(({ first, next }) => first <= from && skip.next <= next)
  })
}
