/** What Iceberg tables add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'
import { tableService } from './broker/table-service.ts'

export const tables: NodeFeature = {
  broker: tableService,
}
