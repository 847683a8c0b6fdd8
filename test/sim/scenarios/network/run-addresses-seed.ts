/**
 * Runs one seed of the `addresses` scenario: the `cluster` scenario, in which a node returns from each stop with a new
 * address, as a Kubernetes pod does, and DNS caches keep the former one for a while.
 */
import { clusterShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'

export const runAddressesSeed = clusterScenario({
  name: 'addresses',
  shapeOf: (random) => {
    const shape = clusterShape(random)
    return {
      ...shape,
      // Every shape can survive a controlled shutdown.
      faultKinds: [...shape.faultKinds, 'shutdown' as const],
      dnsCacheMsMax: 500 + random.fork('dns').below(12_000),
      settings: { ...shape.settings, 'broker.reachability.check.enable': 'true' },
    }
  },
})
