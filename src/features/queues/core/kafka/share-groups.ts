/** ShareGroupHeartbeat, ShareGroupDescribe and the three APIs that manage share group offsets (KIP-932, KIP-1226). */
import { rejectIds } from '../../../../protocol/core/api/entry-limits.ts'
import { offset, partitionIndex as partitionOf } from '../../../../base/id.ts'
import { type ItemError, type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { type MetadataResponse } from '../../../../protocol/core/api/metadata.ts'
import { type DescribeShareOffsetsResponse, type ShareProgress } from '../api/share-groups.ts'
import { type TopicNames } from '../../../../protocol/core/api/topic-names.ts'
import { type Read, type Written } from '../../../../protocol/kafka/core/schema.ts'
import {
  alterShareGroupOffsetsApi,
  deleteShareGroupOffsetsApi,
  describeShareGroupOffsetsApi,
  shareGroupDescribeApi,
  shareGroupHeartbeatApi,
} from './share-group-messages.ts'
import {
  mapPartitions,
  unknownTopic,
  groupByTopic,
} from '../../../../protocol/kafka/core/apis/partition-mapping.ts'
import {
  intervalAfterLeaving,
  rejectEmpty,
} from '../../../../protocol/kafka/core/apis/consumer-groups.ts'
import { coordinatorErrorNumber } from '../../../../protocol/kafka/core/apis/coordinator-error.ts'
import {
  memberFields,
  operationsOn,
  groupsOfType,
} from '../../../../protocol/kafka/core/apis/admin/group-admin.ts'
import {
  errorFields,
  kafkaApi,
  noTopicId,
  topLevelErrorOf,
  type Step,
} from '../../../../protocol/kafka/core/apis/plan.ts'

function groupErrorFields(error: ItemError | undefined): ReturnType<typeof errorFields> {
  return { ...errorFields(error), errorCode: coordinatorErrorNumber(error?.code) }
}

export const shareGroupHeartbeat = kafkaApi(shareGroupHeartbeatApi, {
  needs: ['share-group-heartbeat'],
  plan: ({ rackId, subscribedTopicNames: topicNames, ...member }) => {
    const failure = (error: ItemError) => ({
      response: { ...groupErrorFields(error), memberEpoch: 0, heartbeatIntervalMs: 0 },
    })
    const rejection = rejectEmpty({ groupId: member.groupId, memberId: member.memberId, rackId })
    if (rejection !== undefined) return failure(rejection)
    return {
      operation: 'share-group-heartbeat',
      request: {
        ...member,
        ...(rackId !== null && { rackId }),
        ...(topicNames !== null && { topicNames }),
      },
      next: (outcome) => {
        if (!outcome.ok) return failure(outcome)
        const { assignment: topicPartitions, ...fields } = outcome.value
        const assignment = topicPartitions === undefined ? null : { topicPartitions }
        return {
          response: { errorCode: 0, ...fields, ...intervalAfterLeaving(fields), assignment },
        }
      },
    }
  },
})

export const shareGroupDescribe = kafkaApi(shareGroupDescribeApi, {
  needs: ['describe-groups'],
  plan: ({ groupIds, includeAuthorizedOperations }, { topics }) => ({
    operation: 'describe-groups',
    request: { groupIds },
    next: (outcome) => {
      const groups = groupsOfType(groupIds, outcome, 'share').map(({ groupId, group, error }) => {
        const { state = '', epoch = 0, assignor = '', members = [] } = group ?? {}
        return {
          ...groupErrorFields(error),
          ...(includeAuthorizedOperations && group && operationsOn(topics, groupId)),
          groupId,
          groupState: state,
          groupEpoch: epoch,
          assignmentEpoch: epoch,
          assignorName: assignor,
          members: members.map((member) => memberFields(topics, member)),
        }
      })
      return { response: { groups } }
    },
  }),
})

type RequestedGroup = Read<typeof describeShareGroupOffsetsApi.request>['groups'][number]
type OffsetsResponse = Written<typeof describeShareGroupOffsetsApi.response>
type GroupResponse = OffsetsResponse['groups'][number]

export const describeShareGroupOffsets = kafkaApi(describeShareGroupOffsetsApi, {
  needs: ['describe-share-offsets'],
  plan: ({ groups: requested }, { topics }) => {
    const rejection = rejectIds(requested.map(({ groupId }) => groupId))
    if (rejection !== undefined)
      return { response: { groups: requested.map((group) => offsetsOf(group, rejection, topics)) } }
    const groups: GroupResponse[] = []
    const describeNext = (): Step<OffsetsResponse> => {
      const group = requested[groups.length]
      if (group === undefined) return { response: { groups } }
      return {
        operation: 'describe-share-offsets',
        request: { groupId: group.groupId },
        next: (outcome) => {
          groups.push(offsetsOf(group, outcome, topics))
          return describeNext()
        },
      }
    }
    return describeNext()
  },
})

function offsetsOf(
  { groupId, topics: requested }: RequestedGroup,
  outcome: Outcome<DescribeShareOffsetsResponse>,
  names: TopicNames,
): GroupResponse {
  if (!outcome.ok) return { groupId, topics: [], ...groupErrorFields(outcome) }
  const all = outcome.value.partitions.map((progress) => ({
    ...progress,
    topic: names.nameOf(progress.topicId) ?? '',
  }))
  const progressByPartition = new Map(
    all.map((progress) => [`${progress.partition}/${progress.topic}`, progress]),
  )
  const selected =
    requested === null ? groupByTopic(all, ({ partition }) => partition) : mergedByTopic(requested)
  const topics = selected.map(({ topic, partitions }) => {
    const error = names.rejectionTo?.('describe', { type: 'topic', name: topic })
    if (error !== undefined) names.onDenied?.(error)
    return {
      topicName: topic,
      topicId: (error ? undefined : names.idOf(topic)) ?? noTopicId,
      partitions: [...new Set(partitions)].map((partitionIndex) => {
        const found: Partial<ShareProgress> =
          progressByPartition.get(`${partitionIndex}/${topic}`) ?? {}
        const { startOffset = -1, leaderEpoch = 0, lag = -1 } = found
        return { partitionIndex, startOffset, leaderEpoch, lag, ...errorFields(error) }
      }),
    }
  })
  return { groupId, topics, ...errorFields(undefined) }
}

/** Merges the entries of a topic that a request lists more than once. */
function mergedByTopic<P>(
  topics: readonly { readonly topicName: string; readonly partitions: readonly P[] }[],
): readonly { readonly topic: string; readonly partitions: readonly P[] }[] {
  const named = topics.map(({ topicName: topic, partitions }) => ({ topic, partitions }))
  return groupByTopic(named, ({ partitions }) => partitions).map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.flat(),
  }))
}

export const alterShareGroupOffsets = kafkaApi(alterShareGroupOffsetsApi, {
  needs: ['alter-share-offsets'],
  plan: ({ groupId, topics }, { topics: names }) => {
    const requested = mapPartitions(
      names,
      mergedByTopic(topics).map(({ topic: name, partitions }) => ({
        name,
        topicId: noTopicId,
        partitions,
      })),
      (topicId, partition, { startOffset }) =>
        startOffset < 0
          ? ({ code: 'INVALID_REQUEST', message: `there is no offset ${startOffset}` } as const)
          : { topicId, partition, startOffset: offset(startOffset) },
      ({ partitionIndex }) => partitionIndex,
    )
    return {
      operation: 'alter-share-offsets',
      request: { groupId, partitions: requested.entries },
      next: (outcome) => {
        const responses = requested
          .mapResults(outcome, ({ partitionIndex }, error) => ({
            partitionIndex,
            ...errorFields(error),
          }))
          .map(({ topic: { name }, results: partitions }) => {
            return { topicName: name, topicId: names.idOf(name) ?? noTopicId, partitions }
          })
        const error = groupErrorFields(topLevelErrorOf(outcome))
        return { response: { ...error, responses: outcome.ok ? responses : [] } }
      },
    }
  },
})

type DeleteResponse = Written<typeof deleteShareGroupOffsetsApi.response>

/** The request names only topics, so their partitions are looked up first. A topic without offsets is an error. */
export const deleteShareGroupOffsets = kafkaApi(deleteShareGroupOffsetsApi, {
  needs: ['alter-share-offsets', 'describe-share-offsets', 'metadata'],
  plan: ({ groupId, topics }, { topics: names }) => ({
    operation: 'metadata',
    request: { topics: topics.map(({ topicName }) => topicName), createsNothing: true },
    next: (metadata): Step<DeleteResponse> => {
      if (!metadata.ok) return rejectDeletion(metadata)
      return {
        operation: 'describe-share-offsets',
        request: { groupId },
        next: (stored) =>
          stored.ok
            ? deleteOffsets(groupId, metadata.value.topics, { stored: stored.value, names })
            : rejectDeletion(stored),
      }
    },
  }),
})

function deleteOffsets(
  groupId: string,
  topics: MetadataResponse['topics'],
  { stored, names }: { readonly stored: DescribeShareOffsetsResponse; readonly names: TopicNames },
): Step<DeleteResponse> {
  const partitions = topics.flatMap(({ id: topicId, partitions: all }) =>
    topicId === undefined ? [] : all.map((_, at) => ({ topicId, partition: partitionOf(at) })),
  )
  return {
    operation: 'alter-share-offsets',
    request: { groupId, partitions },
    next: (outcome) => {
      if (!outcome.ok) return rejectDeletion(outcome)
      const failed = outcome.value.partitions.filter(({ error }) => error !== undefined)
      const firstErrors = new Map(failed.toReversed().map(({ topicId, error }) => [topicId, error]))
      const withOffsets = new Set(stored.partitions.map(({ topicId }) => topicId))
      const responses = topics.map(({ name: topicName, id }) => {
        const unknown = { topicName, topicId: noTopicId }
        if (id === undefined)
          return {
            ...unknown,
            ...errorFields(unknownTopic(names, { ...unknown, name: topicName })),
          }
        if (withOffsets.has(id) || firstErrors.has(id))
          return { topicName, topicId: id, ...errorFields(firstErrors.get(id)) }
        const message = `Group ${groupId} has no offsets for topic ${topicName}.`
        return { ...unknown, ...errorFields({ code: 'UNKNOWN_TOPIC_OR_PARTITION', message }) }
      })
      return { response: { ...errorFields(undefined), responses } }
    },
  }
}

function rejectDeletion(error: ItemError): Step<DeleteResponse> {
  return { response: { ...groupErrorFields(error), responses: [] } }
}
