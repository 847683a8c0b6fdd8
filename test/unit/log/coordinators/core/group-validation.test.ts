/**
 * Tests that a group rejects invalid commits, offset deletions and heartbeats with the right error code, and changes
 * nothing.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { type ConsumerGroupHeartbeatRequest } from '../../../../../src/protocol/core/api/consumer-groups.ts'
import { type GroupMemberIdentity } from '../../../../../src/protocol/core/api/group-offsets.ts'
import { type TransactionIdentity } from '../../../../../src/protocol/core/api/transactions.ts'
import { ClassicGroup } from '../../../../../src/log/coordinators/core/group/classic/classic-group.ts'
import { decideConsumerGroupHeartbeat } from '../../../../../src/log/coordinators/core/group/consumer/consumer-rules.ts'
import {
  decideCommitOffsets,
  decideDeleteOffsets,
} from '../../../../../src/log/coordinators/core/group/offsets.ts'
import { consumerSubscription } from '../../../../../src/protocol/kafka/core/schemas/consumer-protocol.ts'
import { encodeVersioned } from '../../../../../src/protocol/kafka/core/versioned.ts'
import { CoordinatorFixture, topicIdOf, codec } from './coordinator-fixture.ts'

const joining = { groupId: 'g', memberEpoch: 0, rebalanceTimeoutMs: 1000, topicNames: ['a'] }

/** A group in which member `first` owns partition 0 of topic `a`, and `second` owns partition 1. */
function twoMembers(): { readonly fixture: CoordinatorFixture; readonly epoch: number } {
  const fixture = new CoordinatorFixture()
  fixture.setTopic('a', 2)
  heartbeat(fixture, { ...joining, memberId: 'first', instanceId: 'i' })
  heartbeat(fixture, { ...joining, memberId: 'second' })
  const topicId = topicIdOf('a')
  const owned = [{ topicId, partitions: [partitionIndex(0)] }]
  heartbeat(fixture, { groupId: 'g', memberId: 'first', memberEpoch: 2, owned })
  const epoch = heartbeat(fixture, { groupId: 'g', memberId: 'second', memberEpoch: 3 })
  return { fixture, epoch }
}

function heartbeat(fixture: CoordinatorFixture, request: ConsumerGroupHeartbeatRequest): number {
  const caller = { clientId: 'c', host: 'h', newMemberId: 'unused' }
  const outcome = fixture.execute((view) => decideConsumerGroupHeartbeat(view, request, caller))
  if (!outcome.ok) throw new Error(`${outcome.code}: ${outcome.message}`)
  return outcome.value.memberEpoch
}

/** Commits offset 7 and returns the request-level or partition-level error code, if any. */
function commit(
  fixture: CoordinatorFixture,
  partition: number,
  member?: GroupMemberIdentity,
  transaction?: TransactionIdentity,
): string | undefined {
  const topicPartition = { topicId: topicIdOf('a'), partition: partitionIndex(partition) }
  const partitions = [{ ...topicPartition, offset: offset(7), metadata: '' }]
  const outcome = fixture.execute((view) =>
    decideCommitOffsets(view, {
      groupId: 'g',
      partitions,
      ...(member && { member }),
      ...(transaction && { transaction }),
    }),
  )
  return outcome.ok ? outcome.value.partitions[0]?.error?.code : outcome.code
}

test('only the owner of a partition, at its current epoch, can commit its offset', () => {
  const { fixture, epoch } = twoMembers()
  const second = { memberId: 'second', memberEpoch: epoch }
  expect(commit(fixture, 0, second)).toBe('STALE_MEMBER_EPOCH')
  expect(commit(fixture, 5, second)).toBe('UNKNOWN_TOPIC_OR_PARTITION')
  expect(commit(fixture, 1, { ...second, memberEpoch: epoch - 1 })).toBe('STALE_MEMBER_EPOCH')
  expect(commit(fixture, 1, { ...second, memberId: 'third' })).toBe('UNKNOWN_MEMBER_ID')
  expect(commit(fixture, 1, { ...second, instanceId: 'i' })).toBe('FENCED_INSTANCE_ID')
  expect(commit(fixture, 1)).toBe('UNKNOWN_MEMBER_ID')
  expect([...fixture.groups.offsets('g')]).toEqual([])
  expect(commit(fixture, 1, second)).toBeUndefined()
  expect([...fixture.groups.offsets('g')]).toMatchObject([{ partition: 1, offset: 7 }])
})

test('a commit at an earlier epoch is accepted only for partitions that the member has owned since, also after a failover', () => {
  const { fixture, epoch } = twoMembers()
  const successor = new CoordinatorFixture()
  successor.setTopic('a', 2)
  for (const record of fixture.records)
    successor.groups.replay(present(codec.decode(codec.encode(record)), 'a record'))
  for (const coordinator of [fixture, successor]) {
    const at = (memberEpoch: number, partition: number): string | undefined =>
      commit(coordinator, partition, { memberId: 'first', memberEpoch })
    expect(at(epoch - 1, 0)).toBeUndefined()
    expect([at(epoch - 2, 0), at(epoch + 1, 0), at(epoch - 1, 1)]).toEqual(
      Array(3).fill('STALE_MEMBER_EPOCH'),
    )
    // A member that rejoins has lost its partitions, even if it gets them back.
    heartbeat(coordinator, { ...joining, memberId: 'first', instanceId: 'i' })
    expect(at(epoch - 1, 0)).toBe('STALE_MEMBER_EPOCH')
  }
})

const storedOffset = {
  partition: partitionIndex(0),
  value: { offset: offset(1), metadata: '', committedAtMs: 1 },
}

/** A classic group with one member, which is either waiting for its assignment or has received it. */
function classicGroup(
  phase: 'syncing' | 'stable',
  metadata: Uint8Array = new Uint8Array(),
): CoordinatorFixture {
  const fixture = new CoordinatorFixture()
  fixture.setTopic('a', 2)
  const group = new ClassicGroup('g', fixture.settings)
  fixture.classic.set('g', group)
  const times = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 60_000 }
  const protocols = [{ name: 'range', metadata }]
  const fields = { groupId: 'g', memberId: '', protocolType: 'consumer', protocols, ...times }
  const request = { ...fields, isMemberIdRequired: false, canSkipAssignment: false }
  group.join({ request, clientId: 'c', host: 'h', ticket: 0 }, 'first', 0)
  group.drain()
  if (phase === 'syncing') return fixture
  group.sync({ groupId: 'g', memberId: 'first', generation: 1, assignments: [] }, 1, 0)
  for (const { id } of group.drain().writes) group.onWritten(id, undefined, 0)
  return fixture
}

test('a transactional commit needs no member ID, and is accepted while the group is syncing', () => {
  const transaction = { transactionalId: 'x', producerId: 1, producerEpoch: 0 }
  const first = { memberId: 'first', memberEpoch: 1 }
  const { fixture: consumers, epoch } = twoMembers()
  const owner = { ...first, memberEpoch: epoch }
  const groups = { consumers, syncing: classicGroup('syncing'), stable: classicGroup('stable') }
  const seen = Object.entries(groups).map(([name, fixture]) => {
    const member = name === 'consumers' ? owner : first
    const stale = { ...member, memberEpoch: 0 }
    return [
      name,
      ...[commit(fixture, 0), commit(fixture, 0, member), commit(fixture, 0, stale)],
      ...[undefined, member, stale].map((claim) => commit(fixture, 0, claim, transaction)),
    ]
  })
  const [unknownMember, illegalGeneration] = ['UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION']
  expect(seen).toEqual([
    // Columns: the group, then plain commits by a non-member, a member and a stale member, then the same three in a
    // transaction.
    [
      'consumers',
      unknownMember,
      undefined,
      'STALE_MEMBER_EPOCH',
      undefined,
      undefined,
      'STALE_MEMBER_EPOCH',
    ],
    [
      'syncing',
      unknownMember,
      'REBALANCE_IN_PROGRESS',
      illegalGeneration,
      undefined,
      undefined,
      illegalGeneration,
    ],
    [
      'stable',
      unknownMember,
      undefined,
      illegalGeneration,
      undefined,
      undefined,
      illegalGeneration,
    ],
  ])
})

test('offsets can be deleted except for topics to which members subscribe', () => {
  const subscription = { topics: ['a'], userData: null, ownedPartitions: [] }
  const reader = encodeVersioned(consumerSubscription, 0, subscription)
  const deleted = (fixture: CoordinatorFixture): readonly (string | undefined)[] => {
    fixture.setTopic('b', 1)
    const partitions = ['a', 'b'].map((name) => ({
      topicId: topicIdOf(name),
      partition: partitionIndex(0),
    }))
    fixture.groups.replay({ type: 'offset', groupId: 'g', topic: 'b', ...storedOffset })
    const outcome = fixture.execute((view) =>
      decideDeleteOffsets(view, { groupId: 'g', partitions }),
    )
    return outcome.ok ? outcome.value.partitions.map(({ error }) => error?.code) : [outcome.code]
  }
  const subscribedError = 'GROUP_SUBSCRIBED_TO_TOPIC'
  expect(deleted(twoMembers().fixture)).toEqual([subscribedError, undefined])
  expect(deleted(classicGroup('stable', reader))).toEqual([subscribedError, undefined])
  // @platformatic/kafka declares version 1 but sends the fields of version 0.
  expect(deleted(classicGroup('stable', reader.with(1, 1)))).toEqual([subscribedError, undefined])
  expect(deleted(classicGroup('stable'))).toEqual(['NON_EMPTY_GROUP'])
})

test('a heartbeat with an invalid assignor, pattern, instance ID or epoch is rejected and writes no record', () => {
  const { fixture } = twoMembers()
  const caller = { clientId: 'c', host: 'h', newMemberId: 'unused' }
  const heartbeatWith = (overrides: Partial<ConsumerGroupHeartbeatRequest>) =>
    fixture.execute((view) =>
      decideConsumerGroupHeartbeat(view, { ...joining, memberId: 'third', ...overrides }, caller),
    )
  const count = fixture.records.length
  expect(heartbeatWith({ assignor: 'fair' })).toMatchObject({
    code: 'UNSUPPORTED_ASSIGNOR',
    message: 'There is no assignor fair. Supported assignors: uniform and range.',
  })
  expect(heartbeatWith({ topicPattern: 'orders(' })).toMatchObject({
    code: 'INVALID_REGULAR_EXPRESSION',
  })
  expect(heartbeatWith({ instanceId: 'i' })).toMatchObject({ code: 'UNRELEASED_INSTANCE_ID' })
  expect(heartbeatWith({ memberEpoch: 3 })).toMatchObject({ code: 'UNKNOWN_MEMBER_ID' })
  expect(heartbeatWith({ memberId: 'second', memberEpoch: 9 })).toMatchObject({
    code: 'FENCED_MEMBER_EPOCH',
  })
  expect(fixture.records.length).toBe(count)
})
