/** Writes and serves Iceberg tables on a broker, and keeps the records that a table has yet to read. */
import { type ServiceDeps } from '../../../log/broker/broker-feature.ts'
import {
  type BrokerService,
  type ServiceHandler,
  type ServiceHandlers,
} from '../../../log/broker/broker-services.ts'
import { isUpToDateImage } from '../../../log/broker/broker-identity.ts'
import { type TableApi } from '../core/api/tables.ts'
import { type TableDeps } from './table-deps.ts'
import { TableHolds } from './table-holds.ts'
import { TableManager } from './table-manager.ts'
import { TableRequests } from './table-requests.ts'
import { Warehouse } from './warehouse.ts'
import { SchemaService } from '../../schemas/index.ts'
import { TieredStorageService } from '../../tiered-storage/index.ts'

export function tableService(broker: ServiceDeps): BrokerService {
  const { ports, identity, nodeConfig, metadata, background, time, leaderCalls, services } = broker
  const { marks, storeCheck } = services.find(TieredStorageService)
  const { registry } = services.find(SchemaService)
  const deps: TableDeps = {
    ports,
    identity,
    nodeConfig,
    metadata,
    background,
    time,
    leaderCalls,
    marks,
    hasUpToDateImage: () => isUpToDateImage(metadata.current(), identity),
    confirmConfigs: async () => broker.freshness.confirm(),
    callRegistry: async (api, request, limits) => registry.handle(api, request, limits),
  }
  const warehouse = new Warehouse(deps, storeCheck)
  const holds = new TableHolds(deps, warehouse)
  const manager = new TableManager(deps, warehouse, holds)
  return {
    start: () => {
      background.spawn('tables', async (signal) => manager.run(signal))
    },
    handlers: handlersOf(new TableRequests(deps, warehouse, manager)),
    limitRemoval: (hosted, limit) => holds.limit(hosted, limit),
    health: () => ({ duties: [manager.health()].filter((duty) => duty !== undefined) }),
    metrics: () => manager.metrics(),
  }
}

function handlersOf(requests: TableRequests): ServiceHandlers<TableApi> {
  const handlerOf =
    <A extends TableApi>(api: A): ServiceHandler<A> =>
    async (request, { deadlineAtMs }) =>
      requests.handle(api, request, deadlineAtMs)
  return {
    'list-tables': handlerOf('list-tables'),
    'describe-tables': handlerOf('describe-tables'),
    'load-table': handlerOf('load-table'),
    'alter-table': handlerOf('alter-table'),
    'call-table-writer': handlerOf('call-table-writer'),
  }
}
