/**
 * Properties of the Streams task assignor over repeated rebalances, while members with and without local state join and
 * leave.
 */
import { expect, test } from 'vitest'
import { type Random, seededRandom } from '../../src/base/random.ts'
import { type Assignment } from '../../src/log/coordinators/core/assignor/assignor.ts'
import {
  assignTasks,
  type TaskAssignorInput,
  type TaskMember,
  type TaskSource,
} from '../../src/features/streams/core/coordinator/task-assignor.ts'
import {
  taskName,
  type TaskRole,
  tasksIn,
} from '../../src/features/streams/core/coordinator/tasks.ts'

const recoveryLagMax = 10

/** Returns, for each task, the members that have it in the given role. */
function membersOf(
  members: readonly TaskMember[],
  assignment: Assignment,
  role: TaskRole,
): ReadonlyMap<string, readonly TaskMember[]> {
  const found = new Map<string, readonly TaskMember[]>()
  for (const member of members) {
    for (const task of tasksIn(assignment.get(member.id) ?? new Map())) {
      if (task.role !== role) continue
      found.set(taskName(task), [...(found.get(taskName(task)) ?? []), member])
    }
  }
  return found
}

function namesOf(sources: readonly TaskSource[]): readonly string[] {
  return sources.flatMap(({ id, taskCount }) =>
    Array.from({ length: taskCount }, (_, partition) => `${id}_${partition}`),
  )
}

/**
 * Checks that each task has one active owner, appears at most once per process, and has as many standbys as the
 * processes allow.
 */
function checkPlacement(input: TaskAssignorInput, assignment: Assignment): void {
  const { sources, members, standbyCount } = input
  const active = membersOf(members, assignment, 'active')
  const standbys = membersOf(members, assignment, 'standby')
  const warming = membersOf(members, assignment, 'warmup')
  expect([...active.keys()].sort()).toEqual([...namesOf(sources)].sort())
  const processCount = new Set(members.map(({ processId }) => processId)).size
  for (const name of namesOf(sources)) {
    if (active.get(name)?.length !== 1) expect.fail(`${name} has no owner, or several`)
    const all = [active, standbys, warming].flatMap((role) => role.get(name) ?? [])
    const processIds = new Set(all.map(({ processId }) => processId))
    if (processIds.size !== all.length) expect.fail(`${name} is twice in one process`)
    const isStateful = sources.find(({ id }) => name.startsWith(`${id}_`))?.isStateful === true
    const freeCount = processCount - 1 - (warming.get(name)?.length ?? 0)
    const expectedCount = isStateful ? Math.min(standbyCount, freeCount) : 0
    const actualCount = standbys.get(name)?.length ?? 0
    if (actualCount !== expectedCount) expect.fail(`${name} has ${actualCount} standbys`)
  }
}

/** Counts a member's tasks. A task that is being warmed up counts for its future owner. */
function loadOf(
  assignment: Assignment,
  member: TaskMember,
  sources: readonly TaskSource[],
): number {
  const names = new Set(namesOf(sources))
  const warming = membersOf(
    [...assignment.keys()].map((id) => ({ ...member, id })),
    assignment,
    'warmup',
  )
  const own = [...tasksIn(assignment.get(member.id) ?? new Map())].filter((task) => {
    if (!names.has(taskName(task))) return false
    return task.role === 'warmup' || (task.role === 'active' && !warming.has(taskName(task)))
  })
  return own.length
}

function checkBalance({ sources, members }: TaskAssignorInput, assignment: Assignment): void {
  for (const some of [sources, sources.filter(({ isStateful }) => isStateful)]) {
    const counts = members.map((member) => loadOf(assignment, member, some))
    expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1)
  }
}

function withTargets(members: readonly TaskMember[], assignment: Assignment): TaskMember[] {
  return members.map((member) => ({
    ...member,
    target: assignment.get(member.id) ?? new Map<string, readonly number[]>(),
  }))
}

function changeMembers(members: readonly TaskMember[], random: Random, at: number): TaskMember[] {
  const leaving = random.below(members.length)
  if (members.length > 1 && random.below(2) === 0) return members.toSpliced(leaving, 1)
  const processId = random.below(4) === 0 ? (members[0]?.processId ?? 'p') : `p${at}`
  return [...members, { id: `${random.below(1000)}-${at}`, processId, target: new Map() }]
}

function checkRebalances(seed: number): void {
  const random = seededRandom(`tasks-${seed}`)
  const sources = Array.from({ length: 1 + random.below(4) }, (_, index) => ({
    id: String(index),
    taskCount: 1 + random.below(9),
    isStateful: random.below(2) === 0,
  }))
  const lags = new Map<string, number>()
  const lagOf: TaskAssignorInput['lagOf'] = (memberId, task) =>
    lags.get(`${memberId} ${taskName(task)}`) ?? 100
  let members: TaskMember[] = []
  for (let at = 0; at < 20; at++) {
    members = changeMembers(members, random, at)
    const stores = members.flatMap(({ id }) => namesOf(sources).map((name) => `${id} ${name}`))
    for (const store of stores) if (random.below(5) === 0) lags.set(store, random.below(30))
    const input = { sources, members, standbyCount: random.below(3), lagOf, recoveryLagMax }
    const assignment = assignTasks(input)
    checkPlacement(input, assignment)
    checkBalance(input, assignment)
    members = withTargets(members, assignment)
    const again = assignTasks({ ...input, members })
    expect(again, `seed ${seed}: tasks moved although nothing changed`).toEqual(assignment)
  }
}

test('each task has one owner and standbys in other processes, and the load is balanced as members change', () => {
  for (let seed = 0; seed < 20; seed++) checkRebalances(seed)
})

test('a rebalance moves no more tasks than balance requires', () => {
  for (let seed = 0; seed < 100; seed++) {
    const random = seededRandom(`moves-${seed}`)
    const taskCount = 1 + random.below(30)
    const sources = [{ id: 'a', taskCount, isStateful: random.below(2) === 0 }]
    const rules = { sources, standbyCount: 0, lagOf: () => 0, recoveryLagMax }
    let members: TaskMember[] = []
    for (let at = 0; at < 12; at++) {
      members = changeMembers(members, random, at)
      const assignment = assignTasks({ ...rules, members })
      const after = withTargets(members, assignment)
      const keptCount = members.reduce((sum, { target }, index) => {
        const now = new Set(after[index]?.target.get('active a'))
        return sum + (target.get('active a') ?? []).filter((task) => now.has(task)).length
      }, 0)
      const before = members.map(({ target }) => target.get('active a')?.length ?? 0)
      const base = Math.floor(taskCount / members.length)
      const possible = before
        .sort((one, other) => other - one)
        .map((count, index) => Math.min(count, base + (index < taskCount % members.length ? 1 : 0)))
      expect(keptCount, `seed ${seed}`).toBe(possible.reduce((sum, count) => sum + count, 0))
      members = after
    }
  }
})

test('members that rejoin in any order get the tasks whose state they have, with no warm-up', () => {
  for (let seed = 0; seed < 200; seed++) {
    const random = seededRandom(`back-${seed}`)
    const memberCount = 2 + random.below(5)
    const sources = [{ id: '0', taskCount: memberCount * (1 + random.below(3)), isStateful: true }]
    const ownerOf = (partition: number): string => `m${partition % memberCount}`
    const away = Array.from({ length: memberCount }, (_, index) => ownerOf(index))
    let members: TaskMember[] = []
    while (away.length > 0) {
      const [id = ''] = away.splice(random.below(away.length), 1)
      members.push({ id, processId: id, target: new Map() })
      // While the owner of a store is absent, its size is unknown, so the lag is reported as 0.
      const lagOf: TaskAssignorInput['lagOf'] = (memberId, { partition }) =>
        memberId === ownerOf(partition) || away.includes(ownerOf(partition)) ? 0 : 100
      const input = { sources, members, standbyCount: 0, lagOf, recoveryLagMax }
      members = withTargets(members, assignTasks(input))
    }
    for (const { id, target } of members)
      for (const { role, partition } of tasksIn(target))
        expect([seed, role, id]).toEqual([seed, 'active', ownerOf(partition)])
  }
})

test('if members report no offsets, as in Kafka Streams, the standbys of a failed member take over', () => {
  for (let seed = 0; seed < 200; seed++) {
    const random = seededRandom(`promotion-${seed}`)
    const memberCount = 3 + random.below(5)
    const taskCount = memberCount * (1 + random.below(4))
    const sources = [{ id: 'a', taskCount, isStateful: true }]
    const rules = { sources, standbyCount: 1, lagOf: () => 0, recoveryLagMax }
    let members: TaskMember[] = []
    for (let at = 0; at < memberCount; at++) {
      members.push({ id: `${random.below(1000)}-${at}`, processId: `p${at}`, target: new Map() })
      members = withTargets(members, assignTasks({ ...rules, members }))
    }
    const [failed] = members.splice(random.below(memberCount), 1)
    const orphans = failed?.target.get('active a') ?? []
    const input = { ...rules, members }
    const assignment = assignTasks(input)
    checkPlacement(input, assignment)
    checkBalance(input, assignment)
    expect(membersOf(members, assignment, 'warmup').size).toBe(0)
    // Balance lets every member take at least one task, but not always all of its standbys.
    for (const { id, target } of members) {
      const standbys = orphans.filter((task) => target.get('standby a')?.includes(task) === true)
      const active = assignment.get(id)?.get('active a') ?? []
      if (standbys.length > 0 && !standbys.some((task) => active.includes(task)))
        expect.fail(`seed ${seed}: no standby of ${id} was promoted`)
    }
  }
})
