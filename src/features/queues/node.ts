/** What queues add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'
import { QueueService } from './broker/queue-service.ts'
import { shareGroups } from './broker/share-groups.ts'
import { queueController } from './core/controller.ts'

export const queues: NodeFeature = {
  controller: queueController,
  groups: shareGroups,
  broker: (deps) => new QueueService(deps),
}
