/**
 * Produce: appends record batches to partitions. Requests go to the partition leaders. Modeled on Kafka's Produce v12,
 * with topic IDs as in v13.
 */
import {
  bytes,
  count,
  either,
  error,
  literal,
  kafkaOnly,
  list,
  trueOrAbsent,
  offset,
  optional,
  partition,
  shape,
  text,
  topicId,
  type Value,
} from './shape.ts'
import { needsTransaction, needsTopics, zeroOffset } from './guards.ts'
import { notAudited } from './audited-change.ts'
import { defineOperation } from './operation.ts'

/**
 * 0 responds immediately, 1 once the records are durable on the leader, and `all` once they are on every member of the
 * maximal ISR.
 */
export const acks = either(literal(0), literal(1), literal('all'))
/**
 * The acknowledgements that a produce request waits for.
 *
 * @useDeclaredType
 */
export type Acks = Value<typeof acks>

/** One or more complete v2 record batches for one partition, back to back. */
export const partitionProduce = shape({
  topicId,
  partition,
  /**
   * One or more complete v2 record batches, back to back.
   *
   * The broker overwrites the base offset and leader epoch in place, so the sender must not reuse these bytes
   * before the response. The broker may free its own bytes after the append, so its code must keep no view of
   * them.
   */
  records: bytes,
  /** The producer has no earlier batch outstanding, so a partition that does not know it accepts any sequence number. */
  resumes: kafkaOnly(trueOrAbsent),
})
export type PartitionProduce = Value<typeof partitionProduce>

/** The result for the request entry with the same index. */
export const partitionProduced = shape({
  topicId,
  partition,
  /** Absent on success. */
  error: optional(error),
  /** Indexes within the batch of the invalid records that caused the batch to be rejected (KIP-467). */
  wrongRecords: kafkaOnly(list(count)),
  /** The batch is out of order only because the partition does not know its producer. */
  isUnknownProducer: kafkaOnly(trueOrAbsent),
  /** Offset of the first record, or 0 on error. */
  baseOffset: offset,
  /** The log append time in ms since the Unix epoch, if the topic uses LogAppendTime. */
  logAppendTimeMs: optional(count),
  logStartOffset: offset,
})
export type PartitionProduced = Value<typeof partitionProduced>

const produceTopics = needsTopics<PartitionProduced>('write', (topicPartition, error) => ({
  ...topicPartition,
  error,
  baseOffset: zeroOffset,
  logStartOffset: zeroOffset,
}))

export const produce = defineOperation({
  service: 'Log',
  handledBy: 'partition-leader',
  stream: 'only',
  carriesRecords: true,
  /** A partition may appear more than once; its entries are appended in order. */
  request: shape({
    /** The required acknowledgements. */
    acks,
    /** The transaction to which transactional batches belong. */
    transactionalId: optional(text),
    /**
     * The producer adds partitions to its transaction explicitly, so the first write to a partition only verifies that
     * it did (KIP-890).
     */
    addsPartitions: optional(trueOrAbsent),
    /** The batches to append, by partition. */
    partitions: list(partitionProduce),
  }),
  /** One result per entry, in request order. */
  response: shape({ partitions: list(partitionProduced) }),
  permission: (access, request) => {
    const { transactionalId } = request
    const denial =
      transactionalId === undefined ? undefined : needsTransaction(access, { transactionalId })
    return denial ?? produceTopics(access, request)
  },
  // Appends must keep their order, so the handler waits for the log itself.
  addresses: undefined,
  audit: notAudited,
  writtenBytes: producedBytes,
})
export type ProduceRequest = Value<typeof produce.request>
export type ProduceResponse = Value<typeof produce.response>

/** The size of the records in a request. */
export function producedBytes(request: {
  readonly partitions: readonly PartitionProduce[]
}): number {
  return request.partitions.reduce((sum, { records }) => sum + records.length, 0)
}
