/**
 * Finds the offsets of a queue's topic that hold no job: transaction markers and aborted records. Only the log shows
 * them, so this reads it in blocks from its end, and caches what it has found.
 */
import { type TopicId } from '../../../../base/id.ts'
import { RecentMap } from '../../../../base/recent-map.ts'
import { emptyBitsBytesMax, type JobBounds } from '../../../../core/api/jobs.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { type ClusterView } from '../../cluster/cluster-view.ts'
import { type Deadline, remainingMs } from '../../cluster/deadline.ts'
import { awaitTopic } from '../../cluster/topic-lookup.ts'
import { readEmptyOffsets } from './job-records.ts'

interface Level {
  readonly topic: string
  readonly topicId: TopicId
  readonly deadline: Deadline
}

/** What is known about a block below the offset `end`. */
interface Block {
  readonly end: number
  readonly bytes: number
  /** Relative to the start of the block. */
  readonly empty: Uint16Array
}

const blockLength = 4096
const cachedBlocks = 4096
const readConcurrency = 8
/** A topic without a transaction in this much of its newest records is read no further. */
const probeBytes = 8 * 1024 * 1024

export class EmptyOffsets {
  readonly #cluster: ClusterView
  readonly #blocks = new RecentMap<string, Block>(cachedBlocks)
  /** The topics in which any partition has shown an empty offset. */
  readonly #transactional = new RecentMap<TopicId, true>(cachedBlocks)

  constructor(cluster: ClusterView) {
    this.#cluster = cluster
  }

  /** Adds `emptyBits`. It reads for at most half of the remaining time, and the next call continues. */
  async mark(level: Level, partitions: readonly JobBounds[]): Promise<readonly JobBounds[]> {
    const cluster = this.#cluster
    const { clock } = cluster.ports
    const untilMs = clock.nowMs() + remainingMs(clock, level.deadline) / 2
    const share =
      1 / Math.max(1, partitions.filter((one) => one.startOffset < one.endOffset).length)
    cluster.use(level.topic, 'inspect')
    try {
      await awaitTopic(cluster, level.topic, level.deadline)
      const markAll = async (budgetBytes: number): Promise<readonly JobBounds[]> =>
        mapBounded(readConcurrency, partitions, async (bounds) =>
          this.#markPartition(level, bounds, { untilMs, share, budgetBytes }),
        )
      const isTransactional = (): boolean => this.#transactional.get(level.topicId) === true
      if (!isTransactional()) await markAll(share * probeBytes)
      return isTransactional() ? await markAll(Infinity) : partitions
    } finally {
      cluster.release(level.topic, 'inspect')
    }
  }

  async #markPartition(
    { topic, topicId, deadline }: Level,
    bounds: JobBounds,
    { untilMs, share, budgetBytes }: Readonly<Record<'untilMs' | 'share' | 'budgetBytes', number>>,
  ): Promise<JobBounds> {
    const { partition, startOffset, endOffset } = bounds
    const floor = Math.max(startOffset, endOffset - 8 * Math.floor(share * emptyBitsBytesMax))
    let bits: Uint8Array | undefined
    let leftBytes = budgetBytes
    for (let end: number = endOffset; end > floor && leftBytes > 0;) {
      const base = Math.floor((end - 1) / blockLength) * blockLength
      const key = `${topicId} ${partition} ${base}`
      const known = this.#blocks.get(key) ?? { end: base, bytes: 0, empty: [] }
      const query = {
        topic,
        partition,
        from: Math.max(known.end, startOffset),
        end,
        bytesMax: leftBytes,
        untilMs,
      }
      const read = await readEmptyOffsets(this.#cluster, query, deadline)
      const empty = Uint16Array.from([...known.empty, ...read.empty.map((at) => at - base)])
      const bytes = known.bytes + read.bytes
      this.#blocks.set(key, {
        end: read.stableEnd,
        bytes,
        empty: empty.filter((at) => base + at < read.stableEnd),
      })
      for (const at of empty.filter((one) => floor <= base + one && base + one < end)) {
        const index = endOffset - 1 - base - at
        bits ??= new Uint8Array(Math.ceil((endOffset - floor) / 8))
        bits[index >> 3] = (bits[index >> 3] ?? 0) | (1 << (index & 7))
      }
      if (bits !== undefined) this.#transactional.set(topicId, true)
      else if (read.bytes >= leftBytes) {
        // Large jobs have used up the budget at the start of the block, so its newest offsets are still unread.
        const from = Math.max(read.stableEnd, end - Math.max(1, read.stableEnd - query.from))
        const tail = await readEmptyOffsets(
          this.#cluster,
          { ...query, from, bytesMax: 2 * leftBytes },
          deadline,
        )
        if (tail.empty.length > 0) this.#transactional.set(topicId, true)
      }
      leftBytes -= bytes
      end = base
    }
    return { ...bounds, ...(bits && { emptyBits: bits }) }
  }
}
