/** Tests when a demoted leader is ready to transfer leadership to an ELR member. */
import { expect, test } from 'vitest'
import { nodeId, offset } from '../../../../../src/base/id.ts'
import { severityOf } from '../../../../../src/protocol/core/api/demotion.ts'
import { brokerInfoOf, PartitionFixture } from './partition-fixture.ts'

/** Broker 1 leads with five committed and five uncommitted records, and has removed its followers from the ISR. */
function isolatedLeader({ elr = [2, 3] } = {}): PartitionFixture {
  const fixture = new PartitionFixture()
  fixture.image({}, { minIsr: 2 })
  fixture.append(10)
  for (const id of [2, 3]) fixture.acknowledge(id, 5)
  fixture.nowMs += fixture.lagMsMax + 1
  fixture.image({ isr: [1], elr, partitionEpoch: 2 }, { minIsr: 2 })
  return fixture
}

function isReady(fixture: PartitionFixture, isDemoted = true): boolean {
  const brokers = fixture.brokers.get.bind(fixture.brokers)
  const leader = fixture.leader()
  leader.prepareTransfer(severityOf(isDemoted ? 'slow-link' : undefined), brokers)
  return leader.isTransferringLeadership() && !leader.mayLoseRecordsInTransfer(brokers)
}

test('a leader transfers leadership only while it is demoted', () => {
  const fixture = isolatedLeader()
  expect(isReady(fixture)).toBe(true)
  expect(isReady(fixture, false)).toBe(false)
})

test('uncommitted acks=1 records allow a transfer once every possible successor has them', () => {
  const fixture = isolatedLeader()
  fixture.leader().ackedWithoutReplication(offset(10))
  fixture.acknowledge(3, 10)
  expect(isReady(fixture)).toBe(false)
  fixture.acknowledge(2, 10)
  expect(isReady(fixture)).toBe(true)
})

test('a replica in an offline directory does not count towards a transfer', () => {
  const fixture = isolatedLeader()
  fixture.brokers.set(nodeId(2), brokerInfoOf(2, { directoryIds: [] }))
  expect(isReady(fixture)).toBe(false)
})

test('a transfer requires at least one ELR member', () => {
  expect(isReady(isolatedLeader({ elr: [3] }))).toBe(true)
  expect(isReady(isolatedLeader({ elr: [] }))).toBe(false)
})

test('there is no transfer while too few followers are online', () => {
  const fixture = isolatedLeader()
  fixture.brokers.set(nodeId(3), brokerInfoOf(3, { isActive: false }))
  expect(isReady(fixture)).toBe(false)
  fixture.brokers.set(nodeId(3), brokerInfoOf(3))
  expect(isReady(fixture)).toBe(true)
})

test.each([
  [5, true],
  [6, false],
])(
  'a transfer requires all acks=1 records to be committed: they end at %i, the high watermark is 5',
  (end, transfers) => {
    const fixture = isolatedLeader()
    fixture.leader().ackedWithoutReplication(offset(end))
    expect(isReady(fixture)).toBe(transfers)
  },
)

test('uncommitted records from the leader’s own earlier epoch prevent a transfer', () => {
  const fixture = isolatedLeader()
  fixture.image({ isr: [1], elr: [2, 3], leaderEpoch: 2, partitionEpoch: 3 })
  expect(isReady(fixture)).toBe(false)
})

test('uncommitted records inherited from another leader do not prevent a transfer', () => {
  const fixture = isolatedLeader()
  fixture.image({ leader: 2, isr: [2], elr: [1, 3], leaderEpoch: 2, partitionEpoch: 3 })
  fixture.image({ isr: [1], elr: [2, 3], leaderEpoch: 3, partitionEpoch: 4 })
  expect(isReady(fixture)).toBe(true)
})
