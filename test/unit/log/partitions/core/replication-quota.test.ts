/** Tests replication quotas: the byte budget, and which replicas it applies to. */
import { expect, test } from 'vitest'
import { nodeId, offset, partitionIndex } from '../../../../../src/base/id.ts'
import {
  replicationBudget,
  isThrottled,
  mayDelay,
} from '../../../../../src/log/partitions/core/replication-quota.ts'
import { registered, PartitionFixture } from './partition-fixture.ts'

test('bytes beyond the budget cause a proportional delay', () => {
  const budget = replicationBudget()
  budget.setRate(1_000_000)
  expect(budget.waitMs(10_000)).toBe(0)
  budget.spend(500_000, 10_000)
  expect(budget.waitMs(10_000)).toBe(400)
  budget.spend(500_000, 10_400)
  expect(budget.waitMs(10_400)).toBe(500)
})

test('idle time earns a burst of at most 100 ms', () => {
  const budget = replicationBudget()
  budget.setRate(1000)
  budget.spend(100, 1_000_000)
  expect(budget.waitMs(1_000_000)).toBe(0)
  budget.spend(100, 1_000_000)
  expect(budget.waitMs(1_000_000)).toBe(100)
})

test('the delay is capped at ten minutes', () => {
  const budget = replicationBudget()
  budget.setRate(1)
  budget.spend(1_000_000, 0)
  expect(budget.waitMs(0)).toBe(600_000)
  expect(budget.waitMs(600_000)).toBe(0)
})

test('changing or removing the rate takes effect immediately', () => {
  const budget = replicationBudget()
  budget.setRate(1)
  budget.spend(1_000_000, 10_000)
  budget.setRate(1000)
  expect(budget.waitMs(10_000)).toBe(0)
  budget.spend(1100, 10_000)
  expect(budget.waitMs(10_000)).toBe(1000)
  budget.setRate(undefined)
  budget.spend(1_000_000, 10_000)
  expect(budget.waitMs(10_000)).toBe(0)
})

test('an out-of-sync replica is throttled if a reassignment adds it or a topic setting lists it', () => {
  const lists = { isr: [1, 2].map(nodeId), addingReplicas: [nodeId(3)] }
  const throttles = (
    follower: number,
    throttledReplicas: readonly string[] = [],
    isr = lists.isr,
  ): boolean =>
    isThrottled({
      registration: { ...registered({}), ...lists, isr },
      partition: partitionIndex(7),
      followerId: nodeId(follower),
      brokerId: nodeId(1),
      throttledReplicas,
    })
  expect(throttles(3)).toBe(true)
  expect(throttles(3, [], [1, 2, 3].map(nodeId))).toBe(false)
  expect(throttles(2, ['*'])).toBe(false)
  expect(throttles(4)).toBe(false)
  expect(throttles(4, ['*'])).toBe(true)
  expect(throttles(4, ['7:1'])).toBe(true)
  expect(throttles(4, ['7:4', '17:1'])).toBe(false)
})

test('a follower is delayed only below the high watermark, and only while the ISR is large enough', () => {
  const fixture = new PartitionFixture()
  fixture.image({ isr: [1, 2] })
  fixture.append(10)
  fixture.acknowledge(2, 10)
  const delays = (at: number): boolean => mayDelay(fixture.leader(), nodeId(3), offset(at))
  expect(delays(9)).toBe(true)
  expect(delays(10)).toBe(false)
  fixture.image({ isr: [1], partitionEpoch: 2 })
  expect(delays(0)).toBe(false)
})
