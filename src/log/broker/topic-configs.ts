/**
 * Resolves and caches the topic settings that the replica manager applies to each replica. An image can change all
 * partitions at once, so a setting is resolved once per topic, not once per partition.
 */
import {
  topicConfig,
  topicResource,
  type NodeConfigContext,
} from '../../config/effective-config.ts'
import { restoreKey } from '../../config/record-origins.ts'
import { type TopicConfig } from '../../config/settings/topic-settings.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { type TopicId } from '../../base/id.ts'
import { type MetadataDelta } from '../../cluster/metadata/core/delta/delta.ts'

interface ResolvedTopic {
  readonly name: string
  /** The configs that it was resolved from. */
  readonly source: MetadataImage['configs']
  readonly config: TopicConfig
  readonly isRestoring: boolean
}

const noConfigs = {}

export class TopicConfigs {
  readonly #nodeConfig: NodeConfigContext
  /** Keyed by a topic's overrides object. All topics without overrides share one entry. */
  #configs = new WeakMap<object, TopicConfig>()
  #last: ResolvedTopic | undefined

  constructor(nodeConfig: NodeConfigContext) {
    this.#nodeConfig = nodeConfig
  }

  /** Must be called when the configuration of the cluster or of this broker changes. */
  clear(): void {
    this.#configs = new WeakMap()
    this.#last = undefined
  }

  of(image: MetadataImage, name: string): ResolvedTopic {
    const { configs } = image
    if (this.#last?.name === name && this.#last.source === configs) return this.#last
    const overrides = configs.get(topicResource(name))
    const config =
      this.#configs.get(overrides ?? noConfigs) ?? topicConfig(image, this.#nodeConfig, name)
    this.#configs.set(overrides ?? noConfigs, config)
    this.#last = {
      name,
      source: configs,
      config,
      isRestoring: overrides?.[restoreKey] !== undefined,
    }
    return this.#last
  }
}

/** The topics whose configuration overrides changed. */
export function configuredTopics(image: MetadataImage, delta: MetadataDelta): readonly TopicId[] {
  const prefix = topicResource('')
  return [...delta.configsChanged]
    .filter((resource) => resource.startsWith(prefix))
    .flatMap((resource) => image.topicIds.get(resource.slice(prefix.length)) ?? [])
}
