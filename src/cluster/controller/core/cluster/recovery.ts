/**
 * Builds the metadata that a cluster resumes from after `sluice quorum recover`. All brokers are stopped at that point,
 * and the lost controllers may have committed changes that this image lacks. So every broker is fenced, no partition
 * has a leader, and epochs and producer IDs skip past any value that may have been assigned.
 * `election/election.ts` elects the next leaders.
 */
import { assert } from '../../../../base/assert.ts'
import { epoch, partitionEpoch, type DirectoryId, type NodeId } from '../../../../base/id.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
  recoveryEpochStep as epochStep,
} from '../../../metadata/core/image/image.ts'
import { isLostLog } from '../election/log-reports.ts'

const epochMax = 0x7fffffff
/**
 * Exceeds the number of producer IDs allocated in that time. A reused ID would make new records look like duplicates.
 */
export const producerIdStep = 1_000_000_000

/**
 * Whether a partition has had no leader since a recovery. This is encoded in its leader epoch, which avoids a new
 * metadata record that older releases could not read.
 */
export function isRecovering(partition: {
  readonly leader?: number | undefined
  readonly leaderEpoch: number
}): boolean {
  const { leader, leaderEpoch } = partition
  return leader === undefined && leaderEpoch > 0 && leaderEpoch % epochStep === 0
}

/** Returns the image to resume from. `lostBrokers` are left without directories, so no election waits for them. */
export function recoveredImage(
  image: MetadataImage,
  lostBrokers: readonly NodeId[],
): MetadataImage {
  let { brokers, topics } = image
  for (const broker of image.brokers.values()) {
    // An earlier run of the command may have wrongly declared this broker lost.
    const kept =
      broker.directoryIds.length > 0 ? broker.directoryIds : directoriesOf(image, broker.id)
    brokers = brokers.set(broker.id, {
      ...broker,
      isFenced: true,
      inControlledShutdown: false,
      directoryIds: lostBrokers.includes(broker.id) ? [] : kept,
    })
  }
  for (const topic of image.topics.values())
    topics = topics.set(topic.id, {
      ...topic,
      partitions: topic.partitions.map(recoveredPartition),
    })
  return { ...image, brokers, topics, nextProducerId: image.nextProducerId + producerIdStep }
}

/** The partition without a leader, and with epochs beyond any that may have been assigned. */
export function recoveredPartition(before: PartitionRegistration): PartitionRegistration {
  const { leader: _, ...partition } = before
  const { replicas, isr, elr } = partition
  return {
    ...partition,
    isr: [],
    elr: replicas.filter((id) => isr.includes(id) || elr.includes(id)),
    leaderEpoch: epoch(skipEpochs(partition.leaderEpoch)),
    partitionEpoch: partitionEpoch(skipEpochs(partition.partitionEpoch)),
  }
}

function skipEpochs(known: number): number {
  const next = (Math.floor(known / epochStep) + 2) * epochStep
  assert(next < epochMax, `no epochs are left after ${known}`)
  return next
}

function directoriesOf(image: MetadataImage, id: NodeId): readonly DirectoryId[] {
  const ids = new Set<DirectoryId>()
  for (const { partitions } of image.topics.values())
    for (const { replicas, directories } of partitions) {
      const directoryId = directories[replicas.indexOf(id)]
      if (directoryId !== undefined) ids.add(directoryId)
    }
  return [...ids]
}

/** A topic-partition and its replica assignment. */
export interface AffectedPartition {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly NodeId[]
}

/** The partitions that lose data when some disks are lost. */
export interface DataLoss {
  /** No replica is left. */
  readonly lostPartitions: readonly AffectedPartition[]
  /** Only out-of-sync replicas are left, so the newest records may be lost. */
  readonly incompletePartitions: readonly AffectedPartition[]
}

/** Finds the partitions that lose records if the directories matching `isLost` are gone. */
export function planDataLoss(
  image: MetadataImage,
  isLost: (broker: NodeId, directoryId: DirectoryId | undefined) => boolean,
): DataLoss {
  const wiped = new Set<string>()
  for (const { id, uncleanLogs } of image.brokers.values())
    for (const log of uncleanLogs)
      if (isLostLog(log)) wiped.add(`${id}/${log.topicId}/${log.partition}`)
  const lostPartitions: AffectedPartition[] = []
  const incompletePartitions: AffectedPartition[] = []
  const topics = [...image.topics.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1))
  for (const topic of topics)
    for (const [partition, { replicas, directories, isr, elr }] of topic.partitions.entries()) {
      const left = replicas.filter(
        (id, at) => !isLost(id, directories[at]) && !wiped.has(`${id}/${topic.id}/${partition}`),
      )
      const affected = { topic: topic.name, partition, replicas }
      if (left.length === 0) lostPartitions.push(affected)
      else if (!left.some((id) => isr.includes(id) || elr.includes(id)))
        incompletePartitions.push(affected)
    }
  return { lostPartitions, incompletePartitions }
}
