/** What Streams adds to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'
import { streamsService } from './broker/streams-service.ts'
import { StreamsGroups } from './broker/streams-groups.ts'
import { rejectHeartbeatInterval } from '../../cluster/controller/core/config/alter.ts'

export const streams: NodeFeature = {
  controller: {
    rejectConfigs: (view, change) => rejectHeartbeatInterval(view, change, 'streams'),
  },
  groups: (deps, coordinator) => new StreamsGroups(deps, coordinator),
  broker: streamsService,
}
