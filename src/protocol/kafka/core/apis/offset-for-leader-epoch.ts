/** OffsetForLeaderEpoch, which consumers use to detect log truncation after a leader change (KIP-320). */
import { epoch } from '../../../../base/id.ts'
import { type OffsetForLeaderEpochRequest } from '../../../core/api/offset-for-leader-epoch.ts'
import { offsetForLeaderEpochApi } from '../schemas/log.ts'
import { mapPartitions } from './partition-mapping.ts'
import { errorNumber, kafkaApi, noTopicId } from './plan.ts'

type EpochQuery = OffsetForLeaderEpochRequest['partitions'][number]

/** Stands for a missing epoch. No leader has reached it, so the response has no end offset, as in Kafka. */
const unknownEpoch = epoch(0x7fffffff)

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
