/** Connects a broker to Iceberg tables, which may not import it. */
import { type TableDeps } from './table-deps.ts'
import { TableManager } from './table-manager.ts'
import { TableRequests } from './table-requests.ts'
import { type BrokerDeps } from '../../../log/broker/broker-deps.ts'
import { isUpToDateImage } from '../../../log/broker/broker-identity.ts'

export interface Tables {
  readonly manager: TableManager
  readonly requests: TableRequests
}

export function createTables(broker: BrokerDeps): Tables {
  const { ports, identity, nodeConfig, metadata, background, time, leaderCalls, warehouse } = broker
  const deps: TableDeps = {
    ports,
    identity,
    nodeConfig,
    metadata,
    background,
    time,
    leaderCalls,
    marks: broker.marks,
    hasUpToDateImage: () => isUpToDateImage(metadata.current(), identity),
    confirmConfigs: async () => broker.freshness.confirm(),
    callRegistry: async (api, request, limits) => broker.schemas.handle(api, request, limits),
  }
  const manager = new TableManager(deps, warehouse, broker.tableHolds)
  return { manager, requests: new TableRequests(deps, warehouse, manager) }
}
