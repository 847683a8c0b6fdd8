/**
 * Runs one seed of the `tiered` scenario: topics with tiered storage, under the faults of the cluster scenario and
 * those of the object store. In a third of the seeds the clients use transactions, so that aborted records are read
 * from the store. Most seeds end with a restore (`restore-check.ts`).
 */
import { type Random } from '../../../../src/base/random.ts'
import { type ClusterShape, clusterShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { withRacks } from '../cluster/racks.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { storeFaultKinds } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { transactionsShape } from '../transactions/run-transactions-seed.ts'
import { type TransactionPlan, TransactionWorkload } from '../transactions/transaction-workload.ts'
import { type StorePlan, TieredWorkload } from './tiered-workload.ts'

interface TieredShape extends ClusterShape {
  readonly store: StorePlan
  readonly transactions?: TransactionPlan
}

export const runTieredSeed = clusterScenario<TieredShape>({
  name: 'tiered',
  shapeOf: withRacks(tieredShape),
  scenarioWorkload: (context, { store, transactions }) =>
    new TieredWorkload(
      context,
      store,
      transactions && new TransactionWorkload(context, transactions),
    ),
})

function tieredShape(random: Random): TieredShape {
  const stream = random.fork('tiered')
  const between = (low: number, high: number): string => String(low + stream.below(high - low))
  const shape = stream.chance(1 / 3) ? transactionsShape(random) : uncompactedShape(random)
  const faultKinds = storeFaultKinds.filter(() => stream.chance(0.6))
  return {
    ...shape,
    settings: {
      'offsets.topic.num.partitions': '1',
      ...shape.settings,
      'remote.log.storage.url': 's3://bucket',
      'remote.log.manager.task.interval.ms': between(50, 400),
      'remote.log.upload.interval.ms': between(100, 1500),
      'remote.log.object.bytes': between(1024, 40_000),
      'remote.log.cache.bytes': stream.chance(0.3) ? '100000' : '10000000',
      'remote.log.request.timeout.ms': between(500, 2500),
      'log.retention.check.interval.ms': '200',
    },
    topicConfig: {
      'remote.storage.enable': 'true',
      'segment.bytes': '16384',
      'segment.ms': between(100, 1000),
      // Never above the total retention, which would be rejected.
      'local.retention.ms': between(0, 500),
      'local.retention.bytes': stream.chance(0.5) ? '0' : '-2',
    },
    store: {
      faultKinds: faultKinds.length === 0 ? ['refused'] : faultKinds,
      faultChance: [0, 0.03, 0.1, 0.25][stream.below(4)] ?? 0,
      hasOutages: stream.chance(0.5),
      isRestored: stream.chance(0.7),
    },
  }
}

/** Disables compaction, because compacted topics are not tiered. */
function uncompactedShape(random: Random): ClusterShape {
  const shape: { -readonly [Part in keyof ClusterShape]: ClusterShape[Part] } = clusterShape(random)
  delete shape.compaction
  return shape
}
