/**
 * Plans reassignments that balance replicas and leaders across brokers while moving as little data as possible:
 *
 *     1. Move replicas off brokers that are being drained, and off hosts with two replicas of one partition.
 *     2. While one broker has at least two replicas more than another, move one.
 *     3. Reorder replicas to balance preferred leaders, which moves no data.
 *
 * A partition keeps its replication factor, and never ends up on fewer racks or hosts than before, unless the caller asks
 * for fewer replicas. Used by `sluice reassign`, `sluice broker drain` and `sluice topic alter`.
 */
import { present } from '../../../../base/assert.ts'
import { hostIdOf, type HostedBroker, ranksOf } from '../../../metadata/core/hosts.ts'

/** A broker that may host replicas. */
export interface BalanceBroker extends HostedBroker {
  readonly rack?: string
}

/** A topic-partition and its replicas, with the preferred leader first. */
export interface PlacedReplicas {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[]
}

/** The cluster to balance. Replicas on brokers that are in neither list are moved away. */
export interface BalanceInput {
  /** Brokers that may gain and lose replicas. */
  readonly brokers: readonly BalanceBroker[]
  /** Brokers that keep their current replicas, such as one that is temporarily down. */
  readonly resting?: readonly BalanceBroker[]
  readonly partitions: readonly PlacedReplicas[]
}

/** Returns the partitions whose assignment changes, or undefined if there are too few brokers for some partition. */
export function planBalanceMoves(input: BalanceInput): readonly PlacedReplicas[] | undefined {
  const layout = new Layout(input)
  if (!layout.drainUnlisted()) return undefined
  layout.spreadAcrossHosts()
  layout.balanceReplicas()
  layout.balanceLeaders()
  return layout.changed()
}

/**
 * Like `planBalanceMoves`, but only moves the replicas of unlisted brokers. With `mayDrop`, a replica that has no broker
 * to go to is removed, unless it is the last.
 */
export function planDrainMoves(
  input: BalanceInput,
  mayDrop = false,
): readonly PlacedReplicas[] | undefined {
  const layout = new Layout(input)
  return layout.drainUnlisted(mayDrop) ? layout.changed() : undefined
}

/** Gives each partition of a topic `factor` replicas. Returns undefined if there are too few hosts. */
export function planFactorMoves(
  input: BalanceInput,
  topic: string,
  factor: number,
): readonly PlacedReplicas[] | undefined {
  const layout = new Layout(input)
  return layout.resize(topic, factor) ? layout.changed() : undefined
}

interface PlannedPartition {
  readonly topic: string
  readonly before: PlacedReplicas
  replicas: readonly number[]
}

/** A possible transfer of one partition's leadership between two of its replicas. */
interface LeaderTransfer {
  readonly giver: number
  readonly taker: number
  readonly placed: PlannedPartition
}

class Layout {
  readonly #brokers: readonly BalanceBroker[]
  readonly #staying: ReadonlySet<number>
  readonly #racks: ReadonlyMap<number, string | undefined>
  readonly #hosts: ReadonlyMap<number, number>
  readonly #ranks: ReadonlyMap<number, string>
  readonly #placed: readonly PlannedPartition[]
  readonly #partitionsByBroker = new Map<number, Set<PlannedPartition>>()
  readonly #leaderCounts = new Map<number, number>()
  readonly #topicCounts = new Map<string, number>()

  constructor({ brokers, resting = [], partitions }: BalanceInput) {
    this.#brokers = brokers.toSorted((left, right) => left.id - right.id)
    const staying = [...brokers, ...resting]
    this.#staying = new Set(staying.map(({ id }) => id))
    this.#racks = new Map(staying.map(({ id, rack }) => [id, rack]))
    this.#hosts = new Map(staying.map((broker) => [broker.id, hostIdOf(broker)]))
    this.#ranks = ranksOf(staying)
    this.#placed = partitions.map((before) => {
      return { topic: before.topic, before, replicas: before.replicas }
    })
    for (const placed of this.#placed) {
      for (const id of placed.replicas) this.#put(placed, id)
      this.#countLeader(placed.replicas[0], 1)
    }
  }

  /** Moves all replicas off unlisted brokers. Returns false if a replica has no broker to go to. */
  drainUnlisted(mayDrop = false): boolean {
    for (const placed of this.#placed)
      for (const from of placed.replicas) {
        if (this.#staying.has(from)) continue
        const free = this.#byLoad().filter(({ id }) => this.#isFree(placed, from, id))
        const to = free.find(({ id }) => this.#mayMove(placed, from, id, true)) ?? free[0]
        if (to !== undefined) this.#move(placed, from, to.id)
        else if (mayDrop && placed.replicas.length > 1) this.#drop(placed, from)
        else return false
      }
    return true
  }

  resize(topic: string, factor: number): boolean {
    for (const placed of this.#placed.filter((one) => one.topic === topic)) {
      while (placed.replicas.length > factor) this.#drop(placed, this.#bestToDrop(placed))
      while (placed.replicas.length < factor) {
        const to = this.#bestToAdd(placed)
        if (to === undefined) return false
        placed.replicas = [...placed.replicas, to]
        this.#put(placed, to)
      }
    }
    return true
  }

  /** Moves replicas off hosts that have another replica of the same partition, while other hosts are available. */
  spreadAcrossHosts(): void {
    for (const placed of this.#placed)
      for (const from of placed.replicas.toReversed()) {
        if (this.#isFree(placed, from, from)) continue
        const to = this.#byLoad().find(({ id }) => this.#mayMove(placed, from, id, false))
        if (to !== undefined) this.#move(placed, from, to.id)
      }
  }

  balanceReplicas(): void {
    while (this.#moveOne());
  }

  balanceLeaders(): void {
    const moveOneLeader = (): boolean => {
      const byCount = this.#brokers.toSorted(
        (left, right) => this.#leaderCountOf(right.id) - this.#leaderCountOf(left.id),
      )
      return byCount.some(({ id }) => this.#giveLeaderFrom(id))
    }
    while (moveOneLeader());
  }

  changed(): readonly PlacedReplicas[] {
    return this.#placed
      .filter(({ before, replicas }) => replicas.join() !== before.replicas.join())
      .map(({ before, replicas }) => ({ ...before, replicas }))
  }

  /** Moves one replica to a broker that has at least two fewer. Returns false if no such move exists. */
  #moveOne(): boolean {
    const byLoad = this.#byLoad()
    for (const { id: from } of byLoad.toReversed())
      for (const { id: to } of byLoad) {
        if (this.#loadOf(from) - this.#loadOf(to) < 2) break
        const placed = this.#bestToMove(from, to)
        if (placed === undefined) continue
        this.#move(placed, from, to)
        return true
      }
    return false
  }

  /**
   * Picks a partition of the topic that is least evenly spread between the two brokers. Among those, prefers one with a
   * replica at the rank of `to`, then one that `from` does not lead.
   */
  #bestToMove(from: number, to: number): PlannedPartition | undefined {
    let best: { readonly placed: PlannedPartition; readonly gain: number } | undefined
    for (const placed of this.#partitionsByBroker.get(from) ?? []) {
      if (!this.#mayMove(placed, from, to, false)) continue
      const spread = this.#topicCountOf(placed, from) - this.#topicCountOf(placed, to)
      const rank = this.#ranks.get(to)
      const isAtRank = placed.replicas.some(
        (id) => rank !== undefined && this.#ranks.get(id) === rank,
      )
      const gain = spread * 4 + (isAtRank ? 2 : 0) + (placed.replicas[0] === from ? 0 : 1)
      if (best === undefined || gain > best.gain) best = { placed, gain }
    }
    return best?.placed
  }

  /** Prefers a broker that takes no replicas, then one that shares its rack, then one with many of the topic's. */
  #bestToDrop(placed: PlannedPartition): number {
    const scoreOf = (id: number): number =>
      (this.#brokers.some((one) => one.id === id) ? 0 : 4e9) +
      (this.#sharesRack(placed, id) ? 2e9 : 0) +
      this.#topicCountOf(placed, id)
    // The sort is stable, so the preferred leader goes last among equals.
    const [best] = placed.replicas.toReversed().toSorted((a, b) => scoreOf(b) - scoreOf(a))
    return present(best, 'a replica')
  }

  /** Prefers an unused rack, then a broker with few of the topic's replicas, then one with few in all. */
  #bestToAdd(placed: PlannedPartition): number | undefined {
    const costOf = ({ id }: BalanceBroker): number =>
      (this.#sharesRack(placed, id) ? 2e9 : 0) + this.#topicCountOf(placed, id)
    const free = this.#byLoad().filter(({ id }) => this.#isFree(placed, undefined, id))
    return free.toSorted((left, right) => costOf(left) - costOf(right))[0]?.id
  }

  #sharesRack({ replicas }: PlannedPartition, id: number): boolean {
    return replicas.some((other) => other !== id && this.#racks.get(other) === this.#racks.get(id))
  }

  #drop(
    placed: PlannedPartition,
    from: number,
    replicas = placed.replicas.filter((id) => id !== from),
  ): void {
    this.#countLeader(placed.replicas[0], -1)
    this.#partitionsByBroker.get(from)?.delete(placed)
    this.#countTopic(placed, from, -1)
    placed.replicas = replicas
    this.#countLeader(placed.replicas[0], 1)
  }

  /** Whether the host of `to` has no replica of the partition, ignoring the one on `from`. */
  #isFree({ replicas }: PlannedPartition, from: number | undefined, to: number): boolean {
    const hostId = this.#hosts.get(to)
    return replicas.every((id) => id === from || this.#hosts.get(id) !== hostId)
  }

  /** Whether the move keeps host and rack diversity. `isForced`: the replica must leave `from`. */
  #mayMove(placed: PlannedPartition, from: number, to: number, isForced: boolean): boolean {
    if (to === from || !this.#isFree(placed, from, to)) return false
    const racksWith = (ids: readonly number[]): number =>
      new Set(ids.map((id) => this.#racks.get(id) ?? '')).size
    const others = placed.replicas.filter((id) => id !== from)
    const before = isForced ? [...others, from] : placed.replicas
    return racksWith([...others, to]) >= racksWith(before)
  }

  #move(placed: PlannedPartition, from: number, to: number): void {
    const replicas = placed.replicas.map((id) => (id === from ? to : id))
    this.#drop(placed, from, replicas)
    this.#put(placed, to)
  }

  /**
   * Moves one leadership from `from` to a broker that has at least two fewer. A breadth-first search finds a path
   * through other brokers if necessary; each broker on the path gains one leadership and loses one.
   */
  #giveLeaderFrom(from: number): boolean {
    const transfers = new Map<number, LeaderTransfer>()
    const queue = [from]
    for (const giver of queue)
      for (const transfer of this.#transfersFrom(giver)) {
        const { taker } = transfer
        if (taker === from || transfers.has(taker)) continue
        transfers.set(taker, transfer)
        queue.push(taker)
        if (this.#leaderCountOf(from) - this.#leaderCountOf(taker) < 2) continue
        this.#applyTransfers(transfers, { from, to: taker })
        return true
      }
    return false
  }

  /** The leaderships that a broker could transfer. */
  #transfersFrom(giver: number): readonly LeaderTransfer[] {
    return [...(this.#partitionsByBroker.get(giver) ?? [])]
      .filter(({ replicas }) => replicas[0] === giver)
      .flatMap((placed) =>
        placed.replicas
          .filter((taker) => taker !== giver && this.#brokers.some(({ id }) => id === taker))
          .map((taker) => ({ giver, taker, placed })),
      )
  }

  #applyTransfers(
    transfers: ReadonlyMap<number, LeaderTransfer>,
    path: { readonly from: number; readonly to: number },
  ): void {
    for (let at = path.to; at !== path.from;) {
      const { placed, giver } = present(transfers.get(at), 'a transfer on the leadership path')
      this.#setLeader(placed, at)
      at = giver
    }
  }

  #setLeader(placed: PlannedPartition, leader: number): void {
    this.#countLeader(placed.replicas[0], -1)
    placed.replicas = [leader, ...placed.replicas.filter((id) => id !== leader)]
    this.#countLeader(leader, 1)
  }

  #put(placed: PlannedPartition, id: number): void {
    this.#partitionsByBroker.getOrInsertComputed(id, () => new Set()).add(placed)
    this.#countTopic(placed, id, 1)
  }

  #byLoad(): readonly BalanceBroker[] {
    return this.#brokers.toSorted((left, right) => this.#loadOf(left.id) - this.#loadOf(right.id))
  }

  #loadOf(id: number): number {
    return this.#partitionsByBroker.get(id)?.size ?? 0
  }

  #leaderCountOf(id: number): number {
    return this.#leaderCounts.get(id) ?? 0
  }

  #countLeader(id: number | undefined, by: number): void {
    if (id !== undefined) this.#leaderCounts.set(id, this.#leaderCountOf(id) + by)
  }

  #topicCountOf({ topic }: PlannedPartition, id: number): number {
    return this.#topicCounts.get(`${topic}@${id}`) ?? 0
  }

  #countTopic(placed: PlannedPartition, id: number, by: number): void {
    this.#topicCounts.set(`${placed.topic}@${id}`, this.#topicCountOf(placed, id) + by)
  }
}
