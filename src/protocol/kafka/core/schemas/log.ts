/**
 * Kafka 4.3 message schemas for partition data: Produce, Fetch, ListOffsets, OffsetForLeaderEpoch and DeleteRecords.
 */
import { type Api } from '../schema.ts'

export const produceApi = {
  name: 'Produce',
  key: 0,
  versions: '3-13',
  flexible: '9+',
  request: {
    transactionalId: ['string', '0+', { nullable: '0+', default: null }],
    acks: ['int16', '0+'],
    timeoutMs: ['int32', '0+'],
    topicData: {
      versions: '0+',
      each: {
        name: ['string', '0-12'],
        topicId: ['uuid', '13+'],
        partitionData: {
          versions: '0+',
          each: {
            index: ['int32', '0+'],
            records: ['records', '0+', { nullable: '0+' }],
          },
        },
      },
    },
  },
  response: {
    responses: {
      versions: '0+',
      each: {
        name: ['string', '0-12'],
        topicId: ['uuid', '13+'],
        partitionResponses: {
          versions: '0+',
          each: {
            index: ['int32', '0+'],
            errorCode: ['int16', '0+'],
            baseOffset: ['int64', '0+'],
            logAppendTimeMs: ['int64', '0+', { default: -1 }],
            logStartOffset: ['int64', '5+', { default: -1 }],
            recordErrors: {
              versions: '8+',
              each: {
                batchIndex: ['int32', '8+'],
                batchIndexErrorMessage: ['string', '8+', { nullable: '8+', default: null }],
              },
            },
            errorMessage: ['string', '8+', { nullable: '8+', default: null }],
            currentLeader: {
              versions: '10+',
              tag: 0,
              fields: {
                leaderId: ['int32', '10+', { default: -1 }],
                leaderEpoch: ['int32', '10+', { default: -1 }],
              },
            },
          },
        },
      },
    },
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    nodeEndpoints: {
      versions: '10+',
      tag: 0,
      each: {
        nodeId: ['int32', '10+'],
        host: ['string', '10+'],
        port: ['int32', '10+'],
        rack: ['string', '10+', { nullable: '10+', default: null }],
      },
    },
  },
} as const satisfies Api

export const fetchApi = {
  name: 'Fetch',
  key: 1,
  versions: '4-18',
  flexible: '12+',
  request: {
    clusterId: ['string', '12+', { nullable: '12+', tag: 0, default: null }],
    replicaId: ['int32', '0-14', { default: -1 }],
    replicaState: {
      versions: '15+',
      tag: 1,
      fields: {
        replicaId: ['int32', '15+', { default: -1 }],
        replicaEpoch: ['int64', '15+', { default: -1 }],
      },
    },
    maxWaitMs: ['int32', '0+'],
    minBytes: ['int32', '0+'],
    maxBytes: ['int32', '0+', { default: 2147483647 }],
    isolationLevel: ['int8', '0+', { default: 0 }],
    sessionId: ['int32', '7+', { default: 0 }],
    sessionEpoch: ['int32', '7+', { default: -1 }],
    topics: {
      versions: '0+',
      each: {
        topic: ['string', '0-12'],
        topicId: ['uuid', '13+'],
        partitions: {
          versions: '0+',
          each: {
            partition: ['int32', '0+'],
            currentLeaderEpoch: ['int32', '9+', { default: -1 }],
            fetchOffset: ['int64', '0+'],
            lastFetchedEpoch: ['int32', '12+', { default: -1 }],
            logStartOffset: ['int64', '5+', { default: -1 }],
            partitionMaxBytes: ['int32', '0+'],
            replicaDirectoryId: ['uuid', '17+', { tag: 0 }],
            highWatermark: ['int64', '18+', { tag: 1, default: 9007199254740991 }],
          },
        },
      },
    },
    forgottenTopicsData: {
      versions: '7+',
      each: {
        topic: ['string', '7-12'],
        topicId: ['uuid', '13+'],
        partitions: ['[]int32', '7+'],
      },
    },
    rackId: ['string', '11+', { default: '' }],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '7+'],
    sessionId: ['int32', '7+', { default: 0 }],
    responses: {
      versions: '0+',
      each: {
        topic: ['string', '0-12'],
        topicId: ['uuid', '13+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            errorCode: ['int16', '0+'],
            highWatermark: ['int64', '0+'],
            lastStableOffset: ['int64', '0+', { default: -1 }],
            logStartOffset: ['int64', '5+', { default: -1 }],
            divergingEpoch: {
              versions: '12+',
              tag: 0,
              fields: {
                epoch: ['int32', '12+', { default: -1 }],
                endOffset: ['int64', '12+', { default: -1 }],
              },
            },
            currentLeader: {
              versions: '12+',
              tag: 1,
              fields: {
                leaderId: ['int32', '12+', { default: -1 }],
                leaderEpoch: ['int32', '12+', { default: -1 }],
              },
            },
            snapshotId: {
              versions: '12+',
              tag: 2,
              fields: {
                endOffset: ['int64', '0+', { default: -1 }],
                epoch: ['int32', '0+', { default: -1 }],
              },
            },
            abortedTransactions: {
              versions: '0+',
              nullable: '0+',
              each: {
                producerId: ['int64', '0+'],
                firstOffset: ['int64', '0+'],
              },
            },
            preferredReadReplica: ['int32', '11+', { default: -1 }],
            records: ['records', '0+', { nullable: '0+' }],
          },
        },
      },
    },
    nodeEndpoints: {
      versions: '16+',
      tag: 0,
      each: {
        nodeId: ['int32', '16+'],
        host: ['string', '16+'],
        port: ['int32', '16+'],
        rack: ['string', '16+', { nullable: '16+', default: null }],
      },
    },
  },
} as const satisfies Api

export const listOffsetsApi = {
  name: 'ListOffsets',
  key: 2,
  versions: '1-11',
  flexible: '6+',
  request: {
    replicaId: ['int32', '0+'],
    isolationLevel: ['int8', '2+'],
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            currentLeaderEpoch: ['int32', '4+', { default: -1 }],
            timestamp: ['int64', '0+'],
          },
        },
      },
    },
    timeoutMs: ['int32', '10+'],
  },
  response: {
    throttleTimeMs: ['int32', '2+', { default: 0 }],
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            errorCode: ['int16', '0+'],
            timestamp: ['int64', '0+', { default: -1 }],
            offset: ['int64', '0+', { default: -1 }],
            leaderEpoch: ['int32', '4+', { default: -1 }],
          },
        },
      },
    },
  },
} as const satisfies Api

export const offsetForLeaderEpochApi = {
  name: 'OffsetForLeaderEpoch',
  key: 23,
  versions: '2-4',
  flexible: '4+',
  request: {
    replicaId: ['int32', '3+', { default: -2 }],
    topics: {
      versions: '0+',
      each: {
        topic: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partition: ['int32', '0+'],
            currentLeaderEpoch: ['int32', '0+', { default: -1 }],
            leaderEpoch: ['int32', '0+'],
          },
        },
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    topics: {
      versions: '0+',
      each: {
        topic: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            errorCode: ['int16', '0+'],
            partition: ['int32', '0+'],
            leaderEpoch: ['int32', '0+', { default: -1 }],
            endOffset: ['int64', '0+', { default: -1 }],
          },
        },
      },
    },
  },
} as const satisfies Api

export const deleteRecordsApi = {
  name: 'DeleteRecords',
  key: 21,
  versions: '0-2',
  flexible: '2+',
  request: {
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            offset: ['int64', '0+'],
          },
        },
      },
    },
    timeoutMs: ['int32', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            lowWatermark: ['int64', '0+'],
            errorCode: ['int16', '0+'],
          },
        },
      },
    },
  },
} as const satisfies Api
