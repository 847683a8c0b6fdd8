/** ConsumerGroupHeartbeat: the single membership API of consumer groups with server-side assignment (KIP-848). */
import { topicId } from '../../../base/id.ts'
import { consumerGroupHeartbeatApi } from '../schemas/groups.ts'
import { heartbeatErrorNumber } from './coordinator-error.ts'
import { kafkaApi, toPartitionIndex } from './plan.ts'

export const consumerGroupHeartbeat = kafkaApi(consumerGroupHeartbeatApi, {
  needs: ['consumer-group-heartbeat'],
  plan: (request) => {
    const { groupId, memberId, memberEpoch, instanceId, rackId, rebalanceTimeoutMs } = request
    const { subscribedTopicNames, subscribedTopicRegex, serverAssignor, topicPartitions } = request
    const owned = topicPartitions?.map((topic) => ({
      topicId: topicId(topic.topicId),
      partitions: topic.partitions.flatMap((index) => toPartitionIndex(index) ?? []),
    }))
    return {
      operation: 'consumer-group-heartbeat',
      request: {
        groupId,
        memberId,
        memberEpoch,
        ...(instanceId !== null && { instanceId }),
        ...(rackId !== null && { rackId }),
        ...(rebalanceTimeoutMs >= 0 && { rebalanceTimeoutMs }),
        ...(subscribedTopicNames !== null && { topicNames: subscribedTopicNames }),
        ...(subscribedTopicRegex !== null && { topicPattern: subscribedTopicRegex }),
        ...(serverAssignor !== null && { assignor: serverAssignor }),
        ...(owned !== undefined && { owned }),
      },
      next: (outcome) => {
        if (!outcome.ok) {
          const error = {
            errorCode: heartbeatErrorNumber(outcome.code),
            errorMessage: outcome.message,
          }
          return { response: { ...error, memberEpoch: 0, heartbeatIntervalMs: 0 } }
        }
        const { assignment, ...fields } = outcome.value
        const assignmentField = assignment !== undefined && {
          assignment: { topicPartitions: assignment },
        }
        return {
          response: {
            errorCode: 0,
            ...fields,
            ...intervalAfterLeaving(fields),
            ...assignmentField,
          },
        }
      },
    }
  },
})

/** A member that has left gets no heartbeat interval, in groups of any type. */
export function intervalAfterLeaving({ memberEpoch }: { readonly memberEpoch: number }): {
  readonly heartbeatIntervalMs?: number
} {
  return memberEpoch < 0 ? { heartbeatIntervalMs: 0 } : {}
}
