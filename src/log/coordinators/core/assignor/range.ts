/**
 * The `range` assignor splits each topic into contiguous ranges, one per subscriber, in member order. Topics with equal
 * partition counts are split identically, so a member that joins two topics by key gets the same partitions of both. It
 * follows Kafka's client-side and server-side `RangeAssignor`.
 */
import { type Assignment, type AssignorInput, sortMembers, AssignmentBuilder } from './assignor.ts'

/** For example, 7 partitions and 3 subscribers give the ranges 0-2, 3-4 and 5-6. */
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
