/**
 * The Kafka APIs that features add to broker listeners. They are not in `operations.ts`, because their plans are typed
 * over that list, and clients do not need them.
 */
import { type KafkaApi } from '../protocol/kafka/core/apis/plan.ts'
import { streams } from './streams/kafka.ts'
import { queues } from './queues/kafka.ts'

export const featureKafkaApis: readonly KafkaApi[] = [
  // Without a feature, its APIs are not advertised.
  ...streams,
  ...queues,
]
