/** Tests when an isolated leader transfers leadership to an ELR member. */
import { expect, test } from 'vitest'
import { nodeId, offset } from '../../../../src/base/id.ts'
import { factsOf, Stage } from './stage.ts'

/** Broker 1 leads with five committed and five uncommitted records, and has removed its followers from the ISR. */
function alone({ elr = [2, 3], minIsr = 2 } = {}): Stage {
  const stage = new Stage()
  stage.image({}, { minIsr })
  stage.append(10)
  for (const id of [2, 3]) stage.acknowledge(id, 5)
  stage.nowMs += stage.lagMsMax + 1
  stage.image({ isr: [1], elr, partitionEpoch: 2 }, { minIsr })
  return stage
}

/** Checks for a transfer now, and again after `ms`. */
function handsOverAfter(stage: Stage, ms = stage.lagMsMax / 2): boolean {
  const { facts, lagMsMax } = stage
  const decide = (): boolean =>
    stage.leader().decideHandOver({ brokers: (id) => facts.get(id), nowMs: stage.nowMs, lagMsMax })
  if (decide()) return true
  stage.nowMs += ms
  return decide()
}

test('an isolated leader transfers leadership after half of replica.lag.time.max.ms', () => {
  const stage = alone()
  expect(handsOverAfter(stage, stage.lagMsMax / 2 - 1)).toBe(false)
  expect(handsOverAfter(stage, 1)).toBe(true)
})

test('a transfer is decided once per epoch and is never revoked', () => {
  const stage = alone()
  expect(handsOverAfter(stage)).toBe(true)
  expect(handsOverAfter(stage)).toBe(false)
  stage.acknowledge(2, 10)
  expect(stage.leader().isHandingOver()).toBe(true)
})

test('there is no transfer while a follower is catching up', () => {
  const stage = alone({ elr: [2] })
  for (const durable of [1, 2, 3, 4]) {
    stage.acknowledge(3, durable)
    expect(handsOverAfter(stage, stage.lagMsMax / 4)).toBe(false)
  }
})

test('a replica in an offline directory does not count towards a transfer', () => {
  const stage = alone()
  stage.facts.set(nodeId(2), factsOf(2, { directoryIds: [] }))
  expect(handsOverAfter(stage)).toBe(false)
})

test('a transfer requires at least one ELR member', () => {
  expect(handsOverAfter(alone({ elr: [3] }))).toBe(true)
  expect(handsOverAfter(alone({ elr: [] }))).toBe(false)
})

test('there is no transfer while the leader can commit on its own', () => {
  expect(handsOverAfter(alone({ minIsr: 1 }))).toBe(false)
})

test('there is no transfer while too few followers are online, and a returning one gets time to join', () => {
  const stage = alone()
  stage.facts.set(nodeId(3), factsOf(3, { isActive: false }))
  expect(handsOverAfter(stage)).toBe(false)
  stage.facts.set(nodeId(3), factsOf(3))
  expect(handsOverAfter(stage, 1)).toBe(false)
  expect(handsOverAfter(stage)).toBe(true)
})

test('there is no transfer while an ISR expansion is pending', () => {
  const stage = alone()
  stage.acknowledge(2, 10)
  expect(stage.proposeIsr()).toEqual([1, 2])
  expect(handsOverAfter(stage)).toBe(false)
})

test.each([
  [5, true],
  [6, false],
])(
  'a transfer requires all acks=1 records to be committed: they end at %i, the high watermark is 5',
  (end, handsOver) => {
    const stage = alone()
    stage.leader().promised(offset(end))
    expect(handsOverAfter(stage)).toBe(handsOver)
  },
)

test('uncommitted records from the leader’s own earlier epoch prevent a transfer', () => {
  const stage = alone()
  stage.image({ isr: [1], elr: [2, 3], leaderEpoch: 2, partitionEpoch: 3 })
  expect(handsOverAfter(stage)).toBe(false)
})

test('uncommitted records inherited from another leader do not prevent a transfer', () => {
  const stage = alone()
  stage.image({ leader: 2, isr: [2], elr: [1, 3], leaderEpoch: 2, partitionEpoch: 3 })
  stage.image({ isr: [1], elr: [2, 3], leaderEpoch: 3, partitionEpoch: 4 })
  expect(handsOverAfter(stage)).toBe(true)
})
