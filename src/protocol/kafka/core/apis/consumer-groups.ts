/** ConsumerGroupHeartbeat: the single membership API of consumer groups with server-side assignment (KIP-848). */
import { topicId } from '../../../../base/id.ts'
import { joiningEpoch } from '../../../core/api/consumer-groups.ts'
import { reject, type Rejection } from '../../../core/api/error-code.ts'
import { type Read, type Written } from '../schema.ts'
import { consumerGroupHeartbeatApi } from '../schemas/groups.ts'
import { heartbeatErrorNumber } from './coordinator-error.ts'
import { rejectPattern } from './patterns.ts'
import { kafkaApi, type Step, toPartitionIndex } from './plan.ts'

export const consumerGroupHeartbeat = kafkaApi(consumerGroupHeartbeatApi, {
  needs: ['consumer-group-heartbeat'],
  plan: (request, { version }) => {
    const rejection =
      validateHeartbeat(request, version) ?? rejectPattern(request.subscribedTopicRegex)
    if (rejection !== undefined) return failure(rejection)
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
        if (!outcome.ok) return failure(outcome)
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

/** From this version on, a joining member generates its own ID (KIP-1082). */
const ownMemberIdFrom = 1

function validateHeartbeat(
  request: Read<typeof consumerGroupHeartbeatApi.request>,
  version: number,
): Rejection | undefined {
  const { groupId, memberId, rackId, memberEpoch, topicPartitions, serverAssignor } = request
  const empty = rejectEmpty({
    groupId,
    rackId,
    memberId: version < ownMemberIdFrom ? null : memberId,
  })
  if (empty !== undefined) return empty
  if (memberEpoch === joiningEpoch && topicPartitions === null)
    return reject('INVALID_REQUEST', 'A joining member must send an empty list of partitions.')
  if (serverAssignor !== '') return undefined
  return reject('UNSUPPORTED_ASSIGNOR', 'The assignor must not be empty: name one, or send null.')
}

function failure({
  code,
  message,
}: Rejection): Step<Written<typeof consumerGroupHeartbeatApi.response>> {
  const error = { errorCode: heartbeatErrorNumber(code), errorMessage: message }
  return { response: { ...error, memberEpoch: 0, heartbeatIntervalMs: 0 } }
}

/** Rejects a heartbeat, for a group of any type, in which one of these fields is the empty string. */
export function rejectEmpty(
  fields: Readonly<Record<string, string | null>>,
): Rejection | undefined {
  const name = Object.keys(fields).find((each) => fields[each] === '')
  return name === undefined ? undefined : reject('INVALID_REQUEST', `${name} must not be empty.`)
}

/** A member that has left gets no heartbeat interval, in groups of any type. */
export function intervalAfterLeaving({ memberEpoch }: { readonly memberEpoch: number }): {
  readonly heartbeatIntervalMs?: number
} {
  return memberEpoch < 0 ? { heartbeatIntervalMs: 0 } : {}
}
