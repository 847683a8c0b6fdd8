/**
 * The entry points for consumer group decisions: handling a ConsumerGroupHeartbeat request, and removing a member that
 * has timed out.
 */
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  joiningEpoch,
  leavingEpoch,
} from '../../../../../protocol/core/api/consumer-groups.ts'
import { reject } from '../../../../../protocol/core/api/error-code.ts'
import { decided } from '../../../../state-machine/core/state-machine.ts'
import { downgradeRecords, upgradeToConsumerGroup } from '../classic/classic-bridge.ts'
import { streamsMemberRemovalRecords } from '../../../../../features/streams/core/coordinator/streams-decisions.ts'
import { ConsumerDraft } from './consumer-draft.ts'
import { newConsumerGroup } from './consumer-group.ts'
import { type Caller, applyHeartbeat, unknownMember } from './consumer-heartbeat.ts'
import { groupTombstones } from '../group-admin.ts'
import { type GroupDecision, type GroupsView, hasMembers } from '../view.ts'
import {
  shareMemberRemovalRecords,
  rejectShareGroupId,
} from '../../../../../features/queues/core/coordinator/share-decisions.ts'

/** Handles ConsumerGroupHeartbeat. The first heartbeat creates the group, or upgrades a classic group. */
export function decideConsumerGroupHeartbeat(
  view: GroupsView,
  request: ConsumerGroupHeartbeatRequest,
  caller: Caller,
): GroupDecision<ConsumerGroupHeartbeatResponse> {
  const { groupId, memberId, memberEpoch } = request
  const nameConflict = rejectShareGroupId(view, groupId)
  if (nameConflict !== undefined) return nameConflict
  const group = view.groups.group(groupId)
  if (group?.type !== 'consumer' && memberEpoch !== joiningEpoch) {
    return unknownMember(groupId, memberId)
  }
  if (isDowngrading(view, groupId)) {
    const message = `Group ${groupId} is returning to the classic protocol. Retry when its rebalance is complete.`
    return reject('COORDINATOR_LOAD_IN_PROGRESS', message)
  }
  const draft = draftOf(view, groupId)
  if (draft === undefined) {
    const message = `Group ${groupId} is not a consumer group.`
    return reject('INCONSISTENT_GROUP_PROTOCOL', message)
  }
  const response = applyHeartbeat(draft, request, caller)
  if ('code' in response) return response
  const tombstones = group === undefined || group.type === 'consumer' ? [] : groupTombstones(group)
  const downgrade = memberEpoch === leavingEpoch ? downgradeRecords(draft.group, view.timeMs) : []
  return decided([...tombstones, ...draft.records, ...downgrade], response)
}

/**
 * A downgrade stores no assignments, although the classic members keep consuming until they rejoin. An upgrade before that
 * would give their partitions a second owner.
 */
function isDowngrading({ groups, classic }: GroupsView, groupId: string): boolean {
  const group = groups.group(groupId)
  if (group?.type !== 'classic' || group.members.length === 0) return false
  const state = classic.get(groupId)?.state()
  if (state === 'Stable' || state === 'Empty') return false
  return group.members.every(({ assignment }) => assignment.length === 0)
}

/**
 * Returns the draft for the decision to build on, or undefined if the group has members that cannot be in a consumer
 * group.
 */
function draftOf(view: GroupsView, groupId: string): ConsumerDraft | undefined {
  const group = view.groups.group(groupId)
  if (group?.type === 'consumer') return new ConsumerDraft(group, view)
  const classic = view.classic.get(groupId)?.snapshot() ?? group
  if (classic === undefined || !hasMembers(view, groupId)) {
    return new ConsumerDraft(newConsumerGroup(groupId), view)
  }
  return 'epoch' in classic ? undefined : upgradeToConsumerGroup(view, groupId, classic)
}

/** Removes a member whose session or rebalance timeout has expired. */
export function decideRemoveMember(
  view: GroupsView,
  groupId: string,
  memberId: string,
): GroupDecision<{ readonly isRemoved: boolean }> {
  const group = view.groups.group(groupId)
  if (group === undefined || group.type === 'classic' || !group.members.has(memberId)) {
    return decided([], { isRemoved: false })
  }
  if (group.type === 'streams') {
    return decided(streamsMemberRemovalRecords(view, group, memberId), { isRemoved: true })
  }
  if (group.type === 'share') {
    return decided(shareMemberRemovalRecords(view, group, memberId), { isRemoved: true })
  }
  const draft = new ConsumerDraft(group, view)
  draft.removeMember(memberId)
  draft.maybeBumpEpoch()
  const downgrade = downgradeRecords(draft.group, view.timeMs)
  return decided([...draft.records, ...downgrade], { isRemoved: true })
}
