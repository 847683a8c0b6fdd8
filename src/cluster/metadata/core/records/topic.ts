/** The metadata records that create and delete topics (KIP-631). */
import { optional, text, topicId, type Value } from '../../../../protocol/core/api/shape.ts'
import { record, times } from './layout.ts'

/** Creates a topic. Its partitions follow in the same batch. */
export const topic = record('topic', 2, { name: text, topicId })
export type TopicRecord = Value<typeof topic>

/** Sets or, without `replicationFactor`, clears `TopicImage.targetFactor`. Since `metadata.version` 10. */
export const topicTargetFactor = record('topic-target-factor', 1004, {
  topicId,
  replicationFactor: optional(times),
})
export type TopicTargetFactorRecord = Value<typeof topicTargetFactor>

/** Deletes a topic with its partitions and configs. */
export const removeTopic = record('remove-topic', 9, { topicId })
