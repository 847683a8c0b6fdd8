/** Tests how a leader maintains the high watermark, the low watermark and the ISR. */
import { expect, test } from 'vitest'
import { brokerEpoch, nodeId, offset } from '../../../../../src/base/id.ts'
import { present } from '../../../../../src/base/assert.ts'
import {
  brokerInfoOf,
  firstBrokerEpoch,
  registered,
  PartitionFixture,
} from './partition-fixture.ts'

function leading(isr: readonly number[] = [1, 2, 3]): PartitionFixture {
  const fixture = new PartitionFixture()
  fixture.image({ isr })
  return fixture
}

test('the high watermark is the smallest durable offset in the ISR', () => {
  const fixture = leading()
  fixture.append(10)
  fixture.acknowledge(2, 10)
  expect(fixture.partition.highWatermark()).toBe(0)
  fixture.acknowledge(3, 4)
  expect(fixture.partition.highWatermark()).toBe(4)
  fixture.acknowledge(3, 10)
  expect(fixture.partition.highWatermark()).toBe(10)
})

test('the leader’s own durable offset limits the high watermark', () => {
  const fixture = leading()
  fixture.append(10, { isDurable: false })
  fixture.acknowledge(2, 10)
  fixture.acknowledge(3, 10)
  expect(fixture.partition.highWatermark()).toBe(0)
  fixture.log.flush()
  expect(fixture.leader().advanceHighWatermark()).toBe(true)
  expect(fixture.partition.highWatermark()).toBe(10)
})

test('an ISR member that has not fetched in this epoch holds back the high watermark', () => {
  const fixture = leading()
  fixture.append(10)
  fixture.acknowledge(2, 10)
  expect(fixture.partition.highWatermark()).toBe(0)
})

test('the high watermark does not advance while the committed ISR is below min.insync.replicas', () => {
  const fixture = leading([1])
  fixture.append(10)
  expect(fixture.leader().hasEnoughInSync()).toBe(false)
  expect(fixture.partition.highWatermark()).toBe(0)
  fixture.acknowledge(2, 10)
  fixture.image({ isr: [1, 2], partitionEpoch: 2 })
  expect(fixture.partition.highWatermark()).toBe(10)
})

test('the high watermark does not decrease when a slower replica joins the ISR', () => {
  const fixture = leading([1, 2])
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.image({ isr: [1, 2, 3], partitionEpoch: 2 })
  fixture.acknowledge(3, 5)
  expect(fixture.partition.highWatermark()).toBe(10)
})

test('a replica proposed for the ISR counts before the controller responds', () => {
  const fixture = leading([1, 2])
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.acknowledge(3, 10)
  expect(fixture.proposeIsr()).toEqual([1, 2, 3])
  fixture.append(5)
  fixture.acknowledge(2, 15)
  expect(fixture.partition.highWatermark()).toBe(10)
  fixture.acknowledge(3, 15)
  expect(fixture.partition.highWatermark()).toBe(15)
})

test('a member proposed for removal counts until the metadata shows the removal', () => {
  const fixture = leading()
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.leader().suspect(nodeId(3))
  expect(fixture.proposeIsr()).toEqual([1, 2])
  expect(fixture.partition.highWatermark()).toBe(0)
  fixture.image({ isr: [1, 2], partitionEpoch: 2 })
  expect(fixture.partition.highWatermark()).toBe(10)
})

test('a rejected proposal no longer counts towards the maximal ISR', () => {
  const fixture = leading([1, 2])
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.acknowledge(3, 10)
  fixture.proposeIsr()
  fixture.append(5)
  fixture.acknowledge(2, 15)
  fixture.leader().proposalRefused(present(fixture.leader().proposal(), 'the pending proposal'))
  expect(fixture.partition.highWatermark()).toBe(15)
  expect(fixture.leader().maximalIsr()).toEqual([1, 2])
})

test('only one ISR change is in flight at a time', () => {
  const fixture = leading([1])
  fixture.append(10)
  fixture.acknowledge(2, 10)
  expect(fixture.proposeIsr()).toEqual([1, 2])
  fixture.acknowledge(3, 10)
  expect(fixture.proposeIsr()).toBeUndefined()
})

test('a replica joins only when its durable offset reaches the high watermark', () => {
  const fixture = leading([1, 2])
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.acknowledge(3, 9)
  expect(fixture.proposeIsr()).toBeUndefined()
  fixture.acknowledge(3, 10)
  expect(fixture.proposeIsr()).toEqual([1, 2, 3])
})

test('a replica joins only when its durable offset reaches the start of the leader epoch', () => {
  const fixture = new PartitionFixture()
  fixture.log.append(10, 1)
  fixture.log.flush()
  fixture.image({ isr: [1], leaderEpoch: 2 })
  fixture.acknowledge(2, 9)
  expect(fixture.partition.highWatermark()).toBe(0)
  expect(fixture.proposeIsr()).toBeUndefined()
  fixture.acknowledge(2, 10)
  expect(fixture.proposeIsr()).toEqual([1, 2])
})

test('a replica joins only when its log start offset has reached the leader’s', () => {
  const fixture = leading([1, 2])
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.log.startAt(5)
  fixture.acknowledge(3, 10, firstBrokerEpoch(3), 4)
  expect(fixture.proposeIsr()).toBeUndefined()
  fixture.acknowledge(3, 10, firstBrokerEpoch(3), 5)
  expect(fixture.proposeIsr()).toEqual([1, 2, 3])
})

test('the low watermark waits for both ISR and ELR members', () => {
  const fixture = leading([1, 2])
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.log.startAt(5)
  expect(fixture.leader().lowWatermark()).toBe(0)
  fixture.acknowledge(2, 10, firstBrokerEpoch(2), 5)
  expect(fixture.leader().lowWatermark()).toBe(5)
  fixture.image({ isr: [1], elr: [3], partitionEpoch: 2 })
  expect(fixture.leader().lowWatermark()).toBe(0)
  fixture.acknowledge(3, 10, firstBrokerEpoch(3), 5)
  expect(fixture.leader().lowWatermark()).toBe(5)
})

test('a fenced broker, or one with a different broker epoch, is not proposed for the ISR', () => {
  const fixture = leading([1, 2])
  fixture.acknowledge(2, 0)
  fixture.acknowledge(3, 0)
  fixture.brokers.set(nodeId(3), brokerInfoOf(3, { isActive: false }))
  expect(fixture.proposeIsr()).toBeUndefined()
  fixture.brokers.set(nodeId(3), brokerInfoOf(3, { epoch: brokerEpoch(999) }))
  expect(fixture.proposeIsr()).toBeUndefined()
})

test('a replica in an offline directory is not proposed for the ISR and does not block others', () => {
  const fixture = leading([1])
  fixture.acknowledge(2, 0)
  fixture.acknowledge(3, 0)
  fixture.brokers.set(nodeId(2), brokerInfoOf(2, { directoryIds: [] }))
  expect(fixture.proposeIsr()).toEqual([1, 3])
})

test('a lagging follower is not proposed for the ISR although it has reached a stalled high watermark', () => {
  const fixture = leading([1])
  fixture.acknowledge(2, 0)
  fixture.append(10)
  fixture.nowMs = 10_001
  expect(fixture.proposeIsr()).toBeUndefined()
})

test('a follower’s new incarnation starts without a durable offset', () => {
  const fixture = leading()
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.acknowledge(3, 8)
  fixture.leader().brokerRegistered(nodeId(3), brokerEpoch(500), fixture.nowMs)
  expect(fixture.leader().follower(nodeId(3))?.durableOffset).toBeUndefined()
  fixture.append(5)
  fixture.acknowledge(2, 15)
  expect(fixture.partition.highWatermark()).toBe(8)
  expect(fixture.leader().isStale(nodeId(3), firstBrokerEpoch(3))).toBe(true)
  fixture.acknowledge(3, 15, brokerEpoch(500))
  expect(fixture.partition.highWatermark()).toBe(15)
})

test('a fetch with a newer broker epoch than the metadata resets the follower’s state', () => {
  const fixture = leading()
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.acknowledge(3, 5)
  fixture.acknowledge(3, 2, brokerEpoch(500))
  expect(fixture.leader().follower(nodeId(3))?.durableOffset).toBe(2)
})

test('a follower that lags for replica.lag.time.max.ms is proposed for removal', () => {
  const fixture = leading()
  fixture.acknowledge(2, 0)
  fixture.acknowledge(3, 0)
  fixture.nowMs = 5_000
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.nowMs = 15_000
  expect(fixture.proposeIsr()).toBeUndefined()
  fixture.nowMs = 15_001
  expect(fixture.proposeIsr()).toEqual([1, 2])
})

test('a follower that is always one fetch behind stays in the ISR', () => {
  const fixture = leading([1, 2])
  for (let round = 1; round <= 30; round++) {
    fixture.nowMs += 1_000
    fixture.append(10)
    fixture.acknowledge(2, 10 * (round - 1))
    expect(fixture.proposeIsr()).toBeUndefined()
  }
})

test('a silent follower of an idle partition stays in the ISR', () => {
  const fixture = leading([1, 2])
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.nowMs = 1_000_000
  expect(fixture.proposeIsr()).toBeUndefined()
})

test('a fetch clears the suspicion of a follower', () => {
  const fixture = leading([1, 2])
  fixture.leader().suspect(nodeId(2))
  fixture.acknowledge(2, 0)
  expect(fixture.proposeIsr()).toBeUndefined()
})

test('a proposal carries the broker epoch from each member’s fetches', () => {
  const fixture = leading([1, 2])
  fixture.acknowledge(2, 0, brokerEpoch(700))
  fixture.acknowledge(3, 0)
  fixture.proposeIsr()
  expect(fixture.leader().proposal()?.newIsr).toEqual([
    { brokerId: 1, brokerEpoch: firstBrokerEpoch(1) },
    { brokerId: 2, brokerEpoch: 700 },
    { brokerId: 3, brokerEpoch: firstBrokerEpoch(3) },
  ])
})

test('the state of an unassigned replica is dropped', () => {
  const fixture = leading([1, 2])
  fixture.image({ replicas: [1, 2], isr: [1, 2], partitionEpoch: 2 })
  expect(fixture.leader().follower(nodeId(3))).toBeUndefined()
  expect(registered({ replicas: [1, 2] }).isr).toEqual([1, 2])
  expect(fixture.leader().highWatermark()).toBe(offset(0))
})

test('a read needs every follower in the maximal ISR to confirm its round or a later one', () => {
  const fixture = leading([1, 2])
  const { confirmations } = fixture.leader()
  const [first, second] = [confirmations.begin(0), confirmations.begin(0)]
  confirmations.confirm(nodeId(2), first)
  expect([first, second].map((round) => confirmations.isConfirmed(round))).toEqual([true, false])
  fixture.acknowledge(2, 0)
  fixture.acknowledge(3, 0)
  expect(fixture.proposeIsr()).toEqual([1, 2, 3])
  confirmations.confirm(nodeId(2), second)
  expect(confirmations.isConfirmed(second)).toBe(false)
  confirmations.confirm(nodeId(3), second)
  expect(confirmations.isConfirmed(second)).toBe(true)
})
