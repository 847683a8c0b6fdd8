/** DescribeProducers (KIP-664): returns the producer state of partitions. Any replica of a partition can respond. */
import {
  count,
  error,
  kafkaOnly,
  list,
  offset,
  optional,
  partition,
  producerEpoch,
  producerId,
  shape,
  topicId,
  type Value,
} from './shape.ts'
import { needsTopics } from './guards.ts'
import { defineOperation, listedPartitions } from './operation.ts'
import { rejectRepeats, partitionKeyOf } from './entry-limits.ts'

export const activeProducer = shape({
  producerId,
  /** The epoch of the producer's last batch or marker. */
  producerEpoch,
  /** Sequence number of the producer's last record, if known. */
  lastSequence: optional(count),
  /** Time since the producer's last batch. */
  idleMs: count,
  /** First offset of the producer's open transaction. `read_committed` consumers cannot read past it. */
  transactionStart: optional(offset),
  /** The coordinator epoch of the producer's last marker, if known. */
  coordinatorEpoch: kafkaOnly(count),
})
export type ActiveProducer = Value<typeof activeProducer>

export const describedProducers = shape({
  topicId,
  partition,
  error: optional(error),
  /** All producers for which the partition has state. */
  producers: list(activeProducer),
})
export type DescribedProducers = Value<typeof describedProducers>

export const describeProducers = defineOperation({
  service: 'Log',
  handledBy: 'partition-leader',
  isRead: true,
  /** The receiving broker must have a replica of each partition. */
  request: shape({
    /** Partitions with a replica on this broker. */
    partitions: list(shape({ topicId, partition })),
  }),
  /** One result per partition, in request order. */
  response: shape({ partitions: list(describedProducers) }),
  permission: needsTopics<DescribedProducers>('read', (topicPartition, error) => ({
    ...topicPartition,
    error,
    producers: [],
  })),
  limit: ({ partitions }) => rejectRepeats(partitions, partitionKeyOf),
  addresses: listedPartitions,
})
export type DescribeProducersRequest = Value<typeof describeProducers.request>
export type DescribeProducersResponse = Value<typeof describeProducers.response>
