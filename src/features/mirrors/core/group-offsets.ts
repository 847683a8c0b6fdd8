/**
 * Compares a group's committed offset at the source with the local one, to decide what to commit and what to report at
 * a promotion.
 */
import { type Offset, offset, type PartitionIndex, type TopicId } from '../../../base/id.ts'
import { type CommitOffsetsRequest } from '../../../protocol/core/api/group-offsets.ts'
import { type LocalOffset } from './api/mirrors.ts'
import { type MirrorDifference } from '../../../protocol/core/api/mirror-state.ts'
import { acceptsMirroredOffset } from './mirror-offsets.ts'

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
