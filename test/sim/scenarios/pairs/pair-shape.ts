/** Plans one seed of the `pairs` scenario: the cluster, its topics and the two faults. Timeouts keep their defaults. */
import { present } from '../../../../src/base/assert.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type NodesShape, type PlannedNode } from '../../../../src/testkit/sim/cluster-shape.ts'

/** Faults that can last unnoticed, or until an operator has time. Each can be the first or the second of a pair. */
export const standingFaults = [
  'corruption',
  'demotion',
  'demoted-and-off',
  'dead-process',
  'dead-host',
  'isolation',
  'cut-off-leader',
  'hung-disk',
  'hung-directory',
  'hung-controller',
  'slow-disk',
  'full-directory',
  'low-directory',
] as const

/** Faults that are only the second of a pair. */
export const laterFaults = [
  'shutdown',
  'crash',
  'power-cut',
  'rolling-restart',
  'lost-disk',
] as const

export type PairFault = (typeof standingFaults)[number] | (typeof laterFaults)[number]

export interface PairTopic {
  readonly name: string
  readonly assignments: readonly (readonly number[])[]
  readonly config: Readonly<Record<string, string>>
}

export interface FaultPair {
  readonly first: (typeof standingFaults)[number]
  readonly second: PairFault
}

export interface PairShape extends NodesShape, FaultPair {
  readonly topics: readonly PairTopic[]
  /** How long both faults last at least. */
  readonly overlapMs: number
  /** Whether consumers read while both faults last. Otherwise corruption can stay latent until the end. */
  readonly readsEarly: boolean
  /** Whether the quorum and replication checkers run after each event. They are slow, and know no wiped disks. */
  readonly checksNodes: boolean
}

export const compactedTopic = 'compacted'

const combined = ['broker', 'controller'] as const

/** Only more than three nodes keep a quorum through most pairs. */
const layouts: readonly (readonly PlannedNode['roles'][])[] = [
  [combined, combined, combined],
  [combined, combined, combined],
  [combined, combined, combined, ['broker']],
  [combined, combined, combined, ['broker']],
  [combined, combined, combined, ['broker'], ['broker']],
  [['controller'], ['broker'], ['broker'], ['broker']],
  [['controller'], ['controller'], combined, ['broker'], ['broker']],
]

export function pick<T>(random: Random, choices: readonly T[]): T {
  return present(choices[random.below(choices.length)], 'a choice')
}

/** `fixed` replaces the faults that the seed draws. */
export function pairShape(random: Random, fixed: Partial<FaultPair>): PairShape {
  const nodes = pick(random, layouts).map((roles, index) => ({ id: index + 1, roles }))
  const { first, second } = { ...drawPair(random.fork('pair')), ...fixed }
  const hasCorruption = first === 'corruption' || second === 'corruption'
  const brokers = nodes.filter(({ roles }) => roles.includes('broker')).map(({ id }) => id)
  return {
    nodes,
    first,
    second,
    directories: random.chance(0.3) ? ['/data', '/more'] : ['/data'],
    delays: { usualMs: pick(random, [0.2, 1, 5]), slowChance: 0, slowMsMax: 0 },
    wallSkewMsMax: 0,
    settings: {
      'broker.demotion.enable': 'true',
      'offsets.topic.num.partitions': '1',
      'log.cleaner.backoff.ms': '2000',
      // Otherwise the few records of a seed would never be read from disk.
      ...(hasCorruption && { 'log.tail.cache.bytes': '0' }),
      ...(hasCorruption && random.chance(0.3) && { 'log.scrub.interval.ms': '5000' }),
    },
    // With two replicas, `min.insync.replicas` is 1, and a lost disk may cost records.
    topics: drawTopics(random, brokers).filter(
      ({ name }) => name !== 'two' || second !== 'lost-disk',
    ),
    overlapMs: random.chance(0.1) ? 25_000 : 1000 + random.below(3000),
    readsEarly: random.chance(0.75),
    checksNodes: random.chance(0.3) && second !== 'lost-disk',
  }
}

/** Half of the pairs begin with a fault that no client notices, and faults that need a demotion count twice or more. */
function drawPair(random: Random): FaultPair {
  const unnoticed = ['corruption', 'corruption', 'demotion', 'demoted-and-off'] as const
  const needsDemotion = ['hung-directory', 'hung-disk', 'full-directory', 'low-directory'] as const
  return {
    first: random.chance(0.5) ? pick(random, unnoticed) : pick(random, standingFaults),
    second: pick(random, [...standingFaults, ...laterFaults, ...needsDemotion, 'hung-directory']),
  }
}

function drawTopics(random: Random, brokers: readonly number[]): readonly PairTopic[] {
  const replicasFrom = (start: number, count: number): readonly number[] =>
    [...brokers, ...brokers].slice(start, start + count)
  const compaction = {
    'cleanup.policy': 'compact',
    'segment.ms': String(1000 + random.below(5000)),
    'min.cleanable.dirty.ratio': '0.01',
    'delete.retention.ms': random.chance(0.5) ? '1000' : '86400000',
  }
  return [
    { name: 'plain', assignments: brokers.map((_, index) => replicasFrom(index, 3)), config: {} },
    { name: 'two', assignments: [replicasFrom(random.below(brokers.length), 2)], config: {} },
    {
      name: compactedTopic,
      assignments: [replicasFrom(random.below(brokers.length), 3)],
      config: compaction,
    },
  ]
}
