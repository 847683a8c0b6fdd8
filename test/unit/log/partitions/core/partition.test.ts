/** Tests the role changes of a replica and their effect on its high watermark. */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../../src/base/id.ts'
import { Defect } from '../../../../../src/base/assert.ts'
import { PartitionFixture } from './partition-fixture.ts'

test('a replica is leader, follower or idle according to the metadata', () => {
  const fixture = new PartitionFixture()
  expect(fixture.image({ leader: 1 })).toBe(true)
  expect(fixture.partition.leader()).toBeDefined()
  expect(fixture.image({ leader: 2, leaderEpoch: 2, partitionEpoch: 2 })).toBe(true)
  expect(fixture.partition.following()).toEqual({ leaderId: 2, leaderEpoch: 2 })
  expect(fixture.image({ leader: 'none', leaderEpoch: 3, partitionEpoch: 3 })).toBe(true)
  expect(fixture.partition.following()).toBeUndefined()
  expect(fixture.partition.leader()).toBeUndefined()
})

test('an ISR change is not a role change', () => {
  const fixture = new PartitionFixture()
  fixture.image()
  expect(fixture.image({ isr: [1, 2], partitionEpoch: 2 })).toBe(false)
  const follower = new PartitionFixture(2)
  follower.image()
  expect(follower.image({ isr: [1, 2], partitionEpoch: 2 })).toBe(false)
})

test('a broker does not lead an epoch that was assigned to its previous incarnation', () => {
  const fixture = new PartitionFixture()
  fixture.image({ leaderEpoch: 5 }, { isPresent: false })
  expect(fixture.partition.leader()).toBeUndefined()
  fixture.image({ leaderEpoch: 5, partitionEpoch: 2 }, { isPresent: true })
  expect(fixture.partition.leader()).toBeUndefined()
  fixture.image({ leaderEpoch: 6, partitionEpoch: 3 }, { isPresent: true })
  expect(fixture.partition.leader()).toBeDefined()
})

// Simulator seed 3091598627, scenario `groups`.
test('a replica does not follow until the image contains its broker’s registration', () => {
  const fixture = new PartitionFixture(2)
  fixture.image({}, { isPresent: false })
  expect(fixture.partition.following()).toBeUndefined()
  expect(fixture.image({}, { isPresent: true })).toBe(true)
  expect(fixture.partition.following()).toEqual({ leaderId: 1, leaderEpoch: 1 })
})

test('a failed write ends leadership until a higher epoch', () => {
  const fixture = new PartitionFixture()
  fixture.image({ leaderEpoch: 5 })
  expect(fixture.partition.storageFailed()).toBe(true)
  expect(fixture.partition.storageFailed()).toBe(false)
  fixture.image({ leaderEpoch: 5, isr: [1, 2], partitionEpoch: 2 })
  expect(fixture.partition.leader()).toBeUndefined()
  fixture.image({ leaderEpoch: 6, partitionEpoch: 3 })
  expect(fixture.partition.leader()).toBeDefined()
})

test('a new leader epoch of the same leader starts without the followers’ durable offsets', () => {
  const fixture = new PartitionFixture()
  fixture.image()
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.acknowledge(3, 10)
  fixture.image({ leaderEpoch: 2, partitionEpoch: 2 })
  fixture.append(5)
  fixture.acknowledge(2, 15)
  expect(fixture.partition.highWatermark()).toBe(10)
  expect(fixture.leader().epochStartOffset).toBe(10)
})

test('a leader keeps its high watermark when it becomes a follower and leads again', () => {
  const fixture = new PartitionFixture()
  fixture.image()
  fixture.append(10)
  fixture.acknowledge(2, 10)
  fixture.acknowledge(3, 10)
  fixture.image({ leader: 2, leaderEpoch: 2, partitionEpoch: 2 })
  expect(fixture.partition.highWatermark()).toBe(10)
  fixture.image({ leader: 1, leaderEpoch: 3, partitionEpoch: 3 })
  expect(fixture.partition.highWatermark()).toBe(10)
})

test('a follower takes the leader’s high watermark, capped at its own log end offset', () => {
  const fixture = new PartitionFixture(2)
  fixture.image()
  fixture.log.append(5, 1)
  expect(fixture.partition.updateFollowerHighWatermark(offset(8))).toBe(true)
  expect(fixture.partition.highWatermark()).toBe(5)
  expect(fixture.partition.updateFollowerHighWatermark(offset(3))).toBe(false)
  expect(fixture.partition.highWatermark()).toBe(5)
})

test('truncation clamps the high watermark to the log end offset', () => {
  const fixture = new PartitionFixture(2)
  fixture.image()
  fixture.log.append(5, 1)
  fixture.partition.updateFollowerHighWatermark(offset(5))
  fixture.log.truncateTo(3)
  fixture.partition.truncated()
  expect(fixture.partition.highWatermark()).toBe(3)
})

test('records that a follower failed to write are not committed when it becomes leader', () => {
  const fixture = new PartitionFixture(2)
  fixture.image()
  fixture.log.append(5, 1)
  fixture.partition.updateFollowerHighWatermark(offset(5))
  fixture.partition.storageFailed()
  fixture.log.truncateTo(3) // The state of the log after its directory is reopened.
  fixture.image({ leader: 2, leaderEpoch: 2, partitionEpoch: 2, isr: [2] }, { minIsr: 1 })
  fixture.append(2, { isDurable: false })
  expect(fixture.partition.highWatermark()).toBe(3)
})

test('a log reset raises the high watermark to the new log start offset', () => {
  const fixture = new PartitionFixture(2)
  fixture.image()
  fixture.log.restartAt(40)
  fixture.partition.truncated()
  expect(fixture.partition.highWatermark()).toBe(40)
})

test('an older leader epoch is fenced and a newer one is unknown', () => {
  const fixture = new PartitionFixture()
  fixture.image({ leaderEpoch: 5 })
  expect(fixture.partition.checkEpoch(epoch(4))).toBe('FENCED_LEADER_EPOCH')
  expect(fixture.partition.checkEpoch(epoch(6))).toBe('UNKNOWN_LEADER_EPOCH')
  expect(fixture.partition.checkEpoch(epoch(5))).toBe('right')
  expect(fixture.partition.checkEpoch(undefined)).toBe('right')
  fixture.image({ leader: 2, leaderEpoch: 6, partitionEpoch: 2 })
  expect(fixture.partition.checkEpoch(undefined)).toBe('NOT_LEADER_OR_FOLLOWER')
})

test('a decreasing leader epoch fails an assertion', () => {
  const fixture = new PartitionFixture()
  fixture.image({ leaderEpoch: 5, partitionEpoch: 5 })
  expect(() => fixture.image({ leaderEpoch: 4, partitionEpoch: 6 })).toThrow(Defect)
})
