/**
 * Handles ConsumerGroupHeartbeat (KIP-848), the one request with which members join, report their owned partitions,
 * receive assignments and leave. A member that exceeds its session timeout or fails to revoke partitions in time is
 * removed as if it had left.
 */
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  joiningEpoch,
  leavingEpoch,
  staticLeavingEpoch,
} from '../../../../../protocol/core/api/consumer-groups.ts'
import { reject, type Rejection } from '../../../../../protocol/core/api/error-code.ts'
import { heartbeatIntervalMsOf } from '../../../../../config/settings/group-settings.ts'
import { type TopicPartitions } from '../../assignor/assignor.ts'
import { type ConsumerDraft, serverAssignors } from './consumer-draft.ts'
import { type ConsumerMember, joiningProgress, staticMember } from './consumer-group.ts'
import { type MemberProgress } from '../member-progress.ts'
import { type MemberMetadata } from '../records.ts'
import { parseTopicPattern } from '../../../../../base/topic-pattern.ts'
import { areSamePartitions, fromList, noPartitions, toList, without } from '../topic-partitions.ts'

/** The client that sent the request, and a generated ID for a member that has none. */
export interface Caller {
  readonly clientId: string
  readonly host: string
  /** Absent if the caller's access is unrestricted. */
  readonly principal?: string
  readonly newMemberId: string
}

/** Applies the request to the draft and returns the response. After a rejection, the draft must be discarded. */
export function applyHeartbeat(
  draft: ConsumerDraft,
  request: ConsumerGroupHeartbeatRequest,
  caller: Caller,
): ConsumerGroupHeartbeatResponse | Rejection {
  const rejection = validateRequest(request)
  if (rejection !== undefined) return rejection
  const { memberEpoch } = request
  const heartbeatIntervalMs = heartbeatIntervalMsOf(draft.config, 'consumer')
  if (memberEpoch < 0) {
    const leaveError = leave(draft, request)
    return leaveError ?? { memberId: request.memberId, memberEpoch, heartbeatIntervalMs }
  }
  const memberId = request.memberId === '' ? caller.newMemberId : request.memberId
  const owned = request.owned === undefined ? undefined : fromList(request.owned)
  const found =
    memberEpoch === joiningEpoch
      ? join(draft, { ...request, memberId })
      : findMember(draft, request, owned)
  if (found !== undefined && 'code' in found) return found
  draft.setMember(memberId, updatedMetadata(found, request, caller))
  draft.advance(memberId, owned)
  const member = draft.group.members.get(memberId)
  const isFull = memberEpoch === joiningEpoch || isFullRequest(request)
  const sendsAssignment =
    isFull || !areSamePartitions(member?.assigned ?? noPartitions, found?.assigned ?? noPartitions)
  return {
    memberId,
    memberEpoch: member?.epoch ?? 0,
    heartbeatIntervalMs,
    ...(sendsAssignment && { assignment: toList(member?.assigned ?? noPartitions) }),
  }
}

/** A member sends all fields after it has missed a response, and then needs its assignment again. */
function isFullRequest({ rebalanceTimeoutMs, topicNames, owned }: ConsumerGroupHeartbeatRequest) {
  return rebalanceTimeoutMs !== undefined && topicNames !== undefined && owned !== undefined
}

function validateRequest(request: ConsumerGroupHeartbeatRequest): Rejection | undefined {
  const { memberEpoch, memberId, instanceId, topicPattern, assignor } = request
  const invalid = (message: string): Rejection => reject('INVALID_REQUEST', message)
  if (request.groupId === '') return reject('INVALID_GROUP_ID', 'The group ID must not be empty.')
  if (memberEpoch < staticLeavingEpoch) return invalid(`Member epoch ${memberEpoch} is invalid.`)
  if (memberId === '' && memberEpoch !== joiningEpoch) return invalid('The member ID is missing.')
  if (instanceId === '') return invalid('The instance ID must not be empty.')
  if (memberEpoch === staticLeavingEpoch && instanceId === undefined) {
    return invalid('Only a static member can leave temporarily: the instance ID is missing.')
  }
  if (assignor !== undefined && assignor !== '' && !serverAssignors.has(assignor)) {
    const known = [...serverAssignors.keys()].join(' and ')
    return reject(
      'UNSUPPORTED_ASSIGNOR',
      `There is no assignor ${assignor}. Supported assignors: ${known}.`,
    )
  }
  if (topicPattern !== undefined && topicPattern !== '') {
    const parsed = parseTopicPattern(topicPattern)
    if (!parsed.ok) return reject('INVALID_REGULAR_EXPRESSION', parsed.message)
  }
  return memberEpoch === joiningEpoch ? validateJoin(request) : undefined
}

function validateJoin(request: ConsumerGroupHeartbeatRequest): Rejection | undefined {
  if (request.rebalanceTimeoutMs === undefined) {
    return reject('INVALID_REQUEST', 'A joining member must specify its rebalance timeout.')
  }
  if (request.topicNames === undefined && (request.topicPattern ?? '') === '') {
    return reject('INVALID_REQUEST', 'A joining member must subscribe to topics or to a pattern.')
  }
  if (request.owned !== undefined && request.owned.length > 0) {
    return reject('INVALID_REQUEST', 'A joining member must not own partitions. Revoke them first.')
  }
  return undefined
}

/** Admits a joining member. Returns its existing state, or undefined for a new member. */
function join(
  draft: ConsumerDraft,
  identity: { readonly memberId: string; readonly instanceId?: string | undefined },
): ConsumerMember | Rejection | undefined {
  const isKnown = draft.group.members.has(identity.memberId)
  const rejection = admitMember(draft, { ...identity, isClassic: false })
  if (rejection !== undefined) return rejection
  // A member that rejoins at epoch 0 owns nothing, so its partitions are released.
  if (isKnown) draft.setProgress(identity.memberId, joiningProgress)
  return draft.group.members.get(identity.memberId)
}

/**
 * Checks that a joining member can be admitted. A static member replaces the member with the same instance ID once that
 * member has left, or immediately if either uses the classic protocol (KIP-848).
 */
export function admitMember(
  draft: ConsumerDraft,
  identity: {
    readonly memberId: string
    readonly instanceId?: string | undefined
    readonly isClassic: boolean
  },
): Rejection | undefined {
  const { group, settings } = draft
  const { memberId, instanceId } = identity
  const holder = instanceId === undefined ? undefined : staticMember(group, instanceId)
  if (holder !== undefined && holder.id !== memberId) {
    if (holder.epoch === staticLeavingEpoch || holder.classic !== undefined || identity.isClassic) {
      draft.replaceMember(holder, memberId)
      return undefined
    }
    return reject(
      'UNRELEASED_INSTANCE_ID',
      `Member ${holder.id}, ${holder.clientId} at ${holder.host}, is using instance ID ${holder.instanceId ?? ''}. It must leave first, or its session must expire.`,
    )
  }
  if (group.members.has(memberId) || group.members.size < settings.memberCountMax) return undefined
  return reject('GROUP_MAX_SIZE_REACHED', `Group ${group.id} has reached its maximum size.`)
}

function findMember(
  { group }: ConsumerDraft,
  { memberId, memberEpoch, instanceId }: ConsumerGroupHeartbeatRequest,
  owned: TopicPartitions | undefined,
): ConsumerMember | Rejection {
  const member = group.members.get(memberId)
  const rejection = validateMember(group, { memberId, instanceId })
  if (member === undefined || rejection !== undefined)
    return rejection ?? unknownMember(group.id, memberId)
  return validateMemberEpoch(member, memberEpoch, owned) ?? member
}

/** Rejects a request whose member epoch differs from the coordinator's. */
export function validateMemberEpoch(
  member: MemberProgress & { readonly id: string },
  memberEpoch: number,
  owned: TopicPartitions | undefined,
): Rejection | undefined {
  // The response with the new epoch may have been lost. Accept the previous epoch if the member owns only partitions
  // that are still assigned to it.
  const isResponseLost =
    memberEpoch === member.previousEpoch &&
    owned !== undefined &&
    without(owned, member.assigned).size === 0
  if (memberEpoch === member.epoch || isResponseLost) return undefined
  return reject(
    'FENCED_MEMBER_EPOCH',
    `Member ${member.id} is at epoch ${member.epoch}, not ${memberEpoch}. It must revoke all its partitions and rejoin.`,
  )
}

/** Rejects a caller that is not a member, or whose instance ID now belongs to another member. */
export function validateMember(
  group: ConsumerDraft['group'],
  { memberId, instanceId }: { readonly memberId: string; readonly instanceId?: string | undefined },
): Rejection | undefined {
  const member = group.members.get(memberId)
  if (member !== undefined && (instanceId === undefined || member.instanceId === instanceId)) {
    return undefined
  }
  const holder = instanceId === undefined ? undefined : staticMember(group, instanceId)
  if (holder === undefined) return unknownMember(group.id, memberId)
  return reject(
    'FENCED_INSTANCE_ID',
    `Member ${memberId} is fenced: instance ID ${instanceId ?? ''} now belongs to member ${holder.id}.`,
  )
}

export function unknownMember(groupId: string, memberId: string): Rejection {
  return reject(
    'UNKNOWN_MEMBER_ID',
    `Group ${groupId} has no member ${memberId}. Rejoin the group.`,
  )
}

/**
 * Returns the member's metadata after the request. Absent fields keep their values, and an empty string clears the
 * pattern or the assignor.
 */
function updatedMetadata(
  before: ConsumerMember | undefined,
  request: ConsumerGroupHeartbeatRequest,
  { clientId, host, principal }: Caller,
): MemberMetadata {
  const topicPattern = request.topicPattern ?? before?.topicPattern
  const assignor = request.assignor ?? before?.assignor
  return {
    instanceId: request.instanceId ?? before?.instanceId,
    rackId: request.rackId ?? before?.rackId,
    clientId,
    host,
    topicNames:
      (request.topicNames && [...new Set(request.topicNames)]) ?? before?.topicNames ?? [],
    topicPattern: topicPattern === '' ? undefined : topicPattern,
    ...(principal !== undefined && (topicPattern ?? '') !== '' && { principal }),
    rebalanceTimeoutMs: request.rebalanceTimeoutMs ?? before?.rebalanceTimeoutMs ?? 0,
    assignor: assignor === '' ? undefined : assignor,
  }
}

/**
 * Removes a member. A static member may instead leave temporarily, and then keeps its partitions until its session
 * expires.
 */
function leave(
  draft: ConsumerDraft,
  { memberId, memberEpoch, instanceId }: ConsumerGroupHeartbeatRequest,
): Rejection | undefined {
  const { group } = draft
  const member = group.members.get(memberId)
  const rejection = validateMember(group, { memberId, instanceId })
  if (member === undefined || rejection !== undefined) return rejection
  if (memberEpoch === leavingEpoch) {
    draft.removeMember(memberId)
    draft.maybeBumpEpoch()
  } else {
    const { assigned, epoch: previousEpoch } = member
    const progress = { epoch: staticLeavingEpoch, previousEpoch, assigned, revoking: noPartitions }
    draft.setProgress(memberId, { ...progress, state: 'stable' })
  }
  return undefined
}
