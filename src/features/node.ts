/** The features that run in a node. */
import { type NodeFeature } from '../node/node-feature.ts'
import { queues } from './queues/node.ts'
import { streams } from './streams/node.ts'
import { mirrors } from './mirrors/node.ts'
import { schemas } from './schemas/node.ts'
import { tieredStorage } from './tiered-storage/node.ts'
import { tables } from './tables/node.ts'

export const nodeFeatures: readonly NodeFeature[] = [
  // Their services are created and started in this order. Each follows those that it uses.
  queues,
  streams,
  mirrors,
  schemas,
  tieredStorage,
  tables,
]
