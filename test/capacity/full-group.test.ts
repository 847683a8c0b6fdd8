/** Tests which joins a classic group at `group.max.size` still accepts. */
import { expect, test } from 'vitest'
import { type JoinGroupRequest } from '../../src/protocol/core/api/classic-groups.ts'
import { ClassicGroup } from '../../src/log/coordinators/core/group/classic/classic-group.ts'
import { groupSettings } from '../unit/log/coordinators/core/coordinator-fixture.ts'
import { classicJoin } from './groups.ts'

/** Returns a function that joins a group for one member, and returns the error code, if any. */
function groupOfOne() {
  const group = new ClassicGroup('g', { ...groupSettings, memberCountMax: 1 })
  let ticket = 0
  return (newMemberId: string, fields: Partial<JoinGroupRequest>): string | undefined => {
    const request = { ...classicJoin, ...fields }
    group.join({ request, ticket: ++ticket, clientId: 'c', host: 'h' }, newMemberId, 0)
    const [, outcome] = group.drain().joins.find(([each]) => each === ticket) ?? []
    return outcome?.ok === false ? outcome.code : undefined
  }
}

test('a restarted static member takes over its own place in a full group', () => {
  const join = groupOfOne()
  expect(join('first', { instanceId: 'a' })).toBeUndefined()
  expect(join('other', { instanceId: 'b' })).toBe('GROUP_MAX_SIZE_REACHED')
  expect(join('restarted', { instanceId: 'a' })).toBeUndefined()
})

test('a member ID that was issued before the group filled up does not bypass the limit', () => {
  const join = groupOfOne()
  for (const id of ['a', 'b']) expect(join(id, { isMemberIdRequired: true })).toBeUndefined()
  expect(join('', { memberId: 'a' })).toBeUndefined()
  expect(join('', { memberId: 'b' })).toBe('GROUP_MAX_SIZE_REACHED')
})
