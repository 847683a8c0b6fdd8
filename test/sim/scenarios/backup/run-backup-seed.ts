/**
 * Runs one seed of the `backup` scenario: restore points are taken several times a second, under the faults of the
 * cluster scenario and those of the object store.
 */
import { type Random } from '../../../../src/base/random.ts'
import {
  type ClusterShape,
  shapeWithoutDeletion,
} from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { storeFaultKinds } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { type BackupPlan, BackupWorkload } from './backup-workload.ts'

interface BackupShape extends ClusterShape {
  readonly backup: BackupPlan
}

export const runBackupSeed = clusterScenario({
  name: 'backup',
  shapeOf: backupShape,
  scenarioWorkload: (context, shape) => new BackupWorkload(context, shape.backup),
  checksNodes: false,
})

function backupShape(random: Random): BackupShape {
  const shape = shapeWithoutDeletion(random)
  const stream = random.fork('backup')
  const between = (low: number, high: number): string => String(low + stream.below(high - low))
  return {
    ...shape,
    settings: {
      ...shape.settings,
      'offsets.topic.num.partitions': '2',
      'transaction.state.log.num.partitions': '2',
      'share.coordinator.state.topic.num.partitions': '1',
      'scheduled.topic.num.partitions': '1',
      'group.consumer.session.timeout.ms': '2000',
      'group.consumer.heartbeat.interval.ms': '200',
      'log.cleaner.backoff.ms': '100',
      'remote.log.storage.url': 's3://bucket',
      'remote.log.manager.task.interval.ms': between(100, 400),
      'remote.log.upload.interval.ms': between(100, 1000),
      'remote.log.object.bytes': between(1024, 10_000),
      'remote.log.request.timeout.ms': between(500, 2500),
      'backup.topics': '.*',
      'backup.interval.ms': between(100, 500),
      'backup.retention.ms': between(0, 2000),
      'backup.pause.max.ms': stream.chance(0.2) ? between(100, 300) : '2000',
    },
    partitionCounts: [],
    producerCount: 0,
    // The faults are rarer than in other scenarios, because any leader change fails an attempt.
    faultPauseMs: 2 * shape.faultPauseMs,
    diskLatencyFactor: Math.min(10, shape.diskLatencyFactor),
    wallSkewMsMax: 0,
    backup: {
      faultKinds: storeFaultKinds.filter(() => stream.chance(0.6)),
      faultChance: [0, 0, 0.01, 0.05][stream.below(4)] ?? 0,
      pauseMsMax: 40 + stream.below(120),
      hasTieredTopic: stream.chance(0.3),
    },
  }
}
