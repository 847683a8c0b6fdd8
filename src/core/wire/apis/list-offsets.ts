/** ListOffsets: looks up offsets by timestamp. Kafka encodes special positions as negative timestamps. */
import { epoch } from '../../../base/id.ts'
import { type OffsetQuestion } from '../../api/list-offsets.ts'
import { listOffsetsApi } from '../schemas/log.ts'
import { mapPartitions } from './partition-mapping.ts'
import { errorNumber, kafkaApi, noTopicId } from './plan.ts'

/** The local log start offset, excluding tiered storage (KIP-405). */
const earliestLocal = -4

const special = new Map<number, OffsetQuestion>([
  [-1, { type: 'latest' }],
  [-2, { type: 'earliest' }],
  [-3, { type: 'max-timestamp' }],
  [earliestLocal, { type: 'earliest' }],
])

export const listOffsets = kafkaApi(listOffsetsApi, {
  needs: ['list-offsets'],
  versions: '1-8',
  plan(request, { topics }) {
    const mapping = mapPartitions(
      topics,
      request.topics.map((topic) => ({ ...topic, topicId: noTopicId })),
      (topicId, partition, { timestamp, currentLeaderEpoch }) => ({
        topicId,
        partition,
        question: special.get(timestamp) ?? {
          type: 'at-time' as const,
          timestampMs: Math.max(0, timestamp),
        },
        ...(timestamp === earliestLocal && { isLocal: true as const }),
        ...(currentLeaderEpoch >= 0 && { leaderEpoch: epoch(currentLeaderEpoch) }),
      }),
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
