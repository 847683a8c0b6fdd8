/** Append record batches to partitions; sent to their leaders. Source: Kafka Produce v12, topic ids as in v13. */
import {
  bytes,
  count,
  either,
  error,
  exactly,
  kafkaOnly,
  list,
  mark,
  offset,
  optional,
  partition,
  shape,
  text,
  topicId,
  type Value,
} from './shape.ts'

/** 0: answer at once; 1: durable on the leader; `all`: on every member of the maximal ISR. */
export const acks = either(exactly(0), exactly(1), exactly('all'))
/**
 * The acknowledgements that a produce request waits for.
 *
 * @useDeclaredType
 */
export type Acks = Value<typeof acks>

/** One or more whole batches (v2) for one partition, back to back. */
export const partitionProduce = shape({
  topicId,
  partition,
  /**
   * The server patches base offset and leader epoch in place: the sender must not reuse the bytes before the
   * answer.
   */
  records: bytes,
})
export type PartitionProduce = Value<typeof partitionProduce>

/** Answer for the entry of the same index. */
export const partitionProduced = shape({
  topicId,
  partition,
  /** Absent when done. */
  error: optional(error),
  /** The records because of which the others were refused too, by their place in the batch. */
  wrongRecords: kafkaOnly(list(count)),
  /** Offset of the first record; 0 when there is an error. */
  baseOffset: offset,
  /** Set when the topic uses LogAppendTime. */
  logAppendTimeMs: optional(count),
  logStartOffset: offset,
})
export type PartitionProduced = Value<typeof partitionProduced>

export const produce = {
  /** A partition may appear more than once; its entries are appended in order. */
  request: shape({
    acks,
    /** The transaction to which transactional batches belong. */
    transactionalId: optional(text),
    /** The producer has put the partitions into its transaction by itself: the first write to one only checks that. */
    addsPartitions: optional(mark),
    partitions: list(partitionProduce),
  }),
  /** One answer an entry, in the request's order. */
  response: shape({ partitions: list(partitionProduced) }),
}
export type ProduceRequest = Value<typeof produce.request>
export type ProduceResponse = Value<typeof produce.response>
