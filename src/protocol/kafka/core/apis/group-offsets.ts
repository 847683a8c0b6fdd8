/**
 * OffsetCommit, OffsetFetch and OffsetDelete. The coordinator stores committed offsets by topic ID, whereas clients
 * send topic names except in the latest versions.
 */
import { epoch, offset } from '../../../../base/id.ts'
import { rejectIds } from '../../../core/api/entry-limits.ts'
import { type ItemError, type Outcome } from '../../../core/api/error-code.ts'
import {
  type FetchedOffset,
  type FetchOffsetsRequest,
  type FetchOffsetsResponse,
} from '../../../core/api/group-offsets.ts'
import { type TopicNames } from '../../../core/api/topic-names.ts'
import { type Read, type Written } from '../schema.ts'
import { offsetCommitApi, offsetDeleteApi, offsetFetchApi } from '../schemas/offsets.ts'
import {
  type PartitionMapping,
  mapPartitions,
  rejectMissingPartition,
  withPartitions,
  groupByTopic,
} from './partition-mapping.ts'
import { coordinatorErrorNumber, coordinatorErrorOf } from './coordinator-error.ts'
import {
  errorNumber,
  kafkaApi,
  noTopicId,
  topLevelErrorOf,
  type ConcurrentOperations,
  type Step,
} from './plan.ts'

/** Kafka's sentinel for the earliest offset of a log. */
const startOfLog = -2

/** The first OffsetCommit version whose clients understand member epochs (KIP-848). */
const memberEpochsFrom = 9

/** The first version of OffsetCommit and OffsetFetch that identifies topics by ID. */
const topicIdsFrom = 10

export const offsetCommit = kafkaApi(offsetCommitApi, {
  needs: ['commit-offsets'],
  plan: (request, { topics, version }) => {
    const { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch: memberEpoch } = request
    const mapping = mapPartitions(
      topics,
      withPartitions(request.topics).map((topic) => ({
        ...topic,
        name: version < topicIdsFrom ? topic.name : null,
      })),
      (topicId, partition, { committedOffset, committedLeaderEpoch, committedMetadata }) =>
        rejectMissingPartition(topics, topicId, partition) ?? {
          topicId,
          partition,
          // KafkaJS resets a group by committing -1 (latest) or -2 (earliest). Consumers treat both as no offset, but
          // KafkaJS reads the value back to distinguish them.
          ...(committedOffset >= 0
            ? { offset: offset(committedOffset) }
            : committedOffset === startOfLog
              ? { offset: offset(0), isFromStart: true as const }
              : { negativeOffset: committedOffset }),
          ...(committedLeaderEpoch >= 0 && { leaderEpoch: epoch(committedLeaderEpoch) }),
          metadata: committedMetadata ?? '',
        },
      ({ partitionIndex }) => partitionIndex,
    )
    const instance = groupInstanceId !== null && { instanceId: groupInstanceId }
    const isMember = memberEpoch >= 0 || memberId !== '' || groupInstanceId !== null
    return {
      operation: 'commit-offsets',
      request: {
        groupId,
        // Admin tools and manually assigned consumers commit without a generation.
        ...(isMember && { member: { memberId, memberEpoch, ...instance } }),
        ...(version < memberEpochsFrom && { predatesMemberEpochs: true }),
        ...(request.retentionTimeMs >= 0 && { retentionMs: request.retentionTimeMs }),
        partitions: mapping.entries,
      },
      next: (outcome) => ({
        response: {
          topics: mapping
            .mapResults(outcome, ({ partitionIndex }, error) => ({
              partitionIndex,
              errorCode: coordinatorErrorNumber(
                error?.code === 'STALE_MEMBER_EPOCH' && version < memberEpochsFrom
                  ? 'ILLEGAL_GENERATION'
                  : error?.code,
              ),
            }))
            .map(({ topic: { name, topicId }, results }) => ({
              name: name ?? '',
              topicId,
              partitions: results,
            })),
        },
      }),
    }
  },
})

type GroupRequest = Read<typeof offsetFetchApi.request>['groups'][number]
type OffsetFetchResponse = Written<typeof offsetFetchApi.response>
type GroupResponse = OffsetFetchResponse['groups'][number]

/** The first version that fetches several groups in one request. */
const fetchByGroupFrom = 8

/** Before this version, an error of the whole group is repeated for each partition. */
const groupErrorFrom = 2

export const offsetFetch = kafkaApi(offsetFetchApi, {
  needs: ['fetch-offsets'],
  plan: ({ groupId, topics: named, groups, requireStable }, { version, topics }) => {
    if (version >= fetchByGroupFrom) {
      if (rejectIds(groups.map((group) => group.groupId)) !== undefined) {
        const errorCode = errorNumber('INVALID_REQUEST')
        const rejected = groups.map((group) => ({ groupId: group.groupId, errorCode, topics: [] }))
        return { response: { topics: [], groups: rejected } }
      }
      return fetchEach(groups, { isStableRequired: requireStable, topics, version }, (results) => ({
        response: { topics: [], groups: results.map(withoutTopicsOnError) },
      }))
    }
    const listed = named?.map((topic) => ({ ...topic, topicId: noTopicId })) ?? null
    const group = { groupId, memberId: null, memberEpoch: -1, topics: listed }
    return fetchEach([group], { isStableRequired: requireStable, topics, version }, ([result]) => ({
      response: {
        errorCode: result?.errorCode ?? 0,
        topics:
          (result && version >= groupErrorFrom ? withoutTopicsOnError(result) : result)?.topics ??
          [],
        groups: [],
      },
    }))
  },
})

function withoutTopicsOnError(group: GroupResponse): GroupResponse {
  return group.errorCode === 0 ? group : { ...group, topics: [] }
}

interface FetchOptions {
  readonly isStableRequired: boolean
  readonly topics: TopicNames
  readonly version: number
}

/** Each read waits for the followers to confirm the coordinator, and concurrent reads share that round trip. */
const concurrentGroupCountMax = 64

/** Fetches the groups' offsets, with one operation per group. */
function fetchEach(
  groups: readonly GroupRequest[],
  options: FetchOptions,
  respond: (results: readonly GroupResponse[]) => Step<OffsetFetchResponse>,
): Step<OffsetFetchResponse> {
  const results = new Array<GroupResponse>(groups.length)
  const stepFrom = (from: number): Step<OffsetFetchResponse> => {
    if (from >= groups.length) return respond(results)
    const until = from + concurrentGroupCountMax
    const operations = groups.slice(from, until).map((group, index) =>
      fetchOne(group, options, (result) => {
        results[from + index] = result
      }),
    )
    return { operations, next: () => stepFrom(until) }
  }
  return stepFrom(0)
}

/** KafkaJS sends this version at most, and its admin client does not retry. */
const kafkaJsVersion = 4

function fetchOne(
  group: GroupRequest,
  options: FetchOptions,
  onResult: (result: GroupResponse) => void,
): ConcurrentOperations['fetch-offsets'] {
  const { groupId, memberId, memberEpoch } = group
  const mapping = group.topics === null ? undefined : mapTopics(options, group.topics)
  return {
    operation: 'fetch-offsets',
    request: {
      groupId,
      ...(memberId !== null && { member: { memberId, memberEpoch } }),
      partitions: mapping?.entries ?? 'all',
      isStableRequired: options.isStableRequired,
      listsNegative: true,
      ...(options.version <= kafkaJsVersion && { awaitsCoordinator: true }),
    },
    onOutcome: (outcome) => {
      const errorCode = coordinatorErrorOf(outcome)
      const topics =
        mapping === undefined
          ? allOffsets(options.topics, outcome)
          : requestedOffsets(mapping, outcome)
      onResult({ groupId, errorCode, topics })
    },
  }
}

interface RequestedTopic {
  readonly name: string | null
  readonly topicId: string
  readonly partitions: readonly number[]
}
type OffsetMapping = PartitionMapping<
  RequestedTopic,
  Exclude<FetchOffsetsRequest['partitions'], 'all'>[number]
>

function mapTopics(
  { topics: names, version }: FetchOptions,
  topics: NonNullable<GroupRequest['topics']>,
): OffsetMapping {
  return mapPartitions(
    names,
    topics.map(({ name, topicId, partitionIndexes: partitions }): RequestedTopic => ({
      name: version < topicIdsFrom ? name : null,
      topicId,
      partitions,
    })),
    (topicId, partition) => ({ topicId, partition }),
    (partition) => partition,
  )
}

function requestedOffsets(
  mapping: OffsetMapping,
  outcome: Outcome<FetchOffsetsResponse>,
): GroupResponse['topics'] {
  return mapping
    .mapResults(outcome, (partition, error, result: FetchedOffset | undefined) =>
      offsetFields(partition, error, result),
    )
    .map(({ topic: { name, topicId }, results }) => ({
      name: name ?? '',
      topicId,
      partitions: results,
    }))
}

/** Converts the result of a request for all of a group's offsets. */
function allOffsets(
  names: TopicNames,
  outcome: Outcome<FetchOffsetsResponse>,
): GroupResponse['topics'] {
  if (!outcome.ok) return []
  const found = outcome.value.partitions.map((result) => ({ ...result, topic: result.topicId }))
  return groupByTopic(found, (result) =>
    offsetFields(result.partition, result.error, result),
  ).flatMap(({ topic: topicId, partitions }) => {
    const name = names.nameOf(topicId)
    return name === undefined ? [] : { name, topicId, partitions }
  })
}

function offsetFields(
  partitionIndex: number,
  error: ItemError | undefined,
  result: FetchedOffset | undefined,
): GroupResponse['topics'][number]['partitions'][number] {
  const committed = result?.committed ?? result?.negative
  return {
    partitionIndex,
    committedOffset:
      result?.committed?.isFromStart === true ? startOfLog : (committed?.offset ?? -1),
    committedLeaderEpoch: committed?.leaderEpoch ?? -1,
    metadata: committed?.metadata ?? '',
    // An unknown topic is reported as having no committed offset. An error here would make clients leave their group.
    errorCode:
      error?.code === 'UNKNOWN_TOPIC_OR_PARTITION' ? 0 : coordinatorErrorNumber(error?.code),
  }
}

export const offsetDelete = kafkaApi(offsetDeleteApi, {
  needs: ['delete-offsets'],
  plan: ({ groupId, topics: named }, { topics }) => {
    // As in Kafka, a topic without partitions is in the response only if it is rejected.
    const answered = named.filter(
      ({ name, partitions }) =>
        partitions.length > 0 ||
        topics.idOf(name) === undefined ||
        topics.rejectionTo?.('read', { type: 'topic', name }) !== undefined,
    )
    const mapping = mapPartitions(
      topics,
      answered.map((topic) => ({ ...topic, topicId: noTopicId })),
      (topicId, partition) =>
        rejectMissingPartition(topics, topicId, partition) ?? { topicId, partition },
      ({ partitionIndex }) => partitionIndex,
    )
    return {
      operation: 'delete-offsets',
      request: { groupId, partitions: mapping.entries, keepsGroup: true },
      next: (outcome) => {
        if (topLevelErrorOf(outcome) !== undefined) {
          return { response: { errorCode: coordinatorErrorOf(outcome), topics: [] } }
        }
        const result = mapping.mapResults(outcome, ({ partitionIndex }, error) => ({
          partitionIndex,
          errorCode: coordinatorErrorNumber(error?.code),
        }))
        return {
          response: {
            errorCode: 0,
            topics: result.map(({ topic: { name }, results }) => ({ name, partitions: results })),
          },
        }
      },
    }
  },
})
