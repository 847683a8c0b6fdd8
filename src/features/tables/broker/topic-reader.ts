/**
 * Reads the committed records of a topic from a table's positions, as a `read_committed` consumer would. One read uses a
 * single leader epoch for each partition, and first checks that the log of that epoch continues the table.
 */
import { present } from '../../../base/assert.ts'
import { releaseSlice } from '../../../base/buffer-refcount.ts'
import { concatBytes } from '../../../base/bytes.ts'
import { offset, type Offset, type PartitionIndex } from '../../../base/id.ts'
import { type PartitionFetched } from '../../../protocol/core/api/fetch.ts'
import { findDivergence } from '../core/table/positions.ts'
import { type Position } from '../core/table/table-metadata.ts'
import { batchBytes, nextOffset } from '../../../protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../../protocol/core/record/verify-batch.ts'
import { callLeaders, type PartitionEnd, readEnds, type TopicCalls } from './topic-offsets.ts'

/** What was read of one partition. */
export interface PartitionRead {
  readonly partition: PartitionIndex
  /** Where the batches begin. It is past the table's position after a gap, and is paused after a divergence. */
  start: Position
  /** Offsets that were deleted before the table read them. */
  skippedCount: number
  /** Whole batches, in which aborted ones are empty. */
  readonly chunks: Uint8Array[]
}

export interface TopicRead {
  readonly partitions: readonly PartitionRead[]
  /** Why a partition could not be read. */
  readonly problem: string | undefined
  /** Some partition has more committed records than were read. */
  readonly hasMore: boolean
}

export interface ReadRequest {
  /** In the order in which they get their share of `bytesMax`. */
  readonly partitions: readonly PartitionIndex[]
  readonly positions: ReadonlyMap<number, Position>
  /** Zero reads one batch of each partition. */
  readonly bytesMax: number
  /** The partitions whose last fetch failed its checksum. The reader updates it. */
  readonly suspects: Set<PartitionIndex>
}

interface Cursor extends PartitionRead {
  readonly end: PartitionEnd
  next: Offset
  isStopped: boolean
}

const fetchBytesMax = 8 * 1024 * 1024
const partitionBytesMax = 1024 * 1024
/** A fetch waits only while records are loaded from tiered storage. */
const fetchWaitMs = 1000
const emptyFetchLimit = 10

export async function readTopic(calls: TopicCalls, request: ReadRequest): Promise<TopicRead> {
  return new TopicReader(calls, request).read()
}

class TopicReader {
  readonly #calls: TopicCalls
  readonly #request: ReadRequest
  readonly #cursors = new Map<PartitionIndex, Cursor>()
  #problem: string | undefined
  #readBytes = 0

  constructor(calls: TopicCalls, request: ReadRequest) {
    this.#calls = calls
    this.#request = request
  }

  async read(): Promise<TopicRead> {
    const { partitions, positions, bytesMax } = this.#request
    const ends = await readEnds(this.#calls)
    for (const partition of partitions) {
      const end = present(ends.get(partition), 'the end of a partition')
      const start = positions.get(partition) ?? { next: offset(0) }
      const read = { partition, start, skippedCount: 0, chunks: [] }
      if ('code' in end) this.#fail(partition, end.message)
      else this.#cursors.set(partition, { ...read, end, next: start.next, isStopped: false })
    }
    await this.#checkEpochs()
    for (let emptyCount = 0, due; (due = this.#due()).length > 0;) {
      emptyCount = (await this.#fetch(due)) ? 0 : emptyCount + 1
      if (emptyCount < emptyFetchLimit) continue
      for (const { partition } of due) this.#fail(partition, 'its leader returns no records')
    }
    const cursors = [...this.#cursors.values()]
    const hasMore = bytesMax > 0 && cursors.some(isBehind)
    // A partition that was never fetched has no position yet, because its log may start at any offset.
    const known = cursors.filter(
      ({ partition, next, end }) =>
        positions.has(partition) || next > 0 || end.lastStableOffset === 0,
    )
    return { partitions: known, problem: this.#problem, hasMore }
  }

  /** The partitions to fetch next. Those that got the fewest chunks come first. */
  #due(): readonly Cursor[] {
    const { bytesMax } = this.#request
    const behind = [...this.#cursors.values()].filter(isBehind)
    if (bytesMax === 0) return behind.filter(({ chunks }) => chunks.length === 0)
    return this.#readBytes >= bytesMax
      ? []
      : behind.sort((a, b) => a.chunks.length - b.chunks.length)
  }

  async #checkEpochs(): Promise<void> {
    const { topic } = this.#calls
    const unchecked = [...this.#cursors.values()]
      .filter(({ start, end }) => start.epoch !== undefined && start.epoch !== end.leaderEpoch)
      .map(({ partition }) => partition)
    const results = await callLeaders(this.#calls, 'offset-for-leader-epoch', unchecked, (led) => ({
      partitions: led.map((partition) => {
        const { start, end } = this.#cursor(partition)
        const epoch = present(start.epoch, 'the epoch of a position')
        return { topicId: topic.id, partition, epoch, leaderEpoch: end.leaderEpoch }
      }),
    }))
    for (const [partition, result] of results) {
      if ('code' in result || result.end === undefined) {
        const error = 'code' in result ? result : result.error
        this.#fail(partition, error?.message ?? "its leader's epoch is older than the table's")
        continue
      }
      const cursor = this.#cursor(partition)
      const current = this.#calls.metadata.current().topics.get(topic.id)?.partitions[partition]
      // An image that lags behind the leader may lack an unclean election.
      const mayBeUnclean =
        current?.leaderEpoch !== cursor.end.leaderEpoch || current.uncleanElectionCount > 0
      const diverged = findDivergence(cursor.start, result.end, mayBeUnclean)
      if (diverged === undefined) continue
      cursor.start = diverged
      cursor.isStopped = true
    }
  }

  /** Returns false if no partition made progress. */
  async #fetch(due: readonly Cursor[]): Promise<boolean> {
    const { bytesMax, suspects } = this.#request
    const leaderCount = new Set(
      due.map(({ partition }) => this.#calls.topic.partitions[partition]?.leader),
    ).size
    const shareBytes = Math.min(
      fetchBytesMax,
      Math.ceil((bytesMax - this.#readBytes) / leaderCount),
    )
    const partitions = due.map(({ partition }) => partition)
    const results = await callLeaders(this.#calls, 'fetch', partitions, (led) => ({
      waitMsMax: fetchWaitMs,
      bytesMin: 1,
      bytesMax: Math.max(1, shareBytes),
      isolation: 'committed' as const,
      partitions: led.map((partition) => ({
        topicId: this.#calls.topic.id,
        partition,
        fetchOffset: this.#cursor(partition).next,
        leaderEpoch: this.#cursor(partition).end.leaderEpoch,
        bytesMax: Math.max(1, Math.min(shareBytes, partitionBytesMax)),
        ...(suspects.has(partition) && { isSuspect: true as const }),
      })),
    }))
    let hasMoved = false
    for (const cursor of due) {
      const [result, before] = [results.get(cursor.partition), cursor.next]
      if (result !== undefined && 'code' in result) this.#fail(cursor.partition, result.message)
      else if (result !== undefined) this.#accept(cursor, result)
      hasMoved ||= cursor.next > before
    }
    return hasMoved
  }

  #accept(cursor: Cursor, { error, logStartOffset, records }: PartitionFetched): void {
    const { partition } = cursor
    if (
      error?.code === 'OFFSET_OUT_OF_RANGE' &&
      logStartOffset > cursor.next &&
      cursor.chunks.length === 0
    ) {
      // Records that were deleted before the table first read the partition are not a gap.
      if (this.#request.positions.has(partition))
        cursor.skippedCount += logStartOffset - cursor.next
      cursor.start = { next: logStartOffset }
      cursor.next = logStartOffset
      return
    }
    if (error !== undefined) {
      this.#fail(partition, error.message)
      return
    }
    const chunk = concatBytes(records) // A local leader returns views of its own buffers.
    for (const slice of records) releaseSlice(slice)
    let { next } = cursor
    for (let at = 0; at < chunk.length; at += batchBytes(chunk, at)) {
      const problem = verifyBatch(chunk, at)
      if (problem !== undefined) {
        this.#request.suspects.add(partition)
        this.#fail(partition, `a batch at offset ${next} is corrupt (${problem})`)
        return
      }
      next = nextOffset(chunk, at)
    }
    if (next <= cursor.next) return
    this.#request.suspects.delete(partition)
    cursor.chunks.push(chunk)
    cursor.next = next
    this.#readBytes += chunk.length
  }

  #fail(partition: PartitionIndex, reason: string): void {
    this.#problem ??= `Partition ${partition} cannot be read: ${reason}`
    const cursor = this.#cursors.get(partition)
    if (cursor !== undefined) cursor.isStopped = true
  }

  #cursor(partition: PartitionIndex): Cursor {
    return present(this.#cursors.get(partition), 'the cursor of a partition')
  }
}

function isBehind({ isStopped, next, end }: Cursor): boolean {
  return !isStopped && next < end.lastStableOffset
}
