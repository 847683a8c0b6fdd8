/** What Streams adds to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'
import { streamsService } from './broker/streams-service.ts'

export const streams: NodeFeature = {
  broker: streamsService,
}
