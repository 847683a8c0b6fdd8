/** The port of tiered storage in the simulator. */
import { type SimFeature } from '../../testkit/sim/sim-feature.ts'
import { SimObjectStore } from './sim/sim-object-store.ts'

export const tieredStorage: SimFeature = (timeline) => new SimObjectStore(timeline)
