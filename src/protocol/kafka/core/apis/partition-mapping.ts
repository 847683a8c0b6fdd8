/**
 * Flattens the topics and partitions of a Kafka request into the entries of one operation, and maps the results back to
 * the request's structure. An invalid or unknown partition gets its error immediately and is left out of the operation.
 */
import { type PartitionIndex, type TopicId } from '../../../../base/id.ts'
import { type ItemError, type Outcome } from '../../../core/api/error-code.ts'
import { type TopicNames } from '../../../core/api/topic-names.ts'
import { noTopicId, toPartitionIndex, topLevelErrorOf, topicIdOf } from './plan.ts'

/** A topic in a request, identified by name or, in later versions, by ID. */
interface NamedTopic<P = unknown> {
  readonly name: string | null
  readonly topicId: string
  readonly partitions: readonly P[]
}

type PartitionOf<T extends NamedTopic> = T['partitions'][number]

interface PartitionResults<A> {
  readonly partitions: readonly A[]
}

/** The entries to send, and the function that maps the results back. */
export interface PartitionMapping<T extends NamedTopic, E> {
  readonly entries: readonly E[]
  /**
   * Calls `toResponse` for each original partition with its error, its result or both, and returns the values grouped
   * by topic.
   */
  readonly mapResults: <A extends { readonly error?: ItemError }, R>(
    outcome: Outcome<PartitionResults<A>>,
    toResponse: (
      partition: PartitionOf<T>,
      error: ItemError | undefined,
      result: A | undefined,
    ) => R,
  ) => readonly { readonly topic: T; readonly results: readonly R[] }[]
}

/** Builds the entries. `entryOf` rejects a partition by returning an error. */
export function mapPartitions<T extends NamedTopic, E extends object>(
  names: TopicNames,
  topics: readonly T[],
  entryOf: (id: TopicId, index: PartitionIndex, partition: PartitionOf<T>) => E,
  indexOf: (partition: PartitionOf<T>) => number,
): PartitionMapping<T, Exclude<E, ItemError>> {
  const entries: Exclude<E, ItemError>[] = []
  /** For each partition in request order, the index of its entry or the error that prevented one. */
  const slots: (number | ItemError)[] = []
  for (const topic of topics) {
    const id = topicIdOf(names, topic)
    for (const partition of topic.partitions) {
      const index = toPartitionIndex(indexOf(partition))
      const entry =
        id === undefined || index === undefined
          ? unknownPartition(names, topic, id)
          : entryOf(id, index, partition)
      if (isEntry<E>(entry)) {
        slots.push(entries.length)
        entries.push(entry)
      } else slots.push(entry as ItemError)
    }
  }
  return {
    entries,
    mapResults: (outcome, toResponse) => {
      let at = 0
      // Kafka authorizes the group before it looks at any partition.
      const isDenied = !outcome.ok && outcome.code === 'GROUP_AUTHORIZATION_FAILED'
      return topics.map((topic) => ({
        topic,
        results: topic.partitions.map((partition) => {
          const slot = slots[at++]
          if (typeof slot !== 'number')
            return toResponse(partition, isDenied ? topLevelErrorOf(outcome) : slot, undefined)
          const result = outcome.ok ? outcome.value.partitions[slot] : undefined
          const error = topLevelErrorOf(outcome) ?? result?.error
          return toResponse(partition, error && errorForClient(topic, error), result)
        }),
      }))
    },
  }
}

/** The error for a partition of an unknown topic, or with a negative index. */
function unknownPartition(
  names: TopicNames,
  topic: NamedTopic,
  id: TopicId | undefined,
): ItemError {
  const name = id === undefined ? topic.name : (names.nameOf(id) ?? null)
  const error = unknownTopic(names, { name, topicId: topic.topicId })
  if (id === undefined || error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') return error
  return { code: error.code, message: `the partitions of ${name} are numbered from 0` }
}

/**
 * Converts topic ID errors to UNKNOWN_TOPIC_OR_PARTITION for a client that identified the topic by name, and so does
 * not expect them.
 */
export function errorForClient(
  { name, topicId }: Omit<NamedTopic, 'partitions'>,
  error: ItemError,
): ItemError {
  const isTopicIdError = error.code === 'UNKNOWN_TOPIC_ID' || error.code === 'INCONSISTENT_TOPIC_ID'
  if (!isTopicIdError || name === null || topicId !== noTopicId) return error
  return { code: 'UNKNOWN_TOPIC_OR_PARTITION', message: `topic ${name} no longer exists` }
}

/**
 * Returns an error if the topic has no such partition. Kafka reports it before any error of the whole request. A topic
 * that the caller may not describe is left to the authorizer.
 */
export function rejectMissingPartition(
  names: TopicNames,
  id: TopicId,
  partition: PartitionIndex,
): ItemError | undefined {
  const name = names.nameOf(id) ?? ''
  if (partition < names.partitionCountOf(name)) return undefined
  if (names.rejectionTo?.('describe', { type: 'topic', name }) !== undefined) return undefined
  return {
    code: 'UNKNOWN_TOPIC_OR_PARTITION',
    message: `there is no partition ${name}-${partition}`,
  }
}

/** Leaves out the topics without partitions, as most of Kafka's responses do. */
export function withPartitions<T extends Pick<NamedTopic, 'partitions'>>(
  topics: readonly T[],
): readonly T[] {
  return topics.filter(({ partitions }) => partitions.length > 0)
}

function isEntry<E extends object>(entry: E | ItemError): entry is Exclude<E, ItemError> {
  return !('code' in entry)
}

/**
 * Returns the error for a topic that does not exist: UNKNOWN_TOPIC_ID if it was requested by ID. A caller that may not
 * describe the name gets an authorization error instead.
 */
export function unknownTopic(
  names: TopicNames,
  { name, topicId }: Omit<NamedTopic<never>, 'partitions'>,
): ItemError {
  if (name === null || (name === '' && topicId !== noTopicId))
    return { code: 'UNKNOWN_TOPIC_ID', message: `there is no topic with the ID ${topicId}` }
  const message = `there is no topic ${name}`
  const rejection = names.rejectionTo?.('describe', { type: 'topic', name })
  if (rejection !== undefined) names.onDenied?.(rejection)
  return rejection ?? { code: 'UNKNOWN_TOPIC_OR_PARTITION', message }
}

/** Groups a flat list by topic, in order of first appearance, as most Kafka responses nest it. */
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
