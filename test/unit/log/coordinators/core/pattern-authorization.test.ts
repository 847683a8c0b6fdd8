/** Tests that a member's subscription pattern matches only the topics that it is authorized to read. */
import { expect, test } from 'vitest'
import { type TopicId } from '../../../../../src/base/id.ts'
import { decideConsumerGroupHeartbeat } from '../../../../../src/log/coordinators/core/group/consumer/consumer-rules.ts'
import { CoordinatorFixture, topicIdOf, codec } from './coordinator-fixture.ts'

const names = ['a', 'b', 'c']

function allow(
  fixture: CoordinatorFixture,
  readable: Readonly<Record<string, readonly string[]>>,
): void {
  const readers = new Map(
    Object.entries(readable).map(([principal, topics]) => {
      const ids = topics.map((name) => topicIdOf(name))
      return [
        principal,
        {
          denialByTopicId: (_: 'read', id: TopicId) => (ids.includes(id) ? undefined : {}),
          denial: () => expect.unreachable('the members name no topic'),
        },
      ]
    }),
  )
  fixture.setAuthorizer({ accessOf: (principal) => readers.get(principal) })
}

/** Joins, or sends a heartbeat with the member's current epoch. */
function heartbeat(fixture: CoordinatorFixture, memberId: string): void {
  const group = fixture.groups.group('g')
  const memberEpoch = group?.type === 'consumer' ? (group.members.get(memberId)?.epoch ?? 0) : 0
  const joining = memberEpoch === 0 && { topicPattern: '.*', rebalanceTimeoutMs: 1000 }
  const request = { groupId: 'g', memberId, memberEpoch, ...joining }
  const caller = { clientId: 'c', host: 'h:1', principal: memberId, newMemberId: '' }
  expect(
    fixture.errorOf((view) => decideConsumerGroupHeartbeat(view, request, caller)),
  ).toBeUndefined()
}

function targetOf(fixture: CoordinatorFixture, memberId: string): readonly string[] {
  const group = fixture.groups.group('g')
  const target = group?.type === 'consumer' ? group.targets.get(memberId) : undefined
  return names.filter((name) => target?.has(topicIdOf(name)) === true)
}

function annAndBob(): CoordinatorFixture {
  const fixture = new CoordinatorFixture()
  for (const name of names) fixture.setTopic(name, 2)
  allow(fixture, { ann: ['a'], bob: ['b'] })
  heartbeat(fixture, 'ann')
  heartbeat(fixture, 'bob')
  return fixture
}

test('each member is assigned only the matching topics that it may read', () => {
  const fixture = annAndBob()
  expect([targetOf(fixture, 'ann'), targetOf(fixture, 'bob')]).toEqual([['a'], ['b']])
})

test('an ACL change triggers a rebalance even if the group as a whole reads the same topics', () => {
  const fixture = annAndBob()
  allow(fixture, { ann: ['b'], bob: ['a'] })
  heartbeat(fixture, 'ann')
  expect([targetOf(fixture, 'ann'), targetOf(fixture, 'bob')]).toEqual([['b'], ['a']])
})

test('a new coordinator applies a member’s ACLs before its first heartbeat', () => {
  const next = new CoordinatorFixture()
  for (const record of annAndBob().records)
    next.groups.replay(codec.decode(codec.encode(record)) ?? record)
  for (const name of names) next.setTopic(name, 4)
  allow(next, { ann: ['a'], bob: ['b'] })
  heartbeat(next, 'ann')
  expect([targetOf(next, 'ann'), targetOf(next, 'bob')]).toEqual([['a'], ['b']])
})
