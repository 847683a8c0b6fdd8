/**
 * Ids of idempotent producers: a client asks any broker, a broker takes blocks from the controller. Sources:
 * KIP-98, KIP-360, KIP-730.
 */
import {
  brokerEpoch,
  count,
  nodeId,
  optional,
  producerEpoch,
  producerId,
  shape,
  text,
  type Value,
} from './shape.ts'

/** A producer as its batches name it. */
export const producerIdentity = shape({
  producerId,
  /** Grows when the producer starts its sequences anew. */
  producerEpoch,
})
export type ProducerIdentity = Value<typeof producerIdentity>

/** Epochs of one id; behind the greatest, a producer gets a new id. */
export const producerEpochMax = 32_767

/**
 * A transactional id gets a producer id from here on: this number plus one that the controller handed out, so 1000000000007
 * for 7. Every leader can then tell from a batch alone that its producer id needs the right to a transactional id.
 */
export const transactionalProducerIdMin = 1e12

export const initProducerId = {
  request: shape({
    /** The producer will write in transactions: whoever had this id before is shut out. */
    transactionalId: optional(text),
    /** How long a transaction may stay open; with `transactionalId` alone. */
    transactionTimeoutMs: optional(count),
    /**
     * The producer goes on under the next epoch of its id; with `transactionalId` alone. A producer without one always
     * gets a new id.
     */
    current: optional(producerIdentity),
    /**
     * A random ID that is the same in all requests of one producer instance, so that a delayed duplicate of its first
     * request does not fence it. With `transactionalId` alone.
     */
    incarnationId: optional(text),
  }),
  /** Nobody else has this id, now or later. */
  response: producerIdentity,
}
export type InitProducerIdRequest = Value<typeof initProducerId.request>
export type InitProducerIdResponse = Value<typeof initProducerId.response>

export const allocateProducerIds = {
  /** A broker asks for a block of its own. */
  request: shape({ brokerId: nodeId, brokerEpoch }),
  /** Ids from `firstProducerId` on. */
  response: shape({ firstProducerId: producerId, producerIdCount: count }),
}
export type AllocateProducerIdsRequest = Value<typeof allocateProducerIds.request>
export type AllocateProducerIdsResponse = Value<typeof allocateProducerIds.response>
