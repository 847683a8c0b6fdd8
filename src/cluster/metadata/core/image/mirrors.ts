/**
 * The mirror section of the metadata image: its queries, how records change it, and how it is written to a snapshot.
 */
import { present } from '../../../../base/assert.ts'
import { type PartitionIndex, type TopicId } from '../../../../base/id.ts'
import { PersistentMap } from '../../../../base/persistent-map.ts'
import { type MirrorPartitionState } from '../../../../protocol/core/api/mirror-state.ts'
import {
  type AnyMirrorRecord,
  type MirroredTopicRecord,
  type MirrorRecord,
} from '../records/mirror.ts'

export interface MirrorsImage {
  /** Keyed by source cluster ID. The settings contain secrets. */
  readonly sources: PersistentMap<string, MirrorRecord>
  /** A topic stays here after its promotion, until it is deleted. */
  readonly topics: PersistentMap<TopicId, MirroredTopicRecord>
  readonly copies: PersistentMap<TopicId, PersistentMap<PartitionIndex, MirrorPartitionState>>
}

export const noMirrors: MirrorsImage = {
  sources: PersistentMap.empty(),
  topics: PersistentMap.empty(),
  copies: PersistentMap.empty(),
}

const initialState: MirrorPartitionState = { version: 0, stretches: [], isSealed: false }

/** The mirroring state that a partition's leader last reported. */
export function mirrorStateAt(
  { copies }: MirrorsImage,
  topicPartition: { readonly topicId: TopicId; readonly partition: PartitionIndex },
): MirrorPartitionState {
  return copies.get(topicPartition.topicId)?.get(topicPartition.partition) ?? initialState
}

export function topicsOfMirror(
  { topics }: MirrorsImage,
  sourceId: string,
): readonly MirroredTopicRecord[] {
  return [...topics.values()].filter((topic) => topic.sourceId === sourceId)
}

export function applyMirrorRecord(mirrors: MirrorsImage, record: AnyMirrorRecord): MirrorsImage {
  const { sources, topics, copies } = mirrors
  switch (record.type) {
    case 'mirror':
      return { ...mirrors, sources: sources.set(record.sourceId, record) }
    case 'remove-mirror':
      return { ...mirrors, sources: sources.delete(record.sourceId) }
    case 'mirrored-topic':
      present(sources.get(record.sourceId), `the mirror of ${record.sourceId}`)
      return { ...mirrors, topics: topics.set(record.topicId, record) }
    case 'mirrored-partition': {
      present(topics.get(record.topicId), `the mirrored topic ${record.topicId}`)
      const before = copies.get(record.topicId) ?? PersistentMap.empty()
      const after = before.set(record.partition, record.copy)
      return { ...mirrors, copies: copies.set(record.topicId, after) }
    }
  }
}

/** Removes the state of a deleted topic. */
export function withoutTopic(mirrors: MirrorsImage, id: TopicId): MirrorsImage {
  const { topics, copies } = mirrors
  if (!topics.has(id)) return mirrors
  return { ...mirrors, topics: topics.delete(id), copies: copies.delete(id) }
}

/** The records that recreate this section in a snapshot. */
export function* mirrorRecords(mirrors: MirrorsImage): Generator<AnyMirrorRecord> {
  yield* mirrors.sources.values()
  yield* mirrors.topics.values()
  for (const [topicId, copies] of mirrors.copies.entries())
    for (const [partition, copy] of copies.entries())
      yield { type: 'mirrored-partition', topicId, partition, copy }
}
