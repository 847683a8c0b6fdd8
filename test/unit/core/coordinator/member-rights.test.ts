/** Tests that a member's subscription pattern matches only the topics that it is authorized to read. */
import { expect, test } from 'vitest'
import { type TopicId } from '../../../../src/base/id.ts'
import { decideConsumerGroupHeartbeat } from '../../../../src/core/coordinator/group/consumer-decisions.ts'
import { groupRecordCodec } from '../../../../src/core/coordinator/group/record-codec.ts'
import { GroupClerk, topicIdOf } from './group-clerk.ts'

const names = ['a', 'b', 'c']

function allow(clerk: GroupClerk, readable: Readonly<Record<string, readonly string[]>>): void {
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
  clerk.setAuthorizer({ accessOf: (principal) => readers.get(principal) })
}

/** Joins, or sends a heartbeat with the member's current epoch. */
function heartbeat(clerk: GroupClerk, memberId: string): void {
  const group = clerk.groups.group('g')
  const memberEpoch = group?.type === 'consumer' ? (group.members.get(memberId)?.epoch ?? 0) : 0
  const joining = memberEpoch === 0 && { topicPattern: '.*', rebalanceTimeoutMs: 1000 }
  const request = { groupId: 'g', memberId, memberEpoch, ...joining }
  const caller = { clientId: 'c', host: 'h:1', principal: memberId, newMemberId: '' }
  expect(
    clerk.errorOf((view) => decideConsumerGroupHeartbeat(view, request, caller)),
  ).toBeUndefined()
}

function targetOf(clerk: GroupClerk, memberId: string): readonly string[] {
  const group = clerk.groups.group('g')
  const target = group?.type === 'consumer' ? group.targets.get(memberId) : undefined
  return names.filter((name) => target?.has(topicIdOf(name)) === true)
}

function annAndBob(): GroupClerk {
  const clerk = new GroupClerk()
  for (const name of names) clerk.setTopic(name, 2)
  allow(clerk, { ann: ['a'], bob: ['b'] })
  heartbeat(clerk, 'ann')
  heartbeat(clerk, 'bob')
  return clerk
}

test('each member is assigned only the matching topics that it may read', () => {
  const clerk = annAndBob()
  expect([targetOf(clerk, 'ann'), targetOf(clerk, 'bob')]).toEqual([['a'], ['b']])
})

test('an ACL change triggers a rebalance even if the group as a whole reads the same topics', () => {
  const clerk = annAndBob()
  allow(clerk, { ann: ['b'], bob: ['a'] })
  heartbeat(clerk, 'ann')
  expect([targetOf(clerk, 'ann'), targetOf(clerk, 'bob')]).toEqual([['b'], ['a']])
})

test('a new coordinator applies a member’s ACLs before its first heartbeat', () => {
  const next = new GroupClerk()
  for (const record of annAndBob().records)
    next.groups.replay(groupRecordCodec.decode(groupRecordCodec.encode(record)) ?? record)
  for (const name of names) next.setTopic(name, 4)
  allow(next, { ann: ['a'], bob: ['b'] })
  heartbeat(next, 'ann')
  expect([targetOf(next, 'ann'), targetOf(next, 'bob')]).toEqual([['a'], ['b']])
})
