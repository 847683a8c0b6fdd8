/**
 * The producer's queue for one partition. It holds the open batch, the sealed batches in order, and the runs in flight.
 * A run is a sequence of batches that is contiguous in memory and sent as one request entry. An idempotent producer has
 * up to five runs in flight, assigns sequence numbers on the first send, and resends each run unchanged. Any other
 * producer has one run in flight, so a retry can duplicate records but not reorder them.
 *
 *   append ─▶ open ─seal─▶ sealed … ─take─▶ in flight ─complete─▶ (memory released)
 *                                     ▲ retries ◀─reenqueue─┘
 *
 * Invariants: batches are sent in the order in which they were opened, retries first. A run lies within one chunk. Runs
 * are in flight to only one broker at a time. An empty queue holds no memory.
 */
import { type Due } from '../../protocol/core/record/schedule-header.ts'
import { assert, present } from '../../base/assert.ts'
import { type NodeId, type PartitionIndex } from '../../base/id.ts'
import { BatchWriter, type RecordHeader } from '../../protocol/core/record/batch-writer.ts'
import { readRecords } from '../../protocol/core/record/batch-reader.ts'
import { batchHeaderBytes, type BatchHeader } from '../../protocol/core/record/batch-header.ts'
import { chunkBytesMax, chunkBytesMin, type Chunk, type ChunkPool } from './chunk-pool.ts'
import {
  idleMsMax,
  sequencedAfter,
  type SequencedBatch,
  type ProducerSequences,
} from './producer-sequences.ts'

/** A buffered batch. `T` is the caller's token for a record, which is returned when the record completes. */
export interface PendingBatch<T> {
  readonly writer: BatchWriter
  readonly chunk: Chunk
  /** When its first record was appended, on the monotonic clock. */
  readonly createdAtMs: number
  /** One token per record, undefined if no caller awaits it. The array is absent if no record has a token. */
  tokens: (T | undefined)[] | undefined
  /** True if an earlier attempt got no response, so the broker may have written the batch. */
  mayHaveHappened: boolean
  /** True once the batch header is written. */
  isSealed: boolean
  /** The sequence number and producer identity, assigned when an idempotent producer first sends the batch. */
  sequenced: SequencedBatch | undefined
}

/** A record to append. Its bytes are copied before the call returns. */
export interface RecordInput {
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | undefined
  readonly headers: readonly RecordHeader[]
  readonly timestampMs: number
  /** `recordBytesMax` of the record. The caller computes it once, as it is much of a small record's cost. */
  readonly bytesMax: number
  /** Set on a scheduled record until the producer has routed it to `__scheduled`. */
  readonly due?: Due | undefined
  /** Where the JSON of a key with fields begins, until the producer has given them the topic's order. */
  readonly jsonKeyStart?: number | undefined
}

/** Consecutive batches of one partition and their bytes. */
export interface Run<T> {
  readonly queue: PartitionQueue<T>
  readonly batches: readonly PendingBatch<T>[]
  readonly bytes: Uint8Array
  /** Number of runs of this partition that were sent before this one. A retry keeps its number. */
  readonly number: number
}

const shrunkBatchBytesMin = 512
/** Shrunken batches double in size at this interval, since the topic's size limit may have been raised. */
const growAfterMs = 1000
/** Maximum runs in flight, which equals the number of batches that a broker remembers per producer (KIP-98). */
const runsInFlightMax = 5

export class PartitionQueue<T> {
  readonly topic: string
  readonly partition: PartitionIndex
  /** The last known leader of the partition. */
  leader: NodeId | undefined
  /** After a failed attempt, nothing is sent before this time. */
  retryAtMs = 0
  /** Number of consecutive failed attempts. */
  failureCount = 0
  readonly #pool: ChunkPool
  readonly #configuredBatchBytesMax: number
  /** Temporarily below the configured size after the broker rejected a batch as too large. */
  #batchBytesMax: number
  #shrunkAtMs = 0
  #chunk: Chunk | undefined
  #nextChunkBytes = chunkBytesMin
  #open: PendingBatch<T> | undefined
  readonly #sealed: PendingBatch<T>[] = []
  #sealedBytes = 0
  readonly #sequences: ProducerSequences | undefined
  /** Runs to resend unchanged, in order. Only idempotent producers use this list. */
  readonly #retries: Run<T>[] = []
  readonly #inFlight: Run<T>[] = []
  #inFlightTo: NodeId | undefined
  #sentCount = 0
  #openedAtMs = 0
  #needsEpochBump = false

  constructor(
    topicPartition: { readonly topic: string; readonly partition: PartitionIndex },
    pool: ChunkPool,
    options: {
      readonly batchBytesMax: number
      /** Present for an idempotent producer. */
      readonly sequences: ProducerSequences | undefined
    },
  ) {
    this.topic = topicPartition.topic
    this.partition = topicPartition.partition
    this.#pool = pool
    this.#configuredBatchBytesMax = options.batchBytesMax
    this.#batchBytesMax = options.batchBytesMax
    this.#sequences = options.sequences
  }

  /** Bytes of sealed batches that are waiting to be sent or retried. */
  get sealedBytes(): number {
    return this.#sealedBytes
  }

  /** Whether the queue has data that may be sent now. */
  get canSend(): boolean {
    if (!this.hasWaiting || this.#needsEpochBump) return false
    if (this.#inFlight.length === 0) return true
    // Requests to a previous leader must end first, or later records could be written before theirs.
    if (this.#sequences?.isKnownToBroker !== true || this.#inFlightTo !== this.leader) return false
    if (this.#retries.length > 0) return this.#inFlight.length < runsInFlightMax
    // Acknowledged runs count toward the window too: the broker must still remember the oldest unacknowledged run.
    return this.#inFlight.every(({ number }) => this.#sentCount - number < runsInFlightMax)
  }

  /** The batch being written, if there is one. */
  get open(): PendingBatch<T> | undefined {
    return this.#open
  }

  /** Whether any batch is waiting to be sent. */
  get hasWaiting(): boolean {
    return this.#open !== undefined || this.#sealed.length + this.#retries.length > 0
  }

  /** Creation time of the oldest waiting batch, or undefined if there is none. */
  get oldestAtMs(): number | undefined {
    return (this.#retries[0]?.batches[0] ?? this.#sealed[0] ?? this.#open)?.createdAtMs
  }

  /** Whether a batch that was created at or before `atMs` is still waiting or in flight. */
  hasIncompleteUntil(atMs: number): boolean {
    const times = this.#inFlight.map(({ batches }) => batches[0]?.createdAtMs ?? Infinity)
    return Math.min(this.oldestAtMs ?? Infinity, ...times) <= atMs
  }

  /** Hints that about `bytes` will be appended in a row, so that the next chunk is large enough for them. */
  expect(bytes: number): void {
    this.#nextChunkBytes = Math.max(this.#nextChunkBytes, bytes)
  }

  /** Appends a record. Returns false if the buffer is exhausted; then only a full open batch was sealed. */
  append(record: RecordInput, nowMs: () => number, token: T | undefined): boolean {
    const batch = this.#batchFor(record.bytesMax, nowMs)
    if (batch === undefined) return false
    const index = batch.writer.append(record.key, record.value, record.timestampMs, record.headers)
    if (token !== undefined) {
      const tokens = (batch.tokens ??= [])
      while (tokens.length < index) tokens.push(undefined)
      tokens.push(token)
    }
    return true
  }

  /** Closes the open batch to further records. */
  seal(): void {
    const batch = this.#open
    if (batch === undefined) return
    const { length } = batch.writer
    batch.chunk.position = batch.writer.start + length
    this.#sealed.push(batch)
    this.#sealedBytes += length
    this.#open = undefined
  }

  /**
   * Takes the next run of at most `bytesMax` and marks it in flight. Returns undefined if there is none. With
   * `takesOne`, the first batch is taken even if it is larger. With `sealsOpen`, the open batch may be included.
   */
  take(
    bytesMax: number,
    options: { readonly sealsOpen: boolean; readonly takesOne: boolean },
  ): Run<T> | undefined {
    assert(this.canSend, 'a run was taken that may not be sent now')
    const [retry] = this.#retries
    if (retry === undefined) return this.#takeSealed(bytesMax, options)
    if (retry.bytes.length > bytesMax && !options.takesOne) return undefined
    this.#retries.shift()
    this.#sealedBytes -= retry.bytes.length
    return this.#send(retry)
  }

  #takeSealed(
    bytesMax: number,
    options: { readonly sealsOpen: boolean; readonly takesOne: boolean },
  ): Run<T> | undefined {
    // The open batch is sealed early only if it fits in this run.
    const openBytes = this.#open?.writer.length ?? 0
    if (
      options.sealsOpen &&
      (this.#sealed.length === 0 || this.#sealedBytes + openBytes <= bytesMax)
    ) {
      this.seal()
    }
    const first = this.#sealed[0]
    if (first === undefined) return undefined
    let length = first.writer.length
    if (length > bytesMax && !options.takesOne) return undefined
    let count = 1
    for (; count < this.#sealed.length; count++) {
      const next = present(this.#sealed[count], 'a sealed batch')
      const joins = next.chunk === first.chunk && next.writer.start === first.writer.start + length
      if (!joins || length + next.writer.length > bytesMax) break
      length += next.writer.length
    }
    const batches = this.#sealed.splice(0, count)
    this.#sealedBytes -= length
    for (const batch of batches) this.#finish(batch)
    return this.#send(this.#runOf(batches, this.#sentCount++))
  }

  /** Re-enqueues an in-flight run, ahead of everything that follows it. */
  reenqueue(run: Run<T>): void {
    this.#removeInFlight(run)
    this.#retry(run)
  }

  /** Re-enqueues an in-flight run as one run per batch. */
  split(run: Run<T>): void {
    this.#removeInFlight(run)
    this.#retryEachBatch(run)
  }

  /** Completes an in-flight run and releases its memory. */
  complete(run: Run<T>): void {
    this.#removeInFlight(run)
    for (const batch of run.batches) this.#release(batch)
    this.#releaseWhenEmpty()
  }

  /** Records that the broker has acknowledged a run. */
  acknowledged(): void {
    this.#sequences?.acknowledged()
  }

  /** Whether no earlier run is in flight or awaiting a retry. */
  isOldest(run: Run<T>): boolean {
    const position = positionOf(run)
    return ![...this.#inFlight, ...this.#retries].some((other) => positionOf(other) < position)
  }

  /**
   * Called when records that precede the queued ones are permanently lost. `bumpEpoch` is due once no run is in flight.
   */
  requestEpochBump(): void {
    this.#needsEpochBump = true
  }

  /** Whether the caller must call `bumpEpoch` now. */
  get isEpochBumpDue(): boolean {
    return this.#needsEpochBump && this.#inFlight.length === 0
  }

  /**
   * Starts the next epoch, in which pending retries are renumbered from 0. Batches that may have reached the broker, or
   * still may, cannot be resent with other sequence numbers. They are removed and returned.
   */
  bumpEpoch(): readonly PendingBatch<T>[] {
    assert(this.isEpochBumpDue, 'an epoch ended with runs in flight')
    this.#needsEpochBump = false
    this.#sequences?.bumpEpoch()
    const batches = this.#retries.splice(0).flatMap((run) => run.batches)
    const lost = batches.filter((batch) => batch.mayHaveHappened)
    const kept = batches.filter((batch) => !batch.mayHaveHappened)
    for (const batch of kept) Object.assign(batch, { isSealed: false, sequenced: undefined })
    this.#sealed.unshift(...kept)
    for (const batch of lost) {
      this.#sealedBytes -= batch.writer.length
      this.#release(batch)
    }
    this.#releaseWhenEmpty()
    return lost
  }

  /**
   * Splits a rejected in-flight run, since a single record may be at fault: a run into its batches, or a single batch
   * into halves. Returns undefined, and changes nothing, for a single record. With `isTooLarge`, batches opened from
   * `nowMs` on are temporarily limited to the size of the halves.
   */
  splitRejected(
    run: Run<T>,
    why: { readonly isTooLarge: boolean; readonly nowMs: number },
  ): readonly PendingBatch<T>[] | undefined {
    const [batch] = run.batches
    if (batch === undefined || (run.batches.length === 1 && batch.writer.recordCount < 2))
      return undefined
    this.#removeInFlight(run)
    if (run.batches.length > 1) {
      this.#retryEachBatch(run)
      return []
    }
    if (why.isTooLarge) {
      this.#batchBytesMax = Math.max(shrunkBatchBytesMin, Math.ceil(batch.writer.length / 2))
      this.#shrunkAtMs = why.nowMs
    }
    const halves = halvesOf(batch, this.#pool)
    for (const half of halves.toReversed()) this.#retry(this.#runOf([half], run.number))
    this.#release(batch)
    return halves
  }

  /** Removes every waiting batch that was opened at or before `createdAtMs`. */
  removeOlder(createdAtMs: number): readonly PendingBatch<T>[] {
    if ((this.oldestAtMs ?? Infinity) > createdAtMs) return []
    if ((this.#open?.createdAtMs ?? Infinity) <= createdAtMs) this.seal()
    const isYounger = (batch: PendingBatch<T> | undefined): boolean =>
      (batch?.createdAtMs ?? 0) > createdAtMs
    const runs = this.#retries.splice(
      0,
      countBefore(this.#retries, ({ batches }) => isYounger(batches[0])),
    )
    const removed = runs.flatMap((run) => run.batches)
    if (this.#retries.length === 0)
      removed.push(...this.#sealed.splice(0, countBefore(this.#sealed, isYounger)))
    for (const batch of removed) {
      this.#sealedBytes -= batch.writer.length
      this.#release(batch)
    }
    this.#releaseWhenEmpty()
    return removed
  }

  #send(run: Run<T>): Run<T> {
    this.#inFlight.push(run)
    this.#inFlightTo = this.leader
    return run
  }

  #removeInFlight(run: Run<T>): void {
    const index = this.#inFlight.indexOf(run)
    assert(index >= 0, 'the run is not in flight')
    this.#inFlight.splice(index, 1)
  }

  #retry(run: Run<T>): void {
    this.#sealedBytes += run.bytes.length
    if (this.#sequences === undefined) {
      this.#sealed.unshift(...run.batches)
      return
    }
    const position = positionOf(run)
    const before = this.#retries.findLastIndex((other) => positionOf(other) < position)
    this.#retries.splice(before + 1, 0, run)
  }

  #retryEachBatch(run: Run<T>): void {
    for (const batch of run.batches.toReversed()) this.#retry(this.#runOf([batch], run.number))
  }

  /** Builds a run from batches that are contiguous in memory. */
  #runOf(batches: readonly PendingBatch<T>[], number: number): Run<T> {
    const { writer, chunk } = present(batches[0], 'a batch of a run')
    const end = batches.reduce((at, batch) => at + batch.writer.length, writer.start)
    return { queue: this, batches, bytes: chunk.bytes.subarray(writer.start, end), number }
  }

  /** Assigns a batch its sequence number and writes its header. Idempotent. */
  #finish(batch: PendingBatch<T>): void {
    if (batch.isSealed) return
    batch.isSealed = true
    if (this.#sequences !== undefined) {
      const sequenced = this.#sequences.assign(batch.writer.recordCount)
      batch.sequenced = present(sequenced, 'a producer ID')
    }
    batch.writer.seal(producerOf(batch))
  }

  #batchFor(bytesMax: number, nowMs: () => number): PendingBatch<T> | undefined {
    if (this.#open !== undefined) {
      if (this.#open.writer.fits(bytesMax)) return this.#open
      this.seal()
    }
    const needed = batchHeaderBytes + bytesMax
    const createdAtMs = nowMs()
    this.#growBatches(createdAtMs)
    const chunk = this.#chunkFor(needed)
    if (chunk === undefined) return undefined
    const end = Math.min(chunk.position + Math.max(needed, this.#batchBytesMax), chunk.bytes.length)
    chunk.batchCount += 1
    const isIdle = !this.hasWaiting && this.#inFlight.length === 0
    if (isIdle && createdAtMs - this.#openedAtMs > idleMsMax) this.#sequences?.mayHaveExpired()
    this.#openedAtMs = createdAtMs
    this.#open = {
      writer: new BatchWriter(chunk.bytes, chunk.position, end),
      chunk,
      createdAtMs,
      tokens: undefined,
      mayHaveHappened: false,
      isSealed: false,
      sequenced: undefined,
    }
    return this.#open
  }

  #growBatches(nowMs: number): void {
    if (this.#batchBytesMax === this.#configuredBatchBytesMax) return
    if (nowMs - this.#shrunkAtMs < growAfterMs) return
    this.#batchBytesMax = Math.min(this.#configuredBatchBytesMax, this.#batchBytesMax * 2)
    this.#shrunkAtMs = nowMs
  }

  /** Returns the current chunk if it has enough space, or else a new one. Sizes double while chunks fill up. */
  #chunkFor(needed: number): Chunk | undefined {
    const chunk = this.#chunk
    if (chunk !== undefined) {
      const usefulBytes = Math.min(chunk.bytes.length / 8, this.#batchBytesMax / 4)
      if (chunk.bytes.length - chunk.position >= Math.max(needed, usefulBytes)) return chunk
      this.#nextChunkBytes = Math.min(chunkBytesMax, this.#nextChunkBytes * 2)
    }
    const preferred = Math.min(this.#nextChunkBytes, this.#pool.fairBytes)
    const next = this.#pool.allocateUpTo({ needed, preferred })
    if (next === undefined) return undefined
    if (chunk === undefined) this.#pool.countWriter(1)
    else this.#retire(chunk)
    this.#chunk = next
    return next
  }

  #retire(chunk: Chunk): void {
    chunk.isRetired = true
    if (chunk.batchCount === 0) this.#pool.release(chunk)
  }

  #release(batch: PendingBatch<T>): void {
    batch.chunk.batchCount -= 1
    if (batch.chunk.isRetired && batch.chunk.batchCount === 0) this.#pool.release(batch.chunk)
  }

  #releaseWhenEmpty(): void {
    const chunk = this.#chunk
    if (chunk === undefined || this.#inFlight.length > 0 || this.hasWaiting) return
    if (chunk.position < chunk.bytes.length / 4) {
      this.#nextChunkBytes = Math.max(chunkBytesMin, this.#nextChunkBytes / 2)
    }
    this.#chunk = undefined
    this.#pool.countWriter(-1)
    this.#retire(chunk)
  }
}

function positionOf<T>({ batches }: Run<T>): number {
  return batches[0]?.sequenced?.position ?? 0
}

/** The producer fields of a batch's header. */
export function producerOf<T>({
  sequenced,
}: PendingBatch<T>): Pick<BatchHeader, 'producer' | 'isTransactional'> {
  if (sequenced === undefined) return {}
  const { producer, isTransactional } = sequenced
  return { producer, isTransactional }
}

/** Number of items before the first one that satisfies `ends`. */
function countBefore<I>(items: readonly I[], ends: (item: I) => boolean): number {
  const index = items.findIndex(ends)
  return index === -1 ? items.length : index
}

/** Copies the records of a sealed batch into two new batches, each in a separate buffer. */
function halvesOf<T>(batch: PendingBatch<T>, pool: ChunkPool): readonly PendingBatch<T>[] {
  const { bytes, start, recordCount, length } = batch.writer
  const records = readRecords(bytes, start)
  const middle = Math.ceil(recordCount / 2)
  return [0, middle].map((from) => {
    const to = from === 0 ? middle : recordCount
    const chunk = pool.adopt(new Uint8Array(length))
    const writer = new BatchWriter(chunk.bytes, 0, length)
    for (const record of records.slice(from, to)) {
      writer.append(record.key(), record.value(), record.timestampMs, record.headers())
    }
    const sequenced = batch.sequenced && sequencedAfter(batch.sequenced, from)
    const half = { ...batch, writer, chunk, sequenced, tokens: batch.tokens?.slice(from, to) }
    writer.seal(producerOf(half))
    chunk.batchCount = 1
    return half
  })
}
