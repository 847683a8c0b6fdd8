/** What Streams adds to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'

export const streams: NodeFeature = {}
