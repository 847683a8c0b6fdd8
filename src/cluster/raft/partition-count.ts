/** Keeps the quorum informed of the number of partitions. The cost of an image is proportional to its changed topics. */
import { type TopicId } from '../../base/id.ts'
import { emptyImage } from '../metadata/core/image/empty.ts'
import { type MetadataImage } from '../metadata/core/image/image.ts'
import { type MetadataPublisher } from './metadata-publisher.ts'
import { type Quorum } from './raft-driver.ts'

/** Runs until `signal` aborts. */
export async function reportPartitionCount(
  metadata: MetadataPublisher,
  quorum: Pick<Quorum, 'notePartitionCount'>,
  signal: AbortSignal,
): Promise<void> {
  let before = emptyImage
  let count = 0
  for (;;) {
    const publication = await metadata.next(before.offset, signal)
    if (publication === undefined) return
    const { image } = publication
    for (const id of image.topics.changedKeys(before.topics))
      count += partitionCountOf(image, id) - partitionCountOf(before, id)
    before = image
    // Reported even if unchanged, because a quorum node that restarts after a full disk has forgotten it.
    quorum.notePartitionCount(count)
  }
}

function partitionCountOf(image: MetadataImage, id: TopicId): number {
  return image.topics.get(id)?.partitions.length ?? 0
}
