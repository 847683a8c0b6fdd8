/**
 * Builds the DescribeGroups response for a streams group: each member's tasks and the partitions that those tasks
 * consume.
 */
import {
  type DescribedMember,
  type TopicPartitionList,
} from '../../../../protocol/core/api/consumer-groups.ts'
import { partitionIndex } from '../../../../base/id.ts'
import { type TopicPartitions } from '../../../../log/coordinators/core/assignor/assignor.ts'
import { type SubscriptionResolver } from '../../../../log/coordinators/core/group/subscription-resolver.ts'
import { noPartitions } from '../../../../log/coordinators/core/group/topic-partitions.ts'
import { sourceTopicsOf } from './plan-topology.ts'
import { type StreamsGroup } from './streams-group.ts'
import { parseRoleKey, toTaskSets } from './tasks.ts'
import { type GroupDetails } from '../../../../log/coordinators/core/group/view.ts'
import { type StreamsView } from './store-reports.ts'

export function describeStreams(
  { topics, storeReports }: StreamsView,
  group: StreamsGroup,
): GroupDetails {
  const { epoch, assignmentEpoch, topology, targets } = group
  const members = [...group.members.values()].map((member): DescribedMember => {
    const { id: memberId, instanceId, rackId, clientId, host, assigned, endpoint } = member
    const { processId, topologyEpoch, clientTags } = member
    const target = targets.get(memberId) ?? noPartitions
    const report = storeReports.of(group.id, memberId)
    return {
      memberId,
      ...(instanceId !== undefined && { instanceId }),
      ...(rackId !== undefined && { rackId }),
      clientId,
      host,
      memberEpoch: member.epoch,
      isClassic: false,
      topicNames: [],
      assignment: inputPartitionsOf(group, assigned, topics),
      target: inputPartitionsOf(group, target, topics),
      streams: {
        processId,
        topologyEpoch,
        clientTags,
        ...(endpoint !== undefined && { endpoint }),
        tasks: toTaskSets(assigned),
        targetTasks: toTaskSets(target),
        taskOffsets: [...report.offsets.values()],
        taskEndOffsets: [...report.ends.values()],
      },
    }
  })
  const described = { epoch, assignmentEpoch, assignor: 'sticky', members }
  return { ...described, ...(topology !== undefined && { topology }) }
}

/** Returns the input partitions of the active tasks. */
function inputPartitionsOf(
  { topology }: StreamsGroup,
  tasks: TopicPartitions,
  topics: SubscriptionResolver,
): readonly TopicPartitionList[] {
  return [...tasks].flatMap(([topic, partitions]) => {
    const { role, subtopologyId } = parseRoleKey(topic)
    const subtopology = topology?.subtopologies.find(({ id }) => id === subtopologyId)
    if (role !== 'active' || subtopology === undefined) return []
    return sourceTopicsOf(subtopology, topics).flatMap((name) => {
      const source = topics.byName(name)
      const existing = partitions.filter(
        (partition) => partition < (source?.partitions.length ?? 0),
      )
      if (source === undefined || existing.length === 0) return []
      return [{ topicId: source.id, partitions: existing.map(partitionIndex) }]
    })
  })
}
