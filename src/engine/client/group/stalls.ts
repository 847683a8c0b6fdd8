/**
 * Notices partitions in which records wait while the group does not get on, and finds the likely cause. The
 * session looks regularly, and tells the user once for each stall.
 */
import { type Offset } from '../../../base/id.ts'
import { type ClusterView } from '../cluster-view.ts'
import { askOffsets } from '../list-offsets.ts'
import { type GroupPartition } from './group-partition.ts'

interface Mark {
  readonly offset: Offset | undefined
  sinceMs: number
  isTold: boolean
}

/** Where the group was in each partition when it last got on. */
export class Stalls {
  readonly #marks = new WeakMap<GroupPartition, Mark>()
  readonly #stuckAfterMs: number

  /** A group that has been at one offset for `stuckAfterMs` while records wait is stuck there. */
  constructor(stuckAfterMs: number) {
    this.#stuckAfterMs = stuckAfterMs
  }

  /** True when the partition has not got on for `stuckAfterMs`, unless that was told. */
  isDue(partition: GroupPartition, nowMs: number): boolean {
    const at = partition.committable()
    const mark = this.#marks.get(partition)
    if (mark?.offset !== at || mark === undefined) {
      this.#marks.set(partition, { offset: at, sinceMs: nowMs, isTold: false })
      return false
    }
    // Nothing is fetched of a paused partition, so nobody knows whether records wait.
    if (!partition.reader.isPaused && !hasWaiting(partition)) mark.sinceMs = nowMs
    return !mark.isTold && nowMs - mark.sinceMs >= this.#stuckAfterMs
  }

  /** Called for a partition that is due, when its end is known: true when records wait in it. */
  tell(partition: GroupPartition, nowMs: number): boolean {
    const mark = this.#marks.get(partition)
    if (mark === undefined) return false
    mark.sinceMs = nowMs
    mark.isTold = hasWaiting(partition)
    return mark.isTold
  }
}

/** Before its start is known, all records of a partition wait. */
function hasWaiting(partition: GroupPartition): boolean {
  const { highWatermark } = partition.reader
  const at = partition.committable()
  return at === undefined || (highWatermark !== undefined && highWatermark > at)
}

/** Why the group does not get on in a partition, in a sentence that says what to do where that is known. */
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

/** Asks for the ends of partitions that are not fetched. */
export async function learnEnds(
  cluster: ClusterView,
  partitions: readonly GroupPartition[],
  until: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<void> {
  const inquiries = partitions.map(({ reader: { topic, partition } }) => {
    return { topic, partition, question: { type: 'latest' } as const }
  })
  const found = await askOffsets(cluster, inquiries, until)
  for (const [index, { reader }] of partitions.entries()) {
    const answer = found[index]
    if (answer?.ok === true) reader.highWatermark = answer.value.highWatermark
  }
}
