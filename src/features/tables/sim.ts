/** The port of Iceberg tables in the simulator. */
import { simCompressor } from '../../testkit/sim/runtime/sim-compressor.ts'
import { type SimFeature } from '../../testkit/sim/sim-feature.ts'
import { simTableEncoder } from './sim/sim-table-encoder.ts'

export const tables: SimFeature = () => ({
  portsOf: () => ({ tableEncoder: simTableEncoder(simCompressor()) }),
})
