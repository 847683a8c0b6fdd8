/** Kafka 4.3 message schemas for idempotent and transactional producers. */
import { type Api, type Fields } from '../schema.ts'

export const initProducerIdApi = {
  name: 'InitProducerId',
  key: 22,
  versions: '0-6',
  flexible: '2+',
  request: {
    transactionalId: ['string', '0+', { nullable: '0+' }],
    transactionTimeoutMs: ['int32', '0+'],
    producerId: ['int64', '3+', { default: -1 }],
    producerEpoch: ['int16', '3+', { default: -1 }],
    enable2Pc: ['bool', '6+', { default: false }],
    keepPreparedTxn: ['bool', '6+', { default: false }],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    producerId: ['int64', '0+', { default: -1 }],
    producerEpoch: ['int16', '0+'],
    ongoingTxnProducerId: ['int64', '6+', { default: -1 }],
    ongoingTxnProducerEpoch: ['int16', '6+', { default: -1 }],
  },
} as const satisfies Api

const addPartitionsToTxnTopic = {
  name: ['string', '0+'],
  partitions: ['[]int32', '0+'],
} as const satisfies Fields

const addPartitionsToTxnPartitionResult = {
  partitionIndex: ['int32', '0+'],
  partitionErrorCode: ['int16', '0+'],
} as const satisfies Fields

const addPartitionsToTxnTopicResult = {
  name: ['string', '0+'],
  resultsByPartition: { versions: '0+', each: addPartitionsToTxnPartitionResult },
} as const satisfies Fields

export const addPartitionsToTxnApi = {
  name: 'AddPartitionsToTxn',
  key: 24,
  versions: '0-5',
  flexible: '3+',
  request: {
    transactions: {
      versions: '4+',
      each: {
        transactionalId: ['string', '4+'],
        producerId: ['int64', '4+'],
        producerEpoch: ['int16', '4+'],
        verifyOnly: ['bool', '4+', { default: false }],
        topics: { versions: '4+', each: addPartitionsToTxnTopic },
      },
    },
    v3AndBelowTransactionalId: ['string', '0-3'],
    v3AndBelowProducerId: ['int64', '0-3'],
    v3AndBelowProducerEpoch: ['int16', '0-3'],
    v3AndBelowTopics: { versions: '0-3', each: addPartitionsToTxnTopic },
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '4+'],
    resultsByTransaction: {
      versions: '4+',
      each: {
        transactionalId: ['string', '4+'],
        topicResults: { versions: '4+', each: addPartitionsToTxnTopicResult },
      },
    },
    resultsByTopicV3AndBelow: { versions: '0-3', each: addPartitionsToTxnTopicResult },
  },
} as const satisfies Api

export const addOffsetsToTxnApi = {
  name: 'AddOffsetsToTxn',
  key: 25,
  versions: '0-4',
  flexible: '3+',
  request: {
    transactionalId: ['string', '0+'],
    producerId: ['int64', '0+'],
    producerEpoch: ['int16', '0+'],
    groupId: ['string', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
  },
} as const satisfies Api

export const endTxnApi = {
  name: 'EndTxn',
  key: 26,
  versions: '0-5',
  flexible: '3+',
  request: {
    transactionalId: ['string', '0+'],
    producerId: ['int64', '0+'],
    producerEpoch: ['int16', '0+'],
    committed: ['bool', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    producerId: ['int64', '5+', { default: -1 }],
    producerEpoch: ['int16', '5+', { default: -1 }],
  },
} as const satisfies Api

export const txnOffsetCommitApi = {
  name: 'TxnOffsetCommit',
  key: 28,
  versions: '0-5',
  flexible: '3+',
  request: {
    transactionalId: ['string', '0+'],
    groupId: ['string', '0+'],
    producerId: ['int64', '0+'],
    producerEpoch: ['int16', '0+'],
    generationId: ['int32', '3+', { default: -1 }],
    memberId: ['string', '3+', { default: '' }],
    groupInstanceId: ['string', '3+', { nullable: '3+', default: null }],
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            committedOffset: ['int64', '0+'],
            committedLeaderEpoch: ['int32', '2+', { default: -1 }],
            committedMetadata: ['string', '0+', { nullable: '0+' }],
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
        name: ['string', '0+'],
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

export const writeTxnMarkersApi = {
  name: 'WriteTxnMarkers',
  key: 27,
  versions: '1-2',
  flexible: '1+',
  request: {
    markers: {
      versions: '0+',
      each: {
        producerId: ['int64', '0+'],
        producerEpoch: ['int16', '0+'],
        transactionResult: ['bool', '0+'],
        topics: {
          versions: '0+',
          each: {
            name: ['string', '0+'],
            partitionIndexes: ['[]int32', '0+'],
          },
        },
        coordinatorEpoch: ['int32', '0+'],
        transactionVersion: ['int8', '2+', { default: 0 }],
      },
    },
  },
  response: {
    markers: {
      versions: '0+',
      each: {
        producerId: ['int64', '0+'],
        topics: {
          versions: '0+',
          each: {
            name: ['string', '0+'],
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
    },
  },
} as const satisfies Api

export const describeProducersApi = {
  name: 'DescribeProducers',
  key: 61,
  versions: '0',
  flexible: '0+',
  request: {
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
        partitionIndexes: ['[]int32', '0+'],
      },
    },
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
            errorCode: ['int16', '0+'],
            errorMessage: ['string', '0+', { nullable: '0+', default: null }],
            activeProducers: {
              versions: '0+',
              each: {
                producerId: ['int64', '0+'],
                producerEpoch: ['int32', '0+'],
                lastSequence: ['int32', '0+', { default: -1 }],
                lastTimestamp: ['int64', '0+', { default: -1 }],
                coordinatorEpoch: ['int32', '0+'],
                currentTxnStartOffset: ['int64', '0+', { default: -1 }],
              },
            },
          },
        },
      },
    },
  },
} as const satisfies Api

export const describeTransactionsApi = {
  name: 'DescribeTransactions',
  key: 65,
  versions: '0',
  flexible: '0+',
  request: {
    transactionalIds: ['[]string', '0+'],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    transactionStates: {
      versions: '0+',
      each: {
        errorCode: ['int16', '0+'],
        transactionalId: ['string', '0+'],
        transactionState: ['string', '0+'],
        transactionTimeoutMs: ['int32', '0+'],
        transactionStartTimeMs: ['int64', '0+'],
        producerId: ['int64', '0+'],
        producerEpoch: ['int16', '0+'],
        topics: {
          versions: '0+',
          each: {
            topic: ['string', '0+'],
            partitions: ['[]int32', '0+'],
          },
        },
      },
    },
  },
} as const satisfies Api

export const listTransactionsApi = {
  name: 'ListTransactions',
  key: 66,
  versions: '0-2',
  flexible: '0+',
  request: {
    stateFilters: ['[]string', '0+'],
    producerIdFilters: ['[]int64', '0+'],
    durationFilter: ['int64', '1+', { default: -1 }],
    transactionalIdPattern: ['string', '2+', { nullable: '2+', default: null }],
  },
  response: {
    throttleTimeMs: ['int32', '0+', { default: 0 }],
    errorCode: ['int16', '0+'],
    unknownStateFilters: ['[]string', '0+'],
    transactionStates: {
      versions: '0+',
      each: {
        transactionalId: ['string', '0+'],
        producerId: ['int64', '0+'],
        transactionState: ['string', '0+'],
      },
    },
  },
} as const satisfies Api
