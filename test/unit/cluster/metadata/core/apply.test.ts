/** Tests how metadata records change the image, and the deltas that they produce. */
import { expect, test } from 'vitest'
import { Defect } from '../../../../../src/base/assert.ts'
import {
  brokerEpoch,
  directoryId,
  epoch,
  incarnationId,
  nodeId,
  offset,
  partitionIndex,
  topicId,
} from '../../../../../src/base/id.ts'
import { applyRecords } from '../../../../../src/cluster/metadata/core/delta/apply.ts'
import { emptyDelta, mergeDeltas } from '../../../../../src/cluster/metadata/core/delta/delta.ts'
import { emptyImage } from '../../../../../src/cluster/metadata/core/image/empty.ts'
import { type MetadataImage } from '../../../../../src/cluster/metadata/core/image/image.ts'
import { type MetadataRecord } from '../../../../../src/cluster/metadata/core/records/record.ts'

const one = topicId('AAAAAAAAAAAAAAAAAAAAAA')
const two = topicId('BBBBBBBBBBBBBBBBBBBBBA')
const directory = directoryId('DDDDDDDDDDDDDDDDDDDDDA')

function partition(id: typeof one, index: number): MetadataRecord {
  return {
    type: 'partition',
    topicId: id,
    partition: partitionIndex(index),
    replicas: [nodeId(1), nodeId(2)],
    directories: [directory, directory],
    isr: [nodeId(1), nodeId(2)],
    elr: [],
    lastKnownElr: [],
    addingReplicas: [],
    removingReplicas: [],
    leader: nodeId(1),
  }
}

const registration: MetadataRecord = {
  type: 'register-broker',
  brokerId: nodeId(1),
  incarnationId: incarnationId('IIIIIIIIIIIIIIIIIIIIIA'),
  endpoints: [],
  features: [],
  directoryIds: [directory],
  uncleanLogs: [
    { topicId: one, partition: partitionIndex(1), reason: 'interval', endOffset: offset(5) },
  ],
}

function after(image: MetadataImage, ...records: readonly MetadataRecord[]): MetadataImage {
  return applyRecords(image, records, { offset: image.offset, epoch: epoch(3) }).image
}

const start = after(
  emptyImage,
  { type: 'topic', name: 'one', topicId: one },
  partition(one, 0),
  partition(one, 1),
  { type: 'topic', name: 'two', topicId: two },
  partition(two, 0),
)

test('an image has the offset after its last record and the epoch of that batch', () => {
  expect(start.offset).toBe(5)
  expect(start.epoch).toBe(3)
  const afterControl = applyRecords(start, [], { offset: offset(6), epoch: epoch(4) }).image
  expect(afterControl.offset).toBe(6)
  expect(afterControl.epoch).toBe(4)
})

test('unchanged topics and partitions are shared with the previous image', () => {
  const change: MetadataRecord = {
    type: 'partition-change',
    topicId: one,
    partition: partitionIndex(1),
    isr: [nodeId(1)],
  }
  const { image, delta } = applyRecords(start, [change], { offset: start.offset, epoch: epoch(3) })
  expect(image.topics.get(two)).toBe(start.topics.get(two))
  expect(image.topics.get(one)?.partitions[0]).toBe(start.topics.get(one)?.partitions[0])
  expect(image.topics.get(one)?.partitions[1]?.isr).toEqual([1])
  expect(start.topics.get(one)?.partitions[1]?.isr).toEqual([1, 2])
  expect([...delta.topicIdsChanged]).toEqual([one])
})

test('every change bumps the partition epoch, and every leader field bumps the leader epoch', () => {
  const change = { type: 'partition-change', topicId: one, partition: partitionIndex(0) } as const
  const image = after(
    start,
    { ...change, elr: [] },
    { ...change, leader: nodeId(1) },
    { ...change, isr: [], elr: [nodeId(2)], leader: 'none' },
  )
  const changed = image.topics.get(one)?.partitions[0]
  expect(changed?.partitionEpoch).toBe(3)
  expect(changed?.leaderEpoch).toBe(2)
  expect(changed).not.toHaveProperty('leader')
})

test('the broker epoch is the offset of the registration, and a change with another epoch is a bug', () => {
  const image = after(start, registration)
  expect(image.brokers.get(nodeId(1))).toMatchObject({ epoch: 5, isFenced: true, changeOffset: 5 })
  const change = {
    type: 'broker-registration-change',
    brokerId: nodeId(1),
    isFenced: false,
  } as const
  const unfenced = after(image, { ...change, brokerEpoch: brokerEpoch(5) })
  expect(unfenced.brokers.get(nodeId(1))).toMatchObject({ isFenced: false, changeOffset: 6 })
  expect(() => after(image, { ...change, brokerEpoch: brokerEpoch(4) })).toThrow(Defect)
})

test('a log is no longer unclean once its replica rejoins the ISR', () => {
  const registered = after(start, registration)
  const change = { type: 'partition-change', topicId: one, partition: partitionIndex(1) } as const
  const out = after(registered, { ...change, isr: [nodeId(2)], leader: nodeId(2) })
  expect(out.brokers.get(nodeId(1))?.uncleanLogs).toHaveLength(1)
  const back = after(out, { ...change, isr: [nodeId(2), nodeId(1)] })
  expect(back.brokers.get(nodeId(1))?.uncleanLogs).toEqual([])
})

test('joining the ISR does not clear the unclean logs of a later registration in the same batch', () => {
  const change = { type: 'partition-change', topicId: one, partition: partitionIndex(1) } as const
  const image = after(start, registration, { ...change, isr: [nodeId(1)] }, registration)
  expect(image.brokers.get(nodeId(1))?.uncleanLogs).toHaveLength(1)
})

test('removing a topic removes its configs and frees its name', () => {
  const config: MetadataRecord = { type: 'config', resource: 'topic/one', key: 'k', value: 'v' }
  const image = after(start, config, { type: 'remove-topic', topicId: one })
  expect(image.configs.size).toBe(0)
  expect(image.topicIds.has('one')).toBe(false)
  const again = after(image, { type: 'topic', name: 'one', topicId: topicId('C'.repeat(21) + 'A') })
  expect(again.topics.size).toBe(2)
})

test('equal configs serialize identically regardless of the order in which they were set', () => {
  const set = (key: string, value?: string): MetadataRecord => ({
    type: 'config',
    resource: 'cluster/',
    key,
    ...(value !== undefined && { value }),
  })
  const left = after(start, set('a', '1'), set('b', '2'), set('c', '3'), set('c'))
  const right = after(start, set('b', '2'), set('a', '0'), set('a', '1'))
  expect(JSON.stringify(left.configs.get('cluster/'))).toBe(
    JSON.stringify(right.configs.get('cluster/')),
  )
  expect(after(left, set('a'), set('b')).configs.has('cluster/')).toBe(false)
})

test('a record that contradicts the image fails an assertion', () => {
  expect(() => after(start, { type: 'topic', name: 'one', topicId: two })).toThrow(Defect)
  expect(() => after(start, partition(one, 3))).toThrow(Defect)
  const change = { type: 'partition-change', topicId: one, partition: partitionIndex(0) } as const
  expect(() => after(start, { ...change, isr: [nodeId(2)] })).toThrow('a leader outside the ISR')
  expect(() => after(start, { ...change, elr: [nodeId(2)] })).toThrow('an ELR member in the ISR')
  expect(() => applyRecords(start, [], { offset: offset(2), epoch: epoch(3) })).toThrow(Defect)
})

test('a merged delta has the changes of both, and lists a removed topic only as removed', () => {
  const earlier = {
    ...emptyDelta,
    topicIdsChanged: new Set([one, two]),
    configsChanged: new Set(['a']),
  }
  const later = {
    ...emptyDelta,
    topicIdsRemoved: new Set([one]),
    brokersChanged: new Set([nodeId(1)]),
  }
  expect(mergeDeltas(earlier, later)).toEqual({
    topicIdsChanged: new Set([two]),
    topicIdsRemoved: new Set([one]),
    brokersChanged: new Set([1]),
    configsChanged: new Set(['a']),
    featuresChanged: new Set(),
  })
})
