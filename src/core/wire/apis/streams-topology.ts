/**
 * Converts a streams topology to and from the format of Kafka's requests and coordinator records. In that format, a
 * copartition group refers to topics by their indexes in the subtopology's other lists.
 */
import {
  type InternalTopicSpec,
  type SubtopologySpec,
  type TopologySpec,
} from '../../api/streams-groups.ts'
import { type Read, type Written } from '../schema.ts'
import { type streamsGroupRecords } from '../schemas/streams-group-records.ts'

type Schema = (typeof streamsGroupRecords)['streams-group-topology']['value']['fields']
type WireTopology = Read<Schema>
type WireSubtopology = WireTopology['subtopologies'][number]
type WireTopic = WireSubtopology['stateChangelogTopics'][number]

/** Indexes that are out of range are dropped. */
export function topologyIn({ epoch, subtopologies }: WireTopology): TopologySpec {
  return { epoch, subtopologies: subtopologies.map(subtopologyIn) }
}

function subtopologyIn(part: WireSubtopology): SubtopologySpec {
  const { sourceTopics, sourceTopicRegex: sourcePatterns } = part
  const own = part.repartitionSourceTopics.map(({ name }) => name)
  const at = (names: readonly string[], indexes: readonly number[]): readonly string[] =>
    indexes.flatMap((index) => names[index] ?? [])
  return {
    id: part.subtopologyId,
    sourceTopics,
    sourcePatterns,
    repartitionSinkTopics: part.repartitionSinkTopics,
    repartitionSourceTopics: part.repartitionSourceTopics.map(topicIn),
    changelogTopics: part.stateChangelogTopics.map(topicIn),
    copartitionGroups: part.copartitionGroups.map((group) => ({
      topics: [...at(sourceTopics, group.sourceTopics), ...at(own, group.repartitionSourceTopics)],
      patterns: at(sourcePatterns, group.sourceTopicRegex),
    })),
  }
}

function topicIn({
  name,
  partitions,
  replicationFactor,
  topicConfigs,
}: WireTopic): InternalTopicSpec {
  return {
    name,
    ...(partitions > 0 && { partitionCount: partitions }),
    ...(replicationFactor > 0 && { replicationFactor }),
    configs: Object.fromEntries(topicConfigs.map(({ key, value }) => [key, value])),
  }
}

export function topologyOut({ epoch, subtopologies }: TopologySpec): Written<Schema> {
  return { epoch, subtopologies: subtopologies.map(subtopologyOut) }
}

function subtopologyOut(part: SubtopologySpec): Written<Schema>['subtopologies'][number] {
  const { sourceTopics, sourcePatterns, repartitionSourceTopics } = part
  const own = repartitionSourceTopics.map(({ name }) => name)
  const indexesIn = (names: readonly string[], some: readonly string[]): readonly number[] =>
    some.map((name) => names.indexOf(name)).filter((index) => index >= 0)
  return {
    subtopologyId: part.id,
    sourceTopics,
    sourceTopicRegex: sourcePatterns,
    stateChangelogTopics: part.changelogTopics.map(topicOut),
    repartitionSinkTopics: part.repartitionSinkTopics,
    repartitionSourceTopics: repartitionSourceTopics.map(topicOut),
    copartitionGroups: part.copartitionGroups.map(({ topics, patterns }) => ({
      sourceTopics: indexesIn(sourceTopics, topics),
      sourceTopicRegex: indexesIn(sourcePatterns, patterns),
      repartitionSourceTopics: indexesIn(own, topics),
    })),
  }
}

/** Converts a repartition or changelog topic. */
export function topicOut(topic: InternalTopicSpec): WireTopic {
  const { name, partitionCount = 0, replicationFactor = 0, configs } = topic
  const topicConfigs = Object.entries(configs).map(([key, value]) => ({ key, value }))
  return { name, partitions: partitionCount, replicationFactor, topicConfigs }
}
