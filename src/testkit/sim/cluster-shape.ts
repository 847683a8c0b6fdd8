/**
 * Draws the configuration of one seed: the nodes and their roles, the settings, and the kinds and rates of faults. Each
 * seed disables a random subset of the faults (swarm testing), so that rare combinations occur.
 */
import { type Random } from '../../base/random.ts'
import { type LinkDelays } from './network/sim-links.ts'

export interface PlannedNode {
  readonly id: number
  readonly roles: readonly ('broker' | 'controller')[]
  /** Additional listeners outside the simulated network, in the format of the `listeners` setting. */
  readonly listeners?: readonly string[]
  readonly rack?: string | undefined
}

export type FaultKind =
  | 'kill'
  | 'power-loss'
  | 'power-loss-all'
  | 'isolate'
  | 'cut-one-way'
  | 'pause'
  | 'reset'
  | 'disk-full'
  | 'disk-error'
  | 'sync-error'
  | 'no-descriptors'
  | 'shutdown'
  | 'rolling-restart'
  | 'slow-disk'

/** The nodes of a cluster and the network between them. */
export interface NodesShape {
  readonly nodes: readonly PlannedNode[]
  readonly settings: Readonly<Record<string, string>>
  /**
   * The log directories of each broker. A disk fault hits one directory. If there are several, replicas are moved
   * between them.
   */
  readonly directories: readonly string[]
  readonly delays: LinkDelays
  /** Maximum skew between the wall clocks of two nodes, in ms. Default: one minute. */
  readonly wallSkewMsMax?: number
}

/** The configuration of one seed. */
export interface ClusterShape extends NodesShape {
  readonly partitionCounts: readonly number[]
  readonly replicationFactor: number
  readonly faultKinds: readonly FaultKind[]
  /** Mean interval between faults, in ms. */
  readonly faultPauseMs: number
  /** Mean interval between wall clock jumps, in ms. If absent, clocks do not jump. */
  readonly clockPauseMs?: number
  /** Whether one node restarts with a clock that is wrong by days. */
  readonly hasWrongClock?: boolean
  /** If set, a stopped node gets a new address, and each other host keeps the former one for up to this long. */
  readonly dnsCacheMsMax?: number
  /** Whether directories of the node with the faulty disk return to an earlier state once. */
  readonly hasRollback: boolean
  /** Duration of the fault phase, in ms. */
  readonly faultsMs: number
  /** If set, bits flip on one disk at this mean interval. The scrubber reads all records within `scrubMs`. */
  readonly rot?: { readonly pauseMs: number; readonly scrubMs: number }
  /** If set, the workload's topics are compacted with these settings, and its records have keys. */
  readonly compaction?: {
    /** No tombstone expires during the run. */
    readonly keepsTombstones: boolean
    readonly topicConfig: Readonly<Record<string, string>>
  }
  /** If set, records of the workload's topics are deleted, both by retention with these settings and by a client. */
  readonly deletion?: {
    readonly topicConfig: Readonly<Record<string, string>>
    /** Whether `retention.ms` must delete all records at the end of the run, before the final records are sent. */
    readonly awaitsRetention: boolean
  }
  /** Additional settings for all topics, including those of the scenario's own workload. */
  readonly topicConfig?: Readonly<Record<string, string>>
  /** The rack of the workload's consumers. If set, they fetch from followers. */
  readonly clientRack?: string
  readonly producerCount: number
  /** Whether other topics are created and deleted during the run. */
  readonly hasTopicChurn: boolean
  /** Whether partitions are reassigned during the run. */
  readonly hasReassignments: boolean
  /** Whether voters are removed from the metadata quorum and added back during the run. */
  readonly hasVoterChanges: boolean
  /** Whether an operator tries to add partitions to the coordinators' internal topics during the run. */
  readonly hasCoordinatorGrowth: boolean
  /** Mean interval between two sends of a producer, in ms. */
  readonly sendPauseMs: number
  readonly resetChance: number
  /** Multiplier for disk latency. On slow disks, nearly every fault interrupts a write. */
  readonly diskLatencyFactor: number
}

const everyKind: readonly FaultKind[] = [
  'kill',
  'power-loss',
  'power-loss-all',
  'isolate',
  'cut-one-way',
  'pause',
  'reset',
  'disk-full',
  'disk-error',
  'shutdown',
  'slow-disk',
]

/** Failed file operations that destroy nothing while the page cache lasts. They can hit all nodes at once. */
const fileFaults: readonly FaultKind[] = ['sync-error', 'no-descriptors']

/** Faults that can lose acknowledged records with `log.flush=interval`. */
const unsyncedLossFaults: readonly FaultKind[] = ['power-loss', 'power-loss-all']

const combinedRoles = ['broker', 'controller'] as const

/** The config of the topics that a seed creates at its start. */
export function topicConfigOf({
  compaction,
  deletion,
  topicConfig,
}: ClusterShape): Readonly<Record<string, string>> {
  return { ...(compaction?.topicConfig ?? deletion?.topicConfig), ...topicConfig }
}

/** Draws a configuration without compaction or deletion, so that a checker can require every record. */
export function shapeWithoutDeletion(random: Random): ClusterShape {
  const shape: { -readonly [Part in keyof ClusterShape]: ClusterShape[Part] } = clusterShape(random)
  delete shape.compaction
  delete shape.deletion
  return shape
}

/** Draws the configuration of a seed. */
export function clusterShape(random: Random): ClusterShape {
  const moves = random.fork('reassignments')
  const hasReassignments = moves.chance(0.3)
  const extraBrokers = hasReassignments && moves.chance(0.7) ? brokers(7) : []
  const nodes = [...plannedNodes(random), ...extraBrokers]
  const brokerCount = nodes.filter(({ roles }) => roles.includes('broker')).length
  const controllerCount = nodes.filter(({ roles }) => roles.includes('controller')).length
  const hasTwoDirectories = random.fork('directories').chance(0.3)
  const isInterval = random.fork('flush').chance(0.2)
  const flush = isInterval
    ? { 'log.flush': 'interval', 'log.flush.interval.ms': String(10 + random.below(1000)) }
    : {}
  const compaction = plannedCompaction(random.fork('compaction'))
  const deletion = compaction === undefined ? plannedDeletion(random.fork('deletion')) : undefined
  const bitRot = isInterval ? undefined : plannedBitRot(random.fork('rot'))
  const clocks = plannedClocks(random.fork('clocks'))
  return {
    nodes,
    ...(bitRot !== undefined && { rot: bitRot }),
    ...clocks,
    ...(compaction !== undefined && { compaction }),
    ...(deletion !== undefined && { deletion }),
    settings: {
      ...plannedSettings(random),
      ...flush,
      ...snapshotSettings(random.fork('snapshots')),
      ...bitRotSettings(bitRot),
      // With fewer than two in-sync replicas, one disk failure can lose committed records.
      ...(hasReassignments && { 'min.insync.replicas': '2' }),
      ...(hasReassignments && throttleSettings(random.fork('throttles'))),
      ...(compaction !== undefined && { 'log.cleaner.backoff.ms': '100' }),
      ...((deletion !== undefined || clocks.hasWrongClock === true) && {
        'log.retention.check.interval.ms': '200',
      }),
      ...(hasTwoDirectories && {
        'log.dir.ballast.bytes': '65536',
        ...logMoveSettings(random.fork('moves')),
      }),
    },
    directories: hasTwoDirectories ? ['/data', '/more'] : ['/data'],
    partitionCounts: random.chance(0.3) ? [1, 2] : [1 + random.below(3)],
    replicationFactor: Math.min(3, brokerCount),
    faultKinds: everyKind
      .filter((kind) => random.chance(0.5) && !(isInterval && unsyncedLossFaults.includes(kind)))
      .concat(fileFaults.filter((kind) => random.fork(kind).chance(0.35))),
    faultPauseMs: 200 + random.below(1500),
    faultsMs: 3000 + random.below(5000),
    producerCount: 1 + random.below(2),
    hasTopicChurn: random.chance(0.3),
    hasReassignments,
    hasRollback: random.fork('rollback').chance(0.25),
    hasVoterChanges: controllerCount >= 3 && random.fork('voters').chance(0.35),
    hasCoordinatorGrowth: random.fork('growth').chance(0.15),
    sendPauseMs: 10 + random.below(100),
    delays: {
      usualMs: [0.2, 1, 5][random.below(3)] ?? 1,
      slowChance: random.chance(0.5) ? random.next() * 0.05 : 0,
      slowMsMax: 50 + random.below(500),
    },
    resetChance: random.chance(0.5) ? random.next() * 0.02 : 0,
    diskLatencyFactor: [1, 10, 50, 150][random.below(4)] ?? 1,
  }
}

/** Beside a wrong clock, the others are exact. Only one wrong clock is tolerated, and deletions can then be judged precisely. */
function plannedClocks(
  random: Random,
): Pick<ClusterShape, 'clockPauseMs' | 'hasWrongClock' | 'wallSkewMsMax'> {
  if (random.chance(0.4)) return { clockPauseMs: 500 + random.below(3000) }
  return random.chance(0.4) ? { hasWrongClock: true, wallSkewMsMax: 0 } : {}
}

function plannedBitRot(random: Random): ClusterShape['rot'] {
  if (!random.chance(0.4)) return undefined
  return { pauseMs: 100 + random.below(600), scrubMs: 1000 + random.below(3000) }
}

function plannedCompaction(random: Random): ClusterShape['compaction'] {
  if (!random.chance(0.25)) return undefined
  const keepsTombstones = random.chance(0.5)
  return {
    keepsTombstones,
    topicConfig: {
      'cleanup.policy': 'compact',
      'segment.bytes': '16384',
      'segment.ms': String(100 + random.below(900)),
      'min.cleanable.dirty.ratio': '0.01',
      'delete.retention.ms': keepsTombstones ? '86400000' : String(random.below(1000)),
    },
  }
}

function plannedDeletion(random: Random): ClusterShape['deletion'] {
  if (!random.chance(0.35)) return undefined
  const topicConfig = {
    'segment.bytes': '16384',
    'segment.ms': String(100 + random.below(900)),
    'retention.ms': random.chance(0.5) ? '-1' : String(500 + random.below(3000)),
    'retention.bytes': random.chance(0.5) ? '-1' : String(random.below(200_000)),
  }
  const awaitsRetention = topicConfig['retention.ms'] !== '-1' && random.chance(0.4)
  // Brokers assign the timestamps in this case, and their clocks may jump.
  const appendTime = awaitsRetention ? { 'message.timestamp.type': 'LogAppendTime' } : {}
  return { topicConfig: { ...topicConfig, ...appendTime }, awaitsRetention }
}

/** Throttles log directory moves in some seeds, so that faults occur during a move. */
function logMoveSettings(random: Random): Readonly<Record<string, string>> {
  const bytes = random.chance(0.5) ? '-1' : String(10_000 + random.below(100_000))
  return { 'replica.alter.log.dirs.io.max.bytes.per.second': bytes }
}

/** In some seeds, all nodes constantly snapshot the metadata log and delete its prefix. */
function snapshotSettings(random: Random): Readonly<Record<string, string>> {
  if (!random.chance(0.4)) return {}
  return {
    'metadata.log.max.record.bytes.between.snapshots': String(100 + random.below(3000)),
    'metadata.max.retention.bytes': '0',
  }
}

/**
 * Randomly throttles reassignments on the leader, the follower or both. Some seeds throttle all out-of-sync replicas.
 */
function throttleSettings(random: Random): Readonly<Record<string, string>> {
  const rate = (): string => (random.chance(0.5) ? '-1' : String(3000 + random.below(30_000)))
  return {
    'leader.replication.throttled.rate': rate(),
    'follower.replication.throttled.rate': rate(),
    'leader.replication.throttled.replicas': random.chance(0.3) ? '*' : '',
  }
}

/** Disables the tail cache, so that most reads go to the disk. */
function bitRotSettings(bitRot: ClusterShape['rot']): Readonly<Record<string, string>> {
  if (bitRot === undefined) return {}
  return { 'log.scrub.interval.ms': String(bitRot.scrubMs), 'log.tail.cache.bytes': '0' }
}

function plannedNodes(random: Random): readonly PlannedNode[] {
  const draw = random.below(10)
  if (draw < 7) return [1, 2, 3].map((id) => ({ id, roles: combinedRoles }))
  if (draw === 7)
    return [1, 2, 3, 4].map((id) => ({ id, roles: id < 4 ? combinedRoles : ['broker'] }))
  if (draw === 8) return [{ id: 1, roles: combinedRoles }, ...brokers(2, 3)]
  return [...[1, 2, 3].map((id) => ({ id, roles: ['controller'] as const })), ...brokers(4, 5, 6)]
}

function brokers(...ids: readonly number[]): readonly PlannedNode[] {
  return ids.map((id) => ({ id, roles: ['broker'] }))
}

function plannedSettings(random: Random): Readonly<Record<string, string>> {
  const between = (low: number, high: number): string => String(low + random.below(high - low))
  return {
    'controller.quorum.fetch.timeout.ms': between(500, 1500),
    'controller.quorum.election.timeout.ms': between(150, 500),
    'controller.quorum.request.timeout.ms': between(300, 1000),
    'controller.quorum.fetch.max.wait.ms': between(100, 400),
    'broker.session.timeout.ms': between(1000, 3000),
    'broker.heartbeat.interval.ms': between(100, 300),
    'controlled.shutdown.timeout.ms': between(1000, 4000),
    'controller.crash.evidence.enable': random.chance(0.7) ? 'true' : 'false',
    'leader.imbalance.check.interval.ms': between(50, 500),
    'replica.fetch.wait.max.ms': between(100, 500),
    'replica.lag.time.max.ms': between(700, 3000),
    'replica.fetch.response.max.bytes': random.chance(0.3) ? '1024' : '1048576',
    'log.segment.bytes': random.chance(0.5) ? '16384' : '1073741824',
    'log.dir.reserve.bytes': '0',
    'log.dir.ballast.bytes': '0',
    'file.delete.delay.ms': between(100, 3000),
    'auto.leader.rebalance.enable': random.chance(0.7) ? 'true' : 'false',
  }
}
