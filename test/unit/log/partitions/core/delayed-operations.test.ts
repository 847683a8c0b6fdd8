/** Tests the completion conditions of delayed produces and fetches. */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../../src/base/id.ts'
import {
  appendStatus,
  canCompleteFetch,
  appendTimeoutCode,
} from '../../../../../src/log/partitions/core/delayed-operations.ts'
import { PartitionFixture } from './partition-fixture.ts'

function appended(): PartitionFixture {
  const fixture = new PartitionFixture()
  fixture.image()
  fixture.append(10)
  return fixture
}

const delayed = { leaderEpoch: epoch(1), endOffset: offset(10) }

test('an append completes when the high watermark reaches its end', () => {
  const fixture = appended()
  fixture.acknowledge(2, 10)
  fixture.acknowledge(3, 9)
  expect(appendStatus(fixture.partition, fixture.log, delayed)).toBe('wait')
  fixture.acknowledge(3, 10)
  expect(appendStatus(fixture.partition, fixture.log, delayed)).toBe('done')
})

test('after a leader change, an append is unsure until the new leader commits it', () => {
  const fixture = appended()
  fixture.image({ leader: 2, leaderEpoch: 2, partitionEpoch: 2 })
  expect(appendStatus(fixture.partition, fixture.log, delayed)).toBe('unsure')
  fixture.partition.updateFollowerHighWatermark(offset(10))
  expect(appendStatus(fixture.partition, fixture.log, delayed)).toBe('done')
})

test('a truncated append is lost, even if other records reuse its offsets', () => {
  const fixture = appended()
  fixture.image({ leader: 2, leaderEpoch: 2, partitionEpoch: 2 })
  fixture.log.truncateTo(8)
  expect(appendStatus(fixture.partition, fixture.log, delayed)).toBe('lost')
  fixture.log.append(5, 2)
  fixture.partition.updateFollowerHighWatermark(offset(13))
  expect(appendStatus(fixture.partition, fixture.log, delayed)).toBe('lost')
})

test('an append completes when the same broker commits it in a later epoch', () => {
  const fixture = appended()
  fixture.image({ leaderEpoch: 3, partitionEpoch: 3 })
  expect(appendStatus(fixture.partition, fixture.log, delayed)).toBe('unsure')
  fixture.acknowledge(2, 10)
  fixture.acknowledge(3, 10)
  expect(appendStatus(fixture.partition, fixture.log, delayed)).toBe('done')
})

test('an append that times out below the minimum ISR reports NOT_ENOUGH_REPLICAS_AFTER_APPEND', () => {
  const fixture = appended()
  expect(appendTimeoutCode(fixture.partition)).toBe('REQUEST_TIMED_OUT')
  fixture.image({ isr: [1], partitionEpoch: 2 })
  expect(appendTimeoutCode(fixture.partition)).toBe('NOT_ENOUGH_REPLICAS_AFTER_APPEND')
})

test('a consumer fetch completes when the high watermark advances or the leader changes', () => {
  const fixture = appended()
  expect(canCompleteFetch(fixture.partition, offset(0))).toBe(false)
  fixture.acknowledge(2, 10)
  fixture.acknowledge(3, 10)
  expect(canCompleteFetch(fixture.partition, offset(9))).toBe(true)
  expect(canCompleteFetch(fixture.partition, offset(10))).toBe(false)
  fixture.image({ leader: 2, leaderEpoch: 2, partitionEpoch: 2 })
  expect(canCompleteFetch(fixture.partition, offset(10))).toBe(true)
})
