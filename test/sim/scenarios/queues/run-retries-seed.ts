/**
 * Runs one seed of the `retries` scenario: under the faults of the cluster scenario, a queue is purged, recreated, reset
 * or rolled back while its jobs are in a long backoff. Some jobs are at the topic's size limit.
 */
import { type Random } from '../../../../src/base/random.ts'
import {
  type ClusterShape,
  shapeWithoutDeletion,
} from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { operations, type RetryPlan, RetryWorkload } from './retry-workload.ts'

interface RetriesShape extends ClusterShape {
  readonly retries: RetryPlan
}

export const runRetriesSeed = clusterScenario({
  name: 'retries',
  shapeOf: retriesShape,
  scenarioWorkload: (context, shape) => new RetryWorkload(context, shape.retries),
  checksNodes: false,
})

function retriesShape(random: Random): RetriesShape {
  const shape = shapeWithoutDeletion(random)
  const stream = random.fork('retries')
  const roundCount = stream.chance(0.15) ? 0 : 1 + stream.below(3)
  return {
    ...shape,
    settings: {
      ...shape.settings,
      'offsets.topic.num.partitions': '1',
      'share.coordinator.state.topic.num.partitions': '1',
      'scheduled.topic.num.partitions': String(1 + stream.below(2)),
      'group.share.session.timeout.ms': '4000',
    },
    partitionCounts: [],
    producerCount: 0,
    faultsMs: 2 * shape.faultsMs,
    retries: {
      partitions: 1 + stream.below(2),
      backoff: stream.chance(0.5) ? 'option' : 'handler',
      operations: Array.from(
        { length: roundCount },
        () => operations[stream.below(operations.length)] ?? 'purge',
      ),
    },
  }
}
