/** Tests that the predicted successors of a member match what the sticky assignor does when it leaves. */
import { expect, test } from 'vitest'
import { type AssignorInput } from '../../../../../src/log/coordinators/core/assignor/assignor.ts'
import { predictSuccessors } from '../../../../../src/log/coordinators/core/assignor/successors.ts'
import { assignSticky } from '../../../../../src/log/coordinators/core/assignor/sticky.ts'

const topics = new Map([['tasks', 11]])

/** Returns the members with their sticky assignment as `owned`. */
function assigned(members: AssignorInput['members']): AssignorInput {
  const assignment = assignSticky({ topics, members })
  return {
    topics,
    members: members.map((member) => ({
      ...member,
      owned: assignment.get(member.id) ?? new Map(),
    })),
  }
}

test('when a member leaves, its partitions go to the predicted successors', () => {
  const input = assigned(['a', 'b', 'c', 'd'].map((id) => ({ id, topics: ['tasks'] })))
  const successors = predictSuccessors(input, { topic: 'tasks', depth: 1 })
  for (const { id: departed, owned } of input.members) {
    const rest = assigned(input.members.filter(({ id }) => id !== departed))
    for (const partition of owned?.get('tasks') ?? []) {
      const next = rest.members.find(
        (member) => member.owned?.get('tasks')?.includes(partition) === true,
      )
      expect(successors.get(next?.id ?? '')).toContain(partition)
    }
  }
})

test('each partition has as many successors as the depth, and a sole member has none', () => {
  const input = assigned(['a', 'b', 'c'].map((id) => ({ id, topics: ['tasks'] })))
  const successors = predictSuccessors(input, { topic: 'tasks', depth: 2 })
  expect([...successors.values()].reduce((sum, { size }) => sum + size, 0)).toBe(2 * 11)
  const alone = assigned([{ id: 'a', topics: ['tasks'] }])
  expect(predictSuccessors(alone, { topic: 'tasks', depth: 1 }).get('a')?.size).toBe(0)
})
