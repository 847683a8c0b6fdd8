/** The topic ID and partition under which storage keeps the metadata log. */
import { partitionIndex, topicId } from '../../../base/id.ts'

/** The same ID that Kafka uses for `__cluster_metadata`. */
export const metadataTopicId = topicId('AAAAAAAAAAAAAAAAAAAAAQ')

export const metadataPartition = partitionIndex(0)
