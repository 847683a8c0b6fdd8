/** Tests the rebalance state machine of a classic group: JoinGroup, SyncGroup, timeouts and static membership. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { type JoinGroupRequest } from '../../../../src/core/api/classic-groups.ts'
import { reject } from '../../../../src/core/api/error-code.ts'
import { ClassicGroup } from '../../../../src/core/coordinator/group/classic-group.ts'
import { groupSettings } from './group-clerk.ts'

/**
 * Drives a classic group and records each member's latest response. Writes commit immediately unless `isWriteHeld` is
 * set.
 */
class Stage {
  readonly group: ClassicGroup
  readonly responses = new Map<string, string>()
  readonly #requesters: string[] = []
  isStoreHeld = false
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
    const { joins, syncs, stores } = this.group.take()
    for (const [ticket, outcome] of joins) {
      const { generation = 0, leaderId = '', members = [] } = outcome.ok ? outcome.value : {}
      const text = `generation ${generation} of ${leaderId}, ${members.length} members`
      this.responses.set(this.#requesters[ticket] ?? '', outcome.ok ? text : outcome.code)
    }
    for (const [ticket, outcome] of syncs) {
      const text = outcome.ok ? new TextDecoder().decode(outcome.value.assignment) : outcome.code
      this.responses.set(this.#requesters[ticket] ?? '', text)
    }
    if (this.isStoreHeld || stores.length === 0) return
    for (const { id } of stores) {
      const rejection = failure === undefined ? undefined : reject('NOT_ENOUGH_REPLICAS', failure)
      this.group.stored(id, rejection, this.nowMs)
    }
    this.flush()
  }
}

function stablePair(): Stage {
  const stage = new Stage()
  stage.join('a')
  stage.join('b')
  stage.join('a', { memberId: 'id-a' })
  stage.sync('b', 2)
  stage.sync('a', 2, { a: 'left', b: 'right' })
  return stage
}

test('the leader receives all members, and assignments are withheld until they are persisted', () => {
  const stage = new Stage()
  stage.join('a')
  expect(stage.responses.get('a')).toBe('generation 1 of id-a, 1 members')
  stage.join('b')
  expect(stage.responses.get('b')).toBeUndefined()
  expect(heartbeatOf(stage, 'a', 1)).toBe('REBALANCE_IN_PROGRESS')
  stage.join('a', { memberId: 'id-a' })
  expect(stage.responses.get('a')).toBe('generation 2 of id-a, 2 members')
  expect(stage.responses.get('b')).toBe('generation 2 of id-a, 0 members')
  stage.isStoreHeld = true
  stage.sync('b', 2)
  stage.sync('a', 2, { a: 'left', b: 'right' })
  expect([...stage.responses.keys()]).toEqual([])
  expect(stage.group.state()).toBe('CompletingRebalance')
})

function heartbeatOf(stage: Stage, name: string, generation: number): string | undefined {
  const claim = { memberId: `id-${name}`, memberEpoch: generation }
  return stage.group.heartbeat(claim, stage.nowMs)?.code
}

test('a follower that rejoins gets its assignment without a rebalance', () => {
  const stage = stablePair()
  expect(Object.fromEntries(stage.responses)).toEqual({ a: 'left', b: 'right' })
  stage.join('b', { memberId: 'id-b' })
  expect(stage.responses.get('b')).toBe('generation 2 of id-a, 0 members')
  stage.sync('b', 2)
  expect(stage.responses.get('b')).toBe('right')
  expect(stage.group.state()).toBe('Stable')
})

test('a member whose session expires is removed, and the group rebalances', () => {
  const stage = stablePair()
  stage.nowMs = 9000
  expect(heartbeatOf(stage, 'a', 2)).toBeUndefined()
  stage.tick(10_000)
  expect(heartbeatOf(stage, 'b', 2)).toBe('UNKNOWN_MEMBER_ID')
  expect(heartbeatOf(stage, 'a', 2)).toBe('REBALANCE_IN_PROGRESS')
  stage.join('a', { memberId: 'id-a' })
  expect(stage.responses.get('a')).toBe('generation 3 of id-a, 1 members')
})

test('a member that does not rejoin within the rebalance timeout is removed', () => {
  const stage = stablePair()
  stage.join('c')
  stage.join('b', { memberId: 'id-b', rebalanceTimeoutMs: 5000 })
  stage.nowMs = 59_999
  expect(heartbeatOf(stage, 'a', 2)).toBe('REBALANCE_IN_PROGRESS')
  stage.tick(60_000)
  expect(stage.responses.get('b')).toBe('generation 3 of id-b, 2 members')
  expect(heartbeatOf(stage, 'a', 2)).toBe('UNKNOWN_MEMBER_ID')
})

test('an assignment that failed to persist is never sent to members', () => {
  const stage = new Stage()
  stage.join('a')
  stage.isStoreHeld = true
  stage.sync('a', 1, { a: 'all' })
  stage.isStoreHeld = false
  stage.group.stored(0, reject('NOT_ENOUGH_REPLICAS', ''), 0)
  stage.flush()
  expect(stage.responses.get('a')).toBe('REBALANCE_IN_PROGRESS')
})

test('a static member that rejoins keeps its assignment without a rebalance, and fences its old member ID', () => {
  const stage = new Stage()
  stage.join('a', { instanceId: 'one' })
  stage.sync('a', 1, { a: 'all' })
  stage.join('z', { instanceId: 'one' })
  expect(stage.responses.get('z')).toBe('generation 1 of id-z, 1 members')
  stage.sync('z', 1)
  expect(stage.responses.get('z')).toBe('all')
  const claim = { memberId: 'id-a', memberEpoch: 1, instanceId: 'one' }
  expect(stage.group.heartbeat(claim, 0)?.code).toBe('FENCED_INSTANCE_ID')
})

test('a new group delays its first rebalance for more members to join', () => {
  const stage = new Stage(3000)
  stage.join('a')
  stage.nowMs = 2000
  stage.join('b')
  stage.tick(3000)
  expect([...stage.responses.keys()]).toEqual([])
  stage.tick(6000)
  expect(stage.responses.get('a')).toBe('generation 1 of id-a, 2 members')
})

test('a member with no protocol in common with the group is rejected', () => {
  const stage = stablePair()
  stage.join('c', { protocols: [{ name: 'sticky', metadata: utf8('') }] })
  stage.join('d', { protocolType: 'connect' })
  expect(stage.responses.get('c')).toBe('INCONSISTENT_GROUP_PROTOCOL')
  expect(stage.responses.get('d')).toBe('INCONSISTENT_GROUP_PROTOCOL')
  expect(stage.group.state()).toBe('Stable')
})
