/** Lists what a sequence of metadata records changed, so that readers of the next image can skip the rest. */
import { type NodeId, type TopicId } from '../../../../base/id.ts'
import { type MetadataImage } from '../image/image.ts'

/**
 * The keys of what changed between two images. The new values are in the later image. Within a changed topic, an
 * unchanged partition is the same object in both images.
 */
export interface MetadataDelta {
  /** New topics, and topics with a changed partition. Never includes a removed topic. */
  readonly topicIdsChanged: ReadonlySet<TopicId>
  readonly topicIdsRemoved: ReadonlySet<TopicId>
  readonly brokersChanged: ReadonlySet<NodeId>
  /** Resources: `topic/NAME`, `broker/ID`, `cluster/`. */
  readonly configsChanged: ReadonlySet<string>
  readonly featuresChanged: ReadonlySet<string>
}

export const emptyDelta: MetadataDelta = {
  topicIdsChanged: new Set(),
  topicIdsRemoved: new Set(),
  brokersChanged: new Set(),
  configsChanged: new Set(),
  featuresChanged: new Set(),
}

/** Combines two consecutive deltas. */
export function mergeDeltas(earlier: MetadataDelta, later: MetadataDelta): MetadataDelta {
  const topicIdsRemoved = earlier.topicIdsRemoved.union(later.topicIdsRemoved)
  const topicIdsTouched = earlier.topicIdsChanged.union(later.topicIdsChanged)
  return {
    topicIdsChanged: topicIdsTouched.difference(topicIdsRemoved),
    topicIdsRemoved,
    brokersChanged: earlier.brokersChanged.union(later.brokersChanged),
    configsChanged: earlier.configsChanged.union(later.configsChanged),
    featuresChanged: earlier.featuresChanged.union(later.featuresChanged),
  }
}

/**
 * The brokers that were registered, changed or removed between two images. A shorter list of unclean logs is no change:
 * it shrinks with each ISR that the broker joins, which does not affect other partitions.
 */
export function changedBrokers(
  { brokers: before }: MetadataImage,
  { brokers: after }: MetadataImage,
  delta: MetadataDelta | 'reload',
): readonly NodeId[] {
  const ids =
    delta === 'reload' ? new Set([...after.keys(), ...before.keys()]) : delta.brokersChanged
  return [...ids].filter(
    (id) => !after.has(id) || after.get(id)?.changeOffset !== before.get(id)?.changeOffset,
  )
}
