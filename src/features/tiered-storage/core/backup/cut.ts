/**
 * A cut chooses an end offset for every partition, and the offsets and share states of every group, such that together
 * they form a state to which the cluster can be restored. One broker sends each step to all brokers, and begins the
 * next step only when all have responded:
 *
 *   prepare    note the partitions that the broker leads and their start offsets, and pause their compaction
 *   pause      delay new commits, and wait until every earlier commit has all its markers
 *   groups     read the committed offsets and share states
 *   scheduled  read the high watermarks of __scheduled and of the `.settled` topics
 *   topics     read all other high watermarks
 *   resume     let commits continue, read the high watermark of _schemas, and confirm every leadership
 *   upload     copy the records up to those offsets
 *
 * No commit marker is written between `pause` and `resume`, so a transaction has all its markers in the cut or none.
 * The other steps follow the flow of a record: a job is scheduled before it is acknowledged, a scheduled record is
 * delivered before its entry is deleted, a dead-letter record is retried before it is marked as handled, and a schema is
 * registered before it is used. A record that moves during the cut may therefore appear twice, but is never missing.
 *
 * Unavailable partitions, and what depends on them, are skipped from `pause` on (`partial-point.ts`).
 */
import { partitionIndex, partitionKey } from '../../../../base/id.ts'
import { type BackupStepRequest, type BackupStepResponse } from '../api/backup.ts'
import { scheduledTopic, schemasTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { type TopicOwnership } from '../../../../cluster/ownership/core/topic-ownership.ts'
import { type Outage } from './partial-point.ts'
import { type PointGaps } from './restore-point.ts'
import { type CutTopics } from './selection.ts'

export type CutStep = BackupStepRequest['step']

/** The steps before `upload`, in order. */
export const cutSteps: readonly CutStep[] = [
  'prepare',
  'pause',
  'groups',
  'scheduled',
  'topics',
  'resume',
]

/** Returns the step in which the end offsets of a topic are read. */
export function samplingStep(topicName: string, ownership: TopicOwnership): CutStep {
  if (topicName === scheduledTopic || ownership.ownerOf(topicName)?.role === 'settled')
    return 'scheduled'
  return topicName === schemasTopic ? 'resume' : 'topics'
}

/**
 * Returns the name of a partition outside `gaps` that no broker has led throughout the cut. The topics must come from
 * an image that is at least as new as that of every broker, or a transaction could include a partition that it does not
 * list.
 */
export function findUncovered(
  { copied, coordinators }: CutTopics,
  responses: readonly BackupStepResponse[],
  gaps: PointGaps | undefined,
): string | undefined {
  const covered = new Set(responses.flatMap(({ led }) => led.map(partitionKey)))
  const missing = new Set(gaps?.topics.map(({ id }) => id))
  const shards = new Set(gaps?.coordinators.map(({ topic, partition }) => `${topic}-${partition}`))
  for (const { id: topicId, name, partitions } of [...copied, ...coordinators])
    for (const index of missing.has(topicId) ? [] : partitions.keys()) {
      const isCovered = covered.has(partitionKey({ topicId, partition: partitionIndex(index) }))
      if (!isCovered && !shards.has(`${name}-${index}`)) return `${name}-${index}`
    }
  return undefined
}

/** Whether a partition that is in both images has begun a new leader epoch. */
export function haveLeadersChanged(before: MetadataImage, after: MetadataImage): boolean {
  return after.topics.values().some((topic) => {
    const known = before.topics.get(topic.id)
    if (known === undefined || known === topic) return false
    return known.partitions.some(
      ({ leaderEpoch }, index) => leaderEpoch !== topic.partitions[index]?.leaderEpoch,
    )
  })
}

/** What brokers ignore during a cut: the gaps, and unselected topics in which a commit could not be completed. */
export function skippedBy(
  image: MetadataImage,
  { unavailable }: Outage,
  gaps: PointGaps | undefined,
): Pick<BackupStepRequest, 'skippedTopics' | 'skippedShards'> {
  const skippedShards = (gaps?.coordinators ?? []).flatMap(({ topic, partition }) => {
    const topicId = image.topicIds.get(topic)
    return topicId === undefined ? [] : { topicId, partition }
  })
  const topics = new Set(unavailable.map(({ topicId }) => topicId))
  for (const { id } of gaps?.topics ?? []) topics.add(id)
  for (const { topicId } of skippedShards) topics.delete(topicId)
  return {
    ...(topics.size > 0 && { skippedTopics: [...topics] }),
    ...(skippedShards.length > 0 && { skippedShards }),
  }
}
