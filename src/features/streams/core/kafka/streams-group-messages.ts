/** Kafka 4.3 message schemas for streams groups (KIP-1071). */
import { type Api, type Fields } from '../../../../protocol/kafka/core/schema.ts'

const streamsGroupHeartbeatKeyValue = {
  key: ['string', '0+'],
  value: ['string', '0+'],
} as const satisfies Fields

const streamsGroupHeartbeatTopicInfo = {
  name: ['string', '0+'],
  partitions: ['int32', '0+'],
  replicationFactor: ['int16', '0+'],
  topicConfigs: { versions: '0+', each: streamsGroupHeartbeatKeyValue },
} as const satisfies Fields

const streamsGroupHeartbeatEndpoint = {
  host: ['string', '0+'],
  port: ['uint16', '0+'],
} as const satisfies Fields

const streamsGroupHeartbeatTaskOffset = {
  subtopologyId: ['string', '0+'],
  partition: ['int32', '0+'],
  offset: ['int64', '0+'],
} as const satisfies Fields

const streamsGroupHeartbeatTaskIds = {
  subtopologyId: ['string', '0+'],
  partitions: ['[]int32', '0+'],
} as const satisfies Fields

const streamsGroupHeartbeatStatus = {
  statusCode: ['int8', '0+'],
  statusDetail: ['string', '0+'],
} as const satisfies Fields

const streamsGroupHeartbeatTopicPartition = {
  topic: ['string', '0+'],
  partitions: ['[]int32', '0+'],
} as const satisfies Fields

export const streamsGroupHeartbeatApi = {
  name: 'StreamsGroupHeartbeat',
  key: 88,
  versions: '0',
  flexible: '0+',
  request: {
    groupId: ['string', '0+'],
    memberId: ['string', '0+'],
    memberEpoch: ['int32', '0+'],
    endpointInformationEpoch: ['int32', '0+'],
    instanceId: ['string', '0+', { nullable: '0+', default: null }],
    rackId: ['string', '0+', { nullable: '0+', default: null }],
    rebalanceTimeoutMs: ['int32', '0+', { default: -1 }],
    topology: {
      versions: '0+',
      nullable: '0+',
      default: null,
      fields: {
        epoch: ['int32', '0+'],
        subtopologies: {
          versions: '0+',
          each: {
            subtopologyId: ['string', '0+'],
            sourceTopics: ['[]string', '0+'],
            sourceTopicRegex: ['[]string', '0+'],
            stateChangelogTopics: { versions: '0+', each: streamsGroupHeartbeatTopicInfo },
            repartitionSinkTopics: ['[]string', '0+'],
            repartitionSourceTopics: { versions: '0+', each: streamsGroupHeartbeatTopicInfo },
            copartitionGroups: {
              versions: '0+',
              each: {
                sourceTopics: ['[]int16', '0+'],
                sourceTopicRegex: ['[]int16', '0+'],
                repartitionSourceTopics: ['[]int16', '0+'],
              },
            },
          },
        },
      },
    },
    activeTasks: {
      versions: '0+',
      nullable: '0+',
      default: null,
      each: streamsGroupHeartbeatTaskIds,
    },
    standbyTasks: {
      versions: '0+',
      nullable: '0+',
      default: null,
      each: streamsGroupHeartbeatTaskIds,
    },
    warmupTasks: {
      versions: '0+',
      nullable: '0+',
      default: null,
      each: streamsGroupHeartbeatTaskIds,
    },
    processId: ['string', '0+', { nullable: '0+', default: null }],
    userEndpoint: {
      versions: '0+',
      nullable: '0+',
      default: null,
      fields: streamsGroupHeartbeatEndpoint,
    },
    clientTags: {
      versions: '0+',
      nullable: '0+',
      default: null,
      each: streamsGroupHeartbeatKeyValue,
    },
    taskOffsets: {
      versions: '0+',
      nullable: '0+',
      default: null,
      each: streamsGroupHeartbeatTaskOffset,
    },
    taskEndOffsets: {
      versions: '0+',
      nullable: '0+',
      default: null,
      each: streamsGroupHeartbeatTaskOffset,
    },
    shutdownApplication: ['bool', '0+', { default: false }],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+', default: null }],
    memberId: ['string', '0+'],
    memberEpoch: ['int32', '0+'],
    heartbeatIntervalMs: ['int32', '0+'],
    acceptableRecoveryLag: ['int32', '0+'],
    taskOffsetIntervalMs: ['int32', '0+'],
    status: { versions: '0+', nullable: '0+', each: streamsGroupHeartbeatStatus },
    activeTasks: {
      versions: '0+',
      nullable: '0+',
      default: null,
      each: streamsGroupHeartbeatTaskIds,
    },
    standbyTasks: {
      versions: '0+',
      nullable: '0+',
      default: null,
      each: streamsGroupHeartbeatTaskIds,
    },
    warmupTasks: {
      versions: '0+',
      nullable: '0+',
      default: null,
      each: streamsGroupHeartbeatTaskIds,
    },
    endpointInformationEpoch: ['int32', '0+'],
    partitionsByUserEndpoint: {
      versions: '0+',
      nullable: '0+',
      default: null,
      each: {
        userEndpoint: { versions: '0+', fields: streamsGroupHeartbeatEndpoint },
        activePartitions: { versions: '0+', each: streamsGroupHeartbeatTopicPartition },
        standbyPartitions: { versions: '0+', each: streamsGroupHeartbeatTopicPartition },
      },
    },
  },
} as const satisfies Api

const streamsGroupDescribeEndpoint = {
  host: ['string', '0+'],
  port: ['uint16', '0+'],
} as const satisfies Fields

const streamsGroupDescribeTaskOffset = {
  subtopologyId: ['string', '0+'],
  partition: ['int32', '0+'],
  offset: ['int64', '0+'],
} as const satisfies Fields

const streamsGroupDescribeTaskIds = {
  subtopologyId: ['string', '0+'],
  partitions: ['[]int32', '0+'],
} as const satisfies Fields

const streamsGroupDescribeAssignment = {
  activeTasks: { versions: '0+', each: streamsGroupDescribeTaskIds },
  standbyTasks: { versions: '0+', each: streamsGroupDescribeTaskIds },
  warmupTasks: { versions: '0+', each: streamsGroupDescribeTaskIds },
} as const satisfies Fields

const streamsGroupDescribeKeyValue = {
  key: ['string', '0+'],
  value: ['string', '0+'],
} as const satisfies Fields

const streamsGroupDescribeTopicInfo = {
  name: ['string', '0+'],
  partitions: ['int32', '0+'],
  replicationFactor: ['int16', '0+'],
  topicConfigs: { versions: '0+', each: streamsGroupDescribeKeyValue },
} as const satisfies Fields

export const streamsGroupDescribeApi = {
  name: 'StreamsGroupDescribe',
  key: 89,
  versions: '0',
  flexible: '0+',
  request: {
    groupIds: ['[]string', '0+'],
    includeAuthorizedOperations: ['bool', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    groups: {
      versions: '0+',
      each: {
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+', default: null }],
        groupId: ['string', '0+'],
        groupState: ['string', '0+'],
        groupEpoch: ['int32', '0+'],
        assignmentEpoch: ['int32', '0+'],
        topology: {
          versions: '0+',
          nullable: '0+',
          default: null,
          fields: {
            epoch: ['int32', '0+'],
            subtopologies: {
              versions: '0+',
              nullable: '0+',
              default: null,
              each: {
                subtopologyId: ['string', '0+'],
                sourceTopics: ['[]string', '0+'],
                repartitionSinkTopics: ['[]string', '0+'],
                stateChangelogTopics: { versions: '0+', each: streamsGroupDescribeTopicInfo },
                repartitionSourceTopics: { versions: '0+', each: streamsGroupDescribeTopicInfo },
              },
            },
          },
        },
        members: {
          versions: '0+',
          each: {
            memberId: ['string', '0+'],
            memberEpoch: ['int32', '0+'],
            instanceId: ['string', '0+', { nullable: '0+', default: null }],
            rackId: ['string', '0+', { nullable: '0+', default: null }],
            clientId: ['string', '0+'],
            clientHost: ['string', '0+'],
            topologyEpoch: ['int32', '0+'],
            processId: ['string', '0+'],
            userEndpoint: {
              versions: '0+',
              nullable: '0+',
              default: null,
              fields: streamsGroupDescribeEndpoint,
            },
            clientTags: { versions: '0+', each: streamsGroupDescribeKeyValue },
            taskOffsets: { versions: '0+', each: streamsGroupDescribeTaskOffset },
            taskEndOffsets: { versions: '0+', each: streamsGroupDescribeTaskOffset },
            assignment: { versions: '0+', fields: streamsGroupDescribeAssignment },
            targetAssignment: { versions: '0+', fields: streamsGroupDescribeAssignment },
            isClassic: ['bool', '0+'],
          },
        },
        authorizedOperations: ['int32', '0+', { default: -2147483648 }],
      },
    },
  },
} as const satisfies Api
