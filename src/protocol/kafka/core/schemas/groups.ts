/** Kafka 4.3 message schemas for classic groups and KIP-848 consumer groups. */
import { type Api, type Fields } from '../schema.ts'

export const findCoordinatorApi = {
  name: 'FindCoordinator',
  key: 10,
  versions: '0-6',
  flexible: '3+',
  request: {
    key: ['string', '0-3'],
    keyType: ['int8', '1+', { default: 0 }],
    coordinatorKeys: ['[]string', '4+'],
  },
  response: {
    throttleTimeMs: ['int32', '1+', { default: 0 }],
    errorCode: ['int16', '0-3'],
    errorMessage: ['string', '1-3', { nullable: '1-3' }],
    nodeId: ['int32', '0-3'],
    host: ['string', '0-3'],
    port: ['int32', '0-3'],
    coordinators: {
      versions: '4+',
      each: {
        key: ['string', '4+'],
        nodeId: ['int32', '4+'],
        host: ['string', '4+'],
        port: ['int32', '4+'],
        errorCode: ['int16', '4+'],
        errorMessage: ['string', '4+', { nullable: '4+' }],
      },
    },
  },
} as const satisfies Api

export const joinGroupApi = {
  name: 'JoinGroup',
  key: 11,
  versions: '0-9',
  flexible: '6+',
  request: {
    groupId: ['string', '0+'],
    sessionTimeoutMs: ['int32', '0+'],
    rebalanceTimeoutMs: ['int32', '1+', { default: -1 }],
    memberId: ['string', '0+'],
    groupInstanceId: ['string', '5+', { nullable: '5+', default: null }],
    protocolType: ['string', '0+'],
    protocols: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        metadata: ['bytes', '0+'],
      },
    },
    reason: ['string', '8+', { nullable: '8+', default: null }],
  },
  response: {
    throttleTimeMs: ['int32', '2+', { default: 0 }],
    errorCode: ['int16', '0+'],
    generationId: ['int32', '0+', { default: -1 }],
    protocolType: ['string', '7+', { nullable: '7+', default: null }],
    protocolName: ['string', '0+', { nullable: '7+' }],
    leader: ['string', '0+'],
    skipAssignment: ['bool', '9+', { default: false }],
    memberId: ['string', '0+'],
    members: {
      versions: '0+',
      each: {
        memberId: ['string', '0+'],
        groupInstanceId: ['string', '5+', { nullable: '5+', default: null }],
        metadata: ['bytes', '0+'],
      },
    },
  },
} as const satisfies Api

export const syncGroupApi = {
  name: 'SyncGroup',
  key: 14,
  versions: '0-5',
  flexible: '4+',
  request: {
    groupId: ['string', '0+'],
    generationId: ['int32', '0+'],
    memberId: ['string', '0+'],
    groupInstanceId: ['string', '3+', { nullable: '3+', default: null }],
    protocolType: ['string', '5+', { nullable: '5+', default: null }],
    protocolName: ['string', '5+', { nullable: '5+', default: null }],
    assignments: {
      versions: '0+',
      each: {
        memberId: ['string', '0+'],
        assignment: ['bytes', '0+'],
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '1+', { default: 0 }],
    errorCode: ['int16', '0+'],
    protocolType: ['string', '5+', { nullable: '5+', default: null }],
    protocolName: ['string', '5+', { nullable: '5+', default: null }],
    assignment: ['bytes', '0+'],
  },
} as const satisfies Api

export const heartbeatApi = {
  name: 'Heartbeat',
  key: 12,
  versions: '0-4',
  flexible: '4+',
  request: {
    groupId: ['string', '0+'],
    generationId: ['int32', '0+'],
    memberId: ['string', '0+'],
    groupInstanceId: ['string', '3+', { nullable: '3+', default: null }],
  },
  response: {
    throttleTimeMs: ['int32', '1+', { default: 0 }],
    errorCode: ['int16', '0+'],
  },
} as const satisfies Api

export const leaveGroupApi = {
  name: 'LeaveGroup',
  key: 13,
  versions: '0-5',
  flexible: '4+',
  request: {
    groupId: ['string', '0+'],
    memberId: ['string', '0-2'],
    members: {
      versions: '3+',
      each: {
        memberId: ['string', '3+'],
        groupInstanceId: ['string', '3+', { nullable: '3+', default: null }],
        reason: ['string', '5+', { nullable: '5+', default: null }],
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '1+', { default: 0 }],
    errorCode: ['int16', '0+'],
    members: {
      versions: '3+',
      each: {
        memberId: ['string', '3+'],
        groupInstanceId: ['string', '3+', { nullable: '3+' }],
        errorCode: ['int16', '3+'],
      },
    },
  },
} as const satisfies Api

export const describeGroupsApi = {
  name: 'DescribeGroups',
  key: 15,
  versions: '0-6',
  flexible: '5+',
  request: {
    groups: ['[]string', '0+'],
    includeAuthorizedOperations: ['bool', '3+'],
  },
  response: {
    throttleTimeMs: ['int32', '1+', { default: 0 }],
    groups: {
      versions: '0+',
      each: {
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '6+', { nullable: '6+', default: null }],
        groupId: ['string', '0+'],
        groupState: ['string', '0+'],
        protocolType: ['string', '0+'],
        protocolData: ['string', '0+'],
        members: {
          versions: '0+',
          each: {
            memberId: ['string', '0+'],
            groupInstanceId: ['string', '4+', { nullable: '4+', default: null }],
            clientId: ['string', '0+'],
            clientHost: ['string', '0+'],
            memberMetadata: ['bytes', '0+'],
            memberAssignment: ['bytes', '0+'],
          },
        },
        authorizedOperations: ['int32', '3+', { default: -2147483648 }],
      },
    },
  },
} as const satisfies Api

export const listGroupsApi = {
  name: 'ListGroups',
  key: 16,
  versions: '0-5',
  flexible: '3+',
  request: {
    statesFilter: ['[]string', '4+'],
    typesFilter: ['[]string', '5+'],
  },
  response: {
    throttleTimeMs: ['int32', '1+', { default: 0 }],
    errorCode: ['int16', '0+'],
    groups: {
      versions: '0+',
      each: {
        groupId: ['string', '0+'],
        protocolType: ['string', '0+'],
        groupState: ['string', '4+'],
        groupType: ['string', '5+'],
      },
    },
  },
} as const satisfies Api

export const deleteGroupsApi = {
  name: 'DeleteGroups',
  key: 42,
  versions: '0-2',
  flexible: '2+',
  request: {
    groupsNames: ['[]string', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    results: {
      versions: '0+',
      each: {
        groupId: ['string', '0+'],
        errorCode: ['int16', '0+'],
      },
    },
  },
} as const satisfies Api

const consumerGroupHeartbeatTopicPartitions = {
  topicId: ['uuid', '0+'],
  partitions: ['[]int32', '0+'],
} as const satisfies Fields

export const consumerGroupHeartbeatApi = {
  name: 'ConsumerGroupHeartbeat',
  key: 68,
  versions: '0-1',
  flexible: '0+',
  request: {
    groupId: ['string', '0+'],
    memberId: ['string', '0+'],
    memberEpoch: ['int32', '0+'],
    instanceId: ['string', '0+', { nullable: '0+', default: null }],
    rackId: ['string', '0+', { nullable: '0+', default: null }],
    rebalanceTimeoutMs: ['int32', '0+', { default: -1 }],
    subscribedTopicNames: ['[]string', '0+', { nullable: '0+', default: null }],
    subscribedTopicRegex: ['string', '1+', { nullable: '1+', default: null }],
    serverAssignor: ['string', '0+', { nullable: '0+', default: null }],
    topicPartitions: {
      versions: '0+',
      nullable: '0+',
      default: null,
      each: {
        topicId: ['uuid', '0+'],
        partitions: ['[]int32', '0+'],
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+', default: null }],
    memberId: ['string', '0+', { nullable: '0+', default: null }],
    memberEpoch: ['int32', '0+'],
    heartbeatIntervalMs: ['int32', '0+'],
    assignment: {
      versions: '0+',
      nullable: '0+',
      default: null,
      fields: {
        topicPartitions: { versions: '0+', each: consumerGroupHeartbeatTopicPartitions },
      },
    },
  },
} as const satisfies Api

const consumerGroupDescribeTopicPartitions = {
  topicId: ['uuid', '0+'],
  topicName: ['string', '0+'],
  partitions: ['[]int32', '0+'],
} as const satisfies Fields

const consumerGroupDescribeAssignment = {
  topicPartitions: { versions: '0+', each: consumerGroupDescribeTopicPartitions },
} as const satisfies Fields

export const consumerGroupDescribeApi = {
  name: 'ConsumerGroupDescribe',
  key: 69,
  versions: '0-1',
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
        assignorName: ['string', '0+'],
        members: {
          versions: '0+',
          each: {
            memberId: ['string', '0+'],
            instanceId: ['string', '0+', { nullable: '0+', default: null }],
            rackId: ['string', '0+', { nullable: '0+', default: null }],
            memberEpoch: ['int32', '0+'],
            clientId: ['string', '0+'],
            clientHost: ['string', '0+'],
            subscribedTopicNames: ['[]string', '0+'],
            subscribedTopicRegex: ['string', '0+', { nullable: '0+', default: null }],
            assignment: { versions: '0+', fields: consumerGroupDescribeAssignment },
            targetAssignment: { versions: '0+', fields: consumerGroupDescribeAssignment },
            memberType: ['int8', '1+', { default: -1 }],
          },
        },
        authorizedOperations: ['int32', '0+', { default: -2147483648 }],
      },
    },
  },
} as const satisfies Api
