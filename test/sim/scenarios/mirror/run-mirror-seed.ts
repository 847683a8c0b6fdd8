/**
 * Runs one seed of the `mirror` scenario: topics of a faulty Kafka cluster are mirrored and promoted under the faults
 * of the cluster scenario.
 */
import { type Random } from '../../../../src/base/random.ts'
import {
  shapeWithoutDeletion,
  type ClusterShape,
} from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { type MirrorPlan, MirrorWorkload } from './mirror-workload.ts'
import { sourceFaults } from './source-workload.ts'

interface MirrorShape extends ClusterShape {
  readonly mirror: MirrorPlan
}

export const runMirrorSeed = clusterScenario({
  name: 'mirror',
  shapeOf: mirrorShape,
  scenarioWorkload: (context, shape) => new MirrorWorkload(context, shape.mirror),
})

function mirrorShape(random: Random): MirrorShape {
  const shape = shapeWithoutDeletion(random)
  const stream = random.fork('mirror')
  const isOld = stream.chance(0.3)
  return {
    ...shape,
    settings: { ...shape.settings, 'offsets.topic.num.partitions': '1' },
    partitionCounts: [],
    producerCount: 0,
    mirror: {
      isOld,
      // Without topic IDs, a recreated topic can be indistinguishable from the old one.
      faults: sourceFaults.filter(
        (fault) => stream.chance(0.4) && !(isOld && fault === 'recreate'),
      ),
      pauseMsMax: 20 + stream.below(150),
      switchAfterMs: stream.below(shape.faultsMs),
      promotesImmediately: stream.chance(0.5),
      bytesPerSecondMax: stream.chance(0.3) ? 10_000 + stream.below(50_000) : undefined,
    },
  }
}
