/** Handles ConsumerGroupHeartbeat, including the conversion of a group of another type. */
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  joiningEpoch,
  leavingEpoch,
} from '../../../../../protocol/core/api/consumer-groups.ts'
import { reject } from '../../../../../protocol/core/api/error-code.ts'
import { decided } from '../../../../state-machine/core/state-machine.ts'
import { downgradeRecords, upgradeToConsumerGroup } from '../classic/classic-bridge.ts'
import { ConsumerDraft } from './consumer-draft.ts'
import { newConsumerGroup } from './consumer-group.ts'
import { type Caller, applyHeartbeat, unknownMember } from './consumer-heartbeat.ts'
import { type GroupDecision, type GroupsView, hasMembers, rejectReservedId } from '../view.ts'

/** Handles ConsumerGroupHeartbeat. The first heartbeat creates the group, or upgrades a classic group. */
export function decideConsumerGroupHeartbeat(
  view: GroupsView,
  request: ConsumerGroupHeartbeatRequest,
  caller: Caller,
): GroupDecision<ConsumerGroupHeartbeatResponse> {
  const { groupId, memberId, memberEpoch } = request
  const nameConflict = rejectReservedId(view, groupId)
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
  const tombstones =
    group === undefined || group.type === 'consumer' ? [] : view.groups.tombstonesOf(group)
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
  return 'topicsHash' in classic ? undefined : upgradeToConsumerGroup(view, groupId, classic)
}
