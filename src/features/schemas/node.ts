/** What schemas add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'
import { SchemaService } from './broker/schema-service.ts'

export const schemas: NodeFeature = {
  broker: (deps) => new SchemaService(deps),
}
