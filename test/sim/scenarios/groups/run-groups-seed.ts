/**
 * Runs one seed of the `groups` scenario: the cluster scenario plus consumer groups whose members join and leave.
 * Coordinators fail over and nodes go through rolling restarts. At the end, each group must have read every partition.
 */
import { type Random } from '../../../../src/base/random.ts'
import {
  shapeWithoutDeletion,
  type ClusterShape,
} from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { reconnectGraceMs } from '../../../../src/log/coordinators/sessions.ts'
import { type GroupPlan, GroupWorkload } from './group-workload.ts'

interface GroupsShape extends ClusterShape {
  readonly groups: GroupPlan
}

export const runGroupsSeed = clusterScenario({
  name: 'groups',
  shapeOf: groupsShape,
  scenarioWorkload: (context, shape) => new GroupWorkload(context, shape.groups),
})

/** Sessions are short, so that they expire during a run. No record is deleted, so that none may be skipped. */
function groupsShape(random: Random): GroupsShape {
  const shape = shapeWithoutDeletion(random)
  const stream = random.fork('groups')
  const sessionTimeoutMs = 500 + stream.below(2000)
  const offsetsExpire = stream.chance(0.25)
  return {
    ...shape,
    settings: {
      ...shape.settings,
      'offsets.topic.num.partitions': String(1 + stream.below(2)),
      'group.consumer.session.timeout.ms': String(sessionTimeoutMs),
      'group.consumer.heartbeat.interval.ms': String(50 + stream.below(sessionTimeoutMs / 3)),
      'offsets.retention.check.interval.ms': String(100 + stream.below(500)),
      ...(offsetsExpire && { 'offsets.retention.minutes': '1' }),
    },
    // Tolerated clock skew can exceed the offset retention, so that offsets look expired to the next coordinator.
    ...(offsetsExpire && { wallSkewMsMax: 120_000 }),
    partitionCounts: stream.chance(0.3) ? [2, 3] : [1 + stream.below(6)],
    faultKinds: stream.chance(0.5) ? [...shape.faultKinds, 'rolling-restart'] : shape.faultKinds,
    groups: {
      groupCount: stream.chance(0.2) ? 2 : 1,
      memberCount: 1 + stream.below(4),
      hasStaticMembers: stream.chance(0.3),
      lifetimeMsMax: 500 + stream.below(4000),
      // Members are told to revoke within one second, and may take up to twelve more.
      timeouts: {
        sessionTimeoutMs,
        comeBackMs: reconnectGraceMs,
        offsetsExpire,
        rebalanceTimeoutMs: 13_000,
      },
      transportFaultChance: [0, 0.2, 0.5][stream.below(3)] ?? 0,
    },
  }
}
