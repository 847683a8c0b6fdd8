/** What schemas add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'
import { SchemaService } from './broker/schema-service.ts'
import { schemaController } from './core/controller.ts'

export const schemas: NodeFeature = {
  controller: schemaController,
  broker: (deps) => new SchemaService(deps),
}
