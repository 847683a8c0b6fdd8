/** The rules of consumer groups, the one built-in type besides classic groups. */
import { type DescribedMember } from '../../../../../protocol/core/api/consumer-groups.ts'
import { consumerDelayMs } from '../assignment-delay.ts'
import { downgradeRecords } from '../classic/classic-bridge.ts'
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
} from '../view.ts'
import { ConsumerDraft, preferredAssignor } from './consumer-draft.ts'
import {
  type ConsumerGroup,
  consumerGroupState,
  type ConsumerMember,
  consumerTarget,
} from './consumer-group.ts'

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
