/**
 * Producer IDs for idempotent and transactional producers (KIP-98, KIP-360, KIP-730). A client requests an ID from any
 * broker, and brokers obtain blocks of IDs from the controller.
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
  trueOrAbsent,
  type Value,
} from './shape.ts'
import { isNode, needsTransaction } from './guards.ts'
import { notAudited } from './audited-change.ts'
import { defineOperation } from './operation.ts'
import { clusterName } from '../security/acl.ts'

/** The producer ID and epoch that record batches carry. */
export const producerIdentity = shape({
  /** Unique in the cluster. */
  producerId,
  /** The producer's epoch, which increases whenever it resets its sequence numbers. */
  producerEpoch,
})
export type ProducerIdentity = Value<typeof producerIdentity>

/** The largest epoch of a producer ID. A producer that exhausts it gets a new ID. */
export const producerEpochMax = 32_767

/**
 * Transactional producers get this number plus an ID that the controller allocated, for example 1000000000007 for 7. A
 * leader can therefore see from a batch alone that writing it requires authorization for a transactional ID.
 */
export const transactionalProducerIdMin = 1e12

export const initProducerId = defineOperation({
  service: 'Log',
  handledBy: 'any-broker',
  request: shape({
    /**
     * Makes the producer transactional, and fences any previous producer with this ID. The request must go to the
     * ID's coordinator.
     */
    transactionalId: optional(text),
    /** Maximum time that a transaction may stay open, in ms. Used only with `transactionalId`. */
    transactionTimeoutMs: optional(count),
    /**
     * The producer's current ID and epoch, to continue with the next epoch (KIP-360). Used only with `transactionalId`:
     * a non-transactional producer always gets a new ID.
     */
    current: optional(producerIdentity),
    /**
     * A random ID of at most 64 characters that is the same in all requests of one producer instance, so that a
     * delayed duplicate of its first request does not fence it. Used only with `transactionalId`.
     */
    incarnationId: optional(text),
  }),
  /** This identity is never given to another producer. */
  response: shape({
    producerId,
    producerEpoch,
    /**
     * How long the transactional ID may stay unused, in ms. An idle producer keeps it by repeating the request
     * with its current identity. Set only if the request has an incarnation ID.
     */
    expirationMs: optional(count),
    /** The request's `current` had expired, so a newer instance may have had the transactional ID meanwhile. */
    hadExpired: optional(trueOrAbsent),
  }),
  // A caller that may write to at least one topic may use an idempotent producer.
  permission: (access, { transactionalId }) => {
    if (transactionalId !== undefined) return needsTransaction(access, { transactionalId })
    if (access.mayOnAny('write', 'topic')) return undefined
    return access.denial('idempotent-write', { type: 'cluster', name: clusterName })
  },
  audit: notAudited,
  requestQuota: 'producer_ids_rate',
})
export type InitProducerIdRequest = Value<typeof initProducerId.request>
export type InitProducerIdResponse = Value<typeof initProducerId.response>

export const allocateProducerIds = defineOperation({
  service: 'Controller',
  handledBy: 'active-controller',
  /** A broker requests a block of IDs for its exclusive use. */
  request: shape({
    /** The requesting broker. */
    brokerId: nodeId,
    brokerEpoch,
  }),
  /** A block of consecutive IDs that starts at `firstProducerId`. */
  response: shape({
    /** The first producer ID of the block. */
    firstProducerId: producerId,
    /** The number of IDs in the block. */
    producerIdCount: count,
  }),
  permission: isNode,
  audit: notAudited,
})
export type AllocateProducerIdsRequest = Value<typeof allocateProducerIds.request>
export type AllocateProducerIdsResponse = Value<typeof allocateProducerIds.response>

/**
 * A client that keeps requesting new IDs gets this number plus an allocated ID. Every replica can therefore see from a
 * batch alone which producers to evict first, also after a restart or a failover.
 */
export const shortLivedProducerIdMin = 5e11
