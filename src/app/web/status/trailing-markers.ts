/**
 * Finds groups whose lag consists only of transaction markers and aborted records. Many clients commit the offset after their
 * last record, which leaves the marker as lag indefinitely. Such a group must not be reported as stuck.
 */
import { concatBytes } from '../../../base/bytes.ts'
import { offset as offsetOf } from '../../../base/id.ts'
import {
  forEachBatch,
  isControl,
  nextOffset,
  recordCount,
} from '../../../protocol/core/record/batch-header.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { type VisibleTopic } from '../visible-topics.ts'
import { brokerTimeoutMs } from '../partition-offsets.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { type GroupPosition, type ClusterStatus } from './cluster-status.ts'

/** The largest lag that is checked. A few markers and aborted records may follow each other. */
const lagMax = 16
/** Maximum fetches per poll. The rest wait for the next poll. */
const fetchCountMax = 200

/**
 * Determines for each small, unchanged lag whether it contains no records. Results of earlier polls are reused, so an
 * idle cluster needs no fetches.
 */
export async function findTrailingMarkers(
  access: ClusterAccess,
  input: Pick<ClusterStatus, 'groups'> & {
    readonly topics: readonly VisibleTopic[]
    readonly before: ClusterStatus['markers'] | undefined
  },
): Promise<ClusterStatus['markers']> {
  const markers = new Map<string, boolean>()
  const pending = new Map<string, GroupPosition>()
  for (const { described, positions } of input.groups.values())
    for (const progress of positions.filter(({ lag = 0 }) => lag > 0 && lag <= lagMax)) {
      const known = input.before?.get(keyOf(progress))
      const isUnchanged = described.members.length === 0 || progress.stuckMs > 0
      if (known !== undefined) markers.set(keyOf(progress), known)
      else if (isUnchanged && pending.size < fetchCountMax) pending.set(keyOf(progress), progress)
    }
  const topics = new Map(input.topics.map((topic) => [topic.id, topic]))
  const unresponsive = new Set<number>()
  await mapBounded(
    8,
    [...pending],
    async ([key, { topicId, partition: index, offset, lag = 0 }]) => {
      const { leader, partition } = topics.get(topicId)?.partitions[index] ?? {}
      if (leader === undefined || partition === undefined || unresponsive.has(leader)) return
      const partitions = [{ topicId, partition, fetchOffset: offsetOf(offset), bytesMax: 4096 }]
      const request = {
        waitMsMax: 0,
        bytesMin: 1,
        bytesMax: 4096,
        isolation: 'committed',
        partitions,
      } as const
      const outcome = await access.requestBroker(leader, { api: 'fetch', request }, brokerTimeoutMs)
      if (!outcome.ok) unresponsive.add(leader)
      const bytes = concatBytes(
        (outcome.ok ? outcome.value.partitions[0]?.records : undefined) ?? [],
      )
      if (bytes.length > 0) markers.set(key, emptyUpTo(bytes, offset) >= offset + lag)
    },
  )
  return markers
}

/** Moves the next offset of such groups past the markers. Their reported lag is unchanged. */
export function skipTrailingMarkers(
  groups: ClusterStatus['groups'],
  markers: ClusterStatus['markers'],
): ClusterStatus['groups'] {
  const skipped = (progress: GroupPosition): GroupPosition =>
    markers.get(keyOf(progress)) === true
      ? { ...progress, offset: progress.offset + (progress.lag ?? 0), hasOnlyMarkers: true }
      : progress
  return new Map(
    Array.from(groups, ([name, group]) => [
      name,
      { ...group, positions: group.positions.map(skipped) },
    ]),
  )
}

/** The offset up to which the batches have no committed records. Aborted batches arrive empty under read_committed. */
function emptyUpTo(bytes: Uint8Array, from: number): number {
  let end = from
  let hasRecord = false
  forEachBatch(bytes, (at) => {
    hasRecord ||= !isControl(bytes, at) && recordCount(bytes, at) > 0
    if (!hasRecord) end = nextOffset(bytes, at)
  })
  return end
}

function keyOf({ topicId, partition, offset, lag = 0 }: GroupPosition): string {
  return `${topicId} ${partition} ${offset} ${lag}`
}
