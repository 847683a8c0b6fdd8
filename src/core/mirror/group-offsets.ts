/** Compares a group's committed offset at the source with the local one: what to commit, and what to report at a promotion. */
import { type Offset, offset, type PartitionIndex, type TopicId } from '../../base/id.ts'
import { type CommitOffsetsRequest } from '../api/group-offsets.ts'
import { type LocalOffset, type MirrorDifference } from '../api/mirrors.ts'
import { acceptsMirroredOffset } from '../coordinator/group/mirror-offsets.ts'

/** One group's offsets for one partition on both sides. */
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

/** `refreshes` also commits an unchanged offset, which restarts its retention period. */
export function planCommit(
  { topicId, partition, endOffset, source, local }: OffsetPair,
  refreshes: boolean,
): CommitOffsetsRequest['partitions'][number] | undefined {
  // Beyond the end of the log a consumer would be reset.
  const wanted = source && offset(Math.min(source.offset, endOffset))
  if (!acceptsMirroredOffset(local, wanted)) return undefined
  const metadata = source?.metadata ?? ''
  if (wanted === undefined) return { topicId, partition, metadata }
  const isCurrent =
    local?.offset === wanted && local.mirroredOffset === wanted && local.metadata === metadata
  return isCurrent && !refreshes ? undefined : { topicId, partition, offset: wanted, metadata }
}

/** `rejection`: why the coordinator rejected the group's commit, if it did. */
export function offsetDifference(
  { groupId: group, topic, partition, endOffset, source, local }: OffsetPair,
  rejection: string | undefined,
): MirrorDifference | undefined {
  const about = { kind: 'offset', topic, partition, group } as const
  const subject = `committed offset of group ${group} for ${topic}-${partition}`
  const reason = rejection === undefined ? '' : ` ${rejection}`
  if (local?.offset === source?.offset) {
    if (local?.metadata === source?.metadata) return undefined
    return { ...about, message: `The metadata of the ${subject} differs from the source.${reason}` }
  }
  const isCapped = local?.offset === endOffset && (source?.offset ?? 0) > endOffset
  const advice = isCapped
    ? ' The mirrored records end there.'
    : `${reason} To change it, see: sluice group reset-offsets --help`
  const message = `The ${subject} is ${local?.offset ?? 'not set'} here and ${source?.offset ?? 'not set'} at the source.${advice}`
  return { ...about, message }
}
