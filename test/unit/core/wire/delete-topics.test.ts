/** Tests how Kafka's DeleteTopics reaches the controller. */
import { expect, test } from 'vitest'
import { topicId } from '../../../../src/base/id.ts'
import { withoutThrottled } from '../../../../src/core/access/mutations.ts'
import { reject } from '../../../../src/core/api/error-code.ts'
import { noTopicId } from '../../../../src/core/wire/apis/plan.ts'
import { deleteTopics } from '../../../../src/core/wire/apis/topics.ts'
import { runPlan } from './run-plan.ts'

const id = topicId('B'.repeat(22))
const expectedIds = [{ name: 'by-id', topicId: id }]

test('a deletion by ID carries the ID to the controller, and a deletion by name does not', () => {
  const requested = [
    { name: null, topicId: id },
    { name: 'by-name', topicId: noTopicId },
  ]
  const [request] = runPlan(
    deleteTopics,
    { topics: requested, topicNames: [], timeoutMs: 1000 },
    reject('POLICY_VIOLATION', 'not executed'),
    { version: 6, topics: { idOf: () => id, nameOf: () => 'by-id', partitionCountOf: () => 1 } },
  )
  expect(request).toEqual({ names: ['by-id', 'by-name'], expectedIds })
})

test('the ID is kept when the mutation quota removes another topic from the request', () => {
  const throttled = new Map([['by-name', reject('THROTTLING_QUOTA_EXCEEDED', 'later')]])
  const allowed = withoutThrottled({ names: ['by-id', 'by-name'], expectedIds }, throttled)
  expect(allowed?.request).toEqual({ names: ['by-id'], expectedIds })
})
