/** Tests partition reassignment (KIP-455). */
import { expect, test } from 'vitest'
import { minInsyncReplicas } from '../../../../../src/config/effective-config.ts'
import {
  mayHaveLeft,
  originalReplicas,
} from '../../../../../src/cluster/metadata/core/image/reassignment.ts'
import { epoch, nodeId, partitionEpoch } from '../../../../../src/base/id.ts'
import { ControllerHarness } from '../../../../golden/controller/controller-harness.ts'

function withTopic(replicas: readonly number[], ...brokers: readonly number[]): ControllerHarness {
  const harness = new ControllerHarness()
  harness.startBrokers(...brokers)
  harness.create('t', { assignments: [replicas] })
  return harness
}

function codeOf(outcome: ReturnType<ControllerHarness['reassign']>): string {
  return outcome.ok ? (outcome.value.partitions[0]?.error?.code ?? 'ok') : outcome.code
}

test('old replicas stay until all new ones are in sync, then one record completes the reassignment', () => {
  const harness = withTopic([1, 2, 3], 1, 2, 3, 4)
  expect(codeOf(harness.reassign('t', 0, [4, 2, 3]))).toBe('ok')
  const reassigning = { replicas: [1, 4, 2, 3], addingReplicas: [4], removingReplicas: [1] }
  expect(harness.partition('t', 0)).toMatchObject({ ...reassigning, leader: 1, leaderEpoch: 0 })
  expect(harness.request('list-reassignments', {})).toMatchObject({
    value: { partitions: [{ topic: 't', partition: 0, ...reassigning }] },
  })
  harness.alterIsr('t', 0, { isr: [1, 2, 3, 4] })
  expect(harness.records()).toHaveLength(1)
  expect(harness.partition('t', 0)).toMatchObject({
    replicas: [4, 2, 3],
    isr: [4, 2, 3],
    elr: [],
    addingReplicas: [],
    removingReplicas: [],
    leader: 4,
    leaderEpoch: 1,
  })
  expect(harness.partition('t', 0).directories).toHaveLength(3)
  expect(harness.request('list-reassignments', {})).toEqual({ ok: true, value: { partitions: [] } })
})

test('removing a replica starts a new leader epoch even if the leader stays', () => {
  const harness = withTopic([1, 2], 1, 2, 3)
  harness.reassign('t', 0, [1, 3])
  harness.alterIsr('t', 0, { isr: [1, 2, 3] })
  expect(harness.partition('t', 0)).toMatchObject({ replicas: [1, 3], leader: 1, leaderEpoch: 1 })
})

test('a replica is deleted only when the leader reports that the remaining ones are verified', () => {
  const harness = withTopic([1, 2, 3], 1, 2, 3)
  harness.reassign('t', 0, [2])
  harness.alterIsr('t', 0, { isr: [1, 2], isVerified: false })
  harness.fence(1)
  expect(harness.partition('t', 0)).toMatchObject({ replicas: [1, 2, 3], isr: [2], leader: 2 })
  harness.alterIsr('t', 0, { isr: [2] })
  expect(harness.partition('t', 0)).toMatchObject({ replicas: [2], removingReplicas: [] })
})

test('a reassignment does not wait for the verification of a leader that runs 0.5.0', () => {
  const harness = new ControllerHarness()
  const updates = [{ name: 'metadata.version', level: 9, mayLower: true }]
  harness.request('update-features', { updates, validateOnly: false })
  const features = [
    { name: 'metadata.version', min: 1, max: 9 },
    { name: 'transaction.version', min: 1, max: 2 },
  ]
  harness.register(1, { features })
  harness.heartbeat(1)
  harness.startBrokers(2)
  harness.create('t', { assignments: [[1, 2]] })
  harness.reassign('t', 0, [2])
  expect(harness.partition('t', 0)).toMatchObject({ replicas: [2], leader: 2 })
})

test('adding replicas do not raise min ISR, so they never block writes', () => {
  const harness = withTopic([1, 2], 1, 2, 3, 4)
  const minIsr = (): number => {
    const replicaCount = originalReplicas(harness.partition('t', 0)).length
    return minInsyncReplicas(harness.image(), { name: 't', replicaCount })
  }
  harness.reassign('t', 0, [1, 2, 3, 4])
  harness.fence(2)
  expect(minIsr()).toBe(1)
  expect(harness.partition('t', 0)).toMatchObject({ isr: [1], elr: [] })
  harness.startBrokers(2)
  harness.alterIsr('t', 0, { isr: [1, 2, 3, 4] })
  expect(minIsr()).toBe(2)
})

test('cancelling restores the original replicas and preferred leader', () => {
  const harness = withTopic([1, 2, 3], 1, 2, 3, 4, 5, 6)
  expect(codeOf(harness.reassign('t', 0))).toBe('NO_REASSIGNMENT_IN_PROGRESS')
  const before = harness.partition('t', 0)
  harness.reassign('t', 0, [4, 5, 3])
  harness.alterIsr('t', 0, { isr: [1, 2, 3, 4] })
  harness.reassign('t', 0)
  const { replicas, directories, isr, addingReplicas, removingReplicas } = harness.partition('t', 0)
  expect({ replicas, directories, isr, addingReplicas, removingReplicas }).toEqual({
    replicas: [1, 2, 3],
    directories: before.directories,
    isr: [1, 2, 3],
    addingReplicas: [],
    removingReplicas: [],
  })
})

test('cancelling keeps new in-sync replicas until enough original ones are in sync', () => {
  const harness = withTopic([1, 2, 3], 1, 2, 3, 4, 5, 6)
  harness.reassign('t', 0, [4, 5, 6])
  harness.alterIsr('t', 0, { isr: [1, 2, 3, 4, 5] })
  harness.fence(2)
  harness.fence(3)
  harness.reassign('t', 0)
  expect(harness.partition('t', 0)).toMatchObject({ isr: [1, 4, 5], removingReplicas: [4, 5] })
  harness.startBrokers(2)
  harness.alterIsr('t', 0, { isr: [1, 2, 4, 5] })
  expect(harness.partition('t', 0)).toMatchObject({ replicas: [1, 2, 3], isr: [1, 2], leader: 1 })
})

test('a new target replaces the reassignment in progress', () => {
  const harness = withTopic([1, 2, 3], 1, 2, 3, 4, 5)
  harness.reassign('t', 0, [4, 2, 3])
  harness.reassign('t', 0, [5, 2, 3])
  const reassigning = { replicas: [1, 5, 2, 3], addingReplicas: [5], removingReplicas: [1] }
  expect(harness.partition('t', 0)).toMatchObject(reassigning)
  harness.reassign('t', 0, [3, 2, 1])
  expect(harness.partition('t', 0)).toMatchObject({ replicas: [3, 2, 1], addingReplicas: [] })
})

test('a reassignment does not wait for a fenced source broker, but waits for a fenced target', () => {
  const harness = withTopic([1, 2], 1, 2, 3, 4)
  harness.fence(2)
  harness.fence(4)
  expect(codeOf(harness.reassign('t', 0, [1, 4]))).toBe('ok')
  expect(harness.partition('t', 0)).toMatchObject({ replicas: [1, 2, 4], isr: [1] })
  harness.startBrokers(4)
  harness.alterIsr('t', 0, { isr: [1, 4] })
  expect(harness.partition('t', 0)).toMatchObject({ replicas: [1, 4], isr: [1, 4], leader: 1 })
})

test('each invalid target is rejected with its reason', () => {
  const harness = withTopic([1, 2], 1, 2, 3)
  harness.heartbeat(3, { offline: ['dir3'] })
  const rejected = (replicas: readonly number[]): unknown => {
    const outcome = harness.reassign('t', 0, replicas)
    return outcome.ok ? outcome.value.partitions[0]?.error?.message : outcome.message
  }
  expect(rejected([])).toMatch(/specify at least one broker/)
  expect(rejected([1, 1])).toMatch(/a broker is listed twice/)
  expect(rejected([1, 9])).toMatch(/broker 9 is not registered/)
  expect(rejected([1, 3])).toMatch(/broker 3 has no usable log directory/)
  expect(codeOf(harness.reassign('none', 0, [1]))).toBe('UNKNOWN_TOPIC_OR_PARTITION')
  expect(harness.partition('t', 0).replicas).toEqual([1, 2])
})

test('new partitions of a topic being reassigned get the target replication factor', () => {
  const harness = withTopic([1, 2], 1, 2, 3, 4)
  harness.reassign('t', 0, [3, 4])
  const topics = [{ name: 't', partitionCount: 2 }]
  harness.request('create-partitions', { topics, validateOnly: false })
  expect(harness.partition('t', 1).replicas).toHaveLength(2)
})

test('a replica that may have been removed and added again between two images distrusts its log', () => {
  const harness = withTopic([1, 2], 1, 2, 3)
  const original = harness.partition('t', 0)
  harness.reassign('t', 0, [1, 3])
  const reassigning = harness.partition('t', 0)
  const three = nodeId(3)
  expect(mayHaveLeft(three, original, reassigning)).toBe(true)
  expect(
    mayHaveLeft(three, reassigning, { ...reassigning, partitionEpoch: partitionEpoch(9) }),
  ).toBe(false)
  const later = { ...reassigning, partitionEpoch: partitionEpoch(9), leaderEpoch: epoch(1) }
  expect(mayHaveLeft(three, reassigning, later)).toBe(true)
  expect(mayHaveLeft(three, undefined, { ...reassigning, isr: [nodeId(1), three] })).toBe(false)
  expect(mayHaveLeft(three, undefined, { ...reassigning, isr: [nodeId(1)], elr: [three] })).toBe(
    false,
  )
})
