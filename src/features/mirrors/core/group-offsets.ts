/**
 * The rules for offsets that a mirror copies from its source: what the mirror commits, what the coordinator accepts,
 * and what a promotion reports. Each stored offset remembers the offset that the mirror committed last, so the rules
 * give the same result after a restart or a failover.
 */
import { type Offset, offset, type PartitionIndex, type TopicId } from '../../../base/id.ts'
import {
  type CommitOffsetsRequest,
  type CommitOffsetsResponse,
} from '../../../protocol/core/api/group-offsets.ts'
import { type LocalOffset } from './api/mirrors.ts'
import { type MirrorDifference } from '../../../protocol/core/api/mirror-state.ts'
import { type GroupsView, type CommitItem } from '../../../log/coordinators/core/group/view.ts'
import { type StoredOffset } from '../../../log/coordinators/core/group/records.ts'

/** One group's committed offsets for one partition in both clusters. */
export interface OffsetPair {
  readonly groupId: string
  readonly topic: string
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  /** The end of the mirrored records. */
  readonly endOffset: Offset
  readonly source: { readonly offset: number; readonly metadata: string } | undefined
  readonly local: LocalOffset | undefined
}

/**
 * Returns the commit that the local offset needs, if any. With `refreshes`, an unchanged offset is also committed,
 * which restarts its retention period.
 */
export function planCommit(
  { topicId, partition, endOffset, source, local }: OffsetPair,
  refreshes: boolean,
): CommitOffsetsRequest['partitions'][number] | undefined {
  // An offset beyond the log end would trigger the consumer's offset reset.
  const target = source && offset(Math.min(source.offset, endOffset))
  if (!acceptsMirroredOffset(local, target)) return undefined
  const metadata = source?.metadata ?? ''
  if (target === undefined) return { topicId, partition, metadata }
  const isCurrent =
    local?.offset === target && local.mirroredOffset === target && local.metadata === metadata
  return isCurrent && !refreshes ? undefined : { topicId, partition, offset: target, metadata }
}

/**
 * Describes how the two offsets differ, if they do. `rejection` is the coordinator's reason if it rejected the group's
 * commit.
 */
export function offsetDifference(
  { groupId: group, topic, partition, endOffset, source, local }: OffsetPair,
  rejection: string | undefined,
): MirrorDifference | undefined {
  const location = { kind: 'offset', topic, partition, group } as const
  const subject = `committed offset of group ${group} for ${topic}-${partition}`
  const reason = rejection === undefined ? '' : ` ${rejection}`
  if (local?.offset === source?.offset) {
    if (local?.metadata === source?.metadata) return undefined
    return {
      ...location,
      message: `The metadata of the ${subject} differs from the source.${reason}`,
    }
  }
  const isCapped = local?.offset === endOffset && (source?.offset ?? 0) > endOffset
  const advice = isCapped
    ? ' The mirrored records end there.'
    : `${reason} To change it, see: sluice group reset-offsets --help`
  const message = `The ${subject} is ${local?.offset ?? 'not set'} here and ${source?.offset ?? 'not set'} at the source.${advice}`
  return { ...location, message }
}

/**
 * Whether the source's offset replaces the local one. `sourceOffset` is undefined when the source has none. An offset
 * that the mirror committed follows the source in every direction. An offset that a consumer or an operator committed
 * here only moves forward, and only when the source's offset changes: a migrated group has no members whenever it
 * restarts.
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
