/** Decides whether the caller of an offset commit or offset fetch may act for a group. `offsets.ts` calls it. */
import { type Rejection, reject } from '../../../../protocol/core/api/error-code.ts'
import {
  type CommitOffsetsRequest,
  type GroupMemberIdentity,
} from '../../../../protocol/core/api/group-offsets.ts'
import { unknownMember, validateMember } from './consumer/consumer-heartbeat.ts'
import { assignmentEpochOf } from './member-progress.ts'
import { type GroupsView, hasGroup, hasMembers } from './view.ts'
import { isReconciled, type ReconciledGroup } from './group-format.ts'

/**
 * Rejects a caller that may not commit for the group. A transactional producer need not identify a member, because
 * requests from old clients have no field for it.
 */
export function validateCommitter(
  view: GroupsView,
  request: CommitOffsetsRequest,
): Rejection | undefined {
  const { groupId, member: claim, transaction, predatesMemberEpochs = false } = request
  const isTransactional = transaction !== undefined
  if (claim === undefined && isTransactional) return undefined
  // Without an epoch the caller is no member, whatever member ID it sends.
  if (claim !== undefined && claim.memberEpoch < 0 && !hasMembers(view, groupId)) return undefined
  if (claim !== undefined && predatesMemberEpochs && !hasGroup(view, groupId))
    return reject('ILLEGAL_GENERATION', `There is no group ${groupId}. Rejoin it.`)
  const active = view.classic.get(groupId)
  if (active !== undefined) return active.validateCommit(claim, isTransactional, view.nowMs)
  const group = view.groups.group(groupId)
  if (!isReconciled(group)) return claim && unknownMember(groupId, claim.memberId)
  if (claim === undefined) {
    if (group.members.size === 0) return undefined
    const message = `Group ${groupId} is active, so only its members can commit offsets. Stop them first.`
    return reject('UNKNOWN_MEMBER_ID', message)
  }
  if (predatesMemberEpochs && !isTransactional && usesMemberEpochs(group, claim.memberId)) {
    const message = `Member ${claim.memberId} uses the ${group.type} protocol, which needs OffsetCommit version 9 or later.`
    return reject('UNSUPPORTED_VERSION', message)
  }
  const rejection = validateMemberClaim(group, claim)
  const isStale =
    rejection?.code === 'STALE_MEMBER_EPOCH' || rejection?.code === 'ILLEGAL_GENERATION'
  return isStale && hasOwnedSince(view, group, claim, request.partitions) ? undefined : rejection
}

/** Rejects a caller that is not a member, or that has another epoch than the member. */
export function validateMemberClaim(
  group: ReconciledGroup,
  claim: GroupMemberIdentity,
): Rejection | undefined {
  const { memberId, memberEpoch } = claim
  const member = group.members.get(memberId)
  const memberError = group.type === 'consumer' ? validateMember(group, claim) : undefined
  // As in Kafka, an instance ID that no member has is ignored.
  if (memberError?.code === 'FENCED_INSTANCE_ID') return memberError
  if (member === undefined) return unknownMember(group.id, memberId)
  if (member.epoch === memberEpoch) return undefined
  return reject(
    usesMemberEpochs(group, memberId) ? 'STALE_MEMBER_EPOCH' : 'ILLEGAL_GENERATION',
    `Member ${memberId} is at epoch ${member.epoch}, not ${memberEpoch}.`,
  )
}

function usesMemberEpochs(group: ReconciledGroup, memberId: string): boolean {
  const member = group.members.get(memberId)
  return member !== undefined && !('classic' in member && member.classic !== undefined)
}

/**
 * Whether the member has owned all of these partitions since the epoch that it claims. Its commit then only crossed a
 * heartbeat response, and no other member can have consumed them meanwhile (KIP-1251).
 */
function hasOwnedSince(
  { topics, rulesOf }: GroupsView,
  group: ReconciledGroup,
  { memberId, memberEpoch }: GroupMemberIdentity,
  partitions: CommitOffsetsRequest['partitions'],
): boolean {
  const member = group.members.get(memberId)
  if (member === undefined || memberEpoch > member.epoch || partitions.length === 0) return false
  const keys = rulesOf(group).inputsOf?.(group, topics)
  return partitions.every(({ topicId, partition }) => {
    const since = assignmentEpochOf(member, keys?.get(topicId) ?? topicId, partition)
    return since !== undefined && since <= memberEpoch
  })
}
