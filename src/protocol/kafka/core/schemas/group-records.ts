/** Kafka 4.3 schemas for the offset, classic group and consumer group records in `__consumer_offsets`. */
import { type Fields, type RecordSchemas } from '../schema.ts'

const groupMetadataValueMemberMetadata = {
  memberId: ['string', '0+'],
  groupInstanceId: ['string', '3+', { nullable: '3+', default: null }],
  clientId: ['string', '0+'],
  clientHost: ['string', '0+'],
  rebalanceTimeout: ['int32', '1+', { default: -1 }],
  sessionTimeout: ['int32', '0+'],
  subscription: ['bytes', '0+'],
  assignment: ['bytes', '0+'],
} as const satisfies Fields

const consumerGroupCurrentMemberAssignmentValueTopicPartitions = {
  topicId: ['uuid', '0+'],
  partitions: ['[]int32', '0+'],
  assignmentEpochs: ['[]int32', '0+', { nullable: '0+', tag: 0 }],
} as const satisfies Fields

export const groupRecords = {
  'legacy-offset-commit': {
    type: 0,
    writes: 0,
    key: {
      versions: '0',
      flexible: 'none',
      fields: {
        group: ['string', '0+'],
        topic: ['string', '0+'],
        partition: ['int32', '0+'],
      },
    },
    value: {
      versions: '0',
      flexible: 'none',
      fields: {
        offset: ['int64', '0+'],
        metadata: ['string', '0+'],
        commitTimestamp: ['int64', '0+'],
      },
    },
  },
  'offset-commit': {
    type: 1,
    writes: 4,
    key: {
      versions: '0',
      flexible: 'none',
      fields: {
        group: ['string', '0+'],
        topic: ['string', '0+'],
        partition: ['int32', '0+'],
      },
    },
    value: {
      versions: '0-4',
      flexible: '4+',
      fields: {
        offset: ['int64', '0+'],
        leaderEpoch: ['int32', '3+', { default: -1 }],
        metadata: ['string', '0+'],
        commitTimestamp: ['int64', '0+'],
        expireTimestamp: ['int64', '1', { default: -1 }],
        topicId: ['uuid', '4+', { tag: 0 }],
      },
    },
  },
  'group-metadata': {
    type: 2,
    writes: 3,
    key: {
      versions: '0',
      flexible: 'none',
      fields: {
        group: ['string', '0+'],
      },
    },
    value: {
      versions: '0-4',
      flexible: '4+',
      fields: {
        protocolType: ['string', '0+'],
        generation: ['int32', '0+'],
        protocol: ['string', '0+', { nullable: '0+' }],
        leader: ['string', '0+', { nullable: '0+' }],
        currentStateTimestamp: ['int64', '2+', { default: -1 }],
        members: { versions: '0+', each: groupMetadataValueMemberMetadata },
      },
    },
  },
  'consumer-group-metadata': {
    type: 3,
    writes: 0,
    key: {
      versions: '0',
      flexible: 'none',
      fields: {
        groupId: ['string', '0+'],
      },
    },
    value: {
      versions: '0',
      flexible: '0+',
      fields: {
        epoch: ['int32', '0+'],
        metadataHash: ['int64', '0+', { tag: 0, default: 0 }],
      },
    },
  },
  'consumer-group-partition-metadata': {
    type: 4,
    writes: 0,
    key: {
      versions: '0',
      flexible: 'none',
      fields: {
        groupId: ['string', '0+'],
      },
    },
    value: {
      versions: '0',
      flexible: '0+',
      fields: {
        topics: {
          versions: '0+',
          each: {
            topicId: ['uuid', '0+'],
            topicName: ['string', '0+'],
            numPartitions: ['int32', '0+'],
            partitionMetadata: {
              versions: '0+',
              each: {
                partition: ['int32', '0+'],
                racks: ['[]string', '0+'],
              },
            },
          },
        },
      },
    },
  },
  'consumer-group-member-metadata': {
    type: 5,
    writes: 0,
    key: {
      versions: '0',
      flexible: 'none',
      fields: {
        groupId: ['string', '0+'],
        memberId: ['string', '0+'],
      },
    },
    value: {
      versions: '0',
      flexible: '0+',
      fields: {
        instanceId: ['string', '0+', { nullable: '0+' }],
        rackId: ['string', '0+', { nullable: '0+' }],
        clientId: ['string', '0+'],
        clientHost: ['string', '0+'],
        subscribedTopicNames: ['[]string', '0+'],
        subscribedTopicRegex: ['string', '0+', { nullable: '0+' }],
        rebalanceTimeoutMs: ['int32', '0+', { default: -1 }],
        serverAssignor: ['string', '0+', { nullable: '0+' }],
        classicMemberMetadata: {
          versions: '0+',
          nullable: '0+',
          tag: 0,
          fields: {
            sessionTimeoutMs: ['int32', '0+'],
            supportedProtocols: {
              versions: '0+',
              each: {
                name: ['string', '0+'],
                metadata: ['bytes', '0+'],
              },
            },
          },
        },
      },
    },
  },
  'consumer-group-target-assignment-metadata': {
    type: 6,
    writes: 0,
    key: {
      versions: '0',
      flexible: 'none',
      fields: {
        groupId: ['string', '0+'],
      },
    },
    value: {
      versions: '0',
      flexible: '0+',
      fields: {
        assignmentEpoch: ['int32', '0+'],
        assignmentTimestamp: ['int64', '0+', { tag: 0, default: 0 }],
      },
    },
  },
  'consumer-group-target-assignment-member': {
    type: 7,
    writes: 0,
    key: {
      versions: '0',
      flexible: 'none',
      fields: {
        groupId: ['string', '0+'],
        memberId: ['string', '0+'],
      },
    },
    value: {
      versions: '0',
      flexible: '0+',
      fields: {
        topicPartitions: {
          versions: '0+',
          each: {
            topicId: ['uuid', '0+'],
            partitions: ['[]int32', '0+'],
          },
        },
      },
    },
  },
  'consumer-group-current-member-assignment': {
    type: 8,
    writes: 0,
    key: {
      versions: '0',
      flexible: 'none',
      fields: {
        groupId: ['string', '0+'],
        memberId: ['string', '0+'],
      },
    },
    value: {
      versions: '0',
      flexible: '0+',
      fields: {
        memberEpoch: ['int32', '0+'],
        previousMemberEpoch: ['int32', '0+'],
        state: ['int8', '0+'],
        assignedPartitions: {
          versions: '0+',
          each: consumerGroupCurrentMemberAssignmentValueTopicPartitions,
        },
        partitionsPendingRevocation: {
          versions: '0+',
          each: consumerGroupCurrentMemberAssignmentValueTopicPartitions,
        },
      },
    },
  },
  'consumer-group-regular-expression': {
    type: 16,
    writes: 0,
    key: {
      versions: '0',
      flexible: 'none',
      fields: {
        groupId: ['string', '0+'],
        regularExpression: ['string', '0+'],
      },
    },
    value: {
      versions: '0',
      flexible: '0+',
      fields: {
        topics: ['[]string', '0+'],
        version: ['int64', '0+'],
        timestamp: ['int64', '0+'],
      },
    },
  },
} as const satisfies RecordSchemas
