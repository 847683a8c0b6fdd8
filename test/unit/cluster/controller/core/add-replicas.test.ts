/** Tests that topics gain replicas as a cluster is started node by node. */
import { expect, test } from 'vitest'
import { nodeId } from '../../../../../src/base/id.ts'
import { ControllerHarness } from '../../../../golden/controller/controller-harness.ts'

const offsets = '__consumer_offsets'
const partitionCount = 6

/** A one-broker cluster that already has its offsets topic. */
function singleBroker(): ControllerHarness {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  harness.create(offsets, { partitions: partitionCount, replication: 1 })
  harness.create('orders', { partitions: 1, replication: 1 })
  return harness
}

function all(harness: ControllerHarness): readonly ReturnType<ControllerHarness['partition']>[] {
  return Array.from({ length: partitionCount }, (_, index) => harness.partition(offsets, index))
}

/** Adds every replica to the ISR. */
function catchUp(harness: ControllerHarness): void {
  for (const [index, { replicas }] of all(harness).entries())
    harness.alterIsr(offsets, index, { isr: replicas })
}

test('new brokers get one replica per partition at a time, once the previous one is in sync', () => {
  const harness = singleBroker()
  expect(harness.addReplicas()).toMatchObject({ value: { addedCount: 0 } })
  harness.startBrokers(2, 3)
  expect(harness.addReplicas()).toMatchObject({ value: { addedCount: partitionCount } })
  for (const { replicas, isr, leader } of all(harness)) {
    expect(replicas).toHaveLength(2)
    expect({ isr, leader }).toEqual({ isr: [1], leader: 1 })
  }
  expect(harness.addReplicas()).toMatchObject({ value: { addedCount: 0 } })
  catchUp(harness)
  expect(harness.addReplicas()).toMatchObject({ value: { addedCount: partitionCount } })
  catchUp(harness)
  expect(harness.addReplicas()).toMatchObject({ value: { addedCount: 0 } })
  for (const { isr } of all(harness)) expect([...isr].sort()).toEqual([1, 2, 3])
  expect(harness.partition('orders', 0).replicas).toEqual([1])
})

test('new brokers end up leading their share of the partitions', () => {
  const harness = singleBroker()
  harness.startBrokers(2, 3)
  for (let round = 0; round < 2; round++) {
    harness.addReplicas()
    catchUp(harness)
  }
  harness.rebalance()
  const leaders = all(harness).map(({ leader }) => leader)
  expect([1, 2, 3].map((id) => leaders.filter((leader) => leader === id).length)).toEqual([2, 2, 2])
})

test('a broker gets no replicas while it is fenced or has only just joined', () => {
  const harness = singleBroker()
  harness.startBrokers(2, 3)
  harness.fence(3)
  harness.unstable.add(nodeId(2))
  expect(harness.addReplicas()).toMatchObject({ value: { addedCount: 0, isWaiting: true } })
  harness.unstable.clear()
  harness.addReplicas()
  for (const { replicas } of all(harness)) expect([...replicas].sort()).toEqual([1, 2])
})

function growAll(harness: ControllerHarness, topic: string): number {
  for (let round = 0; round < 3; round++) {
    harness.addReplicas()
    harness.alterIsr(topic, 0, { isr: harness.partition(topic, 0).replicas })
  }
  return harness.partition(topic, 0).replicas.length
}

function withDefaultTopic(): ControllerHarness {
  const harness = new ControllerHarness()
  harness.startBrokers(1, 2)
  const topics = [{ name: 'orders', partitionCount: 1, configs: {} }]
  harness.request('create-topics', { topics, validateOnly: false })
  return harness
}

test('a topic that took the default replication factor in a small cluster grows to three replicas', () => {
  const harness = withDefaultTopic()
  expect(growAll(harness, 'orders')).toBe(2)
  harness.startBrokers(3, 4)
  expect(growAll(harness, 'orders')).toBe(3)
})

test('a topic stops growing once an operator has lowered its replication factor', () => {
  const harness = withDefaultTopic()
  const { leader } = harness.partition('orders', 0)
  const partitions = [{ topic: 'orders', partition: 0, replicas: [leader] }]
  harness.request('alter-reassignments', { partitions } as never)
  harness.startBrokers(3)
  expect(growAll(harness, 'orders')).toBe(1)
})

test('a partition grows although a demoted broker is outside its ISR', () => {
  const harness = new ControllerHarness({ 'offsets.topic.replication.factor': 4 })
  harness.startBrokers(1, 2, 3)
  harness.create(offsets, { assignments: [[1, 2, 3]] })
  harness.alterIsr(offsets, 0, { isr: [1, 2] })
  harness.startBrokers(4)
  expect(harness.addReplicas()).toMatchObject({ value: { addedCount: 0 } })
  harness.perform({ ok: true, records: [demotionOf(3)], reply: () => undefined })
  expect(harness.addReplicas()).toMatchObject({ value: { addedCount: 1 } })
})

function demotionOf(brokerId: number) {
  const demotion = { cause: 'operator', detail: '' }
  return { type: 'broker-demotion', brokerId, demotion, count: 0, atMs: 0 }
}
