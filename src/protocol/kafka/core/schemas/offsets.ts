/** Kafka 4.3 message schemas for committed offsets. */
import { type Api } from '../schema.ts'

export const offsetCommitApi = {
  name: 'OffsetCommit',
  key: 8,
  versions: '2-10',
  flexible: '8+',
  request: {
    groupId: ['string', '0+'],
    generationIdOrMemberEpoch: ['int32', '0+', { default: -1 }],
    memberId: ['string', '0+'],
    groupInstanceId: ['string', '7+', { nullable: '7+', default: null }],
    retentionTimeMs: ['int64', '0-4', { default: -1 }],
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0-9'],
        topicId: ['uuid', '10+'],
        partitions: {
          versions: '0+',
          each: {
            partitionIndex: ['int32', '0+'],
            committedOffset: ['int64', '0+'],
            committedLeaderEpoch: ['int32', '6+', { default: -1 }],
            committedMetadata: ['string', '0+', { nullable: '0+' }],
          },
        },
      },
    },
  },
  response: {
    throttleTimeMs: ['int32', '3+', { default: 0 }],
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0-9'],
        topicId: ['uuid', '10+'],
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

export const offsetFetchApi = {
  name: 'OffsetFetch',
  key: 9,
  versions: '1-10',
  flexible: '6+',
  request: {
    groupId: ['string', '0-7'],
    topics: {
      versions: '0-7',
      nullable: '2-7',
      each: {
        name: ['string', '0-7'],
        partitionIndexes: ['[]int32', '0-7'],
      },
    },
    groups: {
      versions: '8+',
      each: {
        groupId: ['string', '8+'],
        memberId: ['string', '9+', { nullable: '9+', default: null }],
        memberEpoch: ['int32', '9+', { default: -1 }],
        topics: {
          versions: '8+',
          nullable: '8+',
          each: {
            name: ['string', '8-9'],
            topicId: ['uuid', '10+'],
            partitionIndexes: ['[]int32', '8+'],
          },
        },
      },
    },
    requireStable: ['bool', '7+', { default: false }],
  },
  response: {
    throttleTimeMs: ['int32', '3+', { default: 0 }],
    topics: {
      versions: '0-7',
      each: {
        name: ['string', '0-7'],
        partitions: {
          versions: '0-7',
          each: {
            partitionIndex: ['int32', '0-7'],
            committedOffset: ['int64', '0-7'],
            committedLeaderEpoch: ['int32', '5-7', { default: -1 }],
            metadata: ['string', '0-7', { nullable: '0-7' }],
            errorCode: ['int16', '0-7'],
          },
        },
      },
    },
    errorCode: ['int16', '2-7', { default: 0 }],
    groups: {
      versions: '8+',
      each: {
        groupId: ['string', '8+'],
        topics: {
          versions: '8+',
          each: {
            name: ['string', '8-9'],
            topicId: ['uuid', '10+'],
            partitions: {
              versions: '8+',
              each: {
                partitionIndex: ['int32', '8+'],
                committedOffset: ['int64', '8+'],
                committedLeaderEpoch: ['int32', '8+', { default: -1 }],
                metadata: ['string', '8+', { nullable: '8+' }],
                errorCode: ['int16', '8+'],
              },
            },
          },
        },
        errorCode: ['int16', '8+', { default: 0 }],
      },
    },
  },
} as const satisfies Api

export const offsetDeleteApi = {
  name: 'OffsetDelete',
  key: 47,
  versions: '0',
  flexible: 'none',
  request: {
    groupId: ['string', '0+'],
    topics: {
      versions: '0+',
      each: {
        name: ['string', '0+'],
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
