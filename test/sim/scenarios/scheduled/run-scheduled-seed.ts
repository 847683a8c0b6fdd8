/**
 * Runs one seed of the `later` scenario, which tests schedules and scheduled records: they are sent, deduplicated,
 * cancelled, dead-lettered and retried under the faults of the cluster scenario.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type TimingChecks } from '../checker/scheduled-checker.ts'
import {
  shapeWithoutDeletion,
  type ClusterShape,
  type FaultKind,
} from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { ScheduledWorkload, type ScheduledPlan } from './scheduled-workload.ts'

interface ScheduledShape extends ClusterShape {
  readonly later: ScheduledPlan
}

export const runScheduledSeed = clusterScenario({
  name: 'later',
  shapeOf: scheduledShape,
  scenarioWorkload: (context, shape) => new ScheduledWorkload(context, shape.later),
})

/** Faults that restart no node, so that every node keeps its monotonic clock. */
const nonRestartFaults: readonly FaultKind[] = [
  'isolate',
  'cut-one-way',
  'pause',
  'reset',
  'slow-disk',
]

const queueSettings = {
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
}

function scheduledShape(random: Random): ScheduledShape {
  const stream = random.fork('later')
  const isFaultFree = stream.chance(0.15)
  const shape = isFaultFree
    ? faultFreeShape(shapeWithoutDeletion(random))
    : shapeWithoutDeletion(random)
  const wallSkewMsMax = isFaultFree || stream.chance(0.7) ? 0 : 3000
  const isCompacted = stream.chance(0.5)
  // An occurrence that is produced while a clock is ahead would wait for its time.
  const hasQueue = shape.clockPauseMs === undefined && random.fork('later/queue').chance(0.6)
  return {
    ...shape,
    wallSkewMsMax,
    settings: {
      ...shape.settings,
      'scheduled.topic.num.partitions': String(1 + stream.below(2)),
      'transaction.state.log.num.partitions': '1',
      ...(hasQueue && queueSettings),
      ...(isCompacted && { 'log.cleaner.backoff.ms': '100' }),
    },
    partitionCounts: [],
    producerCount: 0,
    later: {
      jobs: { name: 'jobs', partitionCount: 1 + stream.below(3) },
      hasTransactions: stream.chance(0.6),
      hasDeadLetters: !isFaultFree && stream.chance(0.5),
      hasClockJumps: shape.clockPauseMs !== undefined,
      hasQueue,
      waitMsMax: [100, 1000, 4000][stream.below(3)] ?? 1000,
      pauseMsMax: 30 + stream.below(200),
      ...(isCompacted && { tombstoneMs: stream.below(500) }),
      timing: timingChecks(shape, { isFaultFree, isSkewed: wallSkewMsMax > 0 }),
    },
  }
}

/** Disables faults and makes disks and links fast, so that records must be on time. Clocks may still jump. */
function faultFreeShape(drawn: ClusterShape): ClusterShape {
  const shape: { -readonly [Part in keyof ClusterShape]: ClusterShape[Part] } = { ...drawn }
  delete shape.rot
  return {
    ...shape,
    faultKinds: [],
    hasWrongClock: false,
    hasRollback: false,
    directories: ['/data'],
    hasReassignments: false,
    hasVoterChanges: false,
    delays: { usualMs: 1, slowChance: 0, slowMsMax: 0 },
    resetChance: 0,
    diskLatencyFactor: 1,
  }
}

function timingChecks(
  { clockPauseMs, faultKinds }: ClusterShape,
  { isFaultFree, isSkewed }: { readonly isFaultFree: boolean; readonly isSkewed: boolean },
): TimingChecks {
  const both = ['at', 'delay'] as const
  const jumps = clockPauseMs !== undefined
  // A restarted node has only its wall clock to rely on.
  const areClocksReliable =
    !isSkewed && (!jumps || faultKinds.every((kind) => nonRestartFaults.includes(kind)))
  // While a clock is set back, an absolute due time has not been reached.
  const late = jumps ? (['delay'] as const) : both
  return { early: areClocksReliable ? both : [], late: isFaultFree ? late : [] }
}
