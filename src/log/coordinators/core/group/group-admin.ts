/** The decisions that apply to groups of every type: ListGroups, DescribeGroups, DeleteGroups and the removal of a member. */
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
import { lagsOnAllPartitions } from '../lag.ts'
import { type PersistedClassicGroup, type PartitionOffset } from './group-state-machine.ts'
import { type GroupRecord, type StoredClassicGroup } from './records.ts'
import {
  type GroupDecision,
  type GroupsView,
  hasGroup,
  hasMembers,
  type GroupDetails,
} from './view.ts'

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

/** Whether the group's lag includes the partitions of its topics in which it has no offset. */
export function isStopped(view: GroupsView, groupId: string): boolean {
  if (hasMembers(view, groupId)) return false
  return lagsOnAllPartitions({ ...listedGroup(view, groupId), members: [] })
}

function listedGroup({ groups, classic, rulesOf }: GroupsView, groupId: string): ListedGroup {
  const group = groups.group(groupId)
  if (group !== undefined && group.type !== 'classic') {
    const { type } = group
    return { groupId, type, state: rulesOf(group).stateOf(group), protocolType: type }
  }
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
  if (group !== undefined && group.type !== 'classic')
    return { ...listed, ...view.rulesOf(group).describe(view, group) }
  const emptyDetails = { epoch: 0, assignmentEpoch: 0, assignor: '', members: [] }
  if (!hasGroup(view, groupId)) {
    return { ...listed, state: 'Dead', ...emptyDetails, error: notFound(groupId) }
  }
  const active = view.classic.get(groupId)?.snapshot() ?? group
  return { ...listed, ...(active === undefined ? emptyDetails : describeClassic(active)) }
}

function describeClassic(group: Omit<StoredClassicGroup, 'changedAtMs'>): GroupDetails {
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
    if (group !== undefined) records.push(...view.groups.tombstonesOf(group))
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

/** Removes a member whose session or rebalance timeout has expired. */
export function decideRemoveMember(
  view: GroupsView,
  groupId: string,
  memberId: string,
): GroupDecision<{ readonly isRemoved: boolean }> {
  const group = view.groups.group(groupId)
  if (group === undefined || group.type === 'classic' || !group.members.has(memberId))
    return decided([], { isRemoved: false })
  return decided(view.rulesOf(group).removeMember(view, group, memberId), { isRemoved: true })
}
