/**
 * Finds the HTTP address of each broker, so that a console whose node is down can link to another. The address is not in
 * the metadata, so it is read from the configuration of each broker.
 */
import { type BrokerDescription } from '../../../protocol/core/api/metadata.ts'
import { hostIdOf } from '../../../cluster/metadata/core/hosts.ts'
import { httpAddressOf } from '../../operations/http-address.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { brokerTimeoutMs } from '../partition-offsets.ts'
import { type ClusterStatus } from './cluster-status.ts'

export async function findConsoles(
  access: ClusterAccess,
  brokers: readonly BrokerDescription[],
  before: ClusterStatus['consoles'] | undefined,
): Promise<ClusterStatus['consoles']> {
  const serving = brokers.filter((broker) => !broker.isFenced && hostIdOf(broker) === broker.id)
  const found = serving.map(async ({ id, epoch, endpoints: [advertised] }) => {
    const known = before?.get(id)
    if (known?.epoch === epoch) return [[id, known] as const]
    const request = { resources: [{ type: 'broker', name: String(id) }] } as const
    const call = { api: 'describe-configs', request } as const
    const outcome = await access.requestBroker(id, call, brokerTimeoutMs)
    if (!outcome.ok) return []
    const setting = outcome.value.resources[0]?.entries.find(({ key }) => key === 'http.listener')
    const address = httpAddressOf(setting?.value ?? '', advertised?.host)
    return [[id, { epoch, ...(address !== undefined && { address }) }] as const]
  })
  return new Map((await Promise.all(found)).flat())
}
