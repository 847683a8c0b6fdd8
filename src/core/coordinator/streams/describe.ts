/**
 * Builds the DescribeGroups response for a streams group: each member's tasks and the partitions that those tasks
 * consume.
 */
import {
  type DescribedGroup,
  type DescribedMember,
  type ListedGroup,
  type TopicPartitionList,
} from '../../api/consumer-groups.ts'
import { partitionIndex } from '../../../base/id.ts'
import { type TopicPartitions } from '../assignor/assignor.ts'
import { type Topics } from '../group/topics.ts'
import { noPartitions } from '../group/topic-partitions.ts'
import { type GroupsView } from '../group/view.ts'
import { sourceTopicsOf } from './plan-topology.ts'
import { type StreamsGroup } from './streams-group.ts'
import { readTopic, toTaskSets } from './tasks.ts'

/** Returns the fields of a described group that ListGroups does not include. */
export function describeStreams(
  { topics, storeReports }: GroupsView,
  group: StreamsGroup,
): Omit<DescribedGroup, keyof ListedGroup | 'error'> {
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
      assignment: partitionsRead(group, assigned, topics),
      target: partitionsRead(group, target, topics),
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
function partitionsRead(
  { topology }: StreamsGroup,
  tasks: TopicPartitions,
  topics: Topics,
): readonly TopicPartitionList[] {
  return [...tasks].flatMap(([topic, partitions]) => {
    const { role, subtopologyId } = readTopic(topic)
    const part = topology?.subtopologies.find(({ id }) => id === subtopologyId)
    if (role !== 'active' || part === undefined) return []
    return sourceTopicsOf(part, topics).flatMap((name) => {
      const source = topics.byName(name)
      const own = partitions.filter((partition) => partition < (source?.partitions.length ?? 0))
      if (source === undefined || own.length === 0) return []
      return [{ topicId: source.id, partitions: own.map(partitionIndex) }]
    })
  })
}
