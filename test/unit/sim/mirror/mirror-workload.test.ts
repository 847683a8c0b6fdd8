/** Tests when the `mirror` scenario may read the logs of a mirror. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../../../src/host/system/sim-host.ts'
import { shapeWithoutDeletion } from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../../../sim/scenarios/cluster/run-cluster-seed.ts'
import { MirrorWorkload } from '../../../sim/scenarios/mirror/mirror-workload.ts'

const plan = {
  isOld: false,
  faults: [],
  pauseMsMax: 100,
  switchAfterMs: 0,
  promotesImmediately: false,
  bytesPerSecondMax: undefined,
}

// A node in controlled shutdown may close its logs while the checker reads them.
test('the logs of a mirror are not read while a node is stopping', async () => {
  const runSeed = clusterScenario({
    name: 'stopping',
    shapeOf: (random) => {
      const shape = shapeWithoutDeletion(random)
      const settings = { ...shape.settings, 'offsets.topic.num.partitions': '1' }
      return { ...shape, settings, partitionCounts: [], producerCount: 0, faultsMs: 0 }
    },
    scenarioWorkload: (context) => new MirrorWorkload({ ...context, isStopping: () => true }, plan),
  })
  const { violations } = await runSeed({ seed: 1, host: openSimHost() })
  expect(violations.map(({ rule }) => rule)).toEqual(['liveness'])
  expect(violations[0]?.message).toContain('waits for the replicas of switch-0')
})
