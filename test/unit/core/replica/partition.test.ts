/** Tests the role changes of a replica and their effect on its high watermark. */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../src/base/id.ts'
import { Defect } from '../../../../src/base/assert.ts'
import { Stage } from './stage.ts'

test('a replica is leader, follower or idle according to the metadata', () => {
  const stage = new Stage()
  expect(stage.image({ leader: 1 })).toBe(true)
  expect(stage.partition.leader()).toBeDefined()
  expect(stage.image({ leader: 2, leaderEpoch: 2, partitionEpoch: 2 })).toBe(true)
  expect(stage.partition.following()).toEqual({ leaderId: 2, leaderEpoch: 2 })
  expect(stage.image({ leader: 'none', leaderEpoch: 3, partitionEpoch: 3 })).toBe(true)
  expect(stage.partition.following()).toBeUndefined()
  expect(stage.partition.leader()).toBeUndefined()
})

test('an ISR change is not a role change', () => {
  const stage = new Stage()
  stage.image()
  expect(stage.image({ isr: [1, 2], partitionEpoch: 2 })).toBe(false)
  const follower = new Stage(2)
  follower.image()
  expect(follower.image({ isr: [1, 2], partitionEpoch: 2 })).toBe(false)
})

test('a broker does not lead an epoch that was assigned to its previous incarnation', () => {
  const stage = new Stage()
  stage.image({ leaderEpoch: 5 }, { isPresent: false })
  expect(stage.partition.leader()).toBeUndefined()
  stage.image({ leaderEpoch: 5, partitionEpoch: 2 }, { isPresent: true })
  expect(stage.partition.leader()).toBeUndefined()
  stage.image({ leaderEpoch: 6, partitionEpoch: 3 }, { isPresent: true })
  expect(stage.partition.leader()).toBeDefined()
})

// Simulator seed 3091598627, scenario `groups`.
test('a replica does not follow until the image contains its broker’s registration', () => {
  const stage = new Stage(2)
  stage.image({}, { isPresent: false })
  expect(stage.partition.following()).toBeUndefined()
  expect(stage.image({}, { isPresent: true })).toBe(true)
  expect(stage.partition.following()).toEqual({ leaderId: 1, leaderEpoch: 1 })
})

test('a failed write ends leadership until a higher epoch', () => {
  const stage = new Stage()
  stage.image({ leaderEpoch: 5 })
  expect(stage.partition.storageFailed()).toBe(true)
  expect(stage.partition.storageFailed()).toBe(false)
  stage.image({ leaderEpoch: 5, isr: [1, 2], partitionEpoch: 2 })
  expect(stage.partition.leader()).toBeUndefined()
  stage.image({ leaderEpoch: 6, partitionEpoch: 3 })
  expect(stage.partition.leader()).toBeDefined()
})

test('a new leader epoch of the same leader starts without the followers’ durable offsets', () => {
  const stage = new Stage()
  stage.image()
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.acknowledge(3, 10)
  stage.image({ leaderEpoch: 2, partitionEpoch: 2 })
  stage.append(5)
  stage.acknowledge(2, 15)
  expect(stage.partition.highWatermark()).toBe(10)
  expect(stage.leader().epochStartOffset).toBe(10)
})

test('a leader keeps its high watermark when it becomes a follower and leads again', () => {
  const stage = new Stage()
  stage.image()
  stage.append(10)
  stage.acknowledge(2, 10)
  stage.acknowledge(3, 10)
  stage.image({ leader: 2, leaderEpoch: 2, partitionEpoch: 2 })
  expect(stage.partition.highWatermark()).toBe(10)
  stage.image({ leader: 1, leaderEpoch: 3, partitionEpoch: 3 })
  expect(stage.partition.highWatermark()).toBe(10)
})

test('a follower takes the leader’s high watermark, capped at its own log end offset', () => {
  const stage = new Stage(2)
  stage.image()
  stage.log.append(5, 1)
  expect(stage.partition.updateFollowerHighWatermark(offset(8))).toBe(true)
  expect(stage.partition.highWatermark()).toBe(5)
  expect(stage.partition.updateFollowerHighWatermark(offset(3))).toBe(false)
  expect(stage.partition.highWatermark()).toBe(5)
})

test('truncation clamps the high watermark to the log end offset', () => {
  const stage = new Stage(2)
  stage.image()
  stage.log.append(5, 1)
  stage.partition.updateFollowerHighWatermark(offset(5))
  stage.log.truncateTo(3)
  stage.partition.truncated()
  expect(stage.partition.highWatermark()).toBe(3)
})

test('records that a follower failed to write are not committed when it becomes leader', () => {
  const stage = new Stage(2)
  stage.image()
  stage.log.append(5, 1)
  stage.partition.updateFollowerHighWatermark(offset(5))
  stage.partition.storageFailed()
  stage.log.truncateTo(3) // The state of the log after its directory is reopened.
  stage.image({ leader: 2, leaderEpoch: 2, partitionEpoch: 2, isr: [2] }, { minIsr: 1 })
  stage.append(2, { isDurable: false })
  expect(stage.partition.highWatermark()).toBe(3)
})

test('a log reset raises the high watermark to the new log start offset', () => {
  const stage = new Stage(2)
  stage.image()
  stage.log.restartAt(40)
  stage.partition.truncated()
  expect(stage.partition.highWatermark()).toBe(40)
})

test('an older leader epoch is fenced and a newer one is unknown', () => {
  const stage = new Stage()
  stage.image({ leaderEpoch: 5 })
  expect(stage.partition.checkEpoch(epoch(4))).toBe('FENCED_LEADER_EPOCH')
  expect(stage.partition.checkEpoch(epoch(6))).toBe('UNKNOWN_LEADER_EPOCH')
  expect(stage.partition.checkEpoch(epoch(5))).toBe('right')
  expect(stage.partition.checkEpoch(undefined)).toBe('right')
  stage.image({ leader: 2, leaderEpoch: 6, partitionEpoch: 2 })
  expect(stage.partition.checkEpoch(undefined)).toBe('NOT_LEADER_OR_FOLLOWER')
})

test('a decreasing leader epoch fails an assertion', () => {
  const stage = new Stage()
  stage.image({ leaderEpoch: 5, partitionEpoch: 5 })
  expect(() => stage.image({ leaderEpoch: 4, partitionEpoch: 6 })).toThrow(Defect)
})
