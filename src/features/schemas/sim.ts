/** The port of schemas in the simulator, which checks schemas inline. */
import { type SimFeature } from '../../testkit/sim/sim-feature.ts'
import { checkSchema } from './core/checker.ts'

export const schemas: SimFeature = () => ({
  portsOf: () => ({ schemaChecker: async (request) => Promise.resolve(checkSchema(request)) }),
})
