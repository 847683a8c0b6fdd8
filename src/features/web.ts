/** The features that a node's HTTP port serves. */
import { type WebFeature } from '../app/web/web-feature.ts'
import { mirrors } from './mirrors/web.ts'
import { postgres } from './postgres/web.ts'
import { queues } from './queues/web.ts'
import { schemas } from './schemas/web.ts'
import { streams } from './streams/web.ts'
import { tables } from './tables/web.ts'
import { tieredStorage } from './tiered-storage/web.ts'

export const webFeatures: readonly WebFeature[] = [
  // In alphabetical order.
  mirrors,
  postgres,
  queues,
  schemas,
  streams,
  tables,
  tieredStorage,
]
