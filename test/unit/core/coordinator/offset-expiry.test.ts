/** Tests offset expiration, which must never happen while a group has current or joining members. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../src/base/id.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { ClassicGroup } from '../../../../src/core/coordinator/group/classic-group.ts'
import {
  decideConsumerGroupHeartbeat,
  decideRemoveMember,
} from '../../../../src/core/coordinator/group/consumer-decisions.ts'
import {
  decideCommitOffsets,
  decideExpireOffsets,
} from '../../../../src/core/coordinator/group/offsets.ts'
import { GroupClerk, groupSettings, topicIdOf } from './group-clerk.ts'

const dayMs = 86_400_000
const retentionMs = groupSettings.offsetsRetentionMs

/** A group with one offset on topic `a`, committed by a non-member. */
function committed(): GroupClerk {
  const clerk = new GroupClerk()
  clerk.setTopic('a', 1)
  const place = { topicId: topicIdOf('a'), partition: partitionIndex(0) }
  const partitions = [{ ...place, offset: offset(7), metadata: '' }]
  expect(
    clerk.errorOf((view) => decideCommitOffsets(view, { groupId: 'g', partitions })),
  ).toBeUndefined()
  return clerk
}

/** Advances the clock and returns the number of offsets that expire. */
function expiredAfter(clerk: GroupClerk, ms: number): number {
  clerk.timeMs += ms
  const ageOf = (_key: string, storedAtMs: number): number => clerk.timeMs - storedAtMs
  const outcome = clerk.do((view) => decideExpireOffsets(view, 'g', ageOf))
  return outcome.ok ? outcome.value.expiredCount : -1
}

const member = { groupId: 'g', memberId: 'm', topicNames: ['a'], rebalanceTimeoutMs: 60_000 }
const caller = { clientId: 'c', host: 'h', newMemberId: 'm' }

test('offsets of an empty group expire after offsets.retention.minutes, and no earlier', () => {
  const clerk = committed()
  expect(expiredAfter(clerk, retentionMs - 1)).toBe(0)
  expect(expiredAfter(clerk, 1)).toBe(1)
  expect(clerk.groups.ids().size).toBe(0)
})

test('offsets are kept while a group has members, and retention starts when the last one leaves', () => {
  const clerk = committed()
  const join = { ...member, memberEpoch: 0, owned: [] }
  clerk.do((view) => decideConsumerGroupHeartbeat(view, join, caller))
  expect(expiredAfter(clerk, 10 * retentionMs)).toBe(0)
  clerk.do((view) => decideRemoveMember(view, 'g', 'm'))
  expect(expiredAfter(clerk, retentionMs - dayMs)).toBe(0)
  expect(expiredAfter(clerk, dayMs)).toBe(1)
})

test('offsets are kept during a classic rebalance, although its members are not yet persisted', () => {
  const clerk = committed()
  const group = new ClassicGroup('g', { ...groupSettings, initialRebalanceDelayMs: 3000 })
  const request = {
    groupId: 'g',
    memberId: '',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 60_000,
    protocolType: 'consumer',
    isMemberIdRequired: false,
    canSkipAssignment: true,
    protocols: [{ name: 'range', metadata: utf8('m') }],
  }
  group.join({ request, clientId: 'c', host: 'h', ticket: 0 }, 'm', 0)
  clerk.classic.set('g', group)
  expect(group.state()).toBe('PreparingRebalance')
  expect(expiredAfter(clerk, 10 * retentionMs)).toBe(0)
})

test('offsets of a deleted topic expire after a short grace period', () => {
  const clerk = committed()
  clerk.setTopic('a', 0)
  expect(expiredAfter(clerk, 60_000)).toBe(0)
  expect(expiredAfter(clerk, 600_000)).toBe(1)
})
