/** Finds partitions in an image. Scanning 100,000 partitions takes a few milliseconds. */
import { type NodeId, partitionIndex } from '../../../../base/id.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
  type TopicImage,
} from '../../../metadata/core/image/image.ts'
import { type ImagePartition } from './eligibility.ts'

/** Returns all matching partitions, in image order. */
export function partitionsWhere(
  image: MetadataImage,
  matches: (partition: PartitionRegistration, topic: TopicImage) => boolean,
): readonly ImagePartition[] {
  const targets: ImagePartition[] = []
  for (const topic of image.topics.values()) {
    topic.partitions.forEach((partition, index) => {
      if (matches(partition, topic)) targets.push({ topic, partition: partitionIndex(index) })
    })
  }
  return targets
}

/** Each set is listed once, however many partitions have it. */
const replicaSets = new WeakMap<MetadataImage['topics'], readonly (readonly NodeId[])[]>()

/** The replicas of each partition that the broker has a replica of. */
export function replicaSetsOf(
  { topics }: MetadataImage,
  id: NodeId,
): readonly (readonly NodeId[])[] {
  let sets = replicaSets.get(topics)
  if (sets === undefined) {
    const byKey = new Map<string, readonly NodeId[]>()
    for (const { partitions } of topics.values())
      for (const { replicas } of partitions)
        byKey.set(replicas.toSorted((left, right) => left - right).join(), replicas)
    sets = [...byKey.values()]
    replicaSets.set(topics, sets)
  }
  return sets.filter((replicas) => replicas.includes(id))
}
