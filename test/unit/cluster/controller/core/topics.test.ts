/** Tests creating and deleting topics, and adding partitions. */
import { expect, test } from 'vitest'
import { nodeId } from '../../../../../src/base/id.ts'
import { type NewTopic } from '../../../../../src/protocol/core/api/cluster-admin.ts'
import { minInsyncReplicas } from '../../../../../src/config/effective-config.ts'
import { ControllerHarness } from '../../../../golden/controller/controller-harness.ts'

function cluster(brokerCount = 3): ControllerHarness {
  const harness = new ControllerHarness()
  harness.startBrokers(...Array.from({ length: brokerCount }, (_, index) => index + 1))
  return harness
}

function codeOf(harness: ControllerHarness, topic: Partial<NewTopic>): string {
  const outcome = harness.request('create-topics', {
    topics: [{ name: 't', configs: {}, ...topic }],
    validateOnly: false,
  })
  if (!outcome.ok) return outcome.code
  return outcome.value.topics[0]?.error?.code ?? 'ok'
}

test('a topic uses the cluster defaults for partition count and replication factor', () => {
  const outcome = cluster().create('t')
  expect(outcome).toMatchObject({
    value: { topics: [{ name: 't', partitionCount: 1, replicationFactor: 3 }] },
  })
  expect(cluster(1).create('t')).toMatchObject({
    value: { topics: [{ replicationFactor: 1 }] },
  })
})

test('invalid and duplicate topic names are rejected', () => {
  const harness = cluster()
  for (const name of ['', '.', '..', 'a b', 'ä', 'a/b', 'x'.repeat(250), '__cluster_metadata']) {
    expect(codeOf(harness, { name })).toBe('INVALID_TOPIC_EXCEPTION')
  }
  expect(codeOf(harness, { name: 'A.b_c-9' })).toBe('ok')
  expect(codeOf(harness, { name: 'A.b_c-9' })).toBe('TOPIC_ALREADY_EXISTS')
})

test('no topic is deleted while delete.topic.enable is false', () => {
  const harness = new ControllerHarness({ 'delete.topic.enable': false })
  harness.startBrokers(1)
  harness.create('t')
  const outcome = harness.request('delete-topics', { names: ['t'] })
  expect(outcome).toMatchObject({
    value: { topics: [{ name: 't', error: { code: 'TOPIC_DELETION_DISABLED' } }] },
  })
  expect(codeOf(harness, { name: 't' })).toBe('TOPIC_ALREADY_EXISTS')
})

test('invalid partition counts and replication factors are rejected', () => {
  const harness = cluster()
  for (const partitionCount of [0, -1, 1e9, 100_001, 1.5, 20_000]) {
    expect(codeOf(harness, { partitionCount })).toBe('INVALID_PARTITIONS')
  }
  for (const replicationFactor of [0, -1, 4, 1.5]) {
    expect(codeOf(harness, { replicationFactor })).toBe('INVALID_REPLICATION_FACTOR')
  }
})

test('a replication factor above the broker count is rejected with a clear message', () => {
  const outcome = cluster(2).create('t', { partitions: 1, replication: 3 })
  expect(outcome).toMatchObject({
    value: {
      topics: [
        {
          error: {
            message: 'Replication factor 3 of topic t is not possible: 2 brokers are registered.',
          },
        },
      ],
    },
  })
})

test('invalid manual assignments are rejected', () => {
  const harness = cluster()
  const ids = (
    ...assignment: readonly number[][]
  ): { assignments: ReturnType<typeof nodeId>[][] } => ({
    assignments: assignment.map((replicas) => replicas.map(nodeId)),
  })
  expect(codeOf(harness, ids([1, 1]))).toBe('INVALID_REPLICA_ASSIGNMENT')
  expect(codeOf(harness, ids([1, 9]))).toBe('INVALID_REPLICA_ASSIGNMENT')
  expect(codeOf(harness, ids([1, 2], [1]))).toBe('INVALID_REPLICA_ASSIGNMENT')
  expect(codeOf(harness, ids([], []))).toBe('INVALID_REPLICA_ASSIGNMENT')
  expect(codeOf(harness, ids())).toBe('INVALID_PARTITIONS')
  expect(codeOf(harness, { ...ids([1]), partitionCount: 1 })).toBe('INVALID_REQUEST')
  harness.fence(1)
  expect(codeOf(harness, ids([1]))).toBe('INVALID_REPLICA_ASSIGNMENT')
  expect(codeOf(harness, ids([1, 2]))).toBe('ok')
  expect(harness.partition('t', 0)).toMatchObject({ isr: [2], leader: 2, elr: [] })
})

test('an invalid config is rejected, and the closest known key is suggested', () => {
  const harness = cluster()
  expect(codeOf(harness, { configs: { 'retention.ms': 'soon' } })).toBe('INVALID_CONFIG')
  const outcome = harness.create('t', { configs: { 'segment.byte': '1' } })
  expect(outcome).toMatchObject({
    value: {
      topics: [
        {
          error: {
            code: 'INVALID_CONFIG',
            message: '"segment.byte" is not a config of topic t: did you mean segment.bytes?',
          },
        },
      ],
    },
  })
})

test('validateOnly changes nothing', () => {
  const harness = cluster()
  const topic = { name: 't', partitionCount: 3, replicationFactor: 3, configs: {} }
  const outcome = harness.request('create-topics', { topics: [topic], validateOnly: true })
  expect(outcome).toMatchObject({ value: { topics: [{ partitionCount: 3 }] } })
  expect(harness.image().topics.size).toBe(0)
})

test('deleting a topic removes its configs, and recreating it assigns a new ID', () => {
  const harness = cluster()
  harness.create('t', { configs: { flush: 'interval' } })
  const before = harness.image().topicIds.get('t')
  harness.request('delete-topics', { names: ['t', 'other'] })
  expect(harness.image().topics.size).toBe(0)
  harness.create('t')
  expect(harness.image().topicIds.get('t')).not.toBe(before)
  expect([...harness.image().configs.values()]).toEqual([{ 'sluice.json.key.order': 'sorted' }])
  expect(harness.request('delete-topics', { names: ['other'] })).toMatchObject({
    value: { topics: [{ name: 'other', error: { code: 'UNKNOWN_TOPIC_OR_PARTITION' } }] },
  })
})

test('a deletion with an expected ID spares a recreated topic', () => {
  const harness = cluster()
  harness.create('t')
  const expectedIds = [{ name: 't', topicId: harness.image().topicIds.get('t') }]
  const deleteById = () => harness.request('delete-topics', { names: ['t', 'u'], expectedIds })
  const unknownId = { name: 't', error: { code: 'UNKNOWN_TOPIC_ID' } }
  deleteById()
  expect(harness.image().topics.size).toBe(0)
  expect(deleteById()).toMatchObject({ value: { topics: [unknownId, { name: 'u' }] } })
  harness.create('t')
  harness.create('u')
  expect(deleteById()).toMatchObject({ value: { topics: [unknownId, { name: 'u' }] } })
  expect([...harness.image().topicIds.keys()]).toEqual(['t'])
})

test('the partition count can only increase, and existing partitions are unchanged', () => {
  const harness = cluster()
  harness.create('t', { partitions: 2, replication: 2 })
  const grow = (partitionCount: number): string => {
    const outcome = harness.request('create-partitions', {
      topics: [{ name: 't', partitionCount }],
      validateOnly: false,
    })
    return outcome.ok ? (outcome.value.topics[0]?.error?.code ?? 'ok') : outcome.code
  }
  const before = harness.partition('t', 0)
  expect(grow(6)).toBe('ok')
  expect(harness.partition('t', 0)).toBe(before)
  expect(harness.partition('t', 5).replicas).toHaveLength(2)
  expect(grow(6)).toBe('INVALID_PARTITIONS')
  expect(grow(1e9)).toBe('INVALID_PARTITIONS')
})

test('min ISR defaults to 2 for three or more replicas, otherwise 1, and never exceeds the replica count', () => {
  const harness = cluster()
  const minIsr = (replicaCount: number): number =>
    minInsyncReplicas(harness.image(), { name: 't', replicaCount })
  harness.create('t')
  expect([1, 2, 3, 5].map(minIsr)).toEqual([1, 1, 2, 2])
  harness.configure({ type: 'cluster', name: '' }, 'min.insync.replicas', '3')
  expect([1, 2, 3, 5].map(minIsr)).toEqual([1, 2, 3, 3])
  harness.configure({ type: 'topic', name: 't' }, 'min.insync.replicas', '1')
  expect([1, 3].map(minIsr)).toEqual([1, 1])
})
