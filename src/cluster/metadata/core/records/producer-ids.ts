/** The metadata record for producer ID allocation (KIP-730). */
import { brokerEpoch, nodeId, producerId, type Value } from '../../../../protocol/core/api/shape.ts'
import { record } from './layout.ts'

/** Allocates a block of producer IDs to a broker. */
export const producerIds = record('producer-ids', 15, {
  brokerId: nodeId,
  brokerEpoch,
  /** The first ID of the next block. */
  nextProducerId: producerId,
})
export type ProducerIdsRecord = Value<typeof producerIds>
