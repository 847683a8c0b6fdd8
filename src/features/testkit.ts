/** The features that add to a `TestCluster`. `sluice/testkit` exports the types of this file. */
import { type TestkitFeature } from '../testkit/testkit-feature.ts'
import { mirrors } from './mirrors/testkit.ts'
import { queues } from './queues/testkit.ts'
import { tables } from './tables/testkit.ts'
import { tieredStorage } from './tiered-storage/testkit.ts'

export type { TestBackup } from './tiered-storage/testkit.ts'

/** @internal */
export const testkitFeatures: readonly TestkitFeature[] = [
  // In alphabetical order.
  mirrors,
  queues,
  tables,
  tieredStorage,
]
