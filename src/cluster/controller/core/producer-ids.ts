/** Allocates a block of producer IDs to a broker (KIP-730). No ID is ever allocated twice. */
import { reject } from '../../../protocol/core/api/error-code.ts'
import {
  type AllocateProducerIdsRequest,
  type AllocateProducerIdsResponse,
} from '../../../protocol/core/api/producer-ids.ts'
import { type ClusterView, type Decision } from './decision.ts'
import { decided } from '../../../log/state-machine/core/state-machine.ts'

/** The block size. A broker that restarts loses the rest of its block, but smaller blocks would mean more requests. */
const producerIdCount = 1000

/** Allocates the next block, if the request comes from the broker's current registration. */
export function decideAllocateProducerIds(
  { image }: ClusterView,
  { brokerId, brokerEpoch }: AllocateProducerIdsRequest,
): Decision<AllocateProducerIdsResponse> {
  const broker = image.brokers.get(brokerId)
  if (broker === undefined)
    return reject('BROKER_ID_NOT_REGISTERED', `Broker ${brokerId} is not registered.`)
  if (broker.epoch !== brokerEpoch)
    return reject(
      'STALE_BROKER_EPOCH',
      `Broker ${brokerId} is at epoch ${broker.epoch}, not ${brokerEpoch}.`,
    )
  const firstProducerId = image.nextProducerId
  const nextProducerId = firstProducerId + producerIdCount
  return decided([{ type: 'producer-ids', brokerId, brokerEpoch, nextProducerId }], {
    firstProducerId,
    producerIdCount,
  })
}
