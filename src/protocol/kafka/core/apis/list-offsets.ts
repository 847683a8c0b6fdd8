/** ListOffsets: looks up offsets by timestamp. Kafka encodes special positions as negative timestamps. */
import { epoch } from '../../../../base/id.ts'
import { type ItemError } from '../../../core/api/error-code.ts'
import { type OffsetSpec } from '../../../core/api/list-offsets.ts'
import { type Read } from '../schema.ts'
import { listOffsetsApi } from '../schemas/log.ts'
import { mapPartitions } from './partition-mapping.ts'
import { errorNumber, kafkaApi, noTopicId } from './plan.ts'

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
