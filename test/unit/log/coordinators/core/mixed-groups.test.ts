/** Tests groups with members of both protocols, including online upgrade and downgrade. */
import { expect, test } from 'vitest'
import { type JoinGroupRequest } from '../../../../../src/protocol/core/api/classic-groups.ts'
import {
  decideHeartbeatConsumerGroup,
  decideJoinConsumerGroup,
  decideSyncConsumerGroup,
} from '../../../../../src/log/coordinators/core/group/classic/classic-bridge.ts'
import { decideConsumerGroupHeartbeat } from '../../../../../src/log/coordinators/core/group/consumer/consumer-rules.ts'
import { type ConsumerGroup } from '../../../../../src/log/coordinators/core/group/consumer/consumer-group.ts'
import { GroupStateMachine } from '../../../../../src/log/coordinators/core/group/group-state-machine.ts'
import {
  consumerAssignment,
  consumerSubscription,
} from '../../../../../src/protocol/kafka/core/schemas/consumer-protocol.ts'
import {
  decodeVersioned,
  encodeVersioned,
} from '../../../../../src/protocol/kafka/core/versioned.ts'
import { CoordinatorFixture, topicIdOf, codec, formats } from './coordinator-fixture.ts'

const caller = { clientId: 'c', host: 'h', newMemberId: 'made' }

function subscription(owned: readonly number[]): Uint8Array {
  const ownedPartitions = owned.length === 0 ? [] : [{ topic: 'a', partitions: owned }]
  return encodeVersioned(consumerSubscription, 1, { topics: ['a'], ownedPartitions })
}

function assignmentOf(partitions: readonly number[]): Uint8Array {
  const assignedPartitions = [{ topic: 'a', partitions }]
  return encodeVersioned(consumerAssignment, 1, { assignedPartitions })
}

/** A stable classic group with one consumer that owns all four partitions. */
function classicGroup(): CoordinatorFixture {
  const fixture = new CoordinatorFixture()
  fixture.setTopic('a', 4)
  const member = { memberId: 'old', clientId: 'c', host: 'h', instanceId: undefined }
  const timeouts = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 60_000 }
  const protocolBytes = { metadata: subscription([]), assignment: assignmentOf([0, 1, 2, 3]) }
  const members = [{ ...member, ...timeouts, ...protocolBytes }]
  const chosen = { protocolType: 'consumer', protocol: 'cooperative-sticky', leaderId: 'old' }
  const value = { ...chosen, generation: 7, changedAtMs: 0, members }
  fixture.groups.replay({ type: 'classic-group', groupId: 'g', value })
  return fixture
}

function consumers(fixture: CoordinatorFixture): ConsumerGroup {
  const group = fixture.groups.group('g')
  if (group?.type !== 'consumer') expect.fail('not a consumer group')
  return group
}

/** Rejoins the classic member with the partitions that it still owns, and returns its new assignment. */
function rejoin(fixture: CoordinatorFixture, owned: readonly number[]): readonly number[] {
  const request: JoinGroupRequest = {
    groupId: 'g',
    memberId: 'old',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 60_000,
    protocolType: 'consumer',
    isMemberIdRequired: true,
    canSkipAssignment: true,
    protocols: [{ name: 'cooperative-sticky', metadata: subscription(owned) }],
  }
  const joined = fixture.execute((view) =>
    decideJoinConsumerGroup(view, consumers(fixture), { ...caller, request }),
  )
  if (!joined.ok) expect.fail(joined.message)
  const { generation } = joined.value
  const sync = { groupId: 'g', memberId: 'old', generation, assignments: [] }
  const synced = fixture.execute((view) => decideSyncConsumerGroup(view, consumers(fixture), sync))
  if (!synced.ok) expect.fail(synced.message)
  const { assignedPartitions } = decodeVersioned(consumerAssignment, synced.value.assignment)
  return assignedPartitions.flatMap(({ partitions }) => partitions)
}

function heartbeat(
  fixture: CoordinatorFixture,
  memberEpoch: number,
): readonly number[] | undefined {
  const isNew = memberEpoch === 0
  const outcome = fixture.execute((view) =>
    decideConsumerGroupHeartbeat(
      view,
      {
        groupId: 'g',
        memberId: 'new',
        memberEpoch,
        ...(isNew && { topicNames: ['a'], rebalanceTimeoutMs: 1000, owned: [] }),
      },
      caller,
    ),
  )
  if (!outcome.ok) expect.fail(outcome.message)
  return outcome.value.assignment?.flatMap(({ partitions }) => partitions)
}

test('a consumer-protocol member upgrades a classic group, and partitions move only after revocation', () => {
  const fixture = classicGroup()
  expect(heartbeat(fixture, 0)).toEqual([])
  const old = { groupId: 'g', memberId: 'old', generation: 7 }
  expect(fixture.errorOf(() => decideHeartbeatConsumerGroup(consumers(fixture), old))).toBe(
    'REBALANCE_IN_PROGRESS',
  )
  const kept = rejoin(fixture, [0, 1, 2, 3])
  expect(kept).toHaveLength(2)
  expect(heartbeat(fixture, consumers(fixture).epoch)).toBeUndefined()
  expect(rejoin(fixture, kept)).toEqual(kept)
  const taken = heartbeat(fixture, consumers(fixture).epoch) ?? []
  expect([...kept, ...taken].sort()).toEqual([0, 1, 2, 3])
})

test('the group is downgraded to classic when its last consumer-protocol member leaves', () => {
  const fixture = classicGroup()
  heartbeat(fixture, 0)
  heartbeat(fixture, -1)
  const group = fixture.groups.group('g')
  if (group?.type !== 'classic') expect.fail('not a classic group')
  expect(group.members.map(({ memberId }) => memberId)).toEqual(['old'])
  expect(group.generation).toBeGreaterThan(7)
})

test('a downgraded group is not upgraded while its classic members may still own partitions', () => {
  const fixture = classicGroup()
  heartbeat(fixture, 0)
  heartbeat(fixture, -1)
  const member = { groupId: 'g', memberId: 'next', memberEpoch: 0 }
  const request = { ...member, topicNames: ['a'], rebalanceTimeoutMs: 1000, owned: [] }
  expect(fixture.errorOf((view) => decideConsumerGroupHeartbeat(view, request, caller))).toBe(
    'COORDINATOR_LOAD_IN_PROGRESS',
  )
})

test('a mixed group is unchanged after its records are encoded, decoded and replayed', () => {
  const fixture = classicGroup()
  heartbeat(fixture, 0)
  rejoin(fixture, [0, 1, 2, 3])
  const copy = new GroupStateMachine(formats)
  for (const record of fixture.records) {
    const read = codec.decode(codec.encode(record))
    if (read === undefined) expect.fail(`${record.type} cannot be read back`)
    copy.replay(read)
  }
  expect(copy.group('g')).toEqual(fixture.groups.group('g'))
  expect(fixture.view().topics.byId(topicIdOf('a'))?.partitions).toHaveLength(4)
})
