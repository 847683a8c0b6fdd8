/** The features that the console shows. */
import type { ConsoleFeature } from '../console/console-feature.ts'
import { schemas } from './schemas/console.tsx'
import { tables } from './tables/console.tsx'
import { queues } from './queues/console.tsx'
import { streams } from './streams/console.tsx'
import { postgres } from './postgres/console.tsx'
import { mirrors } from './mirrors/console.tsx'
import { tieredStorage } from './tiered-storage/console.tsx'

export const consoleFeatures: readonly ConsoleFeature[] = [
  // Their pages, tabs and sections appear in this order.
  schemas,
  tables,
  queues,
  streams,
  postgres,
  mirrors,
  tieredStorage,
]
