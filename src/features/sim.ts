/** The features that have ports, with the implementations of a simulated cluster. */
import { type SimFeature } from '../testkit/sim/sim-feature.ts'
import { schemas } from './schemas/sim.ts'
import { tables } from './tables/sim.ts'
import { tieredStorage } from './tiered-storage/sim.ts'

export const simFeatures: readonly SimFeature[] = [
  // In alphabetical order.
  schemas,
  tables,
  tieredStorage,
]
