/** Kafka 4.3 schemas for the share group records in `__consumer_offsets`. */
import { type Fields, type RecordSchemas } from '../../../../protocol/kafka/core/schema.ts'

const shareGroupCurrentMemberAssignmentValueTopicPartitions = {
  topicId: ['uuid', '0+'],
  partitions: ['[]int32', '0+'],
} as const satisfies Fields

const shareGroupStatePartitionMetadataValueTopicPartitionsInfo = {
  topicId: ['uuid', '0+'],
  topicName: ['string', '0+'],
  partitions: ['[]int32', '0+'],
} as const satisfies Fields

const shareGroupStatePartitionMetadataValueTopicInfo = {
  topicId: ['uuid', '0+'],
  topicName: ['string', '0+'],
} as const satisfies Fields

export const shareGroupRecords = {
  'share-group-member-metadata': {
    type: 10,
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
        rackId: ['string', '0+', { nullable: '0+' }],
        clientId: ['string', '0+'],
        clientHost: ['string', '0+'],
        subscribedTopicNames: ['[]string', '0+'],
      },
    },
  },
  'share-group-metadata': {
    type: 11,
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
        metadataHash: ['int64', '0+'],
      },
    },
  },
  'share-group-target-assignment-metadata': {
    type: 12,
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
  'share-group-target-assignment-member': {
    type: 13,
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
  'share-group-current-member-assignment': {
    type: 14,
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
          each: shareGroupCurrentMemberAssignmentValueTopicPartitions,
        },
      },
    },
  },
  'share-group-state-partition-metadata': {
    type: 15,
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
        initializingTopics: {
          versions: '0+',
          each: shareGroupStatePartitionMetadataValueTopicPartitionsInfo,
        },
        initializedTopics: {
          versions: '0+',
          each: shareGroupStatePartitionMetadataValueTopicPartitionsInfo,
        },
        deletingTopics: { versions: '0+', each: shareGroupStatePartitionMetadataValueTopicInfo },
      },
    },
  },
} as const satisfies RecordSchemas
