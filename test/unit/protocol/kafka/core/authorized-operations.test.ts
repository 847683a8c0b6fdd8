/** Tests the authorized operations that describe responses report to Kafka clients (KIP-430). */
import { expect, test } from 'vitest'
import { authorizedOperations } from '../../../../../src/protocol/kafka/core/apis/authorized-operations.ts'
import { describeCluster, metadata } from '../../../../../src/protocol/kafka/core/apis/cluster.ts'
import { type RequestOperation } from '../../../../../src/protocol/core/security/acl.ts'
import { runPlan } from './run-plan.ts'

/** Returns the operation codes that are set in a bit field. */
function numbersIn(bits: number): readonly number[] {
  return Array.from({ length: 32 }, (_, number) => number).filter(
    (number) => (bits & (1 << number)) !== 0,
  )
}

test.each([
  ['topic', [3, 4, 5, 6, 7, 8, 10, 11]],
  ['group', [3, 6, 8, 10, 11]],
  ['cluster', [5, 7, 8, 9, 10, 11, 12]],
  ['transactional-id', [4, 8]],
] as const)('without an authorizer, every operation on a %s is authorized', (type, all) => {
  expect(numbersIn(authorizedOperations({}, { type, name: 'x' }))).toEqual(all)
})

test('authorized operations are returned only if the client requests them', () => {
  const names = {
    idOf: () => undefined,
    nameOf: () => undefined,
    rejectionTo: (operation: RequestOperation) =>
      operation === 'read' || operation === 'describe'
        ? undefined
        : ({ code: 'TOPIC_AUTHORIZATION_FAILED', message: '' } as const),
  }
  const value = {
    brokers: [{ id: 1, endpoints: [], isFenced: false }],
    clusterId: 'c',
    topics: [{ name: 't', partitions: [] }],
  }
  const responseFor = (isRequested: boolean): unknown => {
    const metadataRequest = {
      topics: [{ name: 't', topicId: 'A'.repeat(22) }],
      includeTopicAuthorizedOperations: isRequested,
    }
    return runPlan(metadata, metadataRequest, { ok: true, value }, { topics: names }).at(-1)
  }
  const operations = (1 << 3) | (1 << 8)
  expect(responseFor(true)).toMatchObject({
    response: { topics: [{ topicAuthorizedOperations: operations }] },
  })
  expect(responseFor(false)).not.toHaveProperty('response.topics.0.topicAuthorizedOperations')
  const request = { endpointType: 1, includeClusterAuthorizedOperations: true }
  const outcome = { ok: true, value } as const
  expect(runPlan(describeCluster, request, outcome, { topics: names }).at(-1)).toMatchObject({
    response: { clusterAuthorizedOperations: 1 << 8 },
  })
})
