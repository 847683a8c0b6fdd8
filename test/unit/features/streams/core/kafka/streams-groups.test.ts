/** Tests StreamsGroupHeartbeat as Kafka Streams clients send it. */
import { expect, test } from 'vitest'
import { partitionIndex } from '../../../../../../src/base/id.ts'
import {
  type DescribedGroup,
  type DescribedMember,
} from '../../../../../../src/protocol/core/api/consumer-groups.ts'
import { type StreamsGroupHeartbeatRequest } from '../../../../../../src/features/streams/core/api/streams-groups.ts'
import { type TaskSets } from '../../../../../../src/protocol/core/api/streams-tasks.ts'
import { reject } from '../../../../../../src/protocol/core/api/error-code.ts'
import { errorNumbers } from '../../../../../../src/protocol/kafka/core/error-numbers.ts'
import {
  type OperationSteps,
  type Step,
} from '../../../../../../src/protocol/kafka/core/apis/plan.ts'
import { streamsGroupHeartbeat } from '../../../../../../src/features/streams/core/kafka/streams-groups.ts'

const topic = { partitions: 0, replicationFactor: 0, topicConfigs: [] }
const joining = {
  groupId: 'words',
  memberId: 'm',
  memberEpoch: 0,
  endpointInformationEpoch: -1,
  instanceId: null,
  rackId: null,
  rebalanceTimeoutMs: 300_000,
  topology: {
    epoch: 0,
    subtopologies: [
      {
        subtopologyId: '1',
        sourceTopics: ['users'],
        sourceTopicRegex: [],
        stateChangelogTopics: [{ ...topic, name: 'words-log' }],
        repartitionSinkTopics: [],
        repartitionSourceTopics: [{ ...topic, name: 'words-repartition' }],
        copartitionGroups: [
          { sourceTopics: [0], sourceTopicRegex: [], repartitionSourceTopics: [0, 7] },
        ],
      },
    ],
  },
  activeTasks: [],
  standbyTasks: [],
  warmupTasks: [],
  processId: 'p',
  userEndpoint: { host: 'a', port: 80 },
  clientTags: [],
  taskOffsets: null,
  taskEndOffsets: null,
  shutdownApplication: false,
}

/** Asserts that the step requests this operation, and returns it. */
function expectOperation<A extends 'streams-group-heartbeat' | 'describe-groups'>(
  step: Step<unknown>,
  api: A,
): OperationSteps<unknown>[A] {
  if (!('operation' in step) || step.operation !== api) throw new Error(`no ${api}`)
  return step as OperationSteps<unknown>[A]
}

const tasks: TaskSets = {
  active: [{ subtopologyId: '1', partitions: [partitionIndex(2)] }],
  standby: [],
  warmup: [],
}

const member: DescribedMember = {
  memberId: 'm',
  clientId: 'c',
  host: 'h',
  memberEpoch: 4,
  isClassic: false,
  topicNames: [],
  assignment: [],
  target: [],
  streams: {
    processId: 'p',
    topologyEpoch: 0,
    endpoint: { host: 'a', port: 80 },
    clientTags: {},
    tasks,
    targetTasks: tasks,
    taskOffsets: [],
    taskEndOffsets: [],
  },
}
const group: DescribedGroup = {
  groupId: 'words',
  type: 'streams',
  state: 'Stable',
  protocolType: 'streams',
  epoch: 4,
  assignmentEpoch: 4,
  assignor: 'sticky',
  members: [member],
}

/** Other topics have three partitions. */
type PartitionCounts = Readonly<Record<string, number>>

/** Returns the first step of the plan for a joining member. */
function join(
  partitionCounts: PartitionCounts = {},
): OperationSteps<unknown>['streams-group-heartbeat'] {
  return expectOperation(
    streamsGroupHeartbeat.plan(
      joining as never,
      { topics: { partitionCountOf: (name: string) => partitionCounts[name] ?? 3 } } as never,
    ),
    'streams-group-heartbeat',
  )
}

/** Returns the response to a member that joins an empty group and is assigned `tasks`. */
function joinResponse(partitionCounts?: PartitionCounts): Step<unknown> {
  const heartbeat = join(partitionCounts)
  const describing = expectOperation(
    heartbeat.next({
      ok: true,
      value: {
        memberId: 'm',
        memberEpoch: 4,
        heartbeatIntervalMs: 5000,
        recoveryLagMax: 10,
        statuses: [{ type: 'missing-internal-topics', detail: 'words-log' }],
        assignment: tasks,
      },
    }),
    'describe-groups',
  )
  const { topology } = heartbeat.request
  return describing.next({
    ok: true,
    value: { groups: [{ ...group, ...(topology && { topology }) }] },
  })
}

test('copartition indexes resolve to topic names, and an out-of-range index is dropped', () => {
  const request: StreamsGroupHeartbeatRequest = join().request
  const [subtopology] = request.topology?.subtopologies ?? []
  expect(subtopology?.copartitionGroups).toEqual([
    { topics: ['users', 'words-repartition'], patterns: [] },
  ])
})

test('a group of another type is reported as not found, as in Kafka', () => {
  expect(join().next(reject('INCONSISTENT_GROUP_PROTOCOL', 'why'))).toMatchObject({
    response: { errorCode: errorNumbers.GROUP_ID_NOT_FOUND, errorMessage: 'why' },
  })
})

test('a joining member owns no tasks', () => {
  expect(join().request.owned).toEqual({ active: [], standby: [], warmup: [] })
})

test('the response has the member’s tasks and the group’s status', () => {
  expect(joinResponse()).toMatchObject({
    response: {
      errorCode: 0,
      memberEpoch: 4,
      acceptableRecoveryLag: 10,
      status: [{ statusCode: 3, statusDetail: 'words-log' }],
      activeTasks: [{ subtopologyId: '1', partitions: [2] }],
    },
  })
})

test('a member with a query endpoint receives the partitions of each endpoint', () => {
  const activePartitions = [
    { topic: 'users', partitions: [2] },
    { topic: 'words-repartition', partitions: [2] },
  ]
  expect(joinResponse()).toMatchObject({
    response: {
      endpointInformationEpoch: 4,
      partitionsByUserEndpoint: [{ userEndpoint: { host: 'a', port: 80 }, activePartitions }],
    },
  })
})

test('an endpoint lists only partitions that exist, although a smaller source topic has as many tasks', () => {
  const activePartitions = [{ topic: 'words-repartition', partitions: [2] }]
  expect(joinResponse({ users: 2 })).toMatchObject({
    response: { partitionsByUserEndpoint: [{ activePartitions }] },
  })
})
