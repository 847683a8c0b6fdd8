/** Tests the rebalance state machine of a classic group: JoinGroup, SyncGroup, timeouts and static membership. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { type JoinGroupRequest } from '../../../../../src/protocol/core/api/classic-groups.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { ClassicGroup } from '../../../../../src/log/coordinators/core/group/classic/classic-group.ts'
import { groupSettings } from './coordinator-fixture.ts'

/**
 * Drives a classic group and records each member's latest response. Writes commit immediately unless `isWriteHeld` is
 * set.
 */
class GroupFixture {
  readonly group: ClassicGroup
  readonly responses = new Map<string, string>()
  readonly #requesters: string[] = []
  isWriteHeld = false
  nowMs = 0

  constructor(initialRebalanceDelayMs = 0) {
    this.group = new ClassicGroup('g', { ...groupSettings, initialRebalanceDelayMs })
  }

  join(name: string, change: Partial<JoinGroupRequest> = {}): void {
    const request = {
      groupId: 'g',
      memberId: '',
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 60_000,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: utf8(name) }],
      isMemberIdRequired: false,
      canSkipAssignment: true,
      ...change,
    }
    this.responses.delete(name)
    const ticket = this.#requesters.push(name) - 1
    const joining = { request, clientId: 'c', host: 'h', ticket }
    this.group.join(joining, `id-${name}`, this.nowMs)
    this.flush()
  }

  sync(name: string, generation: number, assignments: Readonly<Record<string, string>> = {}): void {
    const ticket = this.#requesters.push(name) - 1
    this.responses.delete(name)
    const request = {
      groupId: 'g',
      memberId: `id-${name}`,
      generation,
      assignments: Object.entries(assignments).map(([member, text]) => {
        return { memberId: `id-${member}`, assignment: utf8(text) }
      }),
    }
    this.group.sync(request, ticket, this.nowMs)
    this.flush()
  }

  tick(nowMs: number): void {
    this.nowMs = nowMs
    this.group.tick(nowMs)
    this.flush()
  }

  flush(failure?: string): void {
    const { joins, syncs, writes } = this.group.drain()
    for (const [ticket, outcome] of joins) {
      const { generation = 0, leaderId = '', members = [] } = outcome.ok ? outcome.value : {}
      const text = `generation ${generation} of ${leaderId}, ${members.length} members`
      this.responses.set(this.#requesters[ticket] ?? '', outcome.ok ? text : outcome.code)
    }
    for (const [ticket, outcome] of syncs) {
      const text = outcome.ok ? new TextDecoder().decode(outcome.value.assignment) : outcome.code
      this.responses.set(this.#requesters[ticket] ?? '', text)
    }
    if (this.isWriteHeld || writes.length === 0) return
    for (const { id } of writes) {
      const rejection = failure === undefined ? undefined : reject('NOT_ENOUGH_REPLICAS', failure)
      this.group.onWritten(id, rejection, this.nowMs)
    }
    this.flush()
  }
}

function stablePair(): GroupFixture {
  const fixture = new GroupFixture()
  fixture.join('a')
  fixture.join('b')
  fixture.join('a', { memberId: 'id-a' })
  fixture.sync('b', 2)
  fixture.sync('a', 2, { a: 'left', b: 'right' })
  return fixture
}

test('the leader receives all members, and assignments are withheld until they are persisted', () => {
  const fixture = new GroupFixture()
  fixture.join('a')
  expect(fixture.responses.get('a')).toBe('generation 1 of id-a, 1 members')
  fixture.join('b')
  expect(fixture.responses.get('b')).toBeUndefined()
  expect(heartbeatOf(fixture, 'a', 1)).toBe('REBALANCE_IN_PROGRESS')
  fixture.join('a', { memberId: 'id-a' })
  expect(fixture.responses.get('a')).toBe('generation 2 of id-a, 2 members')
  expect(fixture.responses.get('b')).toBe('generation 2 of id-a, 0 members')
  fixture.isWriteHeld = true
  fixture.sync('b', 2)
  fixture.sync('a', 2, { a: 'left', b: 'right' })
  expect([...fixture.responses.keys()]).toEqual([])
  expect(fixture.group.state()).toBe('CompletingRebalance')
})

function heartbeatOf(fixture: GroupFixture, name: string, generation: number): string | undefined {
  const claim = { memberId: `id-${name}`, memberEpoch: generation }
  return fixture.group.heartbeat(claim, fixture.nowMs)?.code
}

test('a follower that rejoins gets its assignment without a rebalance', () => {
  const fixture = stablePair()
  expect(Object.fromEntries(fixture.responses)).toEqual({ a: 'left', b: 'right' })
  fixture.join('b', { memberId: 'id-b' })
  expect(fixture.responses.get('b')).toBe('generation 2 of id-a, 0 members')
  fixture.sync('b', 2)
  expect(fixture.responses.get('b')).toBe('right')
  expect(fixture.group.state()).toBe('Stable')
})

test('a member whose session expires is removed, and the group rebalances', () => {
  const fixture = stablePair()
  fixture.nowMs = 9000
  expect(heartbeatOf(fixture, 'a', 2)).toBeUndefined()
  fixture.tick(10_000)
  expect(heartbeatOf(fixture, 'b', 2)).toBe('UNKNOWN_MEMBER_ID')
  expect(heartbeatOf(fixture, 'a', 2)).toBe('REBALANCE_IN_PROGRESS')
  fixture.join('a', { memberId: 'id-a' })
  expect(fixture.responses.get('a')).toBe('generation 3 of id-a, 1 members')
})

test('a member that does not rejoin within the rebalance timeout is removed', () => {
  const fixture = stablePair()
  fixture.join('c')
  fixture.join('b', { memberId: 'id-b', rebalanceTimeoutMs: 5000 })
  fixture.nowMs = 59_999
  expect(heartbeatOf(fixture, 'a', 2)).toBe('REBALANCE_IN_PROGRESS')
  fixture.tick(60_000)
  expect(fixture.responses.get('b')).toBe('generation 3 of id-b, 2 members')
  expect(heartbeatOf(fixture, 'a', 2)).toBe('UNKNOWN_MEMBER_ID')
})

test('an assignment that failed to persist is never sent to members', () => {
  const fixture = new GroupFixture()
  fixture.join('a')
  fixture.isWriteHeld = true
  fixture.sync('a', 1, { a: 'all' })
  fixture.isWriteHeld = false
  fixture.group.onWritten(0, reject('NOT_ENOUGH_REPLICAS', ''), 0)
  fixture.flush()
  expect(fixture.responses.get('a')).toBe('REBALANCE_IN_PROGRESS')
})

test('a static member that rejoins keeps its assignment without a rebalance, and fences its old member ID', () => {
  const fixture = new GroupFixture()
  fixture.join('a', { instanceId: 'one' })
  fixture.sync('a', 1, { a: 'all' })
  fixture.join('z', { instanceId: 'one' })
  expect(fixture.responses.get('z')).toBe('generation 1 of id-z, 1 members')
  fixture.sync('z', 1)
  expect(fixture.responses.get('z')).toBe('all')
  const claim = { memberId: 'id-a', memberEpoch: 1, instanceId: 'one' }
  expect(fixture.group.heartbeat(claim, 0)?.code).toBe('FENCED_INSTANCE_ID')
})

test('a new group delays its first rebalance for more members to join', () => {
  const fixture = new GroupFixture(3000)
  fixture.join('a')
  fixture.nowMs = 2000
  fixture.join('b')
  fixture.tick(3000)
  expect([...fixture.responses.keys()]).toEqual([])
  fixture.tick(6000)
  expect(fixture.responses.get('a')).toBe('generation 1 of id-a, 2 members')
})

test('a member with no protocol in common with the group is rejected', () => {
  const fixture = stablePair()
  fixture.join('c', { protocols: [{ name: 'sticky', metadata: utf8('') }] })
  fixture.join('d', { protocolType: 'connect' })
  expect(fixture.responses.get('c')).toBe('INCONSISTENT_GROUP_PROTOCOL')
  expect(fixture.responses.get('d')).toBe('INCONSISTENT_GROUP_PROTOCOL')
  expect(fixture.group.state()).toBe('Stable')
})
