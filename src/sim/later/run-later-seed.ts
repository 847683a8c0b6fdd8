/**
 * Runs one seed of the `later` scenario, which tests scheduled records: they are sent, cancelled, dead-lettered and
 * retried under the faults of the cluster scenario.
 */
import { type Random } from '../../base/random.ts'
import { type TimingChecks } from '../checker/later-rules.ts'
import { keepingShape, type ClusterShape, type FaultKind } from '../cluster/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { ScheduledWorkload, type ScheduledPlan } from './later-work.ts'

interface ScheduledShape extends ClusterShape {
  readonly later: ScheduledPlan
}

export const runScheduledSeed = clusterScenario({
  name: 'later',
  shapeOf: scheduledShape,
  guests: (context, shape) => new ScheduledWorkload(context, shape.later),
})

/** Faults that restart no node, so that every node keeps its monotonic clock. */
const keepClocks: readonly FaultKind[] = ['isolate', 'cut-one-way', 'pause', 'reset', 'slow-disk']

function scheduledShape(random: Random): ScheduledShape {
  const own = random.fork('later')
  const isCalm = own.chance(0.15)
  const shape = isCalm ? calmShape(keepingShape(random)) : keepingShape(random)
  const wallSkewMsMax = isCalm || own.chance(0.7) ? 0 : 3000
  const isCompacted = own.chance(0.5)
  return {
    ...shape,
    wallSkewMsMax,
    settings: {
      ...shape.settings,
      'scheduled.topic.num.partitions': String(1 + own.below(2)),
      'transaction.state.log.num.partitions': '1',
      ...(isCompacted && { 'log.cleaner.backoff.ms': '100' }),
    },
    partitionCounts: [],
    producerCount: 0,
    later: {
      jobs: { name: 'jobs', partitionCount: 1 + own.below(3) },
      hasTransactions: own.chance(0.6),
      hasDeaths: !isCalm && own.chance(0.5),
      waitMsMax: [100, 1000, 4000][own.below(3)] ?? 1000,
      pauseMsMax: 30 + own.below(200),
      ...(isCompacted && { tombstoneMs: own.below(500) }),
      timing: timingChecks(shape, { isCalm, isSkewed: wallSkewMsMax > 0 }),
    },
  }
}

/** Disables faults and makes disks and links fast, so that records must be on time. Clocks may still jump. */
function calmShape(drawn: ClusterShape): ClusterShape {
  const shape: { -readonly [Part in keyof ClusterShape]: ClusterShape[Part] } = { ...drawn }
  delete shape.rot
  return {
    ...shape,
    faultKinds: [],
    directories: ['/data'],
    hasReassignments: false,
    hasVoterChanges: false,
    delays: { usualMs: 1, slowChance: 0, slowMsMax: 0 },
    resetChance: 0,
    diskSlowness: 1,
  }
}

function timingChecks(
  { clockPauseMs, faultKinds }: ClusterShape,
  { isCalm, isSkewed }: { readonly isCalm: boolean; readonly isSkewed: boolean },
): TimingChecks {
  const both = ['at', 'delay'] as const
  const jumps = clockPauseMs !== undefined
  // A restarted node has only its wall clock to rely on.
  const isTrue = !isSkewed && (!jumps || faultKinds.every((kind) => keepClocks.includes(kind)))
  // While a clock is set back, an absolute due time has not been reached.
  const late = jumps ? (['delay'] as const) : both
  return { early: isTrue ? both : [], late: isCalm ? late : [] }
}
