/** Tests how a leader maintains the high watermark, the low watermark and the ISR. */
import { expect, test } from 'vitest'
import { brokerEpoch, nodeId, offset } from '../../../../src/base/id.ts'
import { present } from '../../../../src/base/assert.ts'
import { factsOf, firstBrokerEpoch, registered, Stage } from './stage.ts'

function leading(isr: readonly number[] = [1, 2, 3]): Stage {
  const stage = new Stage()
  stage.image({ isr })
  return stage
}

test('the high watermark is the smallest durable offset in the ISR', () => {
  const stage = leading()
  stage.append(10)
  stage.acknowledge(2, 10)
  expect(stage.partition.highWatermark()).toBe(0)
  stage.acknowledge(3, 4)
  expect(stage.partition.highWatermark()).toBe(4)
  stage.acknowledge(3, 10)
  expect(stage.partition.highWatermark()).toBe(10)
})

test('the leader’s own durable offset limits the high watermark', () => {
  const stage = leading()
  stage.append(10, { isDurable: false })
  stage.acknowledge(2, 10)
  stage.acknowledge(3, 10)
  expect(stage.partition.highWatermark()).toBe(0)
  stage.log.flush()
  expect(stage.leader().advance()).toBe(true)
  expect(stage.partition.highWatermark()).toBe(10)
})

test('an ISR member that has not fetched in this epoch holds back the high watermark', () => {
  const stage = leading()
  stage.append(10)
  stage.acknowledge(2, 10)
  expect(stage.partition.highWatermark()).toBe(0)
})

test('the high watermark does not advance while the committed ISR is below min.insync.replicas', () => {
  const stage = leading([1])
  stage.append(10)
  expect(stage.leader().hasEnoughInSync()).toBe(false)
  expect(stage.partition.highWatermark()).toBe(0)
  stage.acknowledge(2, 10)
  stage.image({ isr: [1, 2], partitionEpoch: 2 })
  expect(stage.partition.highWatermark()).toBe(10)
})

test('the high watermark does not decrease when a slower replica joins the ISR', () => {
  const stage = leading([1, 2])
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.image({ isr: [1, 2, 3], partitionEpoch: 2 })
  stage.acknowledge(3, 5)
  expect(stage.partition.highWatermark()).toBe(10)
})

test('a replica proposed for the ISR counts before the controller responds', () => {
  const stage = leading([1, 2])
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.acknowledge(3, 10)
  expect(stage.proposeIsr()).toEqual([1, 2, 3])
  stage.append(5)
  stage.acknowledge(2, 15)
  expect(stage.partition.highWatermark()).toBe(10)
  stage.acknowledge(3, 15)
  expect(stage.partition.highWatermark()).toBe(15)
})

test('a member proposed for removal counts until the metadata shows the removal', () => {
  const stage = leading()
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.leader().suspect(nodeId(3))
  expect(stage.proposeIsr()).toEqual([1, 2])
  expect(stage.partition.highWatermark()).toBe(0)
  stage.image({ isr: [1, 2], partitionEpoch: 2 })
  expect(stage.partition.highWatermark()).toBe(10)
})

test('a rejected proposal no longer counts towards the maximal ISR', () => {
  const stage = leading([1, 2])
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.acknowledge(3, 10)
  stage.proposeIsr()
  stage.append(5)
  stage.acknowledge(2, 15)
  stage.leader().proposalRefused(present(stage.leader().proposal(), 'the pending proposal'))
  expect(stage.partition.highWatermark()).toBe(15)
  expect(stage.leader().maximalIsr()).toEqual([1, 2])
})

test('only one ISR change is in flight at a time', () => {
  const stage = leading([1])
  stage.append(10)
  stage.acknowledge(2, 10)
  expect(stage.proposeIsr()).toEqual([1, 2])
  stage.acknowledge(3, 10)
  expect(stage.proposeIsr()).toBeUndefined()
})

test('a replica joins only when its durable offset reaches the high watermark', () => {
  const stage = leading([1, 2])
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.acknowledge(3, 9)
  expect(stage.proposeIsr()).toBeUndefined()
  stage.acknowledge(3, 10)
  expect(stage.proposeIsr()).toEqual([1, 2, 3])
})

test('a replica joins only when its durable offset reaches the start of the leader epoch', () => {
  const stage = new Stage()
  stage.log.append(10, 1)
  stage.log.flush()
  stage.image({ isr: [1], leaderEpoch: 2 })
  stage.acknowledge(2, 9)
  expect(stage.partition.highWatermark()).toBe(0)
  expect(stage.proposeIsr()).toBeUndefined()
  stage.acknowledge(2, 10)
  expect(stage.proposeIsr()).toEqual([1, 2])
})

test('a replica joins only when its log start offset has reached the leader’s', () => {
  const stage = leading([1, 2])
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.log.startAt(5)
  stage.acknowledge(3, 10, firstBrokerEpoch(3), 4)
  expect(stage.proposeIsr()).toBeUndefined()
  stage.acknowledge(3, 10, firstBrokerEpoch(3), 5)
  expect(stage.proposeIsr()).toEqual([1, 2, 3])
})

test('the low watermark waits for both ISR and ELR members', () => {
  const stage = leading([1, 2])
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.log.startAt(5)
  expect(stage.leader().lowWatermark()).toBe(0)
  stage.acknowledge(2, 10, firstBrokerEpoch(2), 5)
  expect(stage.leader().lowWatermark()).toBe(5)
  stage.image({ isr: [1], elr: [3], partitionEpoch: 2 })
  expect(stage.leader().lowWatermark()).toBe(0)
  stage.acknowledge(3, 10, firstBrokerEpoch(3), 5)
  expect(stage.leader().lowWatermark()).toBe(5)
})

test('a replica may rebuild its log only when it is in neither the maximal ISR nor the ELR', () => {
  const stage = leading([1, 2])
  const mayRebuild = (): boolean => stage.leader().mayRebuild(nodeId(3), offset(4))
  stage.append(10)
  stage.acknowledge(2, 10)
  expect(mayRebuild()).toBe(true)
  stage.acknowledge(3, 10)
  expect(stage.proposeIsr()).toEqual([1, 2, 3])
  stage.acknowledge(3, 4) // Its disk has lost records.
  expect(mayRebuild()).toBe(false)
  stage.image({ isr: [1, 2, 3], partitionEpoch: 2 })
  expect(mayRebuild()).toBe(false)
  stage.image({ isr: [1], elr: [3], partitionEpoch: 3 })
  expect(mayRebuild()).toBe(false)
  stage.image({ isr: [1, 2], partitionEpoch: 4 })
  expect(mayRebuild()).toBe(true)
  stage.acknowledge(3, 10)
  expect(mayRebuild()).toBe(false)
})

// Simulator seed 979632497, scenario `transactions`.
test('a corrupt ELR member loses its eligibility and may rebuild, even before the high watermark is known', () => {
  const stage = new Stage()
  stage.log.append(10, 1)
  stage.log.flush()
  stage.image({ isr: [1], elr: [2], leaderEpoch: 2 })
  stage.acknowledge(2, 0)
  stage.reportCorruption(2)
  const mayRebuild = (): boolean => stage.leader().mayRebuild(nodeId(2), offset(0))
  expect(stage.partition.highWatermark()).toBe(0)
  expect(mayRebuild()).toBe(false)
  expect(stage.proposeIsr()).toEqual([1])
  expect(stage.leader().proposal()?.lacking).toBe(2)
  stage.image({ isr: [1], leaderEpoch: 2, partitionEpoch: 2 })
  expect(mayRebuild()).toBe(true)
  stage.acknowledge(2, 10)
  expect(stage.proposeIsr()).toEqual([1, 2])
  expect(mayRebuild()).toBe(false)
})

test('a corrupt member leaves the ISR immediately, and rejoins only when it reports an intact log', () => {
  const stage = leading()
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.acknowledge(3, 10)
  stage.reportCorruption(3)
  expect(stage.proposeIsr()).toEqual([1, 2])
  stage.image({ isr: [1, 2], partitionEpoch: 2 })
  expect(stage.proposeIsr()).toBeUndefined()
  stage.acknowledge(3, 10)
  expect(stage.proposeIsr()).toEqual([1, 2, 3])
})

test('a fenced broker, or one with a different broker epoch, is not proposed for the ISR', () => {
  const stage = leading([1, 2])
  stage.acknowledge(2, 0)
  stage.acknowledge(3, 0)
  stage.facts.set(nodeId(3), factsOf(3, { isActive: false }))
  expect(stage.proposeIsr()).toBeUndefined()
  stage.facts.set(nodeId(3), factsOf(3, { epoch: brokerEpoch(999) }))
  expect(stage.proposeIsr()).toBeUndefined()
})

test('a replica in an offline directory is not proposed for the ISR and does not block others', () => {
  const stage = leading([1])
  stage.acknowledge(2, 0)
  stage.acknowledge(3, 0)
  stage.facts.set(nodeId(2), factsOf(2, { directoryIds: [] }))
  expect(stage.proposeIsr()).toEqual([1, 3])
})

test('a lagging follower is not proposed for the ISR although it has reached a stalled high watermark', () => {
  const stage = leading([1])
  stage.acknowledge(2, 0)
  stage.append(10)
  stage.nowMs = 10_001
  expect(stage.proposeIsr()).toBeUndefined()
})

test('a follower’s new incarnation starts without a durable offset', () => {
  const stage = leading()
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.acknowledge(3, 8)
  stage.leader().brokerRegistered(nodeId(3), brokerEpoch(500), stage.nowMs)
  expect(stage.leader().follower(nodeId(3))?.durableOffset).toBeUndefined()
  stage.append(5)
  stage.acknowledge(2, 15)
  expect(stage.partition.highWatermark()).toBe(8)
  expect(stage.leader().isStale(nodeId(3), firstBrokerEpoch(3))).toBe(true)
  stage.acknowledge(3, 15, brokerEpoch(500))
  expect(stage.partition.highWatermark()).toBe(15)
})

test('a fetch with a newer broker epoch than the metadata resets the follower’s state', () => {
  const stage = leading()
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.acknowledge(3, 5)
  stage.acknowledge(3, 2, brokerEpoch(500))
  expect(stage.leader().follower(nodeId(3))?.durableOffset).toBe(2)
})

test('a follower that lags for replica.lag.time.max.ms is proposed for removal', () => {
  const stage = leading()
  stage.acknowledge(2, 0)
  stage.acknowledge(3, 0)
  stage.nowMs = 5_000
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.nowMs = 15_000
  expect(stage.proposeIsr()).toBeUndefined()
  stage.nowMs = 15_001
  expect(stage.proposeIsr()).toEqual([1, 2])
})

test('a follower that is always one fetch behind stays in the ISR', () => {
  const stage = leading([1, 2])
  for (let round = 1; round <= 30; round++) {
    stage.nowMs += 1_000
    stage.append(10)
    stage.acknowledge(2, 10 * (round - 1))
    expect(stage.proposeIsr()).toBeUndefined()
  }
})

test('a silent follower of an idle partition stays in the ISR', () => {
  const stage = leading([1, 2])
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.nowMs = 1_000_000
  expect(stage.proposeIsr()).toBeUndefined()
})

test('a fetch clears the suspicion of a follower', () => {
  const stage = leading([1, 2])
  stage.leader().suspect(nodeId(2))
  stage.acknowledge(2, 0)
  expect(stage.proposeIsr()).toBeUndefined()
})

test('a proposal carries the broker epoch from each member’s fetches', () => {
  const stage = leading([1, 2])
  stage.acknowledge(2, 0, brokerEpoch(700))
  stage.acknowledge(3, 0)
  stage.proposeIsr()
  expect(stage.leader().proposal()?.newIsr).toEqual([
    { brokerId: 1, brokerEpoch: firstBrokerEpoch(1) },
    { brokerId: 2, brokerEpoch: 700 },
    { brokerId: 3, brokerEpoch: firstBrokerEpoch(3) },
  ])
})

test('the state of an unassigned replica is dropped', () => {
  const stage = leading([1, 2])
  stage.image({ replicas: [1, 2], isr: [1, 2], partitionEpoch: 2 })
  expect(stage.leader().follower(nodeId(3))).toBeUndefined()
  expect(registered({ replicas: [1, 2] }).isr).toEqual([1, 2])
  expect(stage.leader().highWatermark()).toBe(offset(0))
})

test('a read needs every follower in the maximal ISR to confirm its round or a later one', () => {
  const stage = leading([1, 2])
  const { confirmations } = stage.leader()
  const [first, second] = [confirmations.begin(0), confirmations.begin(0)]
  confirmations.confirm(nodeId(2), first)
  expect([first, second].map((round) => confirmations.isConfirmed(round))).toEqual([true, false])
  stage.acknowledge(2, 0)
  stage.acknowledge(3, 0)
  expect(stage.proposeIsr()).toEqual([1, 2, 3])
  confirmations.confirm(nodeId(2), second)
  expect(confirmations.isConfirmed(second)).toBe(false)
  confirmations.confirm(nodeId(3), second)
  expect(confirmations.isConfirmed(second)).toBe(true)
})
