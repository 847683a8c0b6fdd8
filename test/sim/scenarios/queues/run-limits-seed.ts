/**
 * Runs one seed of the `limits` scenario: the faults and members of the `queues` scenario, in a group that is ordered by
 * key or has concurrency or rate limits, as a whole or per key.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type ClusterShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { type LimitPlan, LimitWorkload } from './limit-workload.ts'
import { queuesShape } from './run-queues-seed.ts'

interface LimitsShape extends ClusterShape {
  readonly plan: LimitPlan
}

export const runLimitsSeed = clusterScenario({
  name: 'limits',
  shapeOf: limitsShape,
  scenarioWorkload: (context, shape) => new LimitWorkload(context, shape.plan),
  checksNodes: false,
})

function limitsShape(random: Random): LimitsShape {
  const { queue, ...shape } = queuesShape(random)
  const stream = random.fork('limits')
  // Each bit turns on one limit.
  const kinds = 1 + stream.below(7)
  const intervalMs = 300 + stream.below(1200)
  const perKey = random.fork('limits per key')
  return {
    ...shape,
    partitionCounts: [],
    producerCount: 0,
    faultsMs: 2 * shape.faultsMs,
    plan: {
      ...queue,
      handlerMsMax: 150,
      delaysReturns: random.fork('returns').chance(0.3),
      partitionCount: 1 + stream.below(3),
      keyCount: 2 + stream.below(6),
      lookaheadCount: stream.chance(0.3) ? 1 + stream.below(10) : 20_000,
      limits: {
        ...((kinds & 1) !== 0 && { keyConcurrency: stream.chance(0.7) ? 1 : 2 }),
        ...((kinds & 2) !== 0 && { concurrency: 1 + stream.below(4) }),
        ...((kinds & 4) !== 0 && { rateLimit: { max: Math.ceil(intervalMs / 130), intervalMs } }),
        ...((kinds & 1) !== 0 && perKey.chance(0.4) && { keyOrdered: false as const }),
        ...(perKey.chance(0.4) && {
          keyRateLimit: { max: Math.ceil(intervalMs / 300), intervalMs },
        }),
      },
    },
  }
}
