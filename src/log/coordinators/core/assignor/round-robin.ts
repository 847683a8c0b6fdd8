/**
 * The `roundrobin` assignor hands out all partitions to the members in turn, topic by topic. It follows Kafka's
 * `RoundRobinAssignor`.
 */
import { type Assignment, type AssignorInput, sortMembers, AssignmentBuilder } from './assignor.ts'

/** A member that does not subscribe to the current partition's topic skips its turn. */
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
