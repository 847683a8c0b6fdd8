/** Decides which topics a restore point includes, from `backup.topics` and what belongs to the matching topics. */
import {
  isInternalTopic,
  scheduledTopic,
  schemasTopic,
} from '../../../../protocol/core/api/internal-topics.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import { restoreKey } from '../../../../config/record-origins.ts'
import {
  type MetadataImage,
  type TopicImage,
} from '../../../../cluster/metadata/core/image/image.ts'
import { deadLetterKey } from '../../../../cluster/ownership/core/names.ts'
import { TopicOwnership } from '../../../../cluster/ownership/core/topic-ownership.ts'

/** The topics that take part in a cut. */
export interface CutTopics {
  /** The topics whose records are copied. */
  readonly copied: readonly TopicImage[]
  /** The coordinators' topics, whose state is read instead. */
  readonly coordinators: readonly TopicImage[]
}

/** Ownership as a broker sees it. The image has no groups. */
export function ownershipOf(image: MetadataImage): TopicOwnership {
  const topics = [...image.topics.values()].map(({ name }) => ({
    name,
    configs: image.configs.get(topicResource(name)) ?? {},
  }))
  return new TopicOwnership({ topics })
}

/** Selects the topics that match and their companions, except those that are being restored. */
export function cutTopics(image: MetadataImage, matches: (name: string) => boolean): CutTopics {
  const all = [...image.topics.values()]
  const selected = new Set([...selectedNames(image, matches), scheduledTopic, schemasTopic])
  const isRestoring = (name: string): boolean =>
    image.configs.get(topicResource(name))?.[restoreKey] !== undefined
  return {
    copied: all.filter(({ name }) => selected.has(name) && !isRestoring(name)),
    coordinators: all.filter(({ name }) => isInternalTopic(name) && name !== scheduledTopic),
  }
}

function selectedNames(
  image: MetadataImage,
  matches: (name: string) => boolean,
): ReadonlySet<string> {
  const names = [...image.topicIds.keys()].filter((name) => !isInternalTopic(name))
  const matching = names.filter((name) => matches(name))
  if (matching.length === 0 || matching.length === names.length) return new Set(matching)
  const ownership = ownershipOf(image)
  // The image does not say which topics a share group reads, so any selected topic may be the queue of these.
  const deadLetterTopics = [...image.configs.values()].flatMap(
    (values) => values[deadLetterKey] ?? [],
  )
  return ownership.withCompanions([
    ...matching,
    ...ownership.unattachedRetryTopics(),
    ...deadLetterTopics.filter((name) => image.topicIds.has(name)),
  ])
}
