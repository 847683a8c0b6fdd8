/** Tests offset expiration, which must never happen while a group has current or joining members. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { ClassicGroup } from '../../../../../src/log/coordinators/core/group/classic/classic-group.ts'
import { decideConsumerGroupHeartbeat } from '../../../../../src/log/coordinators/core/group/consumer/consumer-rules.ts'
import { decideRemoveMember } from '../../../../../src/log/coordinators/core/group/group-admin.ts'
import { decideCommitOffsets } from '../../../../../src/log/coordinators/core/group/offsets.ts'
import { decideExpireOffsets } from '../../../../../src/log/coordinators/core/group/offset-expiry.ts'
import { CoordinatorFixture, groupSettings, topicIdOf } from './coordinator-fixture.ts'

const dayMs = 86_400_000
const retentionMs = groupSettings.offsetsRetentionMs

/** A group with one offset on topic `a`, committed by a non-member. */
function committed(): CoordinatorFixture {
  const fixture = new CoordinatorFixture()
  fixture.setTopic('a', 1)
  const topicPartition = { topicId: topicIdOf('a'), partition: partitionIndex(0) }
  const partitions = [{ ...topicPartition, offset: offset(7), metadata: '' }]
  expect(
    fixture.errorOf((view) => decideCommitOffsets(view, { groupId: 'g', partitions })),
  ).toBeUndefined()
  return fixture
}

/** Advances the clock and returns the number of offsets that expire. */
function expiredAfter(fixture: CoordinatorFixture, ms: number): number {
  fixture.timeMs += ms
  const ageOf = (_key: string, storedAtMs: number): number => fixture.timeMs - storedAtMs
  const outcome = fixture.execute((view) => decideExpireOffsets(view, 'g', ageOf))
  return outcome.ok ? outcome.value.expiredCount : -1
}

const member = { groupId: 'g', memberId: 'm', topicNames: ['a'], rebalanceTimeoutMs: 60_000 }
const caller = { clientId: 'c', host: 'h', newMemberId: 'm' }

test('offsets of an empty group expire after offsets.retention.minutes, and no earlier', () => {
  const fixture = committed()
  expect(expiredAfter(fixture, retentionMs - 1)).toBe(0)
  expect(expiredAfter(fixture, 1)).toBe(1)
  expect(fixture.groups.ids().size).toBe(0)
})

test('offsets are kept while a group has members, and retention starts when the last one leaves', () => {
  const fixture = committed()
  const join = { ...member, memberEpoch: 0, owned: [] }
  fixture.execute((view) => decideConsumerGroupHeartbeat(view, join, caller))
  expect(expiredAfter(fixture, 10 * retentionMs)).toBe(0)
  fixture.execute((view) => decideRemoveMember(view, 'g', 'm'))
  expect(expiredAfter(fixture, retentionMs - dayMs)).toBe(0)
  expect(expiredAfter(fixture, dayMs)).toBe(1)
})

test('offsets are kept during a classic rebalance, although its members are not yet persisted', () => {
  const fixture = committed()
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
  fixture.classic.set('g', group)
  expect(group.state()).toBe('PreparingRebalance')
  expect(expiredAfter(fixture, 10 * retentionMs)).toBe(0)
})

test('when memory is short, an empty group is deleted early only if it has no offsets', () => {
  for (const hasOffsets of [true, false]) {
    const fixture = hasOffsets ? committed() : new CoordinatorFixture()
    const join = { ...member, memberEpoch: 0, owned: [] }
    fixture.execute((view) => decideConsumerGroupHeartbeat(view, join, caller))
    fixture.execute((view) => decideRemoveMember(view, 'g', 'm'))
    fixture.execute((view) => decideExpireOffsets(view, 'g', () => 3_600_000))
    expect(fixture.groups.has('g')).toBe(true)
    fixture.execute((view) => decideExpireOffsets(view, 'g', () => 3_600_000, true))
    expect(fixture.groups.has('g')).toBe(hasOffsets)
  }
})

test('offsets of a deleted topic expire after a short grace period', () => {
  const fixture = committed()
  fixture.setTopic('a', 0)
  expect(expiredAfter(fixture, 60_000)).toBe(0)
  expect(expiredAfter(fixture, 600_000)).toBe(1)
})

test('offsets are kept until the departure of the last classic member is persisted', () => {
  const fixture = committed()
  const stored = { generation: 1, protocolType: 'consumer', changedAtMs: fixture.timeMs }
  const timeouts = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 60_000 }
  const bytes = { metadata: utf8('m'), assignment: utf8('') }
  const members = [{ memberId: 'm', clientId: 'c', host: 'h', ...timeouts, ...bytes }]
  fixture.groups.replay({ type: 'classic-group', groupId: 'g', value: { ...stored, members } })
  fixture.classic.set('g', new ClassicGroup('g', groupSettings))
  expect(expiredAfter(fixture, 10 * retentionMs)).toBe(0)

  const value = { ...stored, members: [], changedAtMs: fixture.timeMs }
  fixture.groups.replay({ type: 'classic-group', groupId: 'g', value })
  expect(expiredAfter(fixture, retentionMs - 1)).toBe(0)
  expect(expiredAfter(fixture, 1)).toBe(1)
})
