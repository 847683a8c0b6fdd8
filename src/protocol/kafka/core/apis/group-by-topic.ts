/** Builds the topic → partitions nesting that most Kafka responses use. */

/** Groups a flat list by topic, in order of first appearance. */
export function groupByTopic<T extends { readonly topic: string }, R>(
  items: readonly T[],
  toPartition: (item: T) => R,
): readonly { readonly topic: string; readonly partitions: readonly R[] }[] {
  const topics = new Map<string, R[]>()
  for (const item of items) {
    topics.getOrInsert(item.topic, []).push(toPartition(item))
  }
  return [...topics].map(([topic, partitions]) => ({ topic, partitions }))
}
