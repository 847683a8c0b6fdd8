/** Streams groups as a group type: everything that the coordinator needs of them besides their heartbeats. */
import { listed, memberName } from '../../../../log/coordinators/core/group/history.ts'
import { type SubscriptionResolver } from '../../../../log/coordinators/core/group/subscription-resolver.ts'
import { noPartitions } from '../../../../log/coordinators/core/group/topic-partitions.ts'
import {
  type AssignmentLabels,
  type FeatureRules,
  type GroupsView,
  type ShardKey,
  type GroupDetails,
} from '../../../../log/coordinators/core/group/view.ts'
import { heapBytes } from '../../../../log/coordinators/core/heap-bytes.ts'
import { sourceTopicsOf } from './plan-topology.ts'
import { streamsRecordCodec } from './record-codec.ts'
import { type StreamsRecord } from './records.ts'
import { type StoreReports, type StreamsView } from './store-reports.ts'
import { streamsMemberRemovalRecords } from './streams-decisions.ts'
import {
  newStreamsGroup,
  replayStreams,
  streamsDelayMs,
  type StreamsGroup,
  streamsGroupState,
  type StreamsMember,
  streamsTarget,
} from './streams-group.ts'
import { roleKey, taskName, tasksIn, parseRoleKey, toTaskSets } from './tasks.ts'
import {
  type DescribedMember,
  type TopicPartitionList,
} from '../../../../protocol/core/api/consumer-groups.ts'
import { partitionIndex } from '../../../../base/id.ts'
import { type TopicPartitions } from '../../../../log/coordinators/core/assignor/assignor.ts'

export function streamsRules(
  reportsOf: (shard: ShardKey) => StoreReports,
): FeatureRules<StreamsGroup, StreamsMember, StreamsRecord> {
  const withReports = (view: GroupsView): StreamsView => ({
    ...view,
    storeReports: reportsOf(view.shard),
  })
  return {
    type: 'streams',
    ...streamsRecordCodec,
    create: newStreamsGroup,
    replay: replayStreams,
    tombstones,
    extraBytes: ({ topology }) => heapBytes(topology),
    usedBy: 'a Streams application',
    sessionTimeoutMs: (config) => config['streams.session.timeout.ms'],
    removeMember: (view, group, memberId) =>
      streamsMemberRemovalRecords(withReports(view), group, memberId),
    stateOf: streamsGroupState,
    describe: (view, group) => describeStreams(withReports(view), group),
    labelVerb: 'has',
    labelsOf,
    causesBetween: caughtUp,
    targetOf: streamsTarget,
    assignmentDelayMs: streamsDelayMs,
    inputsOf,
    memoryBytes: (shard) => reportsOf(shard).bytes(),
    // A leftover report would take memory, distort the lags and keep a shutdown request active.
    forgetMember: (shard, groupId, memberId) => {
      reportsOf(shard).forget(groupId, memberId)
    },
  }
}

function tombstones({ id: groupId, members }: StreamsGroup): readonly StreamsRecord[] {
  const ofMembers = members.keys().flatMap((memberId): readonly StreamsRecord[] => [
    { type: 'streams-member-progress', groupId, memberId },
    { type: 'streams-member-target', groupId, memberId },
    { type: 'streams-member', groupId, memberId },
  ])
  const groupTypes = ['streams-topology', 'streams-target', 'streams-group'] as const
  return [...ofMembers, ...groupTypes.map((type) => ({ type, groupId }))]
}

/** A member owns the partitions of a topic through the active tasks of the subtopology that reads it. */
function inputsOf(
  { topology }: StreamsGroup,
  topics: SubscriptionResolver,
): ReadonlyMap<string, string> {
  const inputs = new Map<string, string>()
  for (const subtopology of topology?.subtopologies ?? [])
    for (const name of sourceTopicsOf(subtopology, topics)) {
      const topicId = topics.byName(name)?.id
      if (topicId !== undefined) inputs.set(topicId, roleKey('active', subtopology.id))
    }
  return inputs
}

/** A label is `0_3` or `a standby of 0_3`, and names no topic. */
function labelsOf({ assigned }: StreamsMember): AssignmentLabels {
  const tasks = Array.from(tasksIn(assigned), (task) =>
    task.role === 'active' ? taskName(task) : `a standby of ${taskName(task)}`,
  )
  return new Map(tasks.sort().map((task) => [task, undefined]))
}

/** Reports the members whose warm-up tasks have become active in the target assignment. */
function caughtUp(before: StreamsGroup, after: StreamsGroup): readonly string[] {
  if (before.targets === after.targets) return []
  return Array.from(after.members.values()).flatMap(({ id, clientId }) => {
    const target = after.targets.get(id) ?? noPartitions
    const tasks = [...tasksIn(before.targets.get(id) ?? noPartitions)].filter(
      ({ role, subtopologyId, partition }) =>
        role === 'warmup' &&
        target.get(roleKey('active', subtopologyId))?.includes(partition) === true,
    )
    if (tasks.length === 0) return []
    return `${memberName(id, clientId)} has caught up with the state stores of ${listed(tasks.map(taskName))}`
  })
}

/**
 * Builds the DescribeGroups response for a streams group: each member's tasks and the partitions that those tasks
 * consume.
 */
function describeStreams({ topics, storeReports }: StreamsView, group: StreamsGroup): GroupDetails {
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
