/** Tests how Kafka's DeleteTopics reaches the controller. */
import { expect, test } from 'vitest'
import { topicId } from '../../../../../src/base/id.ts'
import {
  Access,
  type AuthorizerOptions,
} from '../../../../../src/cluster/access/core/authorizer.ts'
import { withoutThrottled } from '../../../../../src/cluster/access/core/mutations.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { AclIndex } from '../../../../../src/protocol/core/security/acl-index.ts'
import { noTopicId } from '../../../../../src/protocol/kafka/core/apis/plan.ts'
import { deleteTopics } from '../../../../../src/protocol/kafka/core/apis/admin/topics.ts'
import { runPlan } from './run-plan.ts'
import { apis } from '../../../../../src/protocol/core/api/apis.ts'

const id = topicId('B'.repeat(22))
const topics = { idOf: () => id, nameOf: () => 'by-id', partitionCountOf: () => 1 }
const expectedIds = [{ name: 'by-id', topicId: id }]

test('a deletion by ID carries the ID to the controller, and a deletion by name does not', () => {
  const requested = [
    { name: null, topicId: id },
    { name: 'by-name', topicId: noTopicId },
    { name: 'by-both', topicId: id },
  ]
  const [request] = runPlan(
    deleteTopics,
    { topics: requested, topicNames: [], timeoutMs: 1000 },
    reject('POLICY_VIOLATION', 'not executed'),
    { version: 6, topics },
  )
  expect(request).toEqual({
    names: ['by-id', 'by-name', 'by-both'],
    expectedIds: [...expectedIds, { name: 'by-both', topicId: id }],
  })
})

test('a deletion by ID does not reveal the name of a topic that the caller may not describe', () => {
  const rejectionTo = () => reject('TOPIC_AUTHORIZATION_FAILED', 'no access to by-id')
  const steps = runPlan(
    deleteTopics,
    { topics: [{ name: null, topicId: id }], topicNames: [], timeoutMs: 1000 },
    { ok: true, value: { topics: [] } },
    { version: 6, topics: { ...topics, rejectionTo } },
  )
  expect(steps.at(-1)).toMatchObject({
    response: { responses: [{ name: null, topicId: id, errorCode: 29 }] },
  })
  expect(JSON.stringify(steps)).not.toContain('by-id')
})

test('the ID is kept when authorization removes another topic from the request', () => {
  const rule = { patternType: 'literal', host: '*', permission: 'allow' } as const
  const acls = new AclIndex([
    { ...rule, principal: 'User:ann', operation: 'delete', resourceType: 'topic', name: 'by-id' },
  ])
  const options = { allowsIfNoAcl: false } as AuthorizerOptions
  const access = new Access({ principal: 'User:ann', host: '' }, acls, options)
  expect(
    apis['delete-topics'].permission(access, { names: ['by-id', 'by-name'], expectedIds }),
  ).toMatchObject({
    request: { names: ['by-id'], expectedIds },
  })
})

test('the ID is kept when the mutation quota removes another topic from the request', () => {
  const throttled = new Map([['by-name', reject('THROTTLING_QUOTA_EXCEEDED', 'later')]])
  const allowed = withoutThrottled({ names: ['by-id', 'by-name'], expectedIds }, throttled)
  expect(allowed?.request).toEqual({ names: ['by-id'], expectedIds })
})
