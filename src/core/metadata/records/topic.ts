/** The metadata records that create and delete topics (KIP-631). */
import { text, topicId, type Value } from '../../api/shape.ts'
import { record } from './layout.ts'

/** Creates a topic. Its partitions follow in the same batch. */
export const topic = record('topic', 2, { name: text, topicId })
export type TopicRecord = Value<typeof topic>

/** Deletes a topic with its partitions and configs. */
export const removeTopic = record('remove-topic', 9, { topicId })
