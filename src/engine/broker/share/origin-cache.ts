/** Finds the origins of a partition for share fetches. A topic's config is parsed once, not for every response. */
import { topicResource } from '../../../core/config/effective-config.ts'
import {
  originsKey,
  parseOrigins,
  type PartitionOrigin,
  partitionOrigins,
  type TopicOrigin,
} from '../../../core/config/record-origins.ts'
import { type MetadataImage } from '../../../core/metadata/image/image.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'

export class OriginCache {
  /** Keyed by a topic's overrides object, which every change replaces. */
  readonly #parsed = new WeakMap<object, readonly TopicOrigin[]>()

  /** Returns undefined unless the topic was restored or mirrored. */
  of(image: MetadataImage, hosted: HostedPartition): readonly PartitionOrigin[] | undefined {
    const overrides = image.configs.get(topicResource(hosted.topicName))
    const value = overrides?.[originsKey] ?? ''
    if (overrides === undefined || value === '') return undefined
    const origins = this.#parsed.get(overrides) ?? parseOrigins(value) ?? []
    this.#parsed.set(overrides, origins)
    return partitionOrigins(origins, hosted.partition)
  }
}
