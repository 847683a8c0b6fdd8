/**
 * Runs one seed of the `degraded` scenario: a cluster with the default timeouts, in which one node is degraded and
 * nothing else fails. Besides the checks of the `cluster` scenario, writes and commits must keep their time bounds.
 */
import { present } from '../../../../src/base/assert.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type ClusterShape, clusterShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { type RunSeed } from '../run-seeds.ts'
import { type Degradation, degradations } from './degradations.ts'
import { type DegradationPlan, progressRunMs, ProgressWorkload } from './progress-workload.ts'

type DegradedShape = ClusterShape & DegradationPlan

export const runDegradedSeed = degradedScenario({})

/** `fixed` replaces parts of what the seed draws. */
export function degradedScenario(fixed: Partial<DegradedShape>): RunSeed {
  return clusterScenario({
    name: 'degraded',
    shapeOf: (random) => ({ ...degradedShape(random), ...fixed }),
    scenarioWorkload: (context, shape) => new ProgressWorkload(context, shape),
  })
}

function degradedShape(random: Random): DegradedShape {
  const { nodes, directories } = clusterShape(random)
  const countOf = (role: 'broker' | 'controller'): number =>
    nodes.filter(({ roles }) => roles.includes(role)).length
  const names = Object.keys(degradations) as readonly Degradation[]
  return {
    nodes,
    directories,
    degradation: present(names[random.below(names.length)], 'a degradation'),
    // Nothing can replace a sole controller.
    isController: random.chance(0.5) && countOf('controller') > 1,
    settings: {
      'broker.demotion.enable': 'true',
      'broker.reachability.check.enable': 'true',
      'offsets.topic.num.partitions': String(countOf('broker')),
    },
    delays: { usualMs: 1, slowChance: 0, slowMsMax: 0 },
    wallSkewMsMax: 0,
    partitionCounts: [3],
    replicationFactor: 3,
    faultKinds: [],
    faultPauseMs: 0,
    faultsMs: progressRunMs,
    producerCount: 1,
    sendPauseMs: 1000,
    resetChance: 0,
    diskLatencyFactor: 1,
    hasRollback: false,
    hasTopicChurn: false,
    hasReassignments: false,
    hasVoterChanges: false,
    hasCoordinatorGrowth: false,
  }
}
