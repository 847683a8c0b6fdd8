/** Tests how transaction markers commit or discard pending offsets, including late and repeated markers. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { GroupStateMachine } from '../../../../../src/log/coordinators/core/group/group-state-machine.ts'
import {
  decideCommitOffsets,
  decideCompleteTransaction,
} from '../../../../../src/log/coordinators/core/group/offsets.ts'
import { type GroupRecord } from '../../../../../src/log/coordinators/core/group/records.ts'
import { CoordinatorFixture, topicIdOf, codec, formats } from './coordinator-fixture.ts'

const topicPartition = { groupId: 'billing', topic: 'orders', partition: partitionIndex(0) }

/** The state of a coordinator that has just loaded these records and has no other memory. */
function groupsAfter(records: readonly GroupRecord[]): GroupStateMachine {
  const groups = new GroupStateMachine(formats)
  for (const record of records) {
    const read = codec.decode(codec.encode(record))
    if (read !== undefined) groups.replay(read)
  }
  return groups
}

/** A pending commit of offset 42 by producer 7 in this epoch. */
function pendingIn(producerEpoch?: number): GroupRecord {
  const value = { offset: offset(42), metadata: '', committedAtMs: 1 }
  const producer = { producerId: 7, ...(producerEpoch !== undefined && { producerEpoch }) }
  return { type: 'pending-offset', ...producer, ...topicPartition, value }
}

/** Ends the transaction of an epoch. Returns the committed offset and whether an offset is still pending. */
function afterEnd(
  groups: GroupStateMachine,
  endedEpoch: number,
  isCommit = true,
): readonly [number | undefined, boolean] {
  const end = { producerId: 7, producerEpoch: endedEpoch + 1, isCommit, hasNewEpoch: true } as const
  const decision = decideCompleteTransaction({ groups }, end)
  if (decision.ok) for (const record of decision.records) groups.replay(record)
  const { groupId, topic, partition } = topicPartition
  return [
    groups.offset(groupId, topic, partition)?.offset,
    groups.isPending(groupId, topic, partition),
  ]
}

test('an offset that is committed in a transaction stays pending until its marker', () => {
  const fixture = new CoordinatorFixture()
  const { groupId, topic, partition } = topicPartition
  fixture.setTopic(topic, 1)
  const partitions = [{ topicId: topicIdOf(topic), partition, offset: offset(42), metadata: '' }]
  const transaction = { transactionalId: 'invoices', producerId: 7, producerEpoch: 3 }
  const request = { groupId, partitions, transaction }
  expect(fixture.errorOf((view) => decideCommitOffsets(view, request))).toBeUndefined()
  expect(fixture.groups.offset(groupId, topic, partition)).toBeUndefined()
  expect(fixture.groups.isPending(groupId, topic, partition)).toBe(true)
  expect(afterEnd(fixture.groups, 3)).toEqual([42, false])
})

test('a commit marker applies the pending offsets, and an abort marker discards them', () => {
  expect(afterEnd(groupsAfter([pendingIn(3)]), 3)).toEqual([42, false])
  expect(afterEnd(groupsAfter([pendingIn(3)]), 3, false)).toEqual([undefined, false])
})

test('a marker that is repeated after a failover does not affect the next transaction', () => {
  const groups = groupsAfter([pendingIn(4)])
  expect(afterEnd(groups, 3, false)).toEqual([undefined, true])
  expect(afterEnd(groups, 4)).toEqual([42, false])
})

test('an offset that arrived after its transaction ended is not committed with the next one', () => {
  expect(afterEnd(groupsAfter([pendingIn(3)]), 4)).toEqual([undefined, false])
})

test('pending offsets that an older build stored without an epoch are resolved by the next marker', () => {
  expect(afterEnd(groupsAfter([pendingIn()]), 3)).toEqual([42, false])
})
