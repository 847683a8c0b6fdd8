/**
 * Derives the partition counts of repartition topics and enforces co-partitioning, like `RepartitionTopics` and
 * `CopartitionedTopicsEnforcer` in Kafka Streams.
 */
import { type CopartitionGroup, type InternalTopic } from './graph.ts'
import { TopologyError } from './topology-error.ts'

interface TopologyTopics {
  readonly internalTopics: readonly InternalTopic[]
  readonly coPartitions: readonly CopartitionGroup[]
  readonly subtopologies: readonly {
    readonly sourceTopics: readonly string[]
    readonly sinkTopics: readonly string[]
  }[]
}

/**
 * Returns the partition count of each internal topic, given those of the existing topics. A topic takes the count of
 * its co-partitioned topics, or else that of its largest upstream topic. Throws `TopologyError` if co-partitioned
 * topics have different counts.
 */
export function planPartitions(
  topology: TopologyTopics,
  existing: ReadonlyMap<string, number>,
): ReadonlyMap<string, number> {
  const counts = new Map([...existing, ...explicitCounts(topology.internalTopics)])
  const unresolved = new Set(topology.internalTopics.map(({ name }) => name))
  for (const name of counts.keys()) unresolved.delete(name)
  for (let hasProgressed = true; hasProgressed;) {
    checkCopartitioning(topology.coPartitions, counts)
    hasProgressed =
      resolveFromCopartitions(topology.coPartitions, counts, unresolved) ||
      resolveFromUpstream(topology, counts, unresolved, false) ||
      resolveFromUpstream(topology, counts, unresolved, true)
  }
  return new Map(
    topology.internalTopics.map(({ name }) => {
      const count = counts.get(name)
      if (count !== undefined) return [name, count]
      throw new TopologyError(
        `cannot determine the partition count of ${name}: check that all source topics exist`,
      )
    }),
  )
}

/** Returns the partition counts that the topology sets explicitly. */
export function explicitCounts(topics: readonly InternalTopic[]): ReadonlyMap<string, number> {
  return new Map(
    topics.flatMap(({ name, partitionCount }) =>
      partitionCount === undefined ? [] : [[name, partitionCount] as const],
    ),
  )
}

/** Throws if co-partitioned topics are known to have different partition counts. */
export function checkCopartitioning(
  coPartitions: readonly CopartitionGroup[],
  counts: ReadonlyMap<string, number>,
): void {
  for (const { operator, topics } of coPartitions) {
    const known = topics.filter((topic) => counts.has(topic))
    const [first, ...rest] = known
    const other = rest.find((topic) => counts.get(topic) !== counts.get(first ?? ''))
    if (first === undefined || other === undefined) continue
    const name = (topic: string): string => `${topic} (${counts.get(topic) ?? 0} partitions)`
    throw new TopologyError(
      `${operator} joins ${name(first)} and ${name(other)}, which must have the same partition count: send one of them through repartition({ name, partitions })`,
    )
  }
}

function resolveFromCopartitions(
  coPartitions: readonly CopartitionGroup[],
  counts: Map<string, number>,
  unresolved: Set<string>,
): boolean {
  let isFound = false
  for (const { topics } of coPartitions) {
    const count = topics.map((topic) => counts.get(topic)).find((known) => known !== undefined)
    if (count === undefined) continue
    for (const topic of topics) {
      if (!unresolved.delete(topic)) continue
      counts.set(topic, count)
      isFound = true
    }
  }
  return isFound
}

/**
 * Resolves a single topic, so that its co-partitioned topics can be matched to it next. Its count is the largest among
 * the topics upstream of it or of its co-partitioned topics. If the remaining topics depend on each other, as when a
 * stream is joined with its own aggregate, `skipsUnresolved` ignores those upstream topics that have no count yet.
 */
function resolveFromUpstream(
  { coPartitions, subtopologies }: TopologyTopics,
  counts: Map<string, number>,
  unresolved: Set<string>,
  skipsUnresolved: boolean,
): boolean {
  const countOf = (topic: string): number | undefined => {
    const writers = subtopologies.filter(({ sinkTopics }) => sinkTopics.includes(topic))
    const sources = writers.flatMap(({ sourceTopics }) => sourceTopics)
    const known = sources.map((source) =>
      skipsUnresolved && unresolved.has(source) ? 0 : counts.get(source),
    )
    return known.length === 0 || known.includes(undefined)
      ? undefined
      : Math.max(...(known as number[]))
  }
  for (const topic of unresolved) {
    const groups = coPartitions.filter(({ topics }) => topics.includes(topic))
    const matched = new Set([topic, ...groups.flatMap(({ topics }) => topics)])
    const needed = [...matched].map(countOf)
    if (needed.includes(undefined) || needed.every((count) => count === 0)) continue
    counts.set(topic, Math.max(...(needed as number[])))
    unresolved.delete(topic)
    return true
  }
  return false
}
