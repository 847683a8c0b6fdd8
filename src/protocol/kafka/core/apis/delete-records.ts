/** DeleteRecords: deletes all records below an offset, or all committed records if the offset is -1. */
import { offset } from '../../../../base/id.ts'
import { type ItemError } from '../../../core/api/error-code.ts'
import { type DeleteRecordsRequest } from '../../../core/api/delete-records.ts'
import { deleteRecordsApi } from '../schemas/log.ts'
import { mapPartitions, withPartitions } from './partition-mapping.ts'
import { errorNumber, kafkaApi, noTopicId } from './plan.ts'

type Deletion = DeleteRecordsRequest['partitions'][number]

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
