/** What Iceberg tables add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'
import { tableService } from './broker/table-service.ts'
import { tableController } from './core/controller.ts'
import { secretOfStore } from '../tiered-storage/index.ts'

export const tables: NodeFeature = {
  controller: tableController,
  broker: tableService,
  secretInSettings: (settings) => secretOfStore(settings['iceberg.warehouse.url']),
}
