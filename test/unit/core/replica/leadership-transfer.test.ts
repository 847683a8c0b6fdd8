/** Tests when an isolated leader transfers leadership to an ELR member. */
import { expect, test } from 'vitest'
import { nodeId, offset } from '../../../../src/base/id.ts'
import { brokerInfoOf, PartitionFixture } from './partition-fixture.ts'

/** Broker 1 leads with five committed and five uncommitted records, and has removed its followers from the ISR. */
function isolatedLeader({ elr = [2, 3], minIsr = 2 } = {}): PartitionFixture {
  const fixture = new PartitionFixture()
  fixture.image({}, { minIsr })
  fixture.append(10)
  for (const id of [2, 3]) fixture.acknowledge(id, 5)
  fixture.nowMs += fixture.lagMsMax + 1
  fixture.image({ isr: [1], elr, partitionEpoch: 2 }, { minIsr })
  return fixture
}

/** Checks for a transfer now, and again after `ms`. */
function transfersAfter(fixture: PartitionFixture, ms = fixture.lagMsMax / 2): boolean {
  const { brokers, lagMsMax } = fixture
  const decide = (): boolean =>
    fixture.leader().decideLeadershipTransfer({
      brokers: (id) => brokers.get(id),
      nowMs: fixture.nowMs,
      lagMsMax,
    })
  if (decide()) return true
  fixture.nowMs += ms
  return decide()
}

test('an isolated leader transfers leadership after half of replica.lag.time.max.ms', () => {
  const fixture = isolatedLeader()
  expect(transfersAfter(fixture, fixture.lagMsMax / 2 - 1)).toBe(false)
  expect(transfersAfter(fixture, 1)).toBe(true)
})

test('a transfer is decided once per epoch and is never revoked', () => {
  const fixture = isolatedLeader()
  expect(transfersAfter(fixture)).toBe(true)
  expect(transfersAfter(fixture)).toBe(false)
  fixture.acknowledge(2, 10)
  expect(fixture.leader().isTransferringLeadership()).toBe(true)
})

test('there is no transfer while a follower is catching up', () => {
  const fixture = isolatedLeader({ elr: [2] })
  for (const durable of [1, 2, 3, 4]) {
    fixture.acknowledge(3, durable)
    expect(transfersAfter(fixture, fixture.lagMsMax / 4)).toBe(false)
  }
})

test('a replica in an offline directory does not count towards a transfer', () => {
  const fixture = isolatedLeader()
  fixture.brokers.set(nodeId(2), brokerInfoOf(2, { directoryIds: [] }))
  expect(transfersAfter(fixture)).toBe(false)
})

test('a transfer requires at least one ELR member', () => {
  expect(transfersAfter(isolatedLeader({ elr: [3] }))).toBe(true)
  expect(transfersAfter(isolatedLeader({ elr: [] }))).toBe(false)
})

test('there is no transfer while the leader can commit on its own', () => {
  expect(transfersAfter(isolatedLeader({ minIsr: 1 }))).toBe(false)
})

test('there is no transfer while too few followers are online, and a returning one gets time to join', () => {
  const fixture = isolatedLeader()
  fixture.brokers.set(nodeId(3), brokerInfoOf(3, { isActive: false }))
  expect(transfersAfter(fixture)).toBe(false)
  fixture.brokers.set(nodeId(3), brokerInfoOf(3))
  expect(transfersAfter(fixture, 1)).toBe(false)
  expect(transfersAfter(fixture)).toBe(true)
})

test('there is no transfer while an ISR expansion is pending', () => {
  const fixture = isolatedLeader()
  fixture.acknowledge(2, 10)
  expect(fixture.proposeIsr()).toEqual([1, 2])
  expect(transfersAfter(fixture)).toBe(false)
})

test.each([
  [5, true],
  [6, false],
])(
  'a transfer requires all acks=1 records to be committed: they end at %i, the high watermark is 5',
  (end, transfers) => {
    const fixture = isolatedLeader()
    fixture.leader().ackedWithoutReplication(offset(end))
    expect(transfersAfter(fixture)).toBe(transfers)
  },
)

test('uncommitted records from the leader’s own earlier epoch prevent a transfer', () => {
  const fixture = isolatedLeader()
  fixture.image({ isr: [1], elr: [2, 3], leaderEpoch: 2, partitionEpoch: 3 })
  expect(transfersAfter(fixture)).toBe(false)
})

test('uncommitted records inherited from another leader do not prevent a transfer', () => {
  const fixture = isolatedLeader()
  fixture.image({ leader: 2, isr: [2], elr: [1, 3], leaderEpoch: 2, partitionEpoch: 3 })
  fixture.image({ isr: [1], elr: [2, 3], leaderEpoch: 3, partitionEpoch: 4 })
  expect(transfersAfter(fixture)).toBe(true)
})
