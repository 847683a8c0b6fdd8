/** The errors of partitions that are left out of an operation, and the order of the results. */
import { expect, test } from 'vitest'
import { type TopicNames } from '../../../../../src/protocol/core/api/topic-names.ts'
import { mapPartitions } from '../../../../../src/protocol/kafka/core/apis/partition-mapping.ts'
import { noTopicId } from '../../../../../src/protocol/kafka/core/apis/plan.ts'

const id = 'B'.repeat(22)
const known = {
  idOf: (name: string) => (name === 'orders' ? id : undefined),
  nameOf: () => 'orders',
}

/** Returns the error message or the result of each partition. */
function resultsOf(names: object, partitionsByName: Record<string, number[]>) {
  const topics = Object.entries(partitionsByName).map(([name, partitions]) => ({
    name,
    topicId: noTopicId,
    partitions,
  }))
  const mapping = mapPartitions(names as TopicNames, topics, (_, index) => ({ index }), Number)
  const partitions: { index: number; error?: never }[] = [...mapping.entries]
  return mapping
    .mapResults(
      { ok: true, value: { partitions } },
      (_, error, result) => error?.message ?? result?.index,
    )
    .map(({ results }) => results)
}

test('a negative partition of an existing topic is not reported as a missing topic', () => {
  expect(resultsOf(known, { nowhere: [0], orders: [2, -1, 0] })).toEqual([
    ['there is no topic nowhere'],
    [2, 'the partitions of orders are numbered from 0', 0],
  ])
})

test('a negative partition does not reveal a topic that the caller may not describe', () => {
  const rejectionTo = () => ({ code: 'TOPIC_AUTHORIZATION_FAILED', message: 'denied' })
  const results = resultsOf({ ...known, rejectionTo }, { nowhere: [-1], orders: [-1] })
  expect(results).toEqual([['denied'], ['denied']])
})
