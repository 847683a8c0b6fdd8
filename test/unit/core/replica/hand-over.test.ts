/** When a leader that is the whole ISR gives its lead to a member of the ELR. */
import { expect, test } from 'vitest'
import { nodeId, offset } from '../../../../src/base/id.ts'
import { factsOf, Stage } from './stage.ts'

/** Broker 1 leads, five records are committed and five are not, and it has put its followers out of the ISR. */
function alone({ elr = [2, 3], minIsr = 2 } = {}): Stage {
  const stage = new Stage()
  stage.image({}, { minIsr })
  stage.append(10)
  for (const id of [2, 3]) stage.acknowledge(id, 5)
  stage.nowMs += stage.lagMsMax + 1
  stage.image({ isr: [1], elr, partitionEpoch: 2 }, { minIsr })
  return stage
}

/** Asks now, and again after this time. */
function handsOverAfter(stage: Stage, ms = stage.lagMsMax / 2): boolean {
  const { facts, lagMsMax } = stage
  const ask = (): boolean =>
    stage.leader().decideHandOver({ brokers: (id) => facts.get(id), nowMs: stage.nowMs, lagMsMax })
  if (ask()) return true
  stage.nowMs += ms
  return ask()
}

test('after half of the time that a follower may lag', () => {
  const stage = alone()
  expect(handsOverAfter(stage, stage.lagMsMax / 2 - 1)).toBe(false)
  expect(handsOverAfter(stage, 1)).toBe(true)
})

test('once in an epoch, and for good', () => {
  const stage = alone()
  expect(handsOverAfter(stage)).toBe(true)
  expect(handsOverAfter(stage)).toBe(false)
  stage.acknowledge(2, 10)
  expect(stage.leader().isHandingOver()).toBe(true)
})

test('not while a follower catches up', () => {
  const stage = alone({ elr: [2] })
  for (const durable of [1, 2, 3, 4]) {
    stage.acknowledge(3, durable)
    expect(handsOverAfter(stage, stage.lagMsMax / 4)).toBe(false)
  }
})

test('not to a replica whose directory is offline', () => {
  const stage = alone()
  stage.facts.set(nodeId(2), factsOf(2, { directoryIds: [] }))
  expect(handsOverAfter(stage)).toBe(false)
})

test('one member of the ELR is enough, none is not', () => {
  expect(handsOverAfter(alone({ elr: [3] }))).toBe(true)
  expect(handsOverAfter(alone({ elr: [] }))).toBe(false)
})

test('not while it can commit by itself', () => {
  expect(handsOverAfter(alone({ minIsr: 1 }))).toBe(false)
})

test('not while the others would be too few, and one that comes back has its time to join', () => {
  const stage = alone()
  stage.facts.set(nodeId(3), factsOf(3, { isActive: false }))
  expect(handsOverAfter(stage)).toBe(false)
  stage.facts.set(nodeId(3), factsOf(3))
  expect(handsOverAfter(stage, 1)).toBe(false)
  expect(handsOverAfter(stage)).toBe(true)
})

test('not while a follower is asked into the ISR', () => {
  const stage = alone()
  stage.acknowledge(2, 10)
  expect(stage.wishes()).toEqual([1, 2])
  expect(handsOverAfter(stage)).toBe(false)
})

test.each([
  [5, true],
  [6, false],
])('only if all that it promised is committed: up to %i of 5', (end, handsOver) => {
  const stage = alone()
  stage.leader().promised(offset(end))
  expect(handsOverAfter(stage)).toBe(handsOver)
})

test('not while records of its own earlier epoch are not committed: their acks are unknown', () => {
  const stage = alone()
  stage.image({ isr: [1], elr: [2, 3], leaderEpoch: 2, partitionEpoch: 3 })
  expect(handsOverAfter(stage)).toBe(false)
})

test('one that was handed the lead with uncommitted records can hand it back', () => {
  const stage = alone()
  stage.image({ leader: 2, isr: [2], elr: [1, 3], leaderEpoch: 2, partitionEpoch: 3 })
  stage.image({ isr: [1], elr: [2, 3], leaderEpoch: 3, partitionEpoch: 4 })
  expect(handsOverAfter(stage)).toBe(true)
})
