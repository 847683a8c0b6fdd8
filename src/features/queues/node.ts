/** What queues add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'

export const queues: NodeFeature = {}
