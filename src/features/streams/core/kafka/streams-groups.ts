/**
 * StreamsGroupHeartbeat and StreamsGroupDescribe, the APIs with which Kafka Streams applications receive and inspect
 * task assignments (KIP-1071).
 */
import { type TopicNames } from '../../../../protocol/core/api/topic-names.ts'
import { partitionIndex } from '../../../../base/id.ts'
import {
  type DescribedGroup,
  type DescribedMember,
  joiningEpoch,
  staticLeavingEpoch,
} from '../../../../protocol/core/api/consumer-groups.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type DescribedStreamsMember,
  type InternalTopicSpec,
  type TaskList,
  type TaskOffset,
  type TaskSets,
  type TopologySpec,
  streamsStatuses,
} from '../../../../protocol/core/api/streams-tasks.ts'
import {
  operationsOn,
  assignmentEpochOf,
  clientHostOf,
  groupsOfType,
} from '../../../../protocol/kafka/core/apis/admin/group-admin.ts'
import { type Read, type Written } from '../../../../protocol/kafka/core/schema.ts'
import { streamsGroupDescribeApi, streamsGroupHeartbeatApi } from './streams-group-messages.ts'
import {
  intervalAfterLeaving,
  rejectEmpty,
} from '../../../../protocol/kafka/core/apis/consumer-groups.ts'
import {
  coordinatorErrorNumber,
  heartbeatErrorNumber,
} from '../../../../protocol/kafka/core/apis/coordinator-error.ts'
import { kafkaApi, type Step, toPartitionIndex } from '../../../../protocol/kafka/core/apis/plan.ts'
import { topicToWire, topologyFromWire } from './streams-topology.ts'

type HeartbeatMessage = Read<typeof streamsGroupHeartbeatApi.request>
type TaskIds = NonNullable<HeartbeatMessage['activeTasks']>

/** Interval at which members report their task offsets, in ms. */
const taskOffsetIntervalMs = 60_000

export const streamsGroupHeartbeat = kafkaApi(streamsGroupHeartbeatApi, {
  needs: ['streams-group-heartbeat'],
  plan: (request, { topics }) => {
    const rejection = validateHeartbeat(request)
    if (rejection !== undefined) return failure(rejection)
    return {
      operation: 'streams-group-heartbeat',
      request: {
        groupId: request.groupId,
        memberId: request.memberId,
        memberEpoch: request.memberEpoch,
        ...(request.instanceId !== null && { instanceId: request.instanceId }),
        ...(request.rackId !== null && { rackId: request.rackId }),
        ...(request.rebalanceTimeoutMs >= 0 && { rebalanceTimeoutMs: request.rebalanceTimeoutMs }),
        ...(request.topology !== null && { topology: topologyFromWire(request.topology) }),
        ...ownedIn(request),
        isKafkaClient: true,
        ...(request.processId !== null && { processId: request.processId }),
        ...(request.userEndpoint !== null && { endpoint: request.userEndpoint }),
        ...(request.clientTags !== null && { clientTags: tagsIn(request.clientTags) }),
        ...(request.taskOffsets !== null && { taskOffsets: offsetsIn(request.taskOffsets) }),
        ...(request.taskEndOffsets !== null && {
          taskEndOffsets: offsetsIn(request.taskEndOffsets),
        }),
        ...(request.shutdownApplication && { isShutdown: true }),
      },
      next: (outcome) => {
        const { endpointInformationEpoch } = request
        if (!outcome.ok) return failure(outcome)
        const { assignment, statuses, recoveryLagMax, ...fields } = outcome.value
        const status = statuses.map(({ type, detail }) => {
          return { statusCode: streamsStatuses.indexOf(type), statusDetail: detail }
        })
        const response = {
          errorCode: 0,
          ...fields,
          ...intervalAfterLeaving(fields),
          acceptableRecoveryLag: recoveryLagMax,
          taskOffsetIntervalMs,
          status,
          endpointInformationEpoch: 0,
          ...(assignment && tasksOut(assignment)),
        }
        // Epoch 0 means that no member has an endpoint. A member at that epoch looks again when its tasks change.
        const needsEndpoints =
          request.userEndpoint !== null ||
          endpointInformationEpoch !== 0 ||
          assignment !== undefined
        if (!needsEndpoints || fields.memberEpoch <= 0) return { response }
        return {
          operation: 'describe-groups',
          request: { groupIds: [request.groupId] },
          next: (found) => {
            const group = found.ok ? found.value.groups[0] : undefined
            const endpoints = group === undefined ? null : endpointsIn(group, topics)
            const epoch = endpoints?.length === 0 ? 0 : fields.memberEpoch
            if (epoch === 0 && endpointInformationEpoch === 0) return { response }
            return {
              response: {
                ...response,
                endpointInformationEpoch: epoch,
                partitionsByUserEndpoint: endpoints,
              },
            }
          },
        }
      },
    }
  },
})

function validateHeartbeat(request: HeartbeatMessage): Rejection | undefined {
  const { groupId, memberId, instanceId, rackId, memberEpoch, topology } = request
  const invalid = (message: string): Rejection => reject('INVALID_REQUEST', message)
  const empty = rejectEmpty({ groupId, memberId, instanceId, rackId })
  if (empty !== undefined) return empty
  const lists = [request.activeTasks, request.standbyTasks, request.warmupTasks]
  const isJoining = memberEpoch === joiningEpoch
  if (lists.includes(null) && (isJoining || lists.some((list) => list !== null)))
    return invalid('Send the active, standby and warm-up tasks together, and always when joining.')
  if (
    lists.some((list) => (list ?? []).some(({ partitions }) => partitions.some((each) => each < 0)))
  )
    return invalid('The partition of a task must not be negative.')
  if (memberEpoch === staticLeavingEpoch && instanceId === null)
    return invalid('Only a static member can leave temporarily: the instance ID is missing.')
  return isJoining || topology === null
    ? undefined
    : invalid('Only a joining member may send its topology.')
}

function failure({
  code,
  message,
}: Rejection): Step<Written<typeof streamsGroupHeartbeatApi.response>> {
  const error = { errorCode: heartbeatErrorNumber(code), errorMessage: message }
  const defaults = { acceptableRecoveryLag: 0, taskOffsetIntervalMs: 0, status: [] }
  const member = { memberId: '', memberEpoch: 0, heartbeatIntervalMs: 0 }
  return { response: { ...error, ...member, ...defaults, endpointInformationEpoch: 0 } }
}

export const streamsGroupDescribe = kafkaApi(streamsGroupDescribeApi, {
  needs: ['describe-groups'],
  plan: ({ groupIds, includeAuthorizedOperations }, { topics }) => ({
    operation: 'describe-groups',
    request: { groupIds },
    next: (outcome) => ({
      response: {
        groups: groupsOfType(groupIds, outcome, 'streams').map(({ groupId, group, error }) => ({
          errorCode: coordinatorErrorNumber(error?.code),
          errorMessage: error?.message ?? null,
          groupId,
          groupState: group?.state ?? '',
          groupEpoch: group?.epoch ?? 0,
          assignmentEpoch: assignmentEpochOf(group),
          topology:
            group?.topology === undefined
              ? null
              : topologyFields(group.topology, group.state === 'NotReady' ? undefined : topics),
          ...(includeAuthorizedOperations && group && operationsOn(topics, groupId)),
          members: (group?.members ?? []).flatMap(memberFields),
        })),
      },
    }),
  }),
})

type Endpoints = Written<typeof streamsGroupHeartbeatApi.response>['partitionsByUserEndpoint']

/**
 * Returns the partitions that each interactive query endpoint hosts. A subtopology has as many tasks as its largest
 * source topic has partitions, and clients derive each topic's partition count from these lists.
 */
function endpointsIn({ topology, members }: DescribedGroup, topics: TopicNames): Endpoints {
  const partitionsOf = (lists: readonly TaskList[]) =>
    lists.flatMap(({ subtopologyId, partitions }) => {
      const subtopology = topology?.subtopologies.find(({ id }) => id === subtopologyId)
      const repartitionTopics = subtopology?.repartitionSourceTopics.map(({ name }) => name) ?? []
      return [...(subtopology?.sourceTopics ?? []), ...repartitionTopics].flatMap((topic) => {
        const partitionCount = topics.partitionCountOf(topic)
        const existing = partitions.filter((partition) => partition < partitionCount)
        return existing.length === 0 ? [] : { topic, partitions: existing }
      })
    })
  return members.flatMap(({ streams }) => {
    if (streams?.endpoint === undefined) return []
    const { endpoint: userEndpoint, tasks } = streams
    const activePartitions = partitionsOf(tasks.active)
    return [{ userEndpoint, activePartitions, standbyPartitions: partitionsOf(tasks.standby) }]
  })
}

type DescribedFields = Written<typeof streamsGroupDescribeApi.response>['groups'][number]

/** With `topics`, an internal topic has its actual partition count instead of the requested one, which is usually unset. */
function topologyFields(
  { epoch, subtopologies }: TopologySpec,
  topics: TopicNames | undefined,
): DescribedFields['topology'] {
  const described = (topic: InternalTopicSpec): ReturnType<typeof topicToWire> =>
    topicToWire(
      topics === undefined
        ? topic
        : { ...topic, partitionCount: topics.partitionCountOf(topic.name) },
    )
  const parts = subtopologies.map((subtopology) => ({
    subtopologyId: subtopology.id,
    sourceTopics: subtopology.sourceTopics,
    repartitionSinkTopics: subtopology.repartitionSinkTopics,
    stateChangelogTopics: subtopology.changelogTopics.map(described),
    repartitionSourceTopics: subtopology.repartitionSourceTopics.map(described),
  }))
  return { epoch, subtopologies: parts }
}

function memberFields({ streams, ...member }: DescribedMember): DescribedFields['members'] {
  if (streams === undefined) return []
  return [{ ...generalFields(member), ...taskFields(streams) }]
}

function generalFields(member: Omit<DescribedMember, 'streams'>) {
  return {
    memberId: member.memberId,
    memberEpoch: member.memberEpoch,
    instanceId: member.instanceId ?? null,
    rackId: member.rackId ?? null,
    clientId: member.clientId,
    clientHost: clientHostOf(member),
    isClassic: false,
  }
}

function taskFields(streams: DescribedStreamsMember) {
  return {
    topologyEpoch: streams.topologyEpoch,
    processId: streams.processId,
    userEndpoint: streams.endpoint ?? null,
    clientTags: Object.entries(streams.clientTags).map(([key, value]) => ({ key, value })),
    taskOffsets: streams.taskOffsets,
    taskEndOffsets: streams.taskEndOffsets,
    assignment: tasksOut(streams.tasks),
    targetAssignment: tasksOut(streams.targetTasks),
  }
}

/** Converts the member's owned tasks. Returns no field if the heartbeat omits them. */
function ownedIn({ activeTasks, standbyTasks, warmupTasks }: HeartbeatMessage): {
  readonly owned?: TaskSets
} {
  if (activeTasks === null && standbyTasks === null && warmupTasks === null) return {}
  const listsIn = (lists: TaskIds | null): readonly TaskList[] =>
    (lists ?? []).map(({ subtopologyId, partitions }) => {
      return {
        subtopologyId,
        partitions: partitions.flatMap((index) => toPartitionIndex(index) ?? []),
      }
    })
  const active = listsIn(activeTasks)
  return { owned: { active, standby: listsIn(standbyTasks), warmup: listsIn(warmupTasks) } }
}

function tasksOut({ active, standby, warmup }: TaskSets) {
  return { activeTasks: active, standbyTasks: standby, warmupTasks: warmup }
}

function tagsIn(
  tags: NonNullable<HeartbeatMessage['clientTags']>,
): Readonly<Record<string, string>> {
  return Object.fromEntries(tags.map(({ key, value }) => [key, value]))
}

function offsetsIn(offsets: NonNullable<HeartbeatMessage['taskOffsets']>): readonly TaskOffset[] {
  return offsets.flatMap(({ subtopologyId, partition, offset }) =>
    partition < 0 ? [] : [{ subtopologyId, partition: partitionIndex(partition), offset }],
  )
}
