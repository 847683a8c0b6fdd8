/** Runs one seed of the `jobs` scenario: under the faults of the cluster scenario, jobs are looked up and cancelled by ID. */
import { type Random } from '../../../../src/base/random.ts'
import {
  type ClusterShape,
  shapeWithoutDeletion,
} from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { JobWorkload } from './job-workload.ts'

export const runJobsSeed = clusterScenario({
  name: 'jobs',
  shapeOf: jobsShape,
  scenarioWorkload: (context) => new JobWorkload(context),
  checksNodes: false,
})

function jobsShape(random: Random): ClusterShape {
  const shape = shapeWithoutDeletion(random)
  const settings = {
    ...shape.settings,
    'offsets.topic.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
    'scheduled.topic.num.partitions': '1',
    'num.partitions': '1',
  }
  return { ...shape, settings, partitionCounts: [], producerCount: 0, faultsMs: 2 * shape.faultsMs }
}
