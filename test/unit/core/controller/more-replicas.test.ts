/** Tests that internal topics gain replicas as a cluster is started node by node. */
import { expect, test } from 'vitest'
import { nodeId } from '../../../../src/base/id.ts'
import { Clerk } from '../../../golden/controller/clerk.ts'

const offsets = '__consumer_offsets'
const partitionCount = 6

/** A one-broker cluster that already has its offsets topic. */
function began(): Clerk {
  const clerk = new Clerk()
  clerk.bringUp(1)
  clerk.create(offsets, { partitions: partitionCount, replication: 1 })
  clerk.create('orders', { partitions: 1, replication: 1 })
  return clerk
}

function all(clerk: Clerk): readonly ReturnType<Clerk['partition']>[] {
  return Array.from({ length: partitionCount }, (_, index) => clerk.partition(offsets, index))
}

/** Adds every replica to the ISR. */
function catchUp(clerk: Clerk): void {
  for (const [index, { replicas }] of all(clerk).entries())
    clerk.alter(offsets, index, { isr: replicas })
}

test('new brokers get one replica per partition at a time, once the previous one is in sync', () => {
  const clerk = began()
  expect(clerk.addReplicas()).toMatchObject({ value: { addedCount: 0 } })
  clerk.bringUp(2, 3)
  expect(clerk.addReplicas()).toMatchObject({ value: { addedCount: partitionCount } })
  for (const { replicas, isr, leader } of all(clerk)) {
    expect(replicas).toHaveLength(2)
    expect({ isr, leader }).toEqual({ isr: [1], leader: 1 })
  }
  expect(clerk.addReplicas()).toMatchObject({ value: { addedCount: 0 } })
  catchUp(clerk)
  expect(clerk.addReplicas()).toMatchObject({ value: { addedCount: partitionCount } })
  catchUp(clerk)
  expect(clerk.addReplicas()).toMatchObject({ value: { addedCount: 0 } })
  for (const { isr } of all(clerk)) expect([...isr].sort()).toEqual([1, 2, 3])
  expect(clerk.partition('orders', 0).replicas).toEqual([1])
})

test('new brokers end up leading their share of the partitions', () => {
  const clerk = began()
  clerk.bringUp(2, 3)
  for (let round = 0; round < 2; round++) {
    clerk.addReplicas()
    catchUp(clerk)
  }
  clerk.rebalance()
  const leaders = all(clerk).map(({ leader }) => leader)
  expect([1, 2, 3].map((id) => leaders.filter((leader) => leader === id).length)).toEqual([2, 2, 2])
})

test('a broker gets no replicas while it is fenced or has only just joined', () => {
  const clerk = began()
  clerk.bringUp(2, 3)
  clerk.fence(3)
  clerk.unstable.add(nodeId(2))
  expect(clerk.addReplicas()).toMatchObject({ value: { addedCount: 0, isWaiting: true } })
  clerk.unstable.clear()
  clerk.addReplicas()
  for (const { replicas } of all(clerk)) expect([...replicas].sort()).toEqual([1, 2])
})
