/** The features that have commands. */
import type { CliFeature } from '../app/cli/cli-feature.ts'
import { mirrors } from './mirrors/cli.ts'
import { postgres } from './postgres/cli.ts'
import { queues } from './queues/cli.ts'
import { schemas } from './schemas/cli.ts'
import { streams } from './streams/cli.ts'
import { tables } from './tables/cli.ts'
import { tieredStorage } from './tiered-storage/cli.ts'

export const cliFeatures: readonly CliFeature[] = [
  // In the order of their commands within a group of the help, and of their findings in `sluice doctor`.
  queues,
  schemas,
  tables,
  streams,
  postgres,
  mirrors,
  tieredStorage,
]
