/** Tests that the predicted successors of a member match what the sticky assignor does when it leaves. */
import { expect, test } from 'vitest'
import { type AssignorInput } from '../../../../src/core/coordinator/assignor/assignor.ts'
import { heirsOf } from '../../../../src/core/coordinator/assignor/heirs.ts'
import { assignSticky } from '../../../../src/core/coordinator/assignor/sticky.ts'

const topics = new Map([['tasks', 11]])

/** Returns the members with their sticky assignment as `owned`. */
function assigned(members: AssignorInput['members']): AssignorInput {
  const shares = assignSticky({ topics, members })
  return {
    topics,
    members: members.map((member) => ({ ...member, owned: shares.get(member.id) ?? new Map() })),
  }
}

test('when a member leaves, its partitions go to the predicted successors', () => {
  const input = assigned(['a', 'b', 'c', 'd'].map((id) => ({ id, topics: ['tasks'] })))
  const heirs = heirsOf(input, { topic: 'tasks', depth: 1 })
  for (const { id: gone, owned } of input.members) {
    const rest = assigned(input.members.filter(({ id }) => id !== gone))
    for (const partition of owned?.get('tasks') ?? []) {
      const next = rest.members.find(
        (member) => member.owned?.get('tasks')?.includes(partition) === true,
      )
      expect(heirs.get(next?.id ?? '')).toContain(partition)
    }
  }
})

test('each partition has as many successors as the depth, and a sole member has none', () => {
  const input = assigned(['a', 'b', 'c'].map((id) => ({ id, topics: ['tasks'] })))
  const heirs = heirsOf(input, { topic: 'tasks', depth: 2 })
  expect([...heirs.values()].reduce((sum, { size }) => sum + size, 0)).toBe(2 * 11)
  const alone = assigned([{ id: 'a', topics: ['tasks'] }])
  expect(heirsOf(alone, { topic: 'tasks', depth: 1 }).get('a')?.size).toBe(0)
})
