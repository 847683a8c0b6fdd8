/**
 * Runs one seed of the `groups` scenario: the cluster scenario plus consumer groups whose members join and leave.
 * Coordinators fail over and nodes go through rolling restarts. At the end, each group must have read every partition.
 */
import { type Random } from '../../base/random.ts'
import { keepingShape, type ClusterShape } from '../cluster/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { comeBackMs } from '../../engine/coordinator/heartbeats.ts'
import { type GroupPlan, GroupWork } from './group-work.ts'

interface GroupsShape extends ClusterShape {
  readonly groups: GroupPlan
}

export const runGroupsSeed = clusterScenario({
  name: 'groups',
  shapeOf: groupsShape,
  guests: (context, shape) => new GroupWork(context, shape.groups),
})

/** Sessions are short, so that they expire during a run. No record is deleted, so that none may be skipped. */
function groupsShape(random: Random): GroupsShape {
  const shape = keepingShape(random)
  const own = random.fork('groups')
  const sessionTimeoutMs = 500 + own.below(2000)
  const offsetsExpire = own.chance(0.25)
  return {
    ...shape,
    settings: {
      ...shape.settings,
      'offsets.topic.num.partitions': String(1 + own.below(2)),
      'group.consumer.session.timeout.ms': String(sessionTimeoutMs),
      'group.consumer.heartbeat.interval.ms': String(50 + own.below(sessionTimeoutMs / 3)),
      'offsets.retention.check.interval.ms': String(100 + own.below(500)),
      ...(offsetsExpire && { 'offsets.retention.minutes': '1' }),
    },
    // Clock skew exceeds the offset retention, so that offsets look expired to the next coordinator.
    ...(offsetsExpire && { wallSkewMsMax: 1_000_000 }),
    partitionCounts: own.chance(0.3) ? [2, 3] : [1 + own.below(6)],
    faultKinds: own.chance(0.5) ? [...shape.faultKinds, 'rolling-restart'] : shape.faultKinds,
    groups: {
      groupCount: own.chance(0.2) ? 2 : 1,
      memberCount: 1 + own.below(4),
      hasStaticMembers: own.chance(0.3),
      stayMsMax: 500 + own.below(4000),
      // Members are told to revoke within one second, and may take up to twelve more.
      terms: { sessionTimeoutMs, comeBackMs, offsetsExpire, rebalanceTimeoutMs: 13_000 },
      lineFaultChance: [0, 0.2, 0.5][own.below(3)] ?? 0,
    },
  }
}
