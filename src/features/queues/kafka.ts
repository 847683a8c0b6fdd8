/** The Kafka APIs of share groups (KIP-932). */
import { type KafkaApi } from '../../protocol/kafka/core/apis/plan.ts'
import { shareAcknowledge, shareFetch } from './core/kafka/share-fetch.ts'
import {
  alterShareGroupOffsets,
  deleteShareGroupOffsets,
  describeShareGroupOffsets,
  shareGroupDescribe,
  shareGroupHeartbeat,
} from './core/kafka/share-groups.ts'

export const queues: readonly KafkaApi[] = [
  shareGroupHeartbeat,
  shareGroupDescribe,
  shareFetch,
  shareAcknowledge,
  describeShareGroupOffsets,
  alterShareGroupOffsets,
  deleteShareGroupOffsets,
]
