/** What Iceberg tables add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'

export const tables: NodeFeature = {}
