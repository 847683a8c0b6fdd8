/** ConsumerGroupHeartbeat: the single membership API of consumer groups with server-side assignment (KIP-848). */
import { topicId } from '../../../base/id.ts'
import { consumerGroupHeartbeatApi } from '../schemas/groups.ts'
import { coordinatorErrorNumber } from './coordinator-error.ts'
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
          // Kafka reports a group of another type as not found. The SDK needs the original code to switch protocols.
          const isOtherType = outcome.code === 'INCONSISTENT_GROUP_PROTOCOL'
          const errorCode = coordinatorErrorNumber(
            isOtherType ? 'GROUP_ID_NOT_FOUND' : outcome.code,
          )
          const error = { errorCode, errorMessage: outcome.message }
          return { response: { ...error, memberEpoch: 0, heartbeatIntervalMs: 0 } }
        }
        const { assignment, ...fields } = outcome.value
        const assignmentField = assignment !== undefined && {
          assignment: { topicPartitions: assignment },
        }
        return { response: { errorCode: 0, ...fields, ...assignmentField } }
      },
    }
  },
})
