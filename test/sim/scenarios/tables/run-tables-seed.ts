/**
 * Runs one seed of the `tables` scenario: a topic with an Iceberg table, under the faults of the cluster scenario and
 * those of the object store. The topic deletes, tiers or compacts its records as early as the table allows.
 */
import { type Random } from '../../../../src/base/random.ts'
import {
  type ClusterShape,
  shapeWithoutDeletion,
} from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { storeFaultKinds } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { type TablePlan, TableWorkload } from './table-workload.ts'

interface TablesShape extends ClusterShape {
  readonly table: TablePlan
}

export const runTablesSeed = clusterScenario<TablesShape>({
  name: 'tables',
  shapeOf: tablesShape,
  scenarioWorkload: (context, { table }) => new TableWorkload(context, table),
  checksNodes: false,
})

const cleanups: readonly Readonly<Record<string, string>>[] = [
  { 'retention.bytes': '0' },
  { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' },
  { 'retention.bytes': '0', 'remote.storage.enable': 'true', 'local.retention.bytes': '0' },
]

function tablesShape(random: Random): TablesShape {
  const stream = random.fork('tables')
  const between = (low: number, high: number): string => String(low + stream.below(high - low))
  const shape: { -readonly [Part in keyof ClusterShape]: ClusterShape[Part] } =
    shapeWithoutDeletion(random)
  delete shape.rot
  const faultKinds = storeFaultKinds.filter(() => stream.chance(0.6))
  return {
    ...shape,
    settings: {
      ...shape.settings,
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
      'metadata.log.max.record.bytes.between.snapshots': '20000000',
      'log.scrub.interval.ms': '86400000',
      'log.retention.check.interval.ms': '200',
      'log.cleaner.backoff.ms': '200',
      'remote.log.storage.url': 's3://bucket',
      'remote.log.manager.task.interval.ms': '300',
      'remote.log.upload.interval.ms': '500',
      'remote.log.request.timeout.ms': between(300, 1500),
      'iceberg.file.bytes': stream.chance(0.3) ? '1024' : '1000000',
      'iceberg.file.delete.delay.ms': '1000',
    },
    topicConfig: {
      ...cleanups[stream.below(cleanups.length)],
      'segment.ms': between(100, 500),
      'sluice.iceberg.mode': 'string',
      'sluice.iceberg.commit.interval.ms': '1000',
      'sluice.iceberg.partitioning': stream.chance(0.5) ? 'none' : 'day',
      'sluice.iceberg.snapshots': between(1, 5),
    },
    partitionCounts: [],
    producerCount: 0,
    // A table needs 16 commits before it merges files, so the cluster must be available for much of the time.
    faultPauseMs: 2 * shape.faultPauseMs,
    hasTopicChurn: false,
    hasVoterChanges: false,
    hasCoordinatorGrowth: false,
    diskLatencyFactor: Math.min(shape.diskLatencyFactor, 10),
    table: {
      topic: { name: 'events', partitionCount: 1 + stream.below(3) },
      faultKinds: faultKinds.length === 0 ? storeFaultKinds : faultKinds,
      faultChance: [0, 0.01, 0.03, 0.15][stream.below(4)] ?? 0,
      flushPauseMs: stream.chance(0.6) ? 100 : 3000,
      hasTransactions: stream.chance(0.5),
    },
  }
}
