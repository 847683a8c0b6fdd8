/**
 * What all partition assignors share, and the two simple ones, `range` and `roundrobin`. With the consumer protocol
 * (KIP-848), the coordinator runs the assignor. With the classic protocol, the group leader runs it on the client.
 * Topics are opaque strings here: clients pass topic names, and the coordinator passes topic IDs.
 */

/** Partitions by topic, in ascending order. Topics without partitions are omitted. */
export type TopicPartitions = ReadonlyMap<string, readonly number[]>

export interface AssignorMember {
  readonly id: string
  /** Set for a static member. Static members are sorted by instance ID, so that a restart moves no partition. */
  readonly instanceId?: string | undefined
  /** Subscribed topics. Topics that do not exist are ignored. */
  readonly topics: readonly string[]
  /** Partitions that the member was previously assigned or still owns. */
  readonly owned?: TopicPartitions
  /**
   * The generation in which `owned` was assigned; 0 when absent. If two members claim a partition, the newer generation
   * wins.
   */
  readonly generation?: number
}

export interface AssignorInput {
  /** Partition counts of the topics that exist. */
  readonly topics: ReadonlyMap<string, number>
  readonly members: readonly AssignorMember[]
}

/** The partitions of each member, by member ID. Includes members that get no partitions. */
export type Assignment = ReadonlyMap<string, TopicPartitions>

/**
 * Sorts static members first, by instance ID, then dynamic members by member ID. Strings compare by UTF-16 code units.
 */
function sortMembers(members: readonly AssignorMember[]): AssignorMember[] {
  return [...members].sort((left, right) => {
    if (left.instanceId !== undefined && right.instanceId !== undefined) {
      return left.instanceId < right.instanceId ? -1 : 1
    }
    if (left.instanceId !== undefined) return -1
    if (right.instanceId !== undefined) return 1
    return left.id < right.id ? -1 : 1
  })
}

/** Accumulates an assignment, one partition at a time. */
export class AssignmentBuilder {
  readonly #byMember = new Map<string, Map<string, number[]>>()

  constructor(members: readonly Pick<AssignorMember, 'id'>[]) {
    for (const { id } of members) this.#byMember.set(id, new Map())
  }

  assign(memberId: string, topic: string, partition: number): void {
    const assigned = this.#byMember.get(memberId)
    const partitions = assigned?.get(topic)
    if (partitions === undefined) assigned?.set(topic, [partition])
    else partitions.push(partition)
  }

  /** Returns the assignment, with partitions in ascending order. */
  build(): Assignment {
    for (const assigned of this.#byMember.values()) {
      for (const partitions of assigned.values()) partitions.sort((left, right) => left - right)
    }
    return this.#byMember
  }
}

/**
 * The `range` assignor splits each topic into contiguous ranges, one per subscriber, in member order. Topics with equal
 * partition counts are split identically, so a member that joins two topics by key gets the same partitions of both. It
 * follows Kafka's client-side and server-side `RangeAssignor`. For example, 7 partitions and 3 subscribers give the
 * ranges 0-2, 3-4 and 5-6.
 */
export function assignRange({ topics, members }: AssignorInput): Assignment {
  const ordered = sortMembers(members)
  const builder = new AssignmentBuilder(members)
  for (const [topic, partitionCount] of topics) {
    const subscribers = ordered.filter((member) => member.topics.includes(topic))
    const size = Math.floor(partitionCount / subscribers.length)
    const largerCount = partitionCount % subscribers.length
    let next = 0
    for (const [index, { id }] of subscribers.entries()) {
      const end = next + size + (index < largerCount ? 1 : 0)
      while (next < end) builder.assign(id, topic, next++)
    }
  }
  return builder.build()
}

/**
 * The `roundrobin` assignor hands out all partitions to the members in turn, topic by topic. It follows Kafka's
 * `RoundRobinAssignor`. A member that does not subscribe to the current partition's topic skips its turn.
 */
export function assignRoundRobin({ topics, members }: AssignorInput): Assignment {
  const ordered = sortMembers(members)
  const builder = new AssignmentBuilder(members)
  let turn = 0
  for (const topic of [...topics.keys()].sort()) {
    if (!members.some((member) => member.topics.includes(topic))) continue
    const partitionCount = topics.get(topic) ?? 0
    for (let partition = 0; partition < partitionCount;) {
      const member = ordered[turn++ % ordered.length]
      if (member?.topics.includes(topic) !== true) continue
      builder.assign(member.id, topic, partition++)
    }
  }
  return builder.build()
}
