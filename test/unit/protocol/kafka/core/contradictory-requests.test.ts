/** As in Kafka, an item that contradicts itself or its request is rejected, and none of it reaches the controller. */
import { expect, test } from 'vitest'
import { topicId } from '../../../../../src/base/id.ts'
import { type ErrorCode, reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { metadata } from '../../../../../src/protocol/kafka/core/apis/cluster.ts'
import {
  alterConfigs,
  incrementalAlterConfigs,
} from '../../../../../src/protocol/kafka/core/apis/admin/configs.ts'
import { updateFeatures } from '../../../../../src/protocol/kafka/core/apis/admin/features.ts'
import { type KafkaApi, noTopicId } from '../../../../../src/protocol/kafka/core/apis/plan.ts'
import {
  createPartitions,
  createTopics,
  deleteTopics,
} from '../../../../../src/protocol/kafka/core/apis/admin/topics.ts'
import { addPartitionsToTxn } from '../../../../../src/protocol/kafka/core/apis/transactions.ts'
import { errorNumbers } from '../../../../../src/protocol/kafka/core/error-numbers.ts'
import { runPlan } from './run-plan.ts'

const id = topicId('B'.repeat(22))
const topics = { idOf: () => id, nameOf: () => 'bad', partitionCountOf: () => 1 }
/** Marks the items that reached the operation. */
const executed = 'POLICY_VIOLATION'

const topic = {
  name: 'bad',
  numPartitions: -1,
  replicationFactor: -1,
  assignments: [],
  configs: [],
}
const assignments = [{ partitionIndex: 0, brokerIds: [1] }]
const grown = { name: 'bad', count: 2, assignments: null }
const byId = { name: null, topicId: id }
const config = { name: 'retention.ms', value: '1', configOperation: 0 }
const unset = { ...config, value: null }
const resource = { resourceType: 2, resourceName: 'bad', configs: [config] }

const creating = (...bad: object[]): object => ({ topics: [...bad, { ...topic, name: 'good' }] })
const altering = (...bad: object[]): object => ({
  resources: [...bad, { ...resource, resourceName: 'good' }],
})

const rows: readonly (readonly [string, KafkaApi, object, ErrorCode?])[] = [
  ['a topic twice', createTopics, creating(topic, topic)],
  [
    'an assignment and a partition count',
    createTopics,
    creating({ ...topic, assignments, numPartitions: 1 }),
  ],
  [
    'an assignment and a replication factor',
    createTopics,
    creating({ ...topic, assignments, replicationFactor: 1 }),
  ],
  ['a null value', createTopics, creating({ ...topic, configs: [unset] }), 'INVALID_CONFIG'],
  ['a name twice', deleteTopics, { topics: [], topicNames: ['bad', 'good', 'bad'] }],
  ['an ID twice', deleteTopics, { topics: [byId, byId], topicNames: ['good'] }],
  [
    'a topic twice',
    createPartitions,
    { topics: [grown, { ...grown, count: 3 }, { ...grown, name: 'good' }] },
  ],
  ...[alterConfigs, incrementalAlterConfigs].flatMap((api) => [
    ['a resource twice', api, altering(resource, resource)] as const,
    ['a key twice', api, altering({ ...resource, configs: [config, config] })] as const,
    ['a null value', api, altering({ ...resource, configs: [unset] })] as const,
  ]),
]

function errorsIn(step: unknown): readonly number[] {
  return Array.from(JSON.stringify(step).matchAll(/errorCode":(\d+)/gi), ([, code]) => Number(code))
}

test.each(rows.map(([what, api, ...rest]) => [api.schema.name, what, api, ...rest] as const))(
  '%s with %s rejects that item and executes the others',
  (...[, what, api, request, code = 'INVALID_REQUEST']) => {
    const known = api === createTopics ? { ...topics, idOf: () => undefined } : topics
    const [sent, step] = runPlan(api, request, reject(executed, ''), { topics: known })
    expect(JSON.stringify(sent)).not.toContain('bad')
    // Only the config APIs repeat a repeated item in their response.
    const rejected = Array<number>(what === 'a resource twice' ? 2 : 1).fill(errorNumbers[code])
    expect(errorsIn(step)).toEqual([...rejected, errorNumbers[executed]])
  },
)

test('AddPartitionsToTxn adds nothing if a partition does not exist, and does not reveal a hidden topic', () => {
  const request = { v3AndBelowTopics: [{ name: 'orders', partitions: [0, 1] }] }
  const outcome = reject('TOPIC_AUTHORIZATION_FAILED', '')
  const steps = runPlan(addPartitionsToTxn, request, outcome, { topics })
  expect(steps).toHaveLength(1)
  expect(errorsIn(steps)).toEqual([
    0,
    errorNumbers.OPERATION_NOT_ATTEMPTED,
    errorNumbers.UNKNOWN_TOPIC_OR_PARTITION,
  ])
  const hidden = { topics: { ...topics, rejectionTo: () => outcome } }
  const denied = errorNumbers.TOPIC_AUTHORIZATION_FAILED
  expect(errorsIn(runPlan(addPartitionsToTxn, request, outcome, hidden))).toEqual([
    0,
    denied,
    denied,
  ])
})

test('Metadata finds a topic by ID if its name is empty instead of null', () => {
  const named = [
    { name: '', topicId: id },
    { name: '', topicId: noTopicId },
  ]
  const [sent] = runPlan(metadata, { topics: named }, reject(executed, ''), { topics, version: 12 })
  expect(sent).toMatchObject({ topics: ['bad', ''] })
})

test('UpdateFeatures rejects an unknown feature with INVALID_UPDATE_VERSION', () => {
  const request = { featureUpdates: [{ feature: 'no.version', maxVersionLevel: 1 }] }
  expect(runPlan(updateFeatures, request, reject('INVALID_REQUEST', ''))).toMatchObject([
    { updates: [{ name: 'no.version' }] },
    { response: { errorCode: errorNumbers.INVALID_UPDATE_VERSION } },
  ])
})
