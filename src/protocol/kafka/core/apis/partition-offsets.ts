/**
 * The APIs about the offsets of a partition: ListOffsets, OffsetForLeaderEpoch and DeleteRecords. ListOffsets looks up
 * offsets by timestamp, and Kafka encodes special positions as negative timestamps.
 */
import { epoch, offset } from '../../../../base/id.ts'
import { type ItemError } from '../../../core/api/error-code.ts'
import { type OffsetSpec } from '../../../core/api/list-offsets.ts'
import { type Read } from '../schema.ts'
import { listOffsetsApi, offsetForLeaderEpochApi, deleteRecordsApi } from '../schemas/log.ts'
import { mapPartitions, withPartitions } from './partition-mapping.ts'
import { errorNumber, kafkaApi, noTopicId } from './plan.ts'
import { type OffsetForLeaderEpochRequest } from '../../../core/api/offset-for-leader-epoch.ts'
import { type DeleteRecordsRequest } from '../../../core/api/delete-records.ts'

/** The local log start offset, excluding tiered storage (KIP-405). */
const earliestLocal = -4

const special = new Map<number, OffsetSpec>([
  [-1, { type: 'latest' }],
  [-2, { type: 'earliest' }],
  [-3, { type: 'max-timestamp' }],
  [earliestLocal, { type: 'earliest' }],
])

const repeated: ItemError = {
  code: 'INVALID_REQUEST',
  message: 'the request lists the partition twice',
}

/** Stands for a missing epoch. No leader has reached it, so the response has no end offset, as in Kafka. */
const unknownEpoch = epoch(0x7fffffff)

export const listOffsets = kafkaApi(listOffsetsApi, {
  needs: ['list-offsets'],
  versions: '1-8',
  plan(request, { topics }) {
    const mapping = mapPartitions(
      topics,
      distinctPartitions(request.topics),
      (topicId, partition, { timestamp, currentLeaderEpoch, isRepeated }) =>
        isRepeated
          ? repeated
          : {
              topicId,
              partition,
              question: special.get(timestamp) ?? {
                type: 'at-time' as const,
                timestampMs: Math.max(0, timestamp),
              },
              ...(timestamp === earliestLocal && { isLocal: true as const }),
              ...(currentLeaderEpoch >= 0 && { leaderEpoch: epoch(currentLeaderEpoch) }),
            },
      ({ partitionIndex }) => partitionIndex,
    )
    return {
      operation: 'list-offsets',
      request: {
        isolation: request.isolationLevel === 1 ? 'committed' : 'uncommitted',
        partitions: mapping.entries,
      },
      next: (outcome) => ({
        response: {
          topics: mapping
            .mapResults(outcome, ({ partitionIndex }, error, result) => ({
              partitionIndex,
              errorCode: errorNumber(error?.code),
              ...(error === undefined && {
                timestamp: result?.timestampMs ?? -1,
                offset: result?.offset ?? -1,
                leaderEpoch: result?.offsetEpoch ?? -1,
              }),
            }))
            .map(({ topic, results }) => ({ name: topic.name, partitions: results })),
        },
      }),
    }
  },
})

type RequestedTopics = Read<typeof listOffsetsApi.request>['topics']
type RequestedPartition = RequestedTopics[number]['partitions'][number] & {
  readonly isRepeated: boolean
}

/** Lists each topic and partition once, and leaves out topics without partitions. */
function distinctPartitions(topics: RequestedTopics) {
  const byName = new Map<string, Map<number, RequestedPartition>>()
  for (const { name, partitions } of topics)
    for (const partition of partitions) {
      const known = byName.getOrInsertComputed(name, () => new Map())
      known.set(partition.partitionIndex, {
        ...partition,
        isRepeated: known.has(partition.partitionIndex),
      })
    }
  return [...byName].map(([name, known]) => ({
    name,
    topicId: noTopicId,
    partitions: [...known.values()],
  }))
}

type EpochQuery = OffsetForLeaderEpochRequest['partitions'][number]

/** OffsetForLeaderEpoch, which consumers use to detect log truncation after a leader change (KIP-320). */
export const offsetForLeaderEpoch = kafkaApi(offsetForLeaderEpochApi, {
  needs: ['offset-for-leader-epoch'],
  plan: ({ topics: named }, { topics }) => {
    const mapping = mapPartitions(
      topics,
      named.map((topic) => ({ ...topic, name: topic.topic, topicId: noTopicId })),
      (topicId, partition, { leaderEpoch, currentLeaderEpoch }): EpochQuery => {
        const known = currentLeaderEpoch >= 0 && { leaderEpoch: epoch(currentLeaderEpoch) }
        return {
          topicId,
          partition,
          epoch: leaderEpoch < 0 ? unknownEpoch : epoch(leaderEpoch),
          ...known,
        }
      },
      ({ partition }) => partition,
    )
    return {
      operation: 'offset-for-leader-epoch',
      request: { partitions: mapping.entries },
      next: (outcome) => ({
        response: {
          topics: mapping
            .mapResults(outcome, ({ partition }, error, result) => ({
              errorCode: errorNumber(error?.code),
              partition,
              leaderEpoch: result?.end?.epoch ?? -1,
              endOffset: result?.end?.endOffset ?? -1,
            }))
            .map(({ topic, results }) => ({ topic: topic.topic, partitions: results })),
        },
      }),
    }
  },
})

type Deletion = DeleteRecordsRequest['partitions'][number]

/** DeleteRecords: deletes all records below an offset, or all committed records if the offset is -1. */
export const deleteRecords = kafkaApi(deleteRecordsApi, {
  needs: ['delete-records'],
  plan: ({ topics: named, timeoutMs }, { topics }) => {
    const mapping = mapPartitions(
      topics,
      withPartitions(named).map((topic) => ({ ...topic, topicId: noTopicId })),
      (topicId, partition, { offset: end }): Deletion | ItemError => {
        if (end < -1) return { code: 'OFFSET_OUT_OF_RANGE', message: `there is no offset ${end}` }
        return { topicId, partition, before: end === -1 ? 'high-watermark' : offset(end) }
      },
      ({ partitionIndex }) => partitionIndex,
    )
    return {
      operation: 'delete-records',
      request: { partitions: mapping.entries, waitMsMax: Math.max(0, timeoutMs) },
      timeoutMs: Math.max(0, timeoutMs) + 1000,
      next: (outcome) => ({
        response: {
          topics: mapping
            .mapResults(outcome, ({ partitionIndex }, error, deleted) => ({
              partitionIndex,
              lowWatermark: error === undefined ? (deleted?.lowWatermark ?? -1) : -1,
              errorCode: errorNumber(error?.code),
            }))
            .map(({ topic, results }) => ({ name: topic.name, partitions: results })),
        },
      }),
    }
  },
})
