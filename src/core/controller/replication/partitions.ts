/** Finds partitions in an image. Scanning 100,000 partitions takes a few milliseconds. */
import { partitionIndex } from '../../../base/id.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
  type TopicImage,
} from '../../metadata/image/image.ts'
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
