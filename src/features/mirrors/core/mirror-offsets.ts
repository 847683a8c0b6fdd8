/**
 * The coordinator's rules for offsets that a mirror copies from its source. Each stored offset remembers the offset that the mirror
 * committed last, so the rules give the same result after a restart or a failover.
 */
import {
  type CommitOffsetsRequest,
  type CommitOffsetsResponse,
} from '../../../protocol/core/api/group-offsets.ts'
import { type LocalOffset } from './api/mirrors.ts'
import { type GroupsView, type CommitItem } from '../../../log/coordinators/core/group/view.ts'
import { type StoredOffset } from '../../../log/coordinators/core/group/records.ts'

/**
 * Whether the source's offset replaces the local one. `sourceOffset` is undefined when the source has none.
 *
 * An offset that the mirror committed follows the source in every direction. An offset that a consumer or an operator
 * committed here only moves forward, and only when the source's offset changes: a migrated group has no members
 * whenever it restarts.
 */
export function acceptsMirroredOffset(
  local: { readonly offset: number; readonly mirroredOffset?: number } | undefined,
  sourceOffset: number | undefined,
): boolean {
  if (local === undefined) return sourceOffset !== undefined
  if (local.offset === local.mirroredOffset || local.offset === sourceOffset) return true
  return (
    sourceOffset !== undefined &&
    local.offset < sourceOffset &&
    local.mirroredOffset !== sourceOffset
  )
}

/**
 * Returns the `mirroredOffset` field to store for a mirror topic, or `ignore` for a mirror's commit that must not take
 * effect.
 */
export function applyMirrorRules(
  { groups, topics }: GroupsView,
  { groupId, mirror }: CommitOffsetsRequest,
  { topicId, partition, offset }: CommitItem,
): Pick<StoredOffset, 'mirroredOffset'> | 'ignore' | undefined {
  const sourceId = topics.mirrorSourceOf(topicId)
  if (mirror !== undefined && mirror.sourceId !== sourceId) return 'ignore'
  if (sourceId === undefined) return undefined
  const stored = groups.offset(groupId, topics.byId(topicId)?.name ?? '', partition)
  const local = (stored?.topicId ?? topicId) === topicId ? stored : undefined
  if (mirror !== undefined && !acceptsMirroredOffset(local, offset)) return 'ignore'
  const mirroredOffset = mirror === undefined ? local?.mirroredOffset : offset
  return mirroredOffset === undefined ? undefined : { mirroredOffset }
}

/** The response to a mirror's commit that arrives after a newer synchronization round has read the offsets. */
export function fencedMirrorCommit({ partitions }: CommitOffsetsRequest): CommitOffsetsResponse {
  const message = 'A newer synchronization of the mirror has started.'
  const error = { code: 'FENCED_LEADER_EPOCH', message } as const
  return { partitions: partitions.map(({ topicId, partition }) => ({ topicId, partition, error })) }
}

/** The offsets that this shard's groups have committed for the topics that a mirror still copies. */
export function offsetsOnMirrorTopics(
  { groups, topics }: GroupsView,
  sourceId: string,
): readonly LocalOffset[] {
  const found: LocalOffset[] = []
  for (const groupId of groups.ids())
    for (const { topic, partition, offset, metadata, ...stored } of groups.offsets(groupId)) {
      const topicId = topics.byName(topic)?.id
      if (topicId === undefined || (stored.topicId ?? topicId) !== topicId) continue
      if (topics.mirrorSourceOf(topicId) !== sourceId) continue
      const { mirroredOffset } = stored
      const mirrored = mirroredOffset !== undefined && { mirroredOffset }
      found.push({ groupId, topicId, partition, offset, metadata, ...mirrored })
    }
  return found
}
