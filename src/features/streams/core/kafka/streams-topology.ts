/**
 * Converts a streams topology to and from the format of Kafka's requests and coordinator records. In that format, a
 * copartition group refers to topics by their indexes in the subtopology's other lists.
 */
import {
  type InternalTopicSpec,
  type SubtopologySpec,
  type TopologySpec,
} from '../../../../protocol/core/api/streams-tasks.ts'
import { type Read, type Written } from '../../../../protocol/kafka/core/schema.ts'
import { type streamsGroupRecords } from './streams-group-records.ts'

type Schema = (typeof streamsGroupRecords)['streams-group-topology']['value']['fields']
type WireTopology = Read<Schema>
type WireSubtopology = WireTopology['subtopologies'][number]
type WireTopic = WireSubtopology['stateChangelogTopics'][number]

/** Indexes that are out of range are dropped. */
export function topologyFromWire({ epoch, subtopologies }: WireTopology): TopologySpec {
  return { epoch, subtopologies: subtopologies.map(subtopologyFromWire) }
}

function subtopologyFromWire(subtopology: WireSubtopology): SubtopologySpec {
  const { sourceTopics, sourceTopicRegex: sourcePatterns } = subtopology
  const repartitionTopics = subtopology.repartitionSourceTopics.map(({ name }) => name)
  const at = (names: readonly string[], indexes: readonly number[]): readonly string[] =>
    indexes.flatMap((index) => names[index] ?? [])
  return {
    id: subtopology.subtopologyId,
    sourceTopics,
    sourcePatterns,
    repartitionSinkTopics: subtopology.repartitionSinkTopics,
    repartitionSourceTopics: subtopology.repartitionSourceTopics.map(topicFromWire),
    changelogTopics: subtopology.stateChangelogTopics.map(topicFromWire),
    copartitionGroups: subtopology.copartitionGroups.map((group) => ({
      topics: [
        ...at(sourceTopics, group.sourceTopics),
        ...at(repartitionTopics, group.repartitionSourceTopics),
      ],
      patterns: at(sourcePatterns, group.sourceTopicRegex),
    })),
  }
}

function topicFromWire({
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

export function topologyToWire({ epoch, subtopologies }: TopologySpec): Written<Schema> {
  return { epoch, subtopologies: subtopologies.map(subtopologyToWire) }
}

function subtopologyToWire(subtopology: SubtopologySpec): Written<Schema>['subtopologies'][number] {
  const { sourceTopics, sourcePatterns, repartitionSourceTopics } = subtopology
  const repartitionTopics = repartitionSourceTopics.map(({ name }) => name)
  const indexesIn = (names: readonly string[], selected: readonly string[]): readonly number[] =>
    selected.map((name) => names.indexOf(name)).filter((index) => index >= 0)
  return {
    subtopologyId: subtopology.id,
    sourceTopics,
    sourceTopicRegex: sourcePatterns,
    stateChangelogTopics: subtopology.changelogTopics.map(topicToWire),
    repartitionSinkTopics: subtopology.repartitionSinkTopics,
    repartitionSourceTopics: repartitionSourceTopics.map(topicToWire),
    copartitionGroups: subtopology.copartitionGroups.map(({ topics, patterns }) => ({
      sourceTopics: indexesIn(sourceTopics, topics),
      sourceTopicRegex: indexesIn(sourcePatterns, patterns),
      repartitionSourceTopics: indexesIn(repartitionTopics, topics),
    })),
  }
}

/** Converts a repartition or changelog topic. */
export function topicToWire(topic: InternalTopicSpec): WireTopic {
  const { name, partitionCount = 0, replicationFactor = 0, configs } = topic
  const topicConfigs = Object.entries(configs).map(([key, value]) => ({ key, value }))
  return { name, partitions: partitionCount, replicationFactor, topicConfigs }
}
