/**
 * Restores lost topics, partitions and replicas with their IDs, so that brokers find the logs on their disks. A restored
 * partition has no leader until its replicas have compared their logs (`election/election.ts`).
 */
import { present } from '../../../../base/assert.ts'
import { partitionEpoch, partitionIndex } from '../../../../base/id.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import {
  type PartitionRegistration,
  type TopicImage,
  type MetadataImage,
} from '../../../metadata/core/image/image.ts'
import { partitionRecords, topicRecords } from '../../../metadata/core/snapshot/image-records.ts'
import { recoveredPartition } from '../cluster/recovery.ts'
import { raiseLeaderEpoch } from './skip-identifiers.ts'
import { type MetadataRecord } from '../../../metadata/core/records/record.ts'

/** Leaves room for the suffix within the 249 characters of a topic name. */
const stemLengthMax = 230

export function* mergeTopics(histories: Histories): Generator<LostChange> {
  const { common, intact, live } = histories
  const names = new Set([...live.topicIds.keys()])
  const missing = [...intact.topics.values()].filter(
    ({ id }) => !live.topics.has(id) && !common.topics.has(id),
  )
  for (const topic of missing) {
    let { name } = topic
    const isTaken = (): boolean =>
      names.has(name) || (name !== topic.name && intact.topicIds.has(name))
    for (let count = 1; isTaken(); count++)
      name = `${topic.name.slice(0, stemLengthMax)}.restored${count === 1 ? '' : `-${count}`}`
    names.add(name)
    yield restoreTopic(histories, topic, name)
  }
  for (const topic of live.topics.values()) {
    const [before, lost] = [common.topics.get(topic.id), intact.topics.get(topic.id)]
    if (lost !== undefined) yield* mergePartitions({ before, lost, topic })
    else if (before !== undefined)
      yield { text: `the deletion of the topic ${topic.name}: it may have newer records` }
  }
}

function restoreTopic({ intact }: Histories, topic: TopicImage, name: string): LostChange {
  const configs = Object.entries(intact.configs.get(topicResource(topic.name)) ?? {})
  const resource = topicResource(name)
  return {
    text:
      name === topic.name
        ? `the topic ${name}`
        : `the topic ${topic.name}, as ${name}, because another topic has its name now`,
    records: [
      ...topicRecords({ ...topic, name, partitions: topic.partitions.map(recoveredPartition) }),
      ...configs.map(([key, value]) => ({ type: 'config', resource, key, value }) as const),
    ],
  }
}

function* mergePartitions(of: {
  readonly before: TopicImage | undefined
  readonly lost: TopicImage
  readonly topic: TopicImage
}): Generator<LostChange> {
  const { before, lost, topic } = of
  for (const [index, partition] of lost.partitions.entries()) {
    const label = `${topic.name}-${index}`
    let current = topic.partitions[index]
    if (current === undefined) {
      const records = [...partitionRecords(topic.id, index, recoveredPartition(partition))]
      yield { text: `the partition ${label}`, records }
      continue
    }
    // A broker deletes the log of a partition that does not list it.
    const known = [...current.replicas, ...(before?.partitions[index]?.replicas ?? [])]
    const added = partition.replicas.filter((id) => !known.includes(id))
    if (added.length > 0) {
      const change = withReplicas(current, partition, added)
      const at = { topicId: topic.id, partition: partitionIndex(index) }
      yield {
        text: `the replicas of ${label} on brokers ${added.join(', ')}`,
        records: [{ type: 'partition-change', ...at, ...change }],
      }
      current = { ...current, partitionEpoch: partitionEpoch(current.partitionEpoch + 1) }
    }
    // No log may end in a later epoch than its leader's.
    if (partition.leaderEpoch > current.leaderEpoch)
      yield {
        text: `the leader epoch of ${label}`,
        records: [raiseLeaderEpoch(topic.id, index, current, partition.leaderEpoch + 1)],
      }
  }
}

function withReplicas(
  current: PartitionRegistration,
  lost: PartitionRegistration,
  added: PartitionRegistration['replicas'],
): Pick<PartitionRegistration, 'replicas' | 'directories'> {
  const directories = added.map((id) =>
    present(lost.directories[lost.replicas.indexOf(id)], 'the directory of a replica'),
  )
  return {
    replicas: [...current.replicas, ...added],
    directories: [...current.directories, ...directories],
  }
}

/** The input of a merge of two metadata histories. */
export interface Histories {
  /** The last state that both share. It is the empty image if the intact node no longer has that state. */
  readonly common: MetadataImage
  /** The newest state of the intact node. */
  readonly intact: MetadataImage
  /** The state of the quorum. */
  readonly live: MetadataImage
}

/** A change that the intact node has and the quorum lacks. */
export interface LostChange {
  readonly text: string
  /** The records that restore it. Absent if it stays undone, and then `text` says why. */
  readonly records?: readonly MetadataRecord[]
}
