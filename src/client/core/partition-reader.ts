/**
 * A consumer's state for one partition: its position, the batches that are fetched but not yet delivered, and the next
 * fetch offset. This is pure bookkeeping, and `Fetcher` sends the requests.
 *
 * Invariants: `position` ≤ the offset of every undelivered buffered record ≤ `fetchOffset`. Offsets only increase
 * between seeks. A response to a fetch from before a seek is never accepted (`generation`).
 */
import { assert } from '../../base/assert.ts'
import {
  offset,
  type Offset,
  type PartitionIndex,
  type TopicId,
  type Epoch,
  type NodeId,
} from '../../base/id.ts'
import {
  baseOffset,
  compression,
  isControl,
  maxTimestampMs,
  nextOffset,
  recordCount,
  completeBatchBytes,
} from '../../protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../protocol/core/record/verify-batch.ts'
import { type CompressionName } from '../../protocol/core/record/compression.ts'
import { type OffsetSpec } from '../../protocol/core/api/list-offsets.ts'
import { type ErrorCode } from '../../protocol/core/api/error-code.ts'
import { type PartitionLeader } from './metadata-cache.ts'

/** Where a reader starts: an offset, or the result of an offset lookup. */
export type StartSpec = OffsetSpec | { readonly type: 'offset'; readonly offset: Offset }

/** A fetched, verified batch. */
export interface StoredBatch {
  readonly bytes: Uint8Array
  readonly at: number
  readonly length: number
  readonly baseOffset: Offset
  readonly nextOffset: Offset
  readonly compression: CompressionName
}

/** One assigned partition. */
export class PartitionReader {
  readonly topic: string
  readonly partition: PartitionIndex
  readonly replica = new ReadReplica()
  /** ID of the topic to which the offsets belong, once known. */
  topicId: TopicId | undefined
  /** Set for a group's reader, which commits under that ID. A recreated topic is assigned to a new reader. */
  isTopicFixed = false
  isPaused = false
  /** True while delivery is suspended because a record is waiting for its next attempt. */
  isHeld = false
  /** True while the buffered records wait for another partition. They must not keep that one from being fetched. */
  isBlocked = false
  isInFlight = false
  /** When the latest successful fetch was sent. `isBehind` is at least this recent. */
  confirmedAtMs = -Infinity
  /** When the last records arrived. The reader that has waited longest goes first in the next request. */
  lastFetchedAtMs = 0
  /** Size of the records that arrived at `lastFetchedAtMs`. */
  lastFetchedBytes = 0
  /** True if more data is known to be available: the latest response ended below the high watermark. */
  isBehind = true
  /** After a failed fetch, the partition is not fetched before this time. */
  retryAtMs = 0
  /** Number of consecutive failed fetches. */
  failureCount = 0
  /** The reason for the latest failure. Cleared by a successful fetch. */
  failure: string | undefined
  /** True if the last records were corrupt. The next request then tells the leader to verify what it sends. */
  isSuspect = false
  /** Time of the first of the consecutive failures. */
  failingSinceMs = 0
  /** Incremented by each seek. */
  generation = 0
  /** The high watermark in the latest response. */
  highWatermark: Offset | undefined
  /** The last stable offset in the latest response. `committed` isolation reads only below it. */
  lastStableOffset: Offset | undefined
  /** Offsets in and between the accepted batches whose records were compacted or aborted. */
  removedCount = 0
  #position: Offset | undefined
  #fetchOffset: Offset | undefined
  #stored: (StoredBatch | undefined)[] = []
  #head = 0
  #bufferedBytes = 0

  constructor(topic: string, partition: PartitionIndex) {
    this.topic = topic
    this.partition = partition
  }

  /** The next offset to deliver. Undefined until the start offset is resolved. */
  get position(): Offset | undefined {
    return this.#position
  }

  /** The next offset to fetch. Undefined until the start offset is resolved. */
  get fetchOffset(): Offset | undefined {
    return this.#fetchOffset
  }

  /** Bytes fetched but not yet delivered. */
  get bufferedBytes(): number {
    return this.#bufferedBytes
  }

  /** Moves to an offset and drops the buffered batches. Undefined means that the offset still has to be looked up. */
  seek(to: Offset | undefined): void {
    this.#position = to
    this.#fetchOffset = to
    this.#stored = []
    this.#head = 0
    this.#bufferedBytes = 0
    this.isBehind = true
    this.retryAtMs = 0
    this.generation += 1
  }

  /**
   * Verifies and buffers batches that were fetched at `fetchOffset`. Returns a description of the problem if they are
   * invalid.
   */
  accept(run: Uint8Array): string | undefined {
    for (let at = 0; at < run.length;) {
      const length = completeBatchBytes(run, at)
      if (length === undefined) return at === 0 ? 'not a whole batch' : undefined
      const problem = this.#acceptBatch(run, at, length)
      if (problem !== undefined) return problem
      at += length
    }
    return undefined
  }

  /**
   * The position, or the end of the buffered batches without records that follow it. A group commits this offset.
   * Otherwise, the deletion of a transaction marker would later look like the loss of a record.
   */
  resumeOffset(): Offset | undefined {
    let resume = this.#position
    for (let index = this.#head; resume !== undefined; index++) {
      const batch = this.#stored[index]
      if (batch === undefined || hasRecords(batch)) break
      if (batch.nextOffset > resume) resume = batch.nextOffset
    }
    return resume
  }

  /** Returns the batch with the next records to deliver. Skips control batches and batches emptied by compaction. */
  peek(): StoredBatch | undefined {
    for (;;) {
      const batch = this.#stored[this.#head]
      if (batch === undefined || this.#position === undefined) return undefined
      const isUseful = batch.nextOffset > this.#position && hasRecords(batch)
      if (isUseful) return batch
      this.advance(offset(Math.max(batch.nextOffset, this.#position)))
    }
  }

  /**
   * Returns the batches that cover the next `offsetCountMax` offsets: at least one batch, unless nothing is buffered.
   */
  peekBatches(offsetCountMax: number): readonly StoredBatch[] {
    const first = this.peek()
    if (first === undefined) return []
    const end = (this.#position ?? 0) + offsetCountMax
    const batches = [first]
    for (let index = this.#head + 1; index < this.#stored.length; index++) {
      const batch = this.#stored[index]
      if (batch === undefined || batch.baseOffset >= end) break
      if (hasRecords(batch)) batches.push(batch)
    }
    return batches
  }

  /** Number of buffered offsets from the position on, including control records. */
  bufferedOffsets(): number {
    if (this.peek() === undefined) return 0
    return (this.#fetchOffset ?? 0) - (this.#position ?? 0)
  }

  /** Marks everything below `to` as delivered. */
  advance(to: Offset): void {
    assert(this.#position !== undefined && to >= this.#position, 'a position went back')
    this.#position = to
    for (;;) {
      const batch = this.#stored[this.#head]
      if (batch === undefined || batch.nextOffset > to) break
      // Clear the slot now: an array in V8's old generation keeps its elements alive until the next full collection.
      this.#stored[this.#head] = undefined
      this.#head += 1
      this.#bufferedBytes -= batch.length
    }
    if (this.#head === this.#stored.length) {
      this.#stored = []
      this.#head = 0
    } else if (this.#head > 64 && this.#head * 2 > this.#stored.length) {
      this.#stored.splice(0, this.#head)
      this.#head = 0
    }
  }

  #acceptBatch(run: Uint8Array, at: number, length: number): string | undefined {
    const problem = verifyBatch(run, at)
    if (problem !== undefined) return problem
    const expected = this.#fetchOffset ?? 0
    const next = nextOffset(run, at)
    if (next <= expected) return undefined // the batch lies entirely before the fetch offset
    const base = baseOffset(run, at)
    const last = this.#stored.at(-1)
    if (last !== undefined && base < last.nextOffset) {
      return `offset ${base} after offset ${last.nextOffset - 1}`
    }
    this.#stored.push({
      bytes: run,
      at,
      length,
      baseOffset: base,
      nextOffset: next,
      compression: compression(run, at),
    })
    this.removedCount += next - Math.min(base, expected) - recordCount(run, at)
    this.#bufferedBytes += length
    this.#fetchOffset = next
    return undefined
  }
}

export function newestTimestampMs({ bytes, at }: StoredBatch): number {
  return maxTimestampMs(bytes, at)
}

function hasRecords({ bytes, at }: StoredBatch): boolean {
  return !isControl(bytes, at) && recordCount(bytes, at) > 0
}

/** How long the consumer insists on the leader. The time doubles with each consecutive failure. */
const leaderOnlyMs = { initial: 5000, max: 300_000 } as const

/**
 * Tracks which replica a consumer reads one partition from (KIP-392). The leader names a follower, and the consumer
 * stays with it while the leader epoch lasts and the follower is in the ISR.
 *
 * After a follower has failed, the consumer insists on the leader for a while. The leader cannot know that a follower is
 * unreachable for this client, and would name it again at once.
 */
class ReadReplica {
  #follower: NodeId | undefined
  #leaderEpoch: Epoch | undefined
  /** The ISR in the metadata with which the last fetch to the leader was planned. */
  #isrBeforeRedirect: readonly NodeId[] | undefined
  #failureCount = 0
  #leaderOnlyUntilMs = -Infinity
  #hasSentCorruptBatch = false
  #isPinned = false

  /** Makes the leader serve every fetch. Call this before the first one. */
  pinToLeader(): void {
    this.#isPinned = true
  }

  /** The broker to fetch from, according to the latest metadata. Undefined if the partition has no leader. */
  brokerFor({ leader, leaderEpoch, isr }: PartitionLeader, nowMs: number): NodeId | undefined {
    if (leaderEpoch !== this.#leaderEpoch) {
      this.#leaderEpoch = leaderEpoch
      this.#follower = undefined
      this.#leaderOnlyUntilMs = -Infinity
    }
    if (this.#follower === undefined) this.#isrBeforeRedirect = isr
    // Metadata from before the redirect may not show yet that the follower has joined the ISR.
    else if (isr !== this.#isrBeforeRedirect && !isr.includes(this.#follower)) this.#leave(nowMs)
    return this.#follower ?? leader
  }

  /** Whether the leader must serve the next fetch itself. */
  isLeaderOnly(nowMs: number): boolean {
    return this.#isPinned || nowMs < this.#leaderOnlyUntilMs
  }

  /** Applies the preferred read replica of a response. Returns true if the leader sent it, and false for a follower. */
  redirected(to: NodeId, nowMs: number): boolean {
    if (this.#follower !== undefined) {
      this.#leave(nowMs)
      return false
    }
    this.#follower = to
    return true
  }

  /** Records a response with valid records. */
  succeeded(): void {
    if (this.#follower === undefined) return
    this.#failureCount = 0
    this.#hasSentCorruptBatch = false
  }

  /**
   * Returns to the leader after a failed fetch, with two exceptions. A quota is waited for, because the leader would
   * grant a second one. A corrupt batch is requested once more, so that the follower verifies its log and repairs it.
   * Returns true if the fetch went to a follower.
   */
  failed(code: ErrorCode, nowMs: number): boolean {
    if (this.#follower === undefined) return false
    if (code === 'CORRUPT_MESSAGE' && !this.#hasSentCorruptBatch) this.#hasSentCorruptBatch = true
    else if (code !== 'THROTTLED') this.#leave(nowMs)
    return true
  }

  #leave(nowMs: number): void {
    const { initial, max } = leaderOnlyMs
    this.#leaderOnlyUntilMs = nowMs + Math.min(max, initial * 2 ** this.#failureCount)
    this.#failureCount += 1
    this.#follower = undefined
    this.#hasSentCorruptBatch = false
  }
}
