/**
 * Assigns the active, standby and warm-up tasks of a streams group to its members.
 *
 * The assignment is balanced: the members' counts of stateful tasks differ by at most one, and so do their total
 * counts. A task moves only when balance requires it, and then to the member with the least changelog lag. If that
 * member is not caught up, the task stays with its owner or with a member that has its state, and the new member gets a
 * warm-up task. The active task moves once the warm-up has caught up (KIP-441).
 */
import { assert } from '../../../../base/assert.ts'
import {
  type Assignment,
  AssignmentBuilder,
  type TopicPartitions,
} from '../../../../log/coordinators/core/assignor/assignor.ts'
import { type Task, taskName, type TaskRole, tasksIn, roleKey } from './tasks.ts'

/** A subtopology and its task count. */
export interface TaskSource {
  readonly id: string
  readonly taskCount: number
  readonly isStateful: boolean
}

export interface TaskMember {
  readonly id: string
  readonly processId: string
  /** The member's previous target assignment. */
  readonly target: TopicPartitions
}

export interface TaskAssignorInput {
  readonly sources: readonly TaskSource[]
  readonly members: readonly TaskMember[]
  /** Standby replicas per stateful task, in addition to the active one. */
  readonly standbyCount: number
  /** Returns a member's changelog lag for a task, in records. */
  readonly lagOf: (memberId: string, task: Task) => number
  /** A member with at most this lag counts as caught up. */
  readonly recoveryLagMax: number
}

interface SourcedTask extends Task {
  readonly source: TaskSource
}

/** A member's working state during the assignment. */
interface AssignedMember {
  readonly member: TaskMember
  /** The tasks that the member runs, or will run once it has warmed up. */
  readonly tasks: SourcedTask[]
  /** The member's number of tasks, counting only the kinds (stateful, then stateless) distributed so far. */
  count: number
  quota: number
  standbyLoad: number
}

/** Assigns every task to exactly one active member, provided that the group has members. */
export function assignTasks(reported: TaskAssignorInput): Assignment {
  const input = { ...reported, lagOf: preferringReplicas(reported) }
  const { members } = input
  const builder = new AssignmentBuilder(members)
  if (members.length === 0) return builder.build()
  const tasks = input.sources.flatMap((source) =>
    Array.from({ length: source.taskCount }, (_, partition): SourcedTask => {
      return { subtopologyId: source.id, partition, source }
    }),
  )
  const holders = holdersOf(members, tasks)
  const isStateful = ({ source }: SourcedTask): boolean => source.isStateful
  distribute(tasks.filter(isStateful), holders, { ...input, isOfKind: isStateful })
  swapColdTasks(holders, input)
  const isStateless = ({ source }: SourcedTask): boolean => !source.isStateful
  distribute(tasks.filter(isStateless), holders, { ...input, isOfKind: isStateless })
  const assign = (role: TaskRole, { id }: TaskMember, task: Task): void => {
    builder.assign(id, roleKey(role, task.subtopologyId), task.partition)
  }
  const processes = new Map<SourcedTask, Set<string>>()
  const previousOwners = membersBy(['active'], members)
  for (const { member, tasks: own } of holders) {
    for (const task of own) {
      const activeOwner = activeOwnerOf(task, member, {
        ...input,
        before: previousOwners.get(taskName(task)),
      })
      assign('active', activeOwner, task)
      if (activeOwner !== member) assign('warmup', member, task)
      if (isStateful(task)) processes.set(task, new Set([activeOwner.processId, member.processId]))
    }
  }
  for (const [task, standbys] of assignStandbys(processes, holders, input)) {
    for (const { member } of standbys) assign('standby', member, task)
  }
  return builder.build()
}

/**
 * The offsets of Kafka Streams do not count, so all its lags are 0. For a task with a standby, the members that do not hold the
 * task then get a lag of one record, which is enough to promote the standby and too little to cause a warm-up.
 */
function preferringReplicas({ members, lagOf }: TaskAssignorInput): TaskAssignorInput['lagOf'] {
  const replicated = membersBy(['standby'], members)
  if (replicated.size === 0) return lagOf
  const held = new Map(
    members.map(({ id, target }) => [id, new Set(Array.from(tasksIn(target), taskName))]),
  )
  return (memberId, task) => {
    const lag = lagOf(memberId, task)
    if (lag > 0) return lag
    const name = taskName(task)
    return replicated.has(name) && held.get(memberId)?.has(name) !== true ? 1 : lag
  }
}

/** Maps each task to the member that has it in one of the roles. A later role in the list takes precedence. */
function membersBy(
  roles: readonly TaskRole[],
  members: readonly TaskMember[],
): ReadonlyMap<string, TaskMember> {
  const assignments = members.flatMap((member) =>
    Array.from(tasksIn(member.target), (task) => ({ role: task.role, task, member })),
  )
  return new Map(
    roles.flatMap((targetRole) =>
      assignments
        .filter(({ role }) => role === targetRole)
        .map(({ task, member }) => [taskName(task), member] as const),
    ),
  )
}

function holdersOf(
  members: readonly TaskMember[],
  tasks: readonly SourcedTask[],
): AssignedMember[] {
  const owners = membersBy(['active', 'warmup'], members)
  const sorted = [...members].sort((one, other) => (one.id < other.id ? -1 : 1))
  const holders = new Map(
    sorted.map((member): [TaskMember, AssignedMember] => {
      return [member, { member, tasks: [], count: 0, quota: 0, standbyLoad: 0 }]
    }),
  )
  for (const task of tasks) {
    const owner = owners.get(taskName(task))
    if (owner !== undefined) holders.get(owner)?.tasks.push(task)
  }
  return [...holders.values()]
}

/** Balances the tasks of one kind on top of those already distributed, and places the unassigned ones. */
function distribute(
  tasks: readonly SourcedTask[],
  holders: readonly AssignedMember[],
  { lagOf, isOfKind }: TaskAssignorInput & { readonly isOfKind: (task: SourcedTask) => boolean },
): void {
  const held = new Set(holders.flatMap((holder) => holder.tasks))
  const unassigned = tasks.filter((task) => !held.has(task))
  setQuotas(holders, { lagOf, isOfKind, taskCount: tasks.length, open: unassigned })
  for (const holder of holders) holder.count += holder.tasks.filter(isOfKind).length
  const isUnderQuota = ({ count, quota }: AssignedMember): boolean => count < quota
  const receivers = holders.filter(isUnderQuota)
  if (receivers.length === 0) return
  const lags = new Map(
    tasks.map((task) => [task, receivers.map(({ member }) => lagOf(member.id, task))]),
  )
  const leastLag = (task: SourcedTask): number => Math.min(...(lags.get(task) ?? []))
  for (const holder of holders) {
    for (; holder.count > holder.quota; holder.count--) {
      unassigned.push(releaseTask(holder, holder.tasks.filter(isOfKind), leastLag))
    }
  }
  // Place first the tasks whose lag differs most between the candidates.
  const gain = (task: SourcedTask): number => Math.max(...(lags.get(task) ?? [])) - leastLag(task)
  const place = (task: SourcedTask, lagMax: number): boolean => {
    const receiver = minBy(receivers.filter(isUnderQuota), ({ member, count, quota }) => [
      lagOf(member.id, task),
      count - quota,
    ])
    assert(receiver !== undefined, 'the quotas add up to the number of tasks')
    if (lagOf(receiver.member.id, task) > lagMax) return false
    receiver.tasks.push(task)
    receiver.count += 1
    return true
  }
  // A task whose best candidates are full goes last, so that it does not displace a task that has state elsewhere.
  const displaced: SourcedTask[] = []
  for (const task of unassigned.sort((one, other) => gain(other) - gain(one)))
    if (!place(task, leastLag(task))) displaced.push(task)
  for (const task of displaced) place(task, Infinity)
}

/**
 * Sets each member's task quota. If the tasks do not divide evenly, the extra ones go to members that already have
 * more, so that fewer tasks move. Among those, members whose state no receiver has come first. Next come members that
 * have state for an unassigned task.
 */
function setQuotas(
  holders: readonly AssignedMember[],
  {
    lagOf,
    isOfKind,
    taskCount,
    open: unassigned,
  }: Pick<TaskAssignorInput, 'lagOf'> & {
    readonly isOfKind: (task: SourcedTask) => boolean
    readonly taskCount: number
    readonly open: readonly SourcedTask[]
  },
): void {
  const total = holders.reduce((sum, { count }) => sum + count, taskCount)
  const base = Math.floor(total / holders.length)
  const ownOf = ({ tasks }: AssignedMember): readonly SourcedTask[] => tasks.filter(isOfKind)
  const isAbove = (holder: AssignedMember): boolean => holder.count + ownOf(holder).length > base
  const receivers = holders.filter((holder) => !isAbove(holder))
  const leastLag = (some: readonly AssignedMember[], role: readonly SourcedTask[]): number =>
    some
      .flatMap(({ member }) => role.map((task) => lagOf(member.id, task)))
      .reduce((min, lag) => Math.min(min, lag), Infinity)
  const order = (holder: AssignedMember): readonly number[] => [
    holder.count > base ? 0 : 1,
    isAbove(holder) ? 0 : 1,
    isAbove(holder) ? -leastLag(receivers, ownOf(holder)) : leastLag([holder], unassigned),
    holder.tasks.length,
  ]
  const ordered = holders.map((holder) => ({ holder, at: order(holder) }))
  ordered.sort((one, other) => compare(one.at, other.at))
  for (const [index, { holder }] of ordered.entries()) {
    holder.quota = base + (index < total % holders.length ? 1 : 0)
  }
}

/**
 * Removes the task that another member can take over with the least lag. Ties go to the subtopology of which the member
 * has the most tasks.
 */
function releaseTask(
  holder: AssignedMember,
  candidates: readonly SourcedTask[],
  leastLag: (task: SourcedTask) => number,
): SourcedTask {
  const counts = new Map<TaskSource, number>()
  for (const { source } of candidates) counts.set(source, (counts.get(source) ?? 0) + 1)
  const given = minBy(candidates, (task) => [
    leastLag(task),
    -(counts.get(task.source) ?? 0),
    -task.partition,
  ])
  assert(given !== undefined, 'a member over its quota has a task to release')
  holder.tasks.splice(holder.tasks.indexOf(given), 1)
  return given
}

/**
 * Members that start together join one at a time, so one may be assigned a task before the member with its state has
 * joined. Two members that would both need a warm-up swap tasks if one of them then no longer needs it.
 */
function swapColdTasks(
  holders: readonly AssignedMember[],
  { lagOf, recoveryLagMax }: TaskAssignorInput,
): void {
  const isCold = ({ member }: AssignedMember, task: SourcedTask): boolean =>
    task.source.isStateful && lagOf(member.id, task) > recoveryLagMax
  const swap = (holder: AssignedMember, task: SourcedTask, at: number): boolean => {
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
  // The loop ends, because each swap removes at least one cold task.
  for (let hasSwapped = true; hasSwapped;)
    hasSwapped = holders.some((holder) => holder.tasks.some((task, at) => swap(holder, task, at)))
}

/**
 * Returns the member that runs the task for now: its intended owner, or a member with less lag while that owner is not
 * caught up.
 */
function activeOwnerOf(
  task: SourcedTask,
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
  const leastLagging = minBy(members, (member) => [lag(member), member === before ? 0 : 1])
  if (leastLagging === undefined || lag(leastLagging) === lag(holder)) return holder
  return leastLagging.processId === holder.processId ? holder : leastLagging
}

/**
 * Chooses the standby members of each task, outside the processes listed in `processes`. An existing standby stays
 * unless moving it improves the balance. A new one goes to the member with the least lag.
 */
function assignStandbys(
  processes: ReadonlyMap<SourcedTask, Set<string>>,
  holders: readonly AssignedMember[],
  { standbyCount, lagOf }: TaskAssignorInput,
): ReadonlyMap<SourcedTask, ReadonlySet<AssignedMember>> {
  const standbys = new Map([...processes.keys()].map((task) => [task, new Set<AssignedMember>()]))
  const quota = Math.ceil((processes.size * standbyCount) / holders.length)
  const add = (task: SourcedTask, holder: AssignedMember): void => {
    holder.standbyLoad += 1
    processes.get(task)?.add(holder.member.processId)
    standbys.get(task)?.add(holder)
  }
  const isInOtherProcess = (task: SourcedTask, { member }: AssignedMember): boolean =>
    processes.get(task)?.has(member.processId) === false
  const leastLagging = (task: SourcedTask, countMax: number): AssignedMember | undefined =>
    minBy(
      holders.filter((holder) => holder.standbyLoad <= countMax && isInOtherProcess(task, holder)),
      ({ member, standbyLoad }) => [
        standbyLoad < quota ? 0 : 1,
        lagOf(member.id, task),
        standbyLoad,
      ],
    )
  for (const [task, own] of standbys) {
    const topic = roleKey('standby', task.subtopologyId)
    for (const holder of holders) {
      const hasStandby = holder.member.target.get(topic)?.includes(task.partition) === true
      if (hasStandby && own.size < standbyCount && isInOtherProcess(task, holder)) add(task, holder)
    }
  }
  for (const [task, own] of standbys) {
    while (own.size < standbyCount) {
      const holder = leastLagging(task, Infinity)
      if (holder === undefined) break
      add(task, holder)
    }
  }
  for (const [task, own] of standbys) {
    for (const holder of [...own].filter(({ standbyLoad }) => standbyLoad > quota)) {
      const other = leastLagging(task, quota - 1)
      if (other === undefined) continue
      own.delete(holder)
      holder.standbyLoad -= 1
      processes.get(task)?.delete(holder.member.processId)
      add(task, other)
    }
  }
  return standbys
}

/** Returns the item with the lexicographically smallest key. Ties go to the earlier item. */
function minBy<T>(items: readonly T[], order: (item: T) => readonly number[]): T | undefined {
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
