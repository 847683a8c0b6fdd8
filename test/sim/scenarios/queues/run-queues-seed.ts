/**
 * Runs one seed of the `queues` scenario: the cluster scenario plus a share group whose workers join and leave.
 * Partition leaders and share coordinators fail over. At the end, each record must have been handled or dead-lettered.
 */
import { type Random } from '../../../../src/base/random.ts'
import {
  type ClusterShape,
  shapeWithoutDeletion,
} from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { type QueuePlan, QueueWorkload } from './queue-workload.ts'

interface QueuesShape extends ClusterShape {
  readonly queue: QueuePlan
}

export const runQueuesSeed = clusterScenario({
  name: 'queues',
  shapeOf: queuesShape,
  scenarioWorkload: (context, shape) => new QueueWorkload(context, shape.queue),
})

/** Locks are short, so that they expire during a run, and before a leader's wait after a broken connection ends. */
export function queuesShape(random: Random): QueuesShape {
  const shape = shapeWithoutDeletion(random)
  const stream = random.fork('queues')
  const lockMs = 1000 + stream.below(2000)
  return {
    ...shape,
    settings: {
      ...shape.settings,
      'offsets.topic.num.partitions': '1',
      'share.coordinator.state.topic.num.partitions': '1',
      'group.share.session.timeout.ms': String(1000 + stream.below(3000)),
      'group.share.record.lock.duration.ms': String(lockMs),
      'group.share.partition.max.record.locks': String(
        stream.chance(0.3) ? 10 + stream.below(20) : 2000,
      ),
      // Plain members have no dead-letter topic here, so their records must not reach the delivery limit.
      'group.share.delivery.count.limit': '1000',
    },
    partitionCounts: [1 + stream.below(3)],
    faultKinds: stream.chance(0.5) ? [...shape.faultKinds, 'rolling-restart'] : shape.faultKinds,
    queue: {
      isPlain: stream.chance(0.3),
      lockMs,
      memberCount: 2 + stream.below(3),
      lifetimeMsMax: 1000 + stream.below(5000),
      faultChance: [0, 0.05, 0.2][stream.below(3)] ?? 0,
    },
  }
}
