/** What tiered storage and backups add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'

export const tieredStorage: NodeFeature = {}
