/** Kafka 4.3 schemas for the streams group records in `__consumer_offsets`. */
import { type Fields, type RecordSchemas } from '../../../../protocol/kafka/core/schema.ts'

const streamsGroupMetadataValueLastAssignmentConfig = {
  key: ['string', '0+'],
  value: ['string', '0+'],
} as const satisfies Fields

const streamsGroupMemberMetadataValueEndpoint = {
  host: ['string', '0+'],
  port: ['uint16', '0+'],
} as const satisfies Fields

const streamsGroupMemberMetadataValueKeyValue = {
  key: ['string', '0+'],
  value: ['string', '0+'],
} as const satisfies Fields

const streamsGroupTargetAssignmentMemberValueTaskIds = {
  subtopologyId: ['string', '0+'],
  partitions: ['[]int32', '0+'],
} as const satisfies Fields

const streamsGroupCurrentMemberAssignmentValueTaskIds = {
  subtopologyId: ['string', '0+'],
  partitions: ['[]int32', '0+'],
  assignmentEpochs: ['[]int32', '0+', { nullable: '0+', tag: 0 }],
} as const satisfies Fields

const streamsGroupTopologyValueTopicConfig = {
  key: ['string', '0+'],
  value: ['string', '0+'],
} as const satisfies Fields

const streamsGroupTopologyValueTopicInfo = {
  name: ['string', '0+'],
  partitions: ['int32', '0+'],
  replicationFactor: ['int16', '0+'],
  topicConfigs: { versions: '0+', each: streamsGroupTopologyValueTopicConfig },
} as const satisfies Fields

export const streamsGroupRecords = {
  'streams-group-metadata': {
    type: 17,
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
        validatedTopologyEpoch: ['int32', '0+', { tag: 0, default: -1 }],
        lastAssignmentConfigs: {
          versions: '0+',
          nullable: '0+',
          tag: 1,
          each: streamsGroupMetadataValueLastAssignmentConfig,
        },
      },
    },
  },
  'streams-group-member-metadata': {
    type: 19,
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
        rebalanceTimeoutMs: ['int32', '0+', { default: -1 }],
        topologyEpoch: ['int32', '0+'],
        processId: ['string', '0+'],
        userEndpoint: {
          versions: '0+',
          nullable: '0+',
          default: null,
          fields: streamsGroupMemberMetadataValueEndpoint,
        },
        clientTags: { versions: '0+', each: streamsGroupMemberMetadataValueKeyValue },
      },
    },
  },
  'streams-group-target-assignment-metadata': {
    type: 20,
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
  'streams-group-target-assignment-member': {
    type: 21,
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
        activeTasks: { versions: '0+', each: streamsGroupTargetAssignmentMemberValueTaskIds },
        standbyTasks: { versions: '0+', each: streamsGroupTargetAssignmentMemberValueTaskIds },
        warmupTasks: { versions: '0+', each: streamsGroupTargetAssignmentMemberValueTaskIds },
      },
    },
  },
  'streams-group-current-member-assignment': {
    type: 22,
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
        activeTasks: { versions: '0+', each: streamsGroupCurrentMemberAssignmentValueTaskIds },
        standbyTasks: { versions: '0+', each: streamsGroupCurrentMemberAssignmentValueTaskIds },
        warmupTasks: { versions: '0+', each: streamsGroupCurrentMemberAssignmentValueTaskIds },
        activeTasksPendingRevocation: {
          versions: '0+',
          each: streamsGroupCurrentMemberAssignmentValueTaskIds,
        },
        standbyTasksPendingRevocation: {
          versions: '0+',
          each: streamsGroupCurrentMemberAssignmentValueTaskIds,
        },
        warmupTasksPendingRevocation: {
          versions: '0+',
          each: streamsGroupCurrentMemberAssignmentValueTaskIds,
        },
      },
    },
  },
  'streams-group-topology': {
    type: 23,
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
        subtopologies: {
          versions: '0+',
          each: {
            subtopologyId: ['string', '0+'],
            sourceTopics: ['[]string', '0+'],
            sourceTopicRegex: ['[]string', '0+'],
            stateChangelogTopics: { versions: '0+', each: streamsGroupTopologyValueTopicInfo },
            repartitionSinkTopics: ['[]string', '0+'],
            repartitionSourceTopics: { versions: '0+', each: streamsGroupTopologyValueTopicInfo },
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
  },
} as const satisfies RecordSchemas
