/** Kafka 4.3 message schemas for topic administration, leader election, reassignment and log directories. */
import { type Api } from '../schema.ts'

export const createTopicsApi = {
  name: 'CreateTopics',
  key: 19,
  versions: '2-7',
  flexible: '5+',
  request: {
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        numPartitions: ['int32', '0+'],
        replicationFactor: ['int16', '0+'],
        assignments: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            brokerIds: ['[]int32', '0+'],
          },
        },
        configs: {
          versions: '0+',
          each: {
            name: ['string', '0+'],
            value: ['string', '0+', { nullable: '0+' }],
          },
        },
      },
    },
    timeoutMs: ['int32', '0+', { default: 60000 }],
    validateOnly: ['bool', '0+', { default: false }],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        topicId: ['uuid', '7+'],
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+' }],
        topicConfigErrorCode: ['int16', '5+', { tag: 0 }],
        numPartitions: ['int32', '5+', { default: -1 }],
        replicationFactor: ['int16', '5+', { default: -1 }],
        configs: {
          versions: '5+',
          nullable: '5+',
          each: {
            name: ['string', '5+'],
            value: ['string', '5+', { nullable: '5+' }],
            readOnly: ['bool', '5+'],
            configSource: ['int8', '5+', { default: -1 }],
            isSensitive: ['bool', '5+'],
          },
        },
      },
    },
  },
} as const satisfies Api

export const deleteTopicsApi = {
  name: 'DeleteTopics',
  key: 20,
  versions: '1-6',
  flexible: '4+',
  request: {
    topics: {
      versions: '6+',
      each: {
        name: ['string', '6+', { nullable: '6+', default: null }],
        topicId: ['uuid', '6+'],
      },
    },
    topicNames: ['[]string', '0-5'],
    timeoutMs: ['int32', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    responses: {
      versions: '0+',
      each: {
        name: ['string', '0+', { nullable: '6+' }],
        topicId: ['uuid', '6+'],
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '5+', { nullable: '5+', default: null }],
      },
    },
  },
} as const satisfies Api

export const createPartitionsApi = {
  name: 'CreatePartitions',
  key: 37,
  versions: '0-3',
  flexible: '2+',
  request: {
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        count: ['int32', '0+'],
        assignments: {
          versions: '0+',
          nullable: '0+',
          each: {
            brokerIds: ['[]int32', '0+'],
          },
        },
      },
    },
    timeoutMs: ['int32', '0+'],
    validateOnly: ['bool', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    results: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        errorCode: ['int16', '0+'],
        errorMessage: ['string', '0+', { nullable: '0+', default: null }],
      },
    },
  },
} as const satisfies Api

export const electLeadersApi = {
  name: 'ElectLeaders',
  key: 43,
  versions: '0-2',
  flexible: '2+',
  request: {
    electionType: ['int8', '1+'],
    topicPartitions: {
      versions: '0+',
      nullable: '0+',
      each: {
        topic: ['string', '0+'],
        partitions: ['[]int32', '0+'],
      },
    },
    timeoutMs: ['int32', '0+', { default: 60000 }],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '1+'],
    replicaElectionResults: {
      versions: '0+',
      each: {
        topic: ['string', '0+'],
        partitionResult: {
          versions: '0+',
          each: {
            partitionId: ['int32', '0+'],
            errorCode: ['int16', '0+'],
            errorMessage: ['string', '0+', { nullable: '0+' }],
          },
        },
      },
    },
  },
} as const satisfies Api

export const alterPartitionReassignmentsApi = {
  name: 'AlterPartitionReassignments',
  key: 45,
  versions: '0-1',
  flexible: '0+',
  request: {
    timeoutMs: ['int32', '0+', { default: 60000 }],
    allowReplicationFactorChange: ['bool', '1+', { default: true }],
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            replicas: ['[]int32', '0+', { nullable: '0+', default: null }],
          },
        },
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    allowReplicationFactorChange: ['bool', '1+', { default: true }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+' }],
    responses: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            errorCode: ['int16', '0+'],
            errorMessage: ['string', '0+', { nullable: '0+' }],
          },
        },
      },
    },
  },
} as const satisfies Api

export const listPartitionReassignmentsApi = {
  name: 'ListPartitionReassignments',
  key: 46,
  versions: '0',
  flexible: '0+',
  request: {
    timeoutMs: ['int32', '0+', { default: 60000 }],
    topics: {
      versions: '0+',
      nullable: '0+',
      default: null,
      each: {
        name: ['string', '0+'],
        partitionIndexes: ['[]int32', '0+'],
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    errorMessage: ['string', '0+', { nullable: '0+' }],
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            replicas: ['[]int32', '0+'],
            addingReplicas: ['[]int32', '0+'],
            removingReplicas: ['[]int32', '0+'],
          },
        },
      },
    },
  },
} as const satisfies Api

export const alterReplicaLogDirsApi = {
  name: 'AlterReplicaLogDirs',
  key: 34,
  versions: '1-2',
  flexible: '2+',
  request: {
    dirs: {
      versions: '0+',
      each: {
        path: ['string', '0+'],
        topics: {
          versions: '0+',
          each: {
            name: ['string', '0+'],
            partitions: ['[]int32', '0+'],
          },
        },
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    results: {
      versions: '0+',
      each: {
        topicName: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            errorCode: ['int16', '0+'],
          },
        },
      },
    },
  },
} as const satisfies Api

export const describeLogDirsApi = {
  name: 'DescribeLogDirs',
  key: 35,
  versions: '1-5',
  flexible: '2+',
  request: {
    topics: {
      versions: '0+',
      nullable: '0+',
      each: {
        topic: ['string', '0+'],
        partitions: ['[]int32', '0+'],
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '3+'],
    results: {
      versions: '0+',
      each: {
        errorCode: ['int16', '0+'],
        logDir: ['string', '0+'],
        topics: {
          versions: '0+',
          each: {
            name: ['string', '0+'],
            partitions: {
              versions: '0+',
              each: {
                partitionIndex: ['int32', '0+'],
                partitionSize: ['int64', '0+'],
                offsetLag: ['int64', '0+'],
                isFutureKey: ['bool', '0+'],
              },
            },
          },
        },
        totalBytes: ['int64', '4+', { default: -1 }],
        usableBytes: ['int64', '4+', { default: -1 }],
        isCordoned: ['bool', '5+', { default: false }],
      },
    },
  },
} as const satisfies Api
