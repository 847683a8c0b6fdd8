/** What mirrors add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'

export const mirrors: NodeFeature = {}
