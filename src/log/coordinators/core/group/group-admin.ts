/** Handles the administrative requests ListGroups, DescribeGroups and DeleteGroups. */
import { type ItemError } from '../../../../protocol/core/api/error-code.ts'
import {
  type DeleteGroupsRequest,
  type DeleteGroupsResponse,
  type DescribedGroup,
  type DescribedMember,
  type DescribeGroupsRequest,
  type DescribeGroupsResponse,
  type GroupState,
  type ListedGroup,
  type ListGroupsRequest,
  type ListGroupsResponse,
} from '../../../../protocol/core/api/consumer-groups.ts'
import { decided } from '../../../state-machine/core/state-machine.ts'
import { preferredAssignor } from './consumer/consumer-draft.ts'
import { type ConsumerGroup, consumerGroupState } from './consumer/consumer-group.ts'
import { describeStreams } from '../../../../features/streams/core/coordinator/describe.ts'
import { streamsGroupState } from '../../../../features/streams/core/coordinator/streams-group.ts'
import {
  type PersistedClassicGroup,
  type Group,
  type PartitionOffset,
} from './group-state-machine.ts'
import { type GroupRecord, type StoredClassicGroup } from './records.ts'
import { noPartitions, toList, union } from './topic-partitions.ts'
import { type GroupDecision, type GroupsView, hasGroup, hasMembers } from './view.ts'
import {
  describeShareGroup,
  listedShareGroup,
} from '../../../../features/queues/core/coordinator/share-decisions.ts'

/** Lists the groups that match the filters, sorted by ID. */
export function decideListGroups(
  view: GroupsView,
  { states, types, knowsShareGroups }: ListGroupsRequest,
): GroupDecision<ListGroupsResponse> {
  const ids = new Set([...view.groups.ids(), ...view.classic.keys()])
  const groups = [...ids]
    .filter((groupId) => hasGroup(view, groupId))
    .sort()
    .map((groupId) => listedGroup(view, groupId))
    .filter(({ state, type }) => {
      if (type === 'share' && knowsShareGroups !== true) return false
      return (states?.includes(state) ?? true) && (types?.includes(type) ?? true)
    })
  return decided([], { groups })
}

function listedGroup({ groups, classic }: GroupsView, groupId: string): ListedGroup {
  const group = groups.group(groupId)
  if (group?.type === 'consumer') {
    return { groupId, type: 'consumer', state: consumerGroupState(group), protocolType: 'consumer' }
  }
  if (group?.type === 'streams') {
    return { groupId, type: 'streams', state: streamsGroupState(group), protocolType: 'streams' }
  }
  if (group?.type === 'share') return listedShareGroup(group)
  const active = classic.get(groupId)
  const protocolType = active?.snapshot().protocolType ?? group?.protocolType ?? ''
  return { groupId, type: 'classic', state: active?.state() ?? persistedState(group), protocolType }
}

/** The state of a classic group that has received no request since this coordinator loaded it. */
function persistedState(group: PersistedClassicGroup | undefined): GroupState {
  return (group?.members.length ?? 0) > 0 ? 'Stable' : 'Empty'
}

/** Describes groups with their members and assignments. */
export function decideDescribeGroups(
  view: GroupsView,
  { groupIds }: DescribeGroupsRequest,
): GroupDecision<DescribeGroupsResponse> {
  return decided([], { groups: groupIds.map((groupId) => describe(view, groupId)) })
}

function describe(view: GroupsView, groupId: string): DescribedGroup {
  const listed = listedGroup(view, groupId)
  const group = view.groups.group(groupId)
  if (group?.type === 'consumer') return { ...listed, ...describeConsumer(group) }
  if (group?.type === 'streams') return { ...listed, ...describeStreams(view, group) }
  if (group?.type === 'share') return describeShareGroup(view.topics, group)
  const emptyDetails = { epoch: 0, assignmentEpoch: 0, assignor: '', members: [] }
  if (!hasGroup(view, groupId)) {
    return { ...listed, state: 'Dead', ...emptyDetails, error: notFound(groupId) }
  }
  const active = view.classic.get(groupId)?.snapshot() ?? group
  return { ...listed, ...(active === undefined ? emptyDetails : describeClassic(active)) }
}

type Details = Omit<DescribedGroup, keyof ListedGroup | 'error'>

function describeConsumer(group: ConsumerGroup): Details {
  const members = [...group.members.values()].map((member): DescribedMember => {
    const { instanceId, rackId, topicPattern, classic } = member
    return {
      memberId: member.id,
      ...(instanceId !== undefined && { instanceId }),
      ...(rackId !== undefined && { rackId }),
      ...(topicPattern !== undefined && { topicPattern }),
      clientId: member.clientId,
      host: member.host,
      memberEpoch: member.epoch,
      isClassic: classic !== undefined,
      topicNames: member.topicNames,
      assignment: toList(member.assigned),
      ...(member.revoking.size > 0 && { owned: toList(union(member.assigned, member.revoking)) }),
      target: toList(group.targets.get(member.id) ?? noPartitions),
    }
  })
  const assignor = preferredAssignor(group.members.values())
  return { epoch: group.epoch, assignmentEpoch: group.assignmentEpoch, assignor, members }
}

function describeClassic(group: Omit<StoredClassicGroup, 'changedAtMs'>): Details {
  const { generation: epoch, protocol: assignor = '' } = group
  const members = group.members.map((member): DescribedMember => {
    const { memberId, instanceId, clientId, host, metadata, assignment } = member
    return {
      memberId,
      ...(instanceId !== undefined && { instanceId }),
      clientId,
      host,
      memberEpoch: epoch,
      isClassic: true,
      topicNames: [],
      assignment: [],
      target: [],
      classic: { metadata, assignment },
    }
  })
  return { epoch, assignmentEpoch: epoch, assignor, members }
}

/** Deletes empty groups and their offsets. */
export function decideDeleteGroups(
  view: GroupsView,
  { groupIds }: DeleteGroupsRequest,
): GroupDecision<DeleteGroupsResponse> {
  const records: GroupRecord[] = []
  const groups = groupIds.map((groupId) => {
    if (hasMembers(view, groupId)) {
      const message = `Group ${groupId} has members: stop them first.`
      return { groupId, error: { code: 'NON_EMPTY_GROUP', message } as const }
    }
    if (!hasGroup(view, groupId)) return { groupId, error: notFound(groupId) }
    for (const { type, topic, partition } of commitsOf(view.groups, groupId)) {
      records.push({ type, groupId, topic, partition })
    }
    const group = view.groups.group(groupId)
    if (group !== undefined) records.push(...groupTombstones(group))
    else if (view.classic.has(groupId)) records.push({ type: 'classic-group', groupId })
    return { groupId }
  })
  return decided(records, { groups })
}

/** A commit of either kind, with what its deletion or expiry needs. */
interface Commit extends Pick<
  PartitionOffset,
  'topic' | 'partition' | 'committedAtMs' | 'expiresAtMs' | 'topicId'
> {
  readonly type: 'offset' | 'negative-offset'
}

/** Yields a group's committed offsets and negative offsets. */
export function* commitsOf(groups: GroupsView['groups'], groupId: string): Generator<Commit> {
  for (const stored of groups.offsets(groupId)) yield { type: 'offset', ...stored }
  for (const { type, topic, partition, value } of groups.negativeOffsets(groupId))
    if (value !== undefined) yield { type, topic, partition, ...value }
}

function notFound(groupId: string): ItemError {
  return { code: 'GROUP_ID_NOT_FOUND', message: `There is no group ${groupId}.` }
}

/** Returns the tombstones that delete a group but keep its offsets. */
export function groupTombstones(group: Group): readonly GroupRecord[] {
  const groupId = group.id
  if (group.type === 'classic') return [{ type: 'classic-group', groupId }]
  // A share group is never converted to another type, and it is deleted only when empty.
  if (group.type === 'share') return [{ type: 'share-group', groupId }]
  const memberIds = [...group.members.keys()]
  if (group.type === 'streams') {
    const members = memberIds.flatMap((memberId): readonly GroupRecord[] => [
      { type: 'streams-member-progress', groupId, memberId },
      { type: 'streams-member-target', groupId, memberId },
      { type: 'streams-member', groupId, memberId },
    ])
    const groupTypes = ['streams-topology', 'streams-target', 'streams-group'] as const
    return [...members, ...groupTypes.map((type) => ({ type, groupId }))]
  }
  const members = memberIds.flatMap((memberId): readonly GroupRecord[] => [
    { type: 'member-progress', groupId, memberId },
    { type: 'member-target', groupId, memberId },
    { type: 'member', groupId, memberId },
  ])
  return [...members, { type: 'target', groupId }, { type: 'consumer-group', groupId }]
}
