/**
 * The `roundrobin` assignor hands out all partitions to the members in turn, topic by topic. It follows Kafka's
 * `RoundRobinAssignor`.
 */
import { type Assignment, type AssignorInput, inAssignorOrder, Shares } from './assignor.ts'

/** A member that does not subscribe to the current partition's topic skips its turn. */
export function assignRoundRobin({ topics, members }: AssignorInput): Assignment {
  const ordered = inAssignorOrder(members)
  const shares = new Shares(members)
  let turn = 0
  for (const topic of [...topics.keys()].sort()) {
    if (!members.some((member) => member.topics.includes(topic))) continue
    const partitionCount = topics.get(topic) ?? 0
    for (let partition = 0; partition < partitionCount;) {
      const member = ordered[turn++ % ordered.length]
      if (member?.topics.includes(topic) !== true) continue
      shares.give(member.id, topic, partition++)
    }
  }
  return shares.assignment()
}
