/** Unregisters a broker that has been stopped permanently and has no replicas left. */
import {
  type UnregisterBrokerRequest,
  type UnregisterBrokerResponse,
} from '../../../../protocol/core/api/register-broker.ts'
import { reject } from '../../../../protocol/core/api/error-code.ts'
import { brokerResource } from '../../../../config/effective-config.ts'
import { type MetadataRecord } from '../../../metadata/core/records/record.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { type ClusterView, type Decision } from '../decision.ts'
import { partitionsWhere } from '../replication/partitions.ts'

/**
 * Removes the registration and the broker's configs. A running broker is rejected, because it would just register
 * again.
 */
export function decideUnregister(
  { image }: ClusterView,
  { brokerId }: UnregisterBrokerRequest,
): Decision<UnregisterBrokerResponse> {
  const broker = image.brokers.get(brokerId)
  if (broker === undefined)
    return reject('BROKER_ID_NOT_REGISTERED', `Broker ${brokerId} is not registered.`)
  const count = partitionsWhere(image, ({ replicas }) => replicas.includes(brokerId)).length
  if (count > 0) {
    const has = count === 1 ? 'a replica of 1 partition' : `replicas of ${count} partitions`
    return reject(
      'INVALID_REQUEST',
      `Broker ${brokerId} still has ${has}. To drain it, run: sluice broker drain ${brokerId}`,
    )
  }
  if (!broker.isFenced)
    return reject('INVALID_REQUEST', `Broker ${brokerId} is still running. Stop its process first.`)
  const resource = brokerResource(brokerId)
  const records: readonly MetadataRecord[] = [
    { type: 'unregister-broker', brokerId, brokerEpoch: broker.epoch },
    ...Object.keys(image.configs.get(resource) ?? {}).map((key) => {
      return { type: 'config', resource, key } as const
    }),
  ]
  return decided(records, { brokerId })
}
