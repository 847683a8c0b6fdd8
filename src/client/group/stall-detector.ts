/**
 * Detects partitions that have pending records but make no progress, and diagnoses the likely cause. `GroupSession`
 * checks periodically, and reports each stall once.
 */
import { type Offset } from '../../base/id.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { requestOffsets } from '../cluster/request-leaders.ts'
import { type GroupPartition } from './group-partition.ts'

interface LastProgress {
  readonly offset: Offset | undefined
  sinceMs: number
  isReported: boolean
}

/** Tracks when each partition last made progress. */
export class StallDetector {
  readonly #lastProgress = new WeakMap<GroupPartition, LastProgress>()
  readonly #stuckAfterMs: number

  /** A partition is stuck if it has pending records and stays at one offset for `stuckAfterMs`. */
  constructor(stuckAfterMs: number) {
    this.#stuckAfterMs = stuckAfterMs
  }

  /** True if the partition has made no progress for `stuckAfterMs` and that has not been reported yet. */
  isDue(partition: GroupPartition, nowMs: number): boolean {
    const at = partition.committable()
    const progress = this.#lastProgress.get(partition)
    if (progress?.offset !== at || progress === undefined) {
      this.#lastProgress.set(partition, { offset: at, sinceMs: nowMs, isReported: false })
      return false
    }
    // A paused partition is not fetched, so it is unknown whether it has pending records.
    if (!partition.reader.isPaused && !hasPending(partition)) progress.sinceMs = nowMs
    return !progress.isReported && nowMs - progress.sinceMs >= this.#stuckAfterMs
  }

  /**
   * Called for a due partition once its end offset is known. Returns true, and counts the stall as reported, if it has
   * pending records.
   */
  confirm(partition: GroupPartition, nowMs: number): boolean {
    const progress = this.#lastProgress.get(partition)
    if (progress === undefined) return false
    progress.sinceMs = nowMs
    progress.isReported = hasPending(partition)
    return progress.isReported
  }
}

/** A partition whose start offset is unresolved counts as having pending records. */
function hasPending(partition: GroupPartition): boolean {
  const { highWatermark } = partition.reader
  const at = partition.committable()
  return at === undefined || (highWatermark !== undefined && highWatermark > at)
}

/** Explains why a partition is making no progress and, where possible, what to do about it. */
export function causeOfStall({ reader, unfinished, failed }: GroupPartition): string {
  const { failure, fetchOffset, highWatermark = 0, lastStableOffset, position } = reader
  const at = unfinished ?? position
  if (failed !== undefined && failed.offset === at) {
    const times = failed.attemptCount === 1 ? 'once' : `${failed.attemptCount} times`
    return `The record at offset ${at} is being retried. It failed ${times}: ${failed.reason}`
  }
  if (unfinished !== undefined)
    return `The record at offset ${unfinished} is not done: its handler is still running, or done() was not called.`
  if (reader.isPaused) return 'The partition is paused: call resume() to continue.'
  if (failure !== undefined) return `The partition cannot be read: ${failure}`
  if (position === undefined)
    return 'The committed offset is unknown: a transactional offset commit is pending, or no broker is responding.'
  if (reader.peek() !== undefined)
    return 'Records were fetched but not consumed: the application is busy with other records or has left its loop.'
  if (
    fetchOffset === lastStableOffset &&
    lastStableOffset !== undefined &&
    lastStableOffset < highWatermark
  )
    return `A transaction is open at offset ${lastStableOffset}. To find its producer, run: sluice transaction find-hanging`
  return `The leader has returned no records after offset ${position} for a while.`
}

/** Looks up the end offsets of partitions that are not being fetched. */
export async function refreshEndOffsets(
  cluster: ClusterView,
  partitions: readonly GroupPartition[],
  until: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<void> {
  const queries = partitions.map(({ reader: { topic, partition } }) => {
    return { topic, partition, question: { type: 'latest' } as const }
  })
  const found = await requestOffsets(cluster, queries, until)
  for (const [index, { reader }] of partitions.entries()) {
    const result = found[index]
    if (result?.ok === true) reader.highWatermark = result.value.highWatermark
  }
}
