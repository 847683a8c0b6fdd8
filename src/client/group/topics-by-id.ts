/** Resolves topic IDs and names for `admin.groups`, since the coordinator identifies topics by ID. */
import { type TopicId } from '../../base/id.ts'
import { requestAnyBroker } from '../cluster/request-any-broker.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { SluiceError } from '../errors.ts'
import { retryUnknownTopic } from '../cluster/topic-lookup.ts'
import { type Deadline } from '../cluster/deadline.ts'

export interface Topic {
  readonly id: TopicId
  readonly name: string
  readonly partitionCount: number
}

/** Returns the named topics, or all. Waits for named ones, which may have just been created, but never auto-creates them. */
export async function topicsById(
  cluster: ClusterView,
  deadline: Deadline,
  names?: readonly string[],
): Promise<ReadonlyMap<TopicId, Topic>> {
  const request =
    names === undefined
      ? ({ topics: 'all' } as const)
      : ({ topics: names, createsNothing: true } as const)
  return retryUnknownTopic(cluster.ports.clock, deadline, async () => {
    const { topics } = await requestAnyBroker(cluster, 'metadata', request, { deadline })
    const found = topics.flatMap(({ id, name, partitions }) =>
      id === undefined ? [] : [{ id, name, partitionCount: partitions.length }],
    )
    for (const name of names ?? []) topicNamed(found, name)
    return new Map(found.map((topic) => [topic.id, topic]))
  })
}

/** Throws `UNKNOWN_TOPIC_OR_PARTITION` if no topic has this name. */
export function topicNamed(topics: Iterable<Topic>, name: string): Topic {
  for (const topic of topics) if (topic.name === name) return topic
  throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${name}`)
}
