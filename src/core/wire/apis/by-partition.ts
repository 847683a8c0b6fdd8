/**
 * Turns the topics of a request, with their partitions, into the entries of one operation, and the answers
 * back into the shape of the request. A partition that cannot be asked for has its error at once.
 */
import { type PartitionIndex, type TopicId } from '../../../base/id.ts'
import { type ItemError, type Outcome } from '../../api/error-code.ts'
import { type TopicNames } from '../../api/topic-names.ts'
import { noTopicId, possiblePartition, refusalOf, topicIdOf } from './step.ts'

/** A topic as requests name it: by name, or by id in later versions. */
interface NamedTopic<P = unknown> {
  readonly name: string | null
  readonly topicId: string
  readonly partitions: readonly P[]
}

type PartitionOf<T extends NamedTopic> = T['partitions'][number]

interface AskedPartition<P> {
  readonly partition: P
  /** Index of the partition's entry, or the error because of which it has none. */
  readonly asked: number | ItemError
}

interface Answers<A> {
  readonly partitions: readonly A[]
}

/** The entries of an operation, and the function that gives each partition its answer. */
export interface ByPartition<T extends NamedTopic, E> {
  readonly entries: readonly E[]
  /** Calls `answer` for each partition, with its answer, its error or both, and returns the results by topic. */
  readonly spread: <A extends { readonly error?: ItemError }, R>(
    outcome: Outcome<Answers<A>>,
    answer: (partition: PartitionOf<T>, error: ItemError | undefined, answered: A | undefined) => R,
  ) => readonly { readonly topic: T; readonly answers: readonly R[] }[]
}

/** Makes the entries. `entryOf` may refuse a partition with an error. */
export function byPartition<T extends NamedTopic, E extends object>(
  names: TopicNames,
  topics: readonly T[],
  entryOf: (id: TopicId, index: PartitionIndex, partition: PartitionOf<T>) => E,
  indexOf: (partition: PartitionOf<T>) => number,
): ByPartition<T, Exclude<E, ItemError>> {
  const entries: Exclude<E, ItemError>[] = []
  const place = (
    topic: T,
    id: TopicId | undefined,
    partition: PartitionOf<T>,
  ): AskedPartition<PartitionOf<T>> => {
    const index = possiblePartition(indexOf(partition))
    if (id === undefined || index === undefined)
      return { partition, asked: unknownTopic(names, topic) }
    const entry = entryOf(id, index, partition)
    if (isEntry(entry)) return { partition, asked: entries.push(entry) - 1 }
    return { partition, asked: entry as unknown as ItemError }
  }
  const placed = topics.map((topic) => {
    const id = topicIdOf(names, topic)
    return { topic, places: topic.partitions.map((partition) => place(topic, id, partition)) }
  })
  return {
    entries,
    spread: (outcome, answer) =>
      placed.map(({ topic, places }) => ({
        topic,
        answers: places.map(({ partition, asked }) => {
          if (typeof asked !== 'number') return answer(partition, asked, undefined)
          const answered = outcome.ok ? outcome.value.partitions[asked] : undefined
          const error = refusalOf(outcome) ?? answered?.error
          return answer(partition, error && asNamed(topic, error), answered)
        }),
      })),
  }
}

/** The error for a client that names the topic in this way: one that names it by name does not know the errors of ids. */
export function asNamed(
  { name, topicId }: Omit<NamedTopic, 'partitions'>,
  error: ItemError,
): ItemError {
  const isOfId = error.code === 'UNKNOWN_TOPIC_ID' || error.code === 'INCONSISTENT_TOPIC_ID'
  if (!isOfId || topicId !== noTopicId) return error
  return { code: 'UNKNOWN_TOPIC_OR_PARTITION', message: `topic ${name ?? ''} no longer exists` }
}

function isEntry<E extends object>(entry: E): entry is Exclude<E, ItemError> {
  return !('code' in entry)
}

/** The error for a topic that does not exist; one that was named by id has another code. */
export function unknownTopic(
  names: TopicNames,
  { name, topicId }: Omit<NamedTopic<never>, 'partitions'>,
): ItemError {
  if (topicId !== noTopicId && (name === null || name === ''))
    return { code: 'UNKNOWN_TOPIC_ID', message: `there is no topic with the ID ${topicId}` }
  const message = `there is no topic ${name ?? ''}`
  const refusal = names.refusalTo?.('describe', { type: 'topic', name: name ?? '' })
  if (refusal !== undefined) names.onRefused?.(refusal)
  return refusal ?? { code: 'UNKNOWN_TOPIC_OR_PARTITION', message }
}
