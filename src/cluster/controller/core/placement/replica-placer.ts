/**
 * Assigns the replicas of new partitions to brokers, like Kafka's `ReplicaPlacer`. Candidates are ranked by:
 *
 *     leaders    fewest leaders of this topic, then fewest on the host, then fewest replicas of the topic
 *     followers  a rack that the partition does not use yet, then the leader's rank on its host, then fewest
 *                replicas of the topic, then fewest partitions following this leader (spreads failover load)
 *
 * No host gets two replicas of a partition. The seed shuffles the brokers and ties go to the first, so that small
 * topics do not all start on broker 1. Inactive brokers are used only when there are too few others, and never as
 * leaders.
 */
import { assert } from '../../../../base/assert.ts'
import { type NodeId } from '../../../../base/id.ts'
import { seededRandom } from '../../../../base/random.ts'
import { countHosts, hostIdOf, type HostedBroker, ranksOf } from '../../../metadata/core/hosts.ts'

/** A broker that may receive replicas. */
export interface PlacementBroker extends HostedBroker<NodeId> {
  readonly rack?: string
  readonly isActive: boolean
}

/** The partitions to place. */
export interface PlacementSpec {
  readonly partitionCount: number
  readonly replicationFactor: number
  /** The assignments of the topic's existing partitions. */
  readonly existing: readonly (readonly NodeId[])[]
  readonly seed: string
}

/**
 * Returns the replicas of each new partition, with the preferred leader first. The caller must ensure that there are at
 * least as many hosts as replicas, and at least one active broker.
 */
export function placeReplicas(
  brokers: readonly PlacementBroker[],
  spec: PlacementSpec,
): readonly (readonly NodeId[])[] {
  assert(spec.replicationFactor <= countHosts(brokers), 'more replicas than hosts')
  const order = shuffled(brokers, spec.seed)
  const loads = new Map(order.map(({ id }) => [id, new Load()]))
  const loadOf = (id: NodeId): Load => {
    return loads.getOrInsertComputed(id, () => new Load())
  }
  const ranks = ranksOf(brokers)
  const count = (replicas: readonly NodeId[]): void => {
    const [leader] = replicas
    replicas.forEach((id) => {
      loadOf(id).add(id === leader ? undefined : leader)
    })
  }
  spec.existing.forEach(count)
  return Array.from({ length: spec.partitionCount }, () => {
    const replicas = placeOne(order, spec.replicationFactor, { loadOf, ranks })
    count(replicas)
    return replicas
  })
}

class Load {
  leaderCount = 0
  replicaCount = 0
  readonly #followed = new Map<NodeId, number>()

  add(leader: NodeId | undefined): void {
    this.replicaCount += 1
    if (leader === undefined) this.leaderCount += 1
    else this.#followed.set(leader, this.followerCountOf(leader) + 1)
  }

  followerCountOf(leader: NodeId): number {
    return this.#followed.get(leader) ?? 0
  }
}

function placeOne(
  order: readonly PlacementBroker[],
  replicationFactor: number,
  known: { readonly loadOf: (id: NodeId) => Load; readonly ranks: ReadonlyMap<number, string> },
): readonly NodeId[] {
  const { loadOf, ranks } = known
  const leadersByHost = new Map<NodeId, number>()
  for (const broker of order) {
    const hostId = hostIdOf(broker)
    leadersByHost.set(hostId, (leadersByHost.get(hostId) ?? 0) + loadOf(broker.id).leaderCount)
  }
  const active = order.filter(({ isActive }) => isActive)
  const leader = least(active, (broker) => {
    const { leaderCount, replicaCount } = loadOf(broker.id)
    return [leaderCount, leadersByHost.get(hostIdOf(broker)) ?? 0, replicaCount]
  })
  const rank = ranks.get(leader.id)
  const ofRank = order.filter(({ id }) => rank !== undefined && ranks.get(id) === rank)
  // A host with a different number of brokers has none of the leader's rank, so all of its brokers are equally good.
  const hostsWithRank = new Set(ofRank.map(hostIdOf))
  const hasOtherRank = (broker: PlacementBroker): boolean =>
    hostsWithRank.has(hostIdOf(broker)) && !ofRank.includes(broker)
  const chosen = [leader]
  while (chosen.length < replicationFactor) {
    const racks = new Set(chosen.map(({ rack }) => rack ?? ''))
    const hosts = new Set(chosen.map(hostIdOf))
    const others = order.filter((broker) => !hosts.has(hostIdOf(broker)))
    const next = least(others, (broker) => [
      broker.isActive ? 0 : 1,
      racks.has(broker.rack ?? '') ? 1 : 0,
      hasOtherRank(broker) ? 1 : 0,
      loadOf(broker.id).replicaCount,
      loadOf(broker.id).followerCountOf(leader.id),
    ])
    chosen.push(next)
  }
  return chosen.map(({ id }) => id)
}

// Returns the first broker with the lowest cost. The brokers are shuffled, so ties break randomly.
function least(
  brokers: readonly PlacementBroker[],
  costOf: (broker: PlacementBroker) => readonly number[],
): PlacementBroker {
  let best: { readonly broker: PlacementBroker; readonly cost: readonly number[] } | undefined
  for (const broker of brokers) {
    const cost = costOf(broker)
    if (best === undefined || isLess(cost, best.cost)) best = { broker, cost }
  }
  assert(best !== undefined, 'no broker is left to place a replica on')
  return best.broker
}

function isLess(left: readonly number[], right: readonly number[]): boolean {
  for (const [index, value] of left.entries()) {
    const other = right[index] ?? 0
    if (value !== other) return value < other
  }
  return false
}

function shuffled(brokers: readonly PlacementBroker[], seed: string): readonly PlacementBroker[] {
  const random = seededRandom(seed)
  return brokers
    .map((broker) => ({ broker, key: random.next() }))
    .toSorted((left, right) => left.key - right.key)
    .map(({ broker }) => broker)
}
