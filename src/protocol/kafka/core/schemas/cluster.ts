/** Kafka 4.3 message schemas for the cluster: API versions, metadata, features, brokers and the metadata quorum. */
import { type Api, type Fields } from '../schema.ts'

export const apiVersionsApi = {
  name: 'ApiVersions',
  key: 18,
  versions: '0-4',
  flexible: '3+',
  request: {
    clientSoftwareName: ['string', '3+'],
    clientSoftwareVersion: ['string', '3+'],
  },
  response: {
    errorCode: ['int16', '0+'],
    apiKeys: {
      versions: '0+',
      each: {
        apiKey: ['int16', '0+'],
        minVersion: ['int16', '0+'],
        maxVersion: ['int16', '0+'],
      },
    },
    throttleTimeMs: ['int32', '1+', { default: 0 }],
    supportedFeatures: {
      versions: '3+',
      tag: 0,
      each: {
        name: ['string', '3+'],
        minVersion: ['int16', '3+'],
        maxVersion: ['int16', '3+'],
      },
    },
    finalizedFeaturesEpoch: ['int64', '3+', { tag: 1, default: -1 }],
    finalizedFeatures: {
      versions: '3+',
      tag: 2,
      each: {
        name: ['string', '3+'],
        maxVersionLevel: ['int16', '3+'],
        minVersionLevel: ['int16', '3+'],
      },
    },
    zkMigrationReady: ['bool', '3+', { tag: 3, default: false }],
  },
} as const satisfies Api

export const metadataApi = {
  name: 'Metadata',
  key: 3,
  versions: '0-13',
  flexible: '9+',
  request: {
    topics: {
      versions: '0+',
      nullable: '1+',
      each: {
        topicId: ['uuid', '10+'],
        name: ['string', '0+', { nullable: '10+' }],
      },
    },
    allowAutoTopicCreation: ['bool', '4+', { default: true }],
    includeClusterAuthorizedOperations: ['bool', '8-10'],
    includeTopicAuthorizedOperations: ['bool', '8+'],
  },
  response: {
    throttleTimeMs: ['int32', '3+', { default: 0 }],
    brokers: {
      versions: '0+',
      each: {
        nodeId: ['int32', '0+'],
        host: ['string', '0+'],
        port: ['int32', '0+'],
        rack: ['string', '1+', { nullable: '1+', default: null }],
      },
    },
    clusterId: ['string', '2+', { nullable: '2+', default: null }],
    controllerId: ['int32', '1+', { default: -1 }],
    topics: {
      versions: '0+',
      each: {
        errorCode: ['int16', '0+'],
        name: ['string', '0+', { nullable: '12+' }],
        topicId: ['uuid', '10+'],
        isInternal: ['bool', '1+', { default: false }],
        partitions: {
          versions: '0+',
          each: {
            errorCode: ['int16', '0+'],
            partitionIndex: ['int32', '0+'],
            leaderId: ['int32', '0+'],
            leaderEpoch: ['int32', '7+', { default: -1 }],
            replicaNodes: ['[]int32', '0+'],
            isrNodes: ['[]int32', '0+'],
            offlineReplicas: ['[]int32', '5+'],
          },
        },
        topicAuthorizedOperations: ['int32', '8+', { default: -2147483648 }],
      },
    },
    clusterAuthorizedOperations: ['int32', '8-10', { default: -2147483648 }],
    errorCode: ['int16', '13+'],
  },
} as const satisfies Api

export const describeClusterApi = {
  name: 'DescribeCluster',
  key: 60,
  versions: '0-2',
  flexible: '0+',
  request: {
    includeClusterAuthorizedOperations: ['bool', '0+'],
    endpointType: ['int8', '1+', { default: 1 }],
    includeFencedBrokers: ['bool', '2+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+', default: null }],
    endpointType: ['int8', '1+', { default: 1 }],
    clusterId: ['string', '0+'],
    controllerId: ['int32', '0+', { default: -1 }],
    brokers: {
      versions: '0+',
      each: {
        brokerId: ['int32', '0+'],
        host: ['string', '0+'],
        port: ['int32', '0+'],
        rack: ['string', '0+', { nullable: '0+', default: null }],
        isFenced: ['bool', '2+'],
      },
    },
    clusterAuthorizedOperations: ['int32', '0+', { default: -2147483648 }],
  },
} as const satisfies Api

export const describeTopicPartitionsApi = {
  name: 'DescribeTopicPartitions',
  key: 75,
  versions: '0',
  flexible: '0+',
  request: {
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
      },
    },
    responsePartitionLimit: ['int32', '0+', { default: 2000 }],
    cursor: {
      versions: '0+',
      nullable: '0+',
      default: null,
      fields: {
        topicName: ['string', '0+'],
        partitionIndex: ['int32', '0+'],
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    topics: {
      versions: '0+',
      each: {
        errorCode: ['int16', '0+'],
        name: ['string', '0+', { nullable: '0+' }],
        topicId: ['uuid', '0+'],
        isInternal: ['bool', '0+', { default: false }],
        partitions: {
          versions: '0+',
          each: {
            errorCode: ['int16', '0+'],
            partitionIndex: ['int32', '0+'],
            leaderId: ['int32', '0+'],
            leaderEpoch: ['int32', '0+', { default: -1 }],
            replicaNodes: ['[]int32', '0+'],
            isrNodes: ['[]int32', '0+'],
            eligibleLeaderReplicas: ['[]int32', '0+', { nullable: '0+', default: null }],
            lastKnownElr: ['[]int32', '0+', { nullable: '0+', default: null }],
            offlineReplicas: ['[]int32', '0+'],
          },
        },
        topicAuthorizedOperations: ['int32', '0+', { default: -2147483648 }],
      },
    },
    nextCursor: {
      versions: '0+',
      nullable: '0+',
      default: null,
      fields: {
        topicName: ['string', '0+'],
        partitionIndex: ['int32', '0+'],
      },
    },
  },
} as const satisfies Api

export const updateFeaturesApi = {
  name: 'UpdateFeatures',
  key: 57,
  versions: '0-2',
  flexible: '0+',
  request: {
    timeoutMs: ['int32', '0+', { default: 60000 }],
    featureUpdates: {
      versions: '0+',
      each: {
        feature: ['string', '0+'],
        maxVersionLevel: ['int16', '0+'],
        allowDowngrade: ['bool', '0'],
        upgradeType: ['int8', '1+', { default: 1 }],
      },
    },
    validateOnly: ['bool', '1+', { default: false }],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+' }],
    results: {
      versions: '0-1',
      each: {
        feature: ['string', '0+'],
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+' }],
      },
    },
  },
} as const satisfies Api

const describeQuorumReplicaState = {
  replicaId: ['int32', '0+'],
  replicaDirectoryId: ['uuid', '2+'],
  logEndOffset: ['int64', '0+'],
  lastFetchTimestamp: ['int64', '1+', { default: -1 }],
  lastCaughtUpTimestamp: ['int64', '1+', { default: -1 }],
} as const satisfies Fields

export const describeQuorumApi = {
  name: 'DescribeQuorum',
  key: 55,
  versions: '0-2',
  flexible: '0+',
  request: {
    topics: {
      versions: '0+',
      each: {
        topicName: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
          },
        },
      },
    },
  },
  response: {
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '2+', { nullable: '2+' }],
    topics: {
      versions: '0+',
      each: {
        topicName: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            errorCode: ['int16', '0+'],
            errorMessage: ['string', '2+', { nullable: '2+' }],
            leaderId: ['int32', '0+'],
            leaderEpoch: ['int32', '0+'],
            highWatermark: ['int64', '0+'],
            currentVoters: { versions: '0+', each: describeQuorumReplicaState },
            observers: { versions: '0+', each: describeQuorumReplicaState },
          },
        },
      },
    },
    nodes: {
      versions: '2+',
      each: {
        nodeId: ['int32', '2+'],
        listeners: {
          versions: '2+',
          each: {
            name: ['string', '2+'],
            host: ['string', '2+'],
            port: ['uint16', '2+'],
          },
        },
      },
    },
  },
} as const satisfies Api

export const addRaftVoterApi = {
  name: 'AddRaftVoter',
  key: 80,
  versions: '0-1',
  flexible: '0+',
  request: {
    clusterId: ['string', '0+', { nullable: '0+' }],
    timeoutMs: ['int32', '0+'],
    voterId: ['int32', '0+'],
    voterDirectoryId: ['uuid', '0+'],
    listeners: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        host: ['string', '0+'],
        port: ['uint16', '0+'],
      },
    },
    ackWhenCommitted: ['bool', '1+', { default: true }],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+' }],
  },
} as const satisfies Api

export const removeRaftVoterApi = {
  name: 'RemoveRaftVoter',
  key: 81,
  versions: '0',
  flexible: '0+',
  request: {
    clusterId: ['string', '0+', { nullable: '0+' }],
    voterId: ['int32', '0+'],
    voterDirectoryId: ['uuid', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+' }],
  },
} as const satisfies Api

export const unregisterBrokerApi = {
  name: 'UnregisterBroker',
  key: 64,
  versions: '0',
  flexible: '0+',
  request: {
    brokerId: ['int32', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+' }],
  },
} as const satisfies Api
