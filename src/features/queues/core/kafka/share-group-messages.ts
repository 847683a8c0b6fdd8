/** Kafka 4.3 message schemas for share groups (KIP-932). */
import { type Api, type Fields } from '../../../../protocol/kafka/core/schema.ts'

const shareGroupHeartbeatTopicPartitions = {
  topicId: ['uuid', '0+'],
  partitions: ['[]int32', '0+'],
} as const satisfies Fields

export const shareGroupHeartbeatApi = {
  name: 'ShareGroupHeartbeat',
  key: 76,
  versions: '1',
  flexible: '0+',
  request: {
    groupId: ['string', '0+'],
    memberId: ['string', '0+'],
    memberEpoch: ['int32', '0+'],
    rackId: ['string', '0+', { nullable: '0+', default: null }],
    subscribedTopicNames: ['[]string', '0+', { nullable: '0+', default: null }],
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
        topicPartitions: { versions: '0+', each: shareGroupHeartbeatTopicPartitions },
      },
    },
  },
} as const satisfies Api

const shareGroupDescribeTopicPartitions = {
  topicId: ['uuid', '0+'],
  topicName: ['string', '0+'],
  partitions: ['[]int32', '0+'],
} as const satisfies Fields

const shareGroupDescribeAssignment = {
  topicPartitions: { versions: '0+', each: shareGroupDescribeTopicPartitions },
} as const satisfies Fields

export const shareGroupDescribeApi = {
  name: 'ShareGroupDescribe',
  key: 77,
  versions: '1',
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
            rackId: ['string', '0+', { nullable: '0+', default: null }],
            memberEpoch: ['int32', '0+'],
            clientId: ['string', '0+'],
            clientHost: ['string', '0+'],
            subscribedTopicNames: ['[]string', '0+'],
            assignment: { versions: '0+', fields: shareGroupDescribeAssignment },
          },
        },
        authorizedOperations: ['int32', '0+', { default: -2147483648 }],
      },
    },
  },
} as const satisfies Api

export const shareFetchApi = {
  name: 'ShareFetch',
  key: 78,
  versions: '1-2',
  flexible: '0+',
  request: {
    groupId: ['string', '0+', { nullable: '0+', default: null }],
    memberId: ['string', '0+', { nullable: '0+' }],
    shareSessionEpoch: ['int32', '0+'],
    maxWaitMs: ['int32', '0+'],
    minBytes: ['int32', '0+'],
    maxBytes: ['int32', '0+', { default: 2147483647 }],
    maxRecords: ['int32', '0+'],
    batchSize: ['int32', '0+'],
    shareAcquireMode: ['int8', '2+', { default: 0 }],
    isRenewAck: ['bool', '2+', { default: false }],
    topics: {
      versions: '0+',
      each: {
        topicId: ['uuid', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            partitionMaxBytes: ['int32', '0'],
            acknowledgementBatches: {
              versions: '0+',
              each: {
                firstOffset: ['int64', '0+'],
                lastOffset: ['int64', '0+'],
                acknowledgeTypes: ['[]int8', '0+'],
              },
            },
          },
        },
      },
    },
    forgottenTopicsData: {
      versions: '0+',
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
    acquisitionLockTimeoutMs: ['int32', '0+'],
    responses: {
      versions: '0+',
      each: {
        topicId: ['uuid', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            errorCode: ['int16', '0+'],
            errorMessage: ['string', '0+', { nullable: '0+', default: null }],
            acknowledgeErrorCode: ['int16', '0+'],
            acknowledgeErrorMessage: ['string', '0+', { nullable: '0+', default: null }],
            currentLeader: {
              versions: '0+',
              fields: {
                leaderId: ['int32', '0+'],
                leaderEpoch: ['int32', '0+'],
              },
            },
            records: ['records', '0+', { nullable: '0' }],
            acquiredRecords: {
              versions: '0+',
              each: {
                firstOffset: ['int64', '0+'],
                lastOffset: ['int64', '0+'],
                deliveryCount: ['int16', '0+'],
              },
            },
          },
        },
      },
    },
    nodeEndpoints: {
      versions: '0+',
      each: {
        nodeId: ['int32', '0+'],
        host: ['string', '0+'],
        port: ['int32', '0+'],
        rack: ['string', '0+', { nullable: '0+', default: null }],
      },
    },
  },
} as const satisfies Api

export const shareAcknowledgeApi = {
  name: 'ShareAcknowledge',
  key: 79,
  versions: '1-2',
  flexible: '0+',
  request: {
    groupId: ['string', '0+', { nullable: '0+', default: null }],
    memberId: ['string', '0+', { nullable: '0+' }],
    shareSessionEpoch: ['int32', '0+'],
    isRenewAck: ['bool', '2+', { default: false }],
    topics: {
      versions: '0+',
      each: {
        topicId: ['uuid', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            acknowledgementBatches: {
              versions: '0+',
              each: {
                firstOffset: ['int64', '0+'],
                lastOffset: ['int64', '0+'],
                acknowledgeTypes: ['[]int8', '0+'],
              },
            },
          },
        },
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+', default: null }],
    acquisitionLockTimeoutMs: ['int32', '2+'],
    responses: {
      versions: '0+',
      each: {
        topicId: ['uuid', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            errorCode: ['int16', '0+'],
            errorMessage: ['string', '0+', { nullable: '0+', default: null }],
            currentLeader: {
              versions: '0+',
              fields: {
                leaderId: ['int32', '0+'],
                leaderEpoch: ['int32', '0+'],
              },
            },
          },
        },
      },
    },
    nodeEndpoints: {
      versions: '0+',
      each: {
        nodeId: ['int32', '0+'],
        host: ['string', '0+'],
        port: ['int32', '0+'],
        rack: ['string', '0+', { nullable: '0+', default: null }],
      },
    },
  },
} as const satisfies Api

export const describeShareGroupOffsetsApi = {
  name: 'DescribeShareGroupOffsets',
  key: 90,
  versions: '0-1',
  flexible: '0+',
  request: {
    groups: {
      versions: '0+',
      each: {
        groupId: ['string', '0+'],
        topics: {
          versions: '0+',
          nullable: '0+',
          each: {
            topicName: ['string', '0+'],
            partitions: ['[]int32', '0+'],
          },
        },
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    groups: {
      versions: '0+',
      each: {
        groupId: ['string', '0+'],
        topics: {
          versions: '0+',
          each: {
            topicName: ['string', '0+'],
            topicId: ['uuid', '0+'],
            partitions: {
              versions: '0+',
              each: {
                partitionIndex: ['int32', '0+'],
                startOffset: ['int64', '0+'],
                leaderEpoch: ['int32', '0+'],
                lag: ['int64', '1+', { default: -1 }],
                errorCode: ['int16', '0+'],
                errorMessage: ['string', '0+', { nullable: '0+', default: null }],
              },
            },
          },
        },
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+', default: null }],
      },
    },
  },
} as const satisfies Api

export const alterShareGroupOffsetsApi = {
  name: 'AlterShareGroupOffsets',
  key: 91,
  versions: '0',
  flexible: '0+',
  request: {
    groupId: ['string', '0+'],
    topics: {
      versions: '0+',
      each: {
        topicName: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            startOffset: ['int64', '0+'],
          },
        },
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+', default: null }],
    responses: {
      versions: '0+',
      each: {
        topicName: ['string', '0+'],
        topicId: ['uuid', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            errorCode: ['int16', '0+'],
            errorMessage: ['string', '0+', { nullable: '0+', default: null }],
          },
        },
      },
    },
  },
} as const satisfies Api

export const deleteShareGroupOffsetsApi = {
  name: 'DeleteShareGroupOffsets',
  key: 92,
  versions: '0',
  flexible: '0+',
  request: {
    groupId: ['string', '0+'],
    topics: {
      versions: '0+',
      each: {
        topicName: ['string', '0+'],
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+', default: null }],
    responses: {
      versions: '0+',
      each: {
        topicName: ['string', '0+'],
        topicId: ['uuid', '0+'],
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+', default: null }],
      },
    },
  },
} as const satisfies Api
