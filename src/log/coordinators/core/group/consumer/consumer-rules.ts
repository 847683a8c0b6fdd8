/** The rules of consumer groups, the one built-in type besides classic groups. */
import {
  type DescribedMember,
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  joiningEpoch,
  leavingEpoch,
} from '../../../../../protocol/core/api/consumer-groups.ts'
import { consumerDelayMs } from '../assignment-delay.ts'
import { downgradeRecords, upgradeToConsumerGroup } from '../classic/classic-bridge.ts'
import { consumerFormat } from '../group-format.ts'
import { type GroupRecord } from '../records.ts'
import { type SubscriptionResolver } from '../subscription-resolver.ts'
import { noPartitions, toList, union } from '../topic-partitions.ts'
import {
  type AssignmentLabels,
  type FeatureRules,
  type GroupDetails,
  type GroupRules,
  type GroupsView,
  type GroupDecision,
  hasMembers,
  rejectReservedId,
} from '../view.ts'
import { ConsumerDraft, preferredAssignor } from './consumer-draft.ts'
import {
  type ConsumerGroup,
  consumerGroupState,
  type ConsumerMember,
  consumerTarget,
  newConsumerGroup,
} from './consumer-group.ts'
import { reject } from '../../../../../protocol/core/api/error-code.ts'
import { decided } from '../../../../state-machine/core/state-machine.ts'
import { type Caller, applyHeartbeat, unknownMember } from './consumer-heartbeat.ts'

const consumerRules: GroupRules<ConsumerGroup, ConsumerMember> = {
  ...consumerFormat,
  usedBy: 'consumers',
  sessionTimeoutMs: (config) => config['consumer.session.timeout.ms'],
  removeMember,
  stateOf: consumerGroupState,
  describe: (_view, group) => describeConsumer(group),
  labelVerb: 'reads',
  labelsOf,
  targetOf: consumerTarget,
  assignmentDelayMs: consumerDelayMs,
  inputsOf: (group, topics) =>
    new Map(
      topics
        .partitionCounts(group)
        .keys()
        .map((id) => [id, id]),
    ),
}

/** Returns the lookup of a group's rules among these and those of consumer groups. */
export function rulesLookup(ofFeatures: readonly FeatureRules[]): GroupsView['rulesOf'] {
  return (group) => ofFeatures.find(({ type }) => type === group.type) ?? consumerRules
}

function removeMember(
  view: GroupsView,
  group: ConsumerGroup,
  memberId: string,
): readonly GroupRecord[] {
  const draft = new ConsumerDraft(group, view)
  draft.removeMember(memberId)
  draft.maybeBumpEpoch()
  return [...draft.records, ...downgradeRecords(draft.group, view.timeMs)]
}

function describeConsumer(group: ConsumerGroup): GroupDetails {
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

function labelsOf({ assigned }: ConsumerMember, topics: SubscriptionResolver): AssignmentLabels {
  const labels = new Map<string, string | undefined>()
  for (const [topicId, indexes] of assigned) {
    const topic = topics.byId(topicId)?.name
    for (const index of indexes) labels.set(`${topic ?? topicId}-${index}`, topic)
  }
  return labels
}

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
