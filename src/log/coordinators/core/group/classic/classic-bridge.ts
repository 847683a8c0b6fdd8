/**
 * Supports classic-protocol members in a consumer group (KIP-848, "Online upgrade"). They send JoinGroup, SyncGroup and
 * Heartbeat as usual, but the coordinator computes the assignment, and their generation is their member epoch.
 *
 * A classic group of consumers is upgraded when the first consumer-protocol member joins, and downgraded when the last
 * one leaves. Consumption continues throughout.
 */
import {
  type HeartbeatRequest,
  type HeartbeatResponse,
  type JoinGroupRequest,
  type JoinGroupResponse,
  type LeaveGroupRequest,
  type LeaveGroupResponse,
  type SyncGroupRequest,
  type SyncGroupResponse,
} from '../../../../../protocol/core/api/classic-groups.ts'
import { reject, type Rejection } from '../../../../../protocol/core/api/error-code.ts'
import { decided } from '../../../../state-machine/core/state-machine.ts'
import { chooseProtocol, memberIdRequired, metadataFor } from './classic-members.ts'
import { ConsumerDraft } from '../consumer/consumer-draft.ts'
import {
  consumerTarget,
  type ConsumerGroup,
  type ConsumerMember,
  newConsumerGroup,
  staticMember,
  consumerTombstones,
} from '../consumer/consumer-group.ts'
import {
  type Caller,
  validateMember,
  admitMember,
  unknownMember,
} from '../consumer/consumer-heartbeat.ts'
import {
  consumerProtocolType,
  readAssignment,
  readSubscription,
  writeAssignment,
} from './consumer-protocol.ts'
import { waitsForOthers } from '../reconcile.ts'
import { type ClassicMetadata, type GroupRecord, type StoredClassicGroup } from '../records.ts'
import { type GroupDecision, type GroupsView } from '../view.ts'

/** Handles JoinGroup from a member that joins, or that rejoins to get its new assignment. */
export function decideJoinConsumerGroup(
  view: GroupsView,
  group: ConsumerGroup,
  { request, ...caller }: Caller & { readonly request: JoinGroupRequest },
): GroupDecision<JoinGroupResponse> {
  const { protocols, instanceId, sessionTimeoutMs, rebalanceTimeoutMs } = request
  const [protocol] = protocols
  const subscription = readSubscription(protocol, view.topics)
  const rejection = validateProtocols(group, request)
  if (protocol === undefined || subscription === undefined || rejection !== undefined) {
    return (
      rejection ?? inconsistent(group.id, 'the member’s subscription metadata cannot be decoded')
    )
  }
  const denial = view.topics.authorizeNames(caller, subscription.topicNames)
  if (denial !== undefined) return denial
  if (request.memberId === '' && instanceId === undefined && request.isMemberIdRequired) {
    return decided([], memberIdRequired(caller.newMemberId))
  }
  const memberId = request.memberId === '' ? caller.newMemberId : request.memberId
  const draft = new ConsumerDraft(group, view)
  const admissionError = admitMember(draft, { memberId, instanceId, isClassic: true })
  if (admissionError !== undefined) return admissionError
  draft.setMember(memberId, {
    instanceId,
    rackId: subscription.rackId,
    clientId: caller.clientId,
    host: caller.host,
    topicNames: subscription.topicNames,
    rebalanceTimeoutMs,
    classic: { sessionTimeoutMs, protocols },
  })
  draft.advance(memberId, subscription.owned)
  return decided(draft.records, {
    memberId,
    generation: draft.group.members.get(memberId)?.epoch ?? 0,
    protocolType: consumerProtocolType,
    protocol: protocol.name,
    leaderId: '',
    isAssignmentSkipped: false,
    members: [],
  })
}

/** Handles SyncGroup by returning the member's assignment. */
export function decideSyncConsumerGroup(
  view: GroupsView,
  group: ConsumerGroup,
  request: SyncGroupRequest,
): GroupDecision<SyncGroupResponse> {
  const member = classicMember(group, request)
  if ('code' in member) return member
  const [protocol] = member.classic.protocols
  if (protocol === undefined) return unknownMember(group.id, request.memberId)
  // A member that still has to revoke partitions gets its assignment first, and rejoins after revoking them.
  if (group.assignmentEpoch > member.epoch && member.state !== 'unrevoked')
    return rebalanceInProgress(group)
  const assignment = writeAssignment(member.assigned, protocol, view.topics)
  const { name } = protocol
  return decided([], { protocolType: consumerProtocolType, protocol: name, assignment })
}

/** Handles Heartbeat. Returns REBALANCE_IN_PROGRESS if the member must rejoin. */
export function decideHeartbeatConsumerGroup(
  group: ConsumerGroup,
  request: HeartbeatRequest,
): GroupDecision<HeartbeatResponse> {
  const member = classicMember(group, request)
  if ('code' in member) return member
  return mustRejoin(group, member) ? rebalanceInProgress(group) : decided([], {})
}

/**
 * Whether a classic-protocol member must rejoin: the group has a new assignment, or the member has partitions to revoke or
 * to acquire.
 */
export function mustRejoin(group: ConsumerGroup, member: ConsumerMember): boolean {
  const isReleased =
    member.state === 'unreleased' && !waitsForOthers(consumerTarget(group, member), member)
  return member.epoch < group.assignmentEpoch || member.state === 'unrevoked' || isReleased
}

/** Handles LeaveGroup. An administrator may identify a static member by its instance ID alone. */
export function decideLeaveConsumerGroup(
  view: GroupsView,
  group: ConsumerGroup,
  request: LeaveGroupRequest,
): GroupDecision<LeaveGroupResponse> {
  const draft = new ConsumerDraft(group, view)
  const members = request.members.map(({ memberId, instanceId }) => {
    const identity = { memberId, ...(instanceId !== undefined && { instanceId }) }
    const holder = instanceId === undefined ? undefined : staticMember(draft.group, instanceId)
    const id = memberId === '' ? (holder?.id ?? '') : memberId
    const rejection = validateMember(draft.group, { memberId: id, instanceId })
    if (rejection !== undefined) {
      return { ...identity, error: { code: rejection.code, message: rejection.message } }
    }
    draft.removeMember(id)
    return identity
  })
  draft.maybeBumpEpoch()
  return decided([...draft.records, ...downgradeRecords(draft.group, view.timeMs)], { members })
}

function validateProtocols(group: ConsumerGroup, request: JoinGroupRequest): Rejection | undefined {
  if (request.protocolType !== consumerProtocolType) {
    return inconsistent(group.id, `the protocol type ${request.protocolType} is not consumer`)
  }
  const others = [...group.members.values()].flatMap(({ id, classic }) => {
    return classic === undefined || id === request.memberId ? [] : [classic]
  })
  if (chooseProtocol([...others, request]) !== undefined) return undefined
  return inconsistent(group.id, 'the members have no assignor in common')
}

function inconsistent(groupId: string, reason: string): Rejection {
  return reject('INCONSISTENT_GROUP_PROTOCOL', `Group ${groupId} is a consumer group: ${reason}.`)
}

function rebalanceInProgress(group: ConsumerGroup): Rejection {
  return reject(
    'REBALANCE_IN_PROGRESS',
    `Group ${group.id} has a new assignment for the member. Rejoin the group.`,
  )
}

function classicMember(
  group: ConsumerGroup,
  request: { readonly memberId: string; readonly instanceId?: string; readonly generation: number },
): (ConsumerMember & { readonly classic: ClassicMetadata }) | Rejection {
  const { memberId, generation } = request
  const rejection = validateMember(group, request)
  const member = group.members.get(memberId)
  if (rejection !== undefined) return rejection
  if (member?.classic === undefined) return unknownMember(group.id, memberId)
  if (member.epoch === generation) return { ...member, classic: member.classic }
  const message = `Member ${memberId} is at epoch ${member.epoch}, not ${generation}. Rejoin the group.`
  return reject('ILLEGAL_GENERATION', message)
}

/**
 * Converts a classic group to a consumer group in which all members keep their partitions. Returns undefined if the
 * members are not consumers.
 */
export function upgradeToConsumerGroup(
  view: GroupsView,
  groupId: string,
  classic: Omit<StoredClassicGroup, 'changedAtMs'>,
): ConsumerDraft | undefined {
  const { protocolType, protocol: name = '', generation: epoch } = classic
  if (protocolType !== consumerProtocolType) return undefined
  const draft = new ConsumerDraft(newConsumerGroup(groupId), view)
  for (const { memberId, metadata, assignment, ...member } of classic.members) {
    const protocol = { name, metadata }
    const subscription = readSubscription(protocol, view.topics)
    if (subscription === undefined) return undefined
    const { instanceId, clientId, host, sessionTimeoutMs, rebalanceTimeoutMs } = member
    draft.setMember(memberId, {
      instanceId,
      rackId: subscription.rackId,
      clientId,
      host,
      topicNames: subscription.topicNames,
      rebalanceTimeoutMs,
      classic: { sessionTimeoutMs, protocols: [protocol] },
    })
    const assigned = readAssignment(assignment, view.topics)
    draft.setTarget(memberId, assigned)
    const progress = { epoch, previousEpoch: epoch, assigned, revoking: new Map() }
    draft.setProgress(memberId, { ...progress, state: 'stable' })
  }
  draft.setEpoch(epoch)
  return draft
}

/**
 * Returns the records that convert a consumer group to a classic group if all remaining members use the classic
 * protocol. Returns no records otherwise.
 */
export function downgradeRecords(group: ConsumerGroup, timeMs: number): readonly GroupRecord[] {
  const members = [...group.members.values()].flatMap(({ classic, ...member }) => {
    return classic === undefined ? [] : [{ ...member, ...classic }]
  })
  const [leader] = members
  if (leader === undefined || members.length < group.members.size) return []
  const protocol = chooseProtocol(members)
  const value: StoredClassicGroup = {
    protocolType: consumerProtocolType,
    // The departure has raised the group epoch, and the rebalance that follows takes that number.
    generation: group.epoch - 1,
    protocol,
    leaderId: leader.id,
    changedAtMs: timeMs,
    // Empty assignments force a rebalance, in which the leader computes new ones.
    members: members.map((member) => ({
      memberId: member.id,
      instanceId: member.instanceId,
      clientId: member.clientId,
      host: member.host,
      rebalanceTimeoutMs: member.rebalanceTimeoutMs,
      sessionTimeoutMs: member.sessionTimeoutMs,
      metadata: metadataFor(member, protocol),
      assignment: new Uint8Array(),
    })),
  }
  return [...consumerTombstones(group), { type: 'classic-group', groupId: group.id, value }]
}
