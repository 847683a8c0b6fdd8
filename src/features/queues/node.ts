/** What queues add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'
import { QueueService } from './broker/queue-service.ts'

export const queues: NodeFeature = {
  broker: (deps) => new QueueService(deps),
}
