/**
 * The sticky assignors balance partitions as evenly as the subscriptions allow, and move a partition only if that
 * improves the balance. The coordinator's `uniform` assignor is the same as the client's `sticky`. `cooperative-sticky`
 * also withholds a partition that changes owner until the previous owner has revoked it (KIP-429).
 */
import {
  type Assignment,
  type AssignorInput,
  type AssignorMember,
  AssignmentBuilder,
} from './assignor.ts'
import { assert } from '../../../../base/assert.ts'

/** Assigns every partition of a subscribed topic to one of its subscribers. */
export function assignSticky(input: AssignorInput): Assignment {
  const builder = new AssignmentBuilder(input.members)
  for (const [member, partition] of balance(input).owners()) {
    builder.assign(member.id, partition.topic, partition.index)
  }
  return builder.build()
}

/** Like `assignSticky`, but omits partitions that another member still owns. The follow-up rebalance assigns them. */
export function assignCooperativeSticky(input: AssignorInput): Assignment {
  const builder = new AssignmentBuilder(input.members)
  const newestClaims = newestClaimants(input)
  for (const [member, partition] of balance(input).owners()) {
    const claimants = newestClaims.get(`${partition.index}:${partition.topic}`) ?? []
    const isHeldByAnother = claimants.some((claimant) => claimant !== member)
    if (!isHeldByAnother) builder.assign(member.id, partition.topic, partition.index)
  }
  return builder.build()
}

function balance(input: AssignorInput): StickyBalance {
  const balance = new StickyBalance(input)
  const claims = newestClaimants(input)
  const unowned: Partition[] = []
  for (const partition of balance.partitions()) {
    const claimants = claims.get(`${partition.index}:${partition.topic}`) ?? []
    const [owner] = claimants
    // If two members claim a partition in the same generation, either could be wrong, so neither keeps it.
    if (owner !== undefined && claimants.length === 1 && balance.keep(owner, partition)) continue
    unowned.push(partition)
  }
  balance.assignUnowned(unowned)
  balance.rebalance()
  return balance
}

/** Returns the members that claim to own each partition. Only claims from the newest generation count. */
function newestClaimants({ members }: AssignorInput): ReadonlyMap<string, AssignorMember[]> {
  const claims = new Map<string, AssignorMember[]>()
  for (const member of members) {
    const keys = [...(member.owned ?? [])].flatMap(([topic, partitions]) =>
      partitions.map((index) => `${index}:${topic}`),
    )
    for (const key of keys) {
      const others = claims.get(key)
      const newest = others?.[0]?.generation ?? 0
      const generation = member.generation ?? 0
      if (others === undefined || generation > newest) claims.set(key, [member])
      else if (generation === newest) others.push(member)
    }
  }
  return claims
}

/** A partition and the class of its topic. */
interface Partition {
  readonly topic: string
  readonly index: number
  readonly class: TopicClass
}

/** A set of topics that have the same subscribers. */
interface TopicClass {
  readonly subscribers: readonly BalancedMember[]
}

interface BalancedMember {
  readonly member: AssignorMember
  size: number
  /** How many of the member's assigned partitions it previously owned. */
  keptCount: number
  /** Assigned partitions by class. Previously owned partitions come first, and newly assigned ones last. */
  readonly held: Map<TopicClass, Partition[]>
  readonly owned: Set<Partition>
}

/** A possible transfer of one partition of `class` from `from` to `to`. */
interface PartitionTransfer {
  readonly from: BalancedMember
  readonly class: TopicClass
  readonly to: BalancedMember
}

/**
 * The balancing algorithm behind the sticky assignors. Topics with the same subscribers form a class. A member's
 * partitions are tracked per class, because any partition of a class can go to any of its subscribers.
 *
 * An assignment is balanced when no member can transfer a partition, directly or through other members, to a member
 * with at least two fewer. No other assignment is then more even (Harvey et al., "Semi-matchings for bipartite
 * graphs"). Each transfer prefers a partition that the member did not previously own.
 */
class StickyBalance {
  readonly #holders: readonly BalancedMember[]
  readonly #holderOf = new Map<AssignorMember, BalancedMember>()
  readonly #partitions: readonly Partition[]

  constructor({ topics, members }: AssignorInput) {
    const sorted = [...members].sort((left, right) => (left.id < right.id ? -1 : 1))
    this.#holders = sorted.map((member) => ({
      member,
      size: 0,
      keptCount: 0,
      held: new Map(),
      owned: new Set(),
    }))
    for (const holder of this.#holders) this.#holderOf.set(holder.member, holder)
    this.#partitions = this.#listPartitions(topics)
  }

  /** Returns the partitions of all subscribed topics, sorted by topic and index. */
  partitions(): readonly Partition[] {
    return this.#partitions
  }

  /** Keeps a partition with its previous owner. Returns false if that member no longer subscribes to the topic. */
  keep(member: AssignorMember, partition: Partition): boolean {
    const holder = this.#holderOf.get(member)
    if (holder === undefined || !member.topics.includes(partition.topic)) return false
    assignTo(holder, partition)
    holder.owned.add(partition)
    holder.keptCount += 1
    return true
  }

  /**
   * Assigns each partition to its least loaded subscriber, starting with the partitions that have the fewest
   * subscribers.
   */
  assignUnowned(partitions: readonly Partition[]): void {
    const bySubscriberCount = [...partitions].sort(
      (left, right) => left.class.subscribers.length - right.class.subscribers.length,
    )
    for (const partition of bySubscriberCount) {
      const smallest = smallestOf(partition.class.subscribers)
      assert(smallest !== undefined, 'a partition has no subscribers')
      assignTo(smallest, partition)
    }
  }

  /** Moves partitions until the assignment is as balanced as the subscriptions allow. */
  rebalance(): void {
    // If the most loaded member cannot transfer a partition, it and all members reachable from it are final. Those
    // members have the same load or one partition fewer, and no other open member has more.
    const open = new Set(this.#holders)
    while (open.size > 0) {
      const largest = largestOf(open)
      const search = findTransferPath(largest)
      if (search.path === undefined) for (const holder of search.reached) open.delete(holder)
      else for (const step of search.path) move(step)
    }
  }

  /** Yields each partition together with its assigned member. */
  *owners(): Generator<readonly [AssignorMember, Partition]> {
    for (const { member, held } of this.#holders) {
      for (const partitions of held.values()) {
        for (const partition of partitions) yield [member, partition]
      }
    }
  }

  #listPartitions(topics: ReadonlyMap<string, number>): Partition[] {
    const subscribersOf = new Map<string, number[]>()
    for (const [index, { member }] of this.#holders.entries()) {
      for (const topic of new Set(member.topics)) {
        const subscribers = subscribersOf.get(topic)
        if (subscribers === undefined) subscribersOf.set(topic, [index])
        else subscribers.push(index)
      }
    }
    const classes = new Map<string, TopicClass>()
    const partitions: Partition[] = []
    for (const topic of [...topics.keys()].sort()) {
      const indexes = subscribersOf.get(topic)
      if (indexes === undefined) continue
      const key = indexes.join()
      const topicClass = classes.getOrInsertComputed(key, () => ({
        subscribers: indexes.flatMap((index) => this.#holders[index] ?? []),
      }))
      const partitionCount = topics.get(topic) ?? 0
      for (let index = 0; index < partitionCount; index++) {
        partitions.push({ topic, index, class: topicClass })
      }
    }
    return partitions
  }
}

function assignTo(holder: BalancedMember, partition: Partition): void {
  const held = holder.held.get(partition.class)
  const wasOwned = holder.owned.has(partition)
  if (held === undefined) holder.held.set(partition.class, [partition])
  else if (wasOwned) held.unshift(partition)
  else held.push(partition)
  holder.size += 1
  if (wasOwned) holder.keptCount += 1
}

function move({ from, class: topicClass, to }: PartitionTransfer): void {
  const partition = from.held.get(topicClass)?.pop()
  assert(partition !== undefined, 'a member transfers a partition that it does not hold')
  from.size -= 1
  if (from.owned.has(partition)) from.keptCount -= 1
  assignTo(to, partition)
}

function smallestOf(holders: readonly BalancedMember[]): BalancedMember | undefined {
  let smallest: BalancedMember | undefined
  for (const holder of holders) {
    if (smallest === undefined || holder.size < smallest.size) smallest = holder
  }
  return smallest
}

/** Returns the member with the most partitions. Ties go to the member with the most previously owned partitions. */
function largestOf(holders: Iterable<BalancedMember>): BalancedMember {
  let largest: BalancedMember | undefined
  for (const holder of holders) {
    const difference = largest === undefined ? 1 : holder.size - largest.size
    const isLarger = difference > 0 || holder.keptCount > (largest?.keptCount ?? 0)
    if (difference >= 0 && isLarger) largest = holder
  }
  assert(largest !== undefined, 'no members')
  return largest
}

/**
 * Returns the transfer from `from` to the least loaded member that can take one of its partitions, provided that member
 * has at least two fewer.
 */
function findDirectTransfer(from: BalancedMember): PartitionTransfer | undefined {
  let best: PartitionTransfer | undefined
  for (const [topicClass, held] of from.held) {
    if (held.length === 0) continue
    const to = smallestOf(topicClass.subscribers)
    if (to === undefined || to.size > from.size - 2) continue
    if (best === undefined || to.size < best.to.size) best = { from, class: topicClass, to }
  }
  return best
}

/**
 * Finds the shortest chain of transfers from `start` to a member with at least two fewer partitions, by breadth-first
 * search. The path lists the last transfer first.
 */
function findTransferPath(start: BalancedMember): {
  readonly reached: ReadonlySet<BalancedMember>
  readonly path?: readonly PartitionTransfer[]
} {
  const direct = findDirectTransfer(start) // A direct transfer nearly always exists, which avoids the search.
  if (direct !== undefined) return { reached: new Set(), path: [direct] }
  const reached = new Set([start])
  const arrivals = new Map<BalancedMember, PartitionTransfer>()
  const seenClasses = new Set<TopicClass>()
  let layer: readonly BalancedMember[] = [start]
  while (layer.length > 0) {
    const next: BalancedMember[] = []
    for (const from of layer) {
      const unseenClasses = [...from.held].flatMap(([topicClass, held]) =>
        held.length === 0 || seenClasses.has(topicClass) ? [] : [topicClass],
      )
      const steps = unseenClasses.flatMap((topicClass) =>
        Array.from(topicClass.subscribers, (to): PartitionTransfer => ({
          from,
          class: topicClass,
          to,
        })),
      )
      for (const topicClass of unseenClasses) seenClasses.add(topicClass)
      const isNew = ({ to }: PartitionTransfer): boolean => reached.size < reached.add(to).size
      const newSteps = steps.filter(isNew)
      for (const step of newSteps) arrivals.set(step.to, step)
      next.push(...newSteps.map(({ to }) => to))
    }
    const smallest = smallestOf(next)
    if (smallest !== undefined && smallest.size <= start.size - 2) {
      return { reached, path: pathTo(smallest, arrivals) }
    }
    layer = next
  }
  return { reached }
}

function pathTo(
  end: BalancedMember,
  arrivals: ReadonlyMap<BalancedMember, PartitionTransfer>,
): PartitionTransfer[] {
  const path: PartitionTransfer[] = []
  for (let step = arrivals.get(end); step !== undefined; step = arrivals.get(step.from)) {
    path.push(step)
  }
  return path
}
