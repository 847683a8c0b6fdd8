/** Tests the errors that ConsumerGroupHeartbeat returns to Kafka clients. */
import { expect, test } from 'vitest'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { consumerGroupHeartbeat } from '../../../../../src/protocol/kafka/core/apis/consumer-groups.ts'
import { errorNumbers } from '../../../../../src/protocol/kafka/core/error-numbers.ts'
import { runPlan } from './run-plan.ts'

test.each([
  ['INCONSISTENT_GROUP_PROTOCOL', 'GROUP_ID_NOT_FOUND'],
  ['UNSUPPORTED_ASSIGNOR', 'UNSUPPORTED_ASSIGNOR'],
] as const)('a Kafka consumer gets the coordinator error %s as %s', (code, expected) => {
  const request = { groupId: 'g', memberId: 'm', memberEpoch: 0, subscribedTopicRegex: null }
  const [, step] = runPlan(consumerGroupHeartbeat, request, reject(code, 'why'))
  expect(step).toMatchObject({
    response: { errorCode: errorNumbers[expected], errorMessage: 'why' },
  })
})
