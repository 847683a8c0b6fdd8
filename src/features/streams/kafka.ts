/** The Kafka APIs of Streams groups (KIP-1071). */
import { type KafkaApi } from '../../protocol/kafka/core/apis/plan.ts'
import { streamsGroupDescribe, streamsGroupHeartbeat } from './core/kafka/streams-groups.ts'

export const streams: readonly KafkaApi[] = [streamsGroupHeartbeat, streamsGroupDescribe]
