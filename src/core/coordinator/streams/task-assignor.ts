/**
 * Decides which member of a streams group processes which task, and who keeps copies of its stores.
 *
 * Shares are even: first those of tasks with stores, then those of all tasks differ by one at most. A task
 * moves only if that is needed for it, and then to the member whose stores are nearest. While that member
 * still lacks much of a store, the task stays where it is, or where its stores are, and the member warms up:
 * it fills a copy, and gets the task once that has caught up (as in KIP-441).
 */
import { assert } from '../../../base/assert.ts'
import { type Assignment, Shares, type TopicPartitions } from '../assignor/assignor.ts'
import { type Task, taskName, type TaskRole, tasksIn, topicOf } from './tasks.ts'

/** A subtopology, and how many tasks it has. */
export interface TaskSource {
  readonly id: string
  readonly taskCount: number
  readonly isStateful: boolean
}

export interface TaskMember {
  readonly id: string
  readonly processId: string
  /** The tasks that the last assignment gave it. */
  readonly target: TopicPartitions
}

export interface TaskAssignorInput {
  readonly sources: readonly TaskSource[]
  readonly members: readonly TaskMember[]
  /** Copies of each store, besides the one that is worked with. */
  readonly standbyCount: number
  /** How many records of a task's changelogs the stores of a member lack. */
  readonly lagOf: (memberId: string, task: Task) => number
  /** A copy that lacks no more has caught up. */
  readonly recoveryLagMax: number
}

interface PlacedTask extends Task {
  readonly source: TaskSource
}

/** A member while tasks are shared out. */
interface AssignedMember {
  readonly member: TaskMember
  /** The tasks that it processes, or is to process once it has warmed up. */
  readonly tasks: PlacedTask[]
  /** Its tasks of the kinds that are shared out so far. */
  count: number
  quota: number
  copyCount: number
}

/** Every task goes to one member. Without members, to nobody. */
export function assignTasks(input: TaskAssignorInput): Assignment {
  const { members } = input
  const shares = new Shares(members)
  if (members.length === 0) return shares.assignment()
  const tasks = input.sources.flatMap((source) =>
    Array.from({ length: source.taskCount }, (_, partition): PlacedTask => {
      return { subtopologyId: source.id, partition, source }
    }),
  )
  const holders = holdersOf(members, tasks)
  const isStateful = ({ source }: PlacedTask): boolean => source.isStateful
  shareOut(tasks.filter(isStateful), holders, { ...input, isOfKind: isStateful })
  swapColdTasks(holders, input)
  const isStateless = ({ source }: PlacedTask): boolean => !source.isStateful
  shareOut(tasks.filter(isStateless), holders, { ...input, isOfKind: isStateless })
  const give = (role: TaskRole, { id }: TaskMember, task: Task): void => {
    shares.give(id, topicOf(role, task.subtopologyId), task.partition)
  }
  const processes = new Map<PlacedTask, Set<string>>()
  const runners = membersBy(['active'], members)
  for (const { member, tasks: own } of holders) {
    for (const task of own) {
      const runner = runnerOf(task, member, { ...input, before: runners.get(taskName(task)) })
      give('active', runner, task)
      if (runner !== member) give('warmup', member, task)
      if (isStateful(task)) processes.set(task, new Set([runner.processId, member.processId]))
    }
  }
  for (const [task, copies] of copiesOf(processes, holders, input)) {
    for (const { member } of copies) give('standby', member, task)
  }
  return shares.assignment()
}

/** The member that each task has in one of the roles; the last role counts. */
function membersBy(
  roles: readonly TaskRole[],
  members: readonly TaskMember[],
): ReadonlyMap<string, TaskMember> {
  const places = members.flatMap((member) =>
    Array.from(tasksIn(member.target), (task) => ({ role: task.role, task, member })),
  )
  return new Map(
    roles.flatMap((wanted) =>
      places
        .filter(({ role }) => role === wanted)
        .map(({ task, member }) => [taskName(task), member] as const),
    ),
  )
}

function holdersOf(members: readonly TaskMember[], tasks: readonly PlacedTask[]): AssignedMember[] {
  const owners = membersBy(['active', 'warmup'], members)
  const sorted = [...members].sort((one, other) => (one.id < other.id ? -1 : 1))
  const holders = new Map(
    sorted.map((member): [TaskMember, AssignedMember] => {
      return [member, { member, tasks: [], count: 0, quota: 0, copyCount: 0 }]
    }),
  )
  for (const task of tasks) {
    const owner = owners.get(taskName(task))
    if (owner !== undefined) holders.get(owner)?.tasks.push(task)
  }
  return [...holders.values()]
}

/** Evens out the tasks of one kind, on top of those that were shared out before, and places those that nobody has. */
function shareOut(
  tasks: readonly PlacedTask[],
  holders: readonly AssignedMember[],
  { lagOf, isOfKind }: TaskAssignorInput & { readonly isOfKind: (task: PlacedTask) => boolean },
): void {
  const held = new Set(holders.flatMap((holder) => holder.tasks))
  const open = tasks.filter((task) => !held.has(task))
  setQuotas(holders, { lagOf, isOfKind, taskCount: tasks.length, open })
  for (const holder of holders) holder.count += holder.tasks.filter(isOfKind).length
  const hasRoom = ({ count, quota }: AssignedMember): boolean => count < quota
  const receivers = holders.filter(hasRoom)
  if (receivers.length === 0) return
  const lags = new Map(
    tasks.map((task) => [task, receivers.map(({ member }) => lagOf(member.id, task))]),
  )
  const leastLag = (task: PlacedTask): number => Math.min(...(lags.get(task) ?? []))
  for (const holder of holders) {
    for (; holder.count > holder.quota; holder.count--) {
      open.push(giveUp(holder, holder.tasks.filter(isOfKind), leastLag))
    }
  }
  // A task for which it matters most where it goes chooses first.
  const gain = (task: PlacedTask): number => Math.max(...(lags.get(task) ?? [])) - leastLag(task)
  for (const task of open.sort((one, other) => gain(other) - gain(one))) {
    const receiver = least(receivers.filter(hasRoom), ({ member, count, quota }) => [
      lagOf(member.id, task),
      count - quota,
    ])
    assert(receiver !== undefined, 'the quotas add up to the number of tasks')
    receiver.tasks.push(task)
    receiver.count += 1
  }
}

/**
 * When tasks cannot be shared out evenly, those who have more keep one more, so that fewer tasks move. Among
 * them the ones whose tasks nobody else has stores of; then whoever has stores of a task that nobody has.
 */
function setQuotas(
  holders: readonly AssignedMember[],
  {
    lagOf,
    isOfKind,
    taskCount,
    open,
  }: Pick<TaskAssignorInput, 'lagOf'> & {
    readonly isOfKind: (task: PlacedTask) => boolean
    readonly taskCount: number
    readonly open: readonly PlacedTask[]
  },
): void {
  const total = holders.reduce((sum, { count }) => sum + count, taskCount)
  const base = Math.floor(total / holders.length)
  const ownOf = ({ tasks }: AssignedMember): readonly PlacedTask[] => tasks.filter(isOfKind)
  const isAbove = (holder: AssignedMember): boolean => holder.count + ownOf(holder).length > base
  const receivers = holders.filter((holder) => !isAbove(holder))
  const leastLag = (some: readonly AssignedMember[], wanted: readonly PlacedTask[]): number =>
    some
      .flatMap(({ member }) => wanted.map((task) => lagOf(member.id, task)))
      .reduce((min, lag) => Math.min(min, lag), Infinity)
  const order = (holder: AssignedMember): readonly number[] => [
    holder.count > base ? 0 : 1,
    isAbove(holder) ? 0 : 1,
    isAbove(holder) ? -leastLag(receivers, ownOf(holder)) : leastLag([holder], open),
    holder.tasks.length,
  ]
  const ordered = holders.map((holder) => ({ holder, at: order(holder) }))
  ordered.sort((one, other) => compare(one.at, other.at))
  for (const [index, { holder }] of ordered.entries()) {
    holder.quota = base + (index < total % holders.length ? 1 : 0)
  }
}

/** Takes the task that others can go on with best, of the subtopology of which the member has most. */
function giveUp(
  holder: AssignedMember,
  candidates: readonly PlacedTask[],
  leastLag: (task: PlacedTask) => number,
): PlacedTask {
  const counts = new Map<TaskSource, number>()
  for (const { source } of candidates) counts.set(source, (counts.get(source) ?? 0) + 1)
  const given = least(candidates, (task) => [
    leastLag(task),
    -(counts.get(task.source) ?? 0),
    -task.partition,
  ])
  assert(given !== undefined, 'a member that has too many tasks has some')
  holder.tasks.splice(holder.tasks.indexOf(given), 1)
  return given
}

/**
 * Members that start together join one by one, and one may get a task before the member with its stores is there. Two members that
 * would both have to warm up exchange tasks, if one of them then need not.
 */
function swapColdTasks(
  holders: readonly AssignedMember[],
  { lagOf, recoveryLagMax }: TaskAssignorInput,
): void {
  const isCold = ({ member }: AssignedMember, task: PlacedTask): boolean =>
    task.source.isStateful && lagOf(member.id, task) > recoveryLagMax
  const swap = (holder: AssignedMember, task: PlacedTask, at: number): boolean => {
    if (!isCold(holder, task)) return false
    for (const other of holders) {
      if (isCold(other, task)) continue
      const given = other.tasks.find((own) => isCold(other, own))
      if (given === undefined) continue
      other.tasks[other.tasks.indexOf(given)] = task
      holder.tasks[at] = given
      return true
    }
    return false
  }
  // Each exchange leaves one cold task less.
  for (let hasSwapped = true; hasSwapped;)
    hasSwapped = holders.some((holder) => holder.tasks.some((task, at) => swap(holder, task, at)))
}

/** The member that processes a task for now: its holder, or another one while the holder's stores lack much. */
function runnerOf(
  task: PlacedTask,
  holder: TaskMember,
  {
    members,
    lagOf,
    recoveryLagMax,
    before,
  }: TaskAssignorInput & { readonly before: TaskMember | undefined },
): TaskMember {
  const lag = (member: TaskMember): number => Math.max(0, lagOf(member.id, task) - recoveryLagMax)
  if (!task.source.isStateful || lag(holder) === 0) return holder
  const nearest = least(members, (member) => [lag(member), member === before ? 0 : 1])
  if (nearest === undefined || lag(nearest) === lag(holder)) return holder
  return nearest.processId === holder.processId ? holder : nearest
}

/**
 * The members that keep copies of the stores of each task, in other processes than `processes` names. Who has
 * a copy keeps it, unless copies are spread more evenly without it; a new one goes to the nearest stores.
 */
function copiesOf(
  processes: ReadonlyMap<PlacedTask, Set<string>>,
  holders: readonly AssignedMember[],
  { standbyCount, lagOf }: TaskAssignorInput,
): ReadonlyMap<PlacedTask, ReadonlySet<AssignedMember>> {
  const copies = new Map([...processes.keys()].map((task) => [task, new Set<AssignedMember>()]))
  const quota = Math.ceil((processes.size * standbyCount) / holders.length)
  const add = (task: PlacedTask, holder: AssignedMember): void => {
    holder.copyCount += 1
    processes.get(task)?.add(holder.member.processId)
    copies.get(task)?.add(holder)
  }
  const isAway = (task: PlacedTask, { member }: AssignedMember): boolean =>
    processes.get(task)?.has(member.processId) === false
  const nearest = (task: PlacedTask, countMax: number): AssignedMember | undefined =>
    least(
      holders.filter((holder) => holder.copyCount <= countMax && isAway(task, holder)),
      ({ member, copyCount }) => [copyCount < quota ? 0 : 1, lagOf(member.id, task), copyCount],
    )
  for (const [task, own] of copies) {
    const topic = topicOf('standby', task.subtopologyId)
    for (const holder of holders) {
      const hasCopy = holder.member.target.get(topic)?.includes(task.partition) === true
      if (hasCopy && own.size < standbyCount && isAway(task, holder)) add(task, holder)
    }
  }
  for (const [task, own] of copies) {
    while (own.size < standbyCount) {
      const holder = nearest(task, Infinity)
      if (holder === undefined) break
      add(task, holder)
    }
  }
  for (const [task, own] of copies) {
    for (const holder of [...own].filter(({ copyCount }) => copyCount > quota)) {
      const other = nearest(task, quota - 1)
      if (other === undefined) continue
      own.delete(holder)
      holder.copyCount -= 1
      processes.get(task)?.delete(holder.member.processId)
      add(task, other)
    }
  }
  return copies
}

/** The item whose numbers come first; of equals, the earlier one. */
function least<T>(items: readonly T[], order: (item: T) => readonly number[]): T | undefined {
  let found: { readonly item: T; readonly at: readonly number[] } | undefined
  for (const item of items) {
    const at = order(item)
    if (found === undefined || compare(at, found.at) < 0) found = { item, at }
  }
  return found?.item
}

function compare(left: readonly number[], right: readonly number[]): number {
  const index = left.findIndex((value, at) => value !== right[at])
  return (left[index] ?? 0) < (right[index] ?? 0) ? -1 : index < 0 ? 0 : 1
}
