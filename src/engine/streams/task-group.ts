/**
 * Decides which tasks run in this process, and where they go on. The processes of an application are a streams
 * group: its coordinator shares out the tasks. Where brokers lack that, or processes of an older version are
 * in the group, they are a consumer group, which shares out the partitions of an empty topic, one for each
 * task. Either way a task has one owner, and moves only after its old owner has given it up. The group's
 * committed offsets are those of the topics that tasks read.
 */
import { partitionIndex } from '../../base/id.ts'
import { type DescribedMember } from '../../core/api/consumer-groups.ts'
import { type FetchedOffset } from '../../core/api/group-offsets.ts'
import { type StreamsStatus, type TaskList } from '../../core/api/streams-groups.ts'
import { heirsOf } from '../../core/coordinator/assignor/heirs.ts'
import { type InputOffset } from '../../core/topology/offset-metadata.ts'
import { type ClusterView } from '../client/cluster-view.ts'
import { CoordinatorCalls } from '../client/coordinator-calls.ts'
import { SluiceError } from '../client/errors.ts'
import { type CommitParts, Commits } from '../client/group/commits.ts'
import { type GroupPartition } from '../client/group/group-partition.ts'
import { ConsumerTalk, type MemberHost } from '../client/group/consumer-talk.ts'
import { Membership } from '../client/group/membership.ts'
import { readStableOffsets } from '../client/group/stable-offsets.ts'
import { TransactionalOffsets } from '../client/group/transactional-offsets.ts'
import { type RightToWrite } from '../client/produce-sender.ts'
import { Bell } from '../runtime/bell.ts'
import { inputOffsetsOf } from './changelog-checks.ts'
import {
  type ProcessOptions,
  StreamsTalk,
  type TaskHolder,
  type TaskShare,
} from './streams-talk.ts'
import { type PlannedTask, type TaskTopic } from './planned-tasks.ts'
import { type TransactionalWriter, TransactionUndone } from './transactional-writer.ts'

/** How long the group waits for a member that has to give up a task. */
const rebalanceTimeoutMs = 60_000
/** How long a commit may take before the application gives up: as long as sending a record may. */
const commitTimeoutMs = 120_000
const leaveTimeoutMs = 10_000
/** The tasks wait so long for `confirm`; then their stores go without a new checkpoint. */
const confirmTimeoutMs = 1000

/** The functions that a `TaskGroup` calls when the group changes. */
export interface TaskGroupHost {
  /** The partitions that the tasks of this process read. */
  readonly partitions: () => Iterable<GroupPartition>
  /** Tasks came here or went elsewhere, and why. */
  readonly moved: (move: TaskMove) => void
  /** The other processes have all tasks, and none is on its way here. */
  readonly spare: () => void
  /** The group goes on without this process: its tasks may run elsewhere. */
  readonly lost: () => void
  /** Members are gone: what they left undone may be in the way of others. */
  readonly left: (memberIds: readonly string[]) => void
  /** Something keeps tasks from running; the sentence names it. */
  readonly hindered: (status: StreamsStatus) => void
}

/** The application and the process that a `TaskGroup` serves. */
export interface TaskGroupOptions extends Omit<ProcessOptions, 'rebalanceTimeoutMs'> {
  readonly applicationId: string
  readonly tasksTopic: TaskTopic
}

/** Tasks by their place in the plan, and what made them move. */
export interface TaskMove {
  readonly taken: readonly number[]
  readonly given: readonly number[]
  readonly why: string
}

/** The membership of one process. Tasks are known by their place in the plan. */
export class TaskGroup implements TaskHolder {
  /** Rings after each change. */
  readonly changed = new Bell()
  readonly #cluster: ClusterView
  readonly #topic: TaskTopic
  readonly #calls: CoordinatorCalls
  readonly #membership: Membership
  readonly #commits: Commits
  readonly #parts: CommitParts
  readonly #held = new Set<number>()
  readonly #told: TaskGroupHost
  #wanted: ReadonlySet<number> | undefined
  #standbys: ReadonlySet<number> = new Set()
  #warming: ReadonlySet<number> = new Set()
  #recoveryLagMax = 0
  /** Whether the coordinator also says who keeps copies; members of a consumer group find that out themselves. */
  #isTold = false
  #hindrance = ''
  #lossCount = 0

  constructor(cluster: ClusterView, options: TaskGroupOptions, host: TaskGroupHost) {
    const { applicationId, tasksTopic } = options
    this.#cluster = cluster
    this.#told = host
    this.#topic = tasksTopic
    this.#calls = new CoordinatorCalls(cluster, { type: 'group', key: applicationId })
    const consumer = { topicNames: [tasksTopic.fullName], assignor: undefined, rebalanceTimeoutMs }
    this.#membership = new Membership(
      cluster,
      [
        new StreamsTalk(this.#calls, this, { ...options, rebalanceTimeoutMs }),
        new ConsumerTalk(this.#calls, this.#partitionHost(), consumer),
      ],
      { groupId: applicationId, instanceId: undefined },
    )
    this.#parts = {
      ports: cluster.ports,
      calls: this.#calls,
      membership: () => this.#membership,
      partitions: host.partitions,
      timeoutMs: commitTimeoutMs,
    }
    this.#commits = new Commits(this.#parts)
  }

  /** The tasks that this process should run; undefined until the group has answered. */
  get wanted(): ReadonlySet<number> | undefined {
    return this.#wanted
  }

  /** The tasks of others that this process would take over if their own were gone. */
  get standbys(): ReadonlySet<number> {
    return this.#standbys
  }

  /** The standbys that come here for good once they lack no more records than `recoveryLagMax`. */
  get warming(): ReadonlySet<number> {
    return this.#warming
  }

  /** See `warming`. */
  get recoveryLagMax(): number {
    return this.#recoveryLagMax
  }

  /** The id by which the group knows this process. */
  get memberId(): string {
    return this.#membership.id
  }

  /**
   * Grows when the group went on without this process: its tasks may run elsewhere, and nothing of them may
   * be committed.
   */
  get lossCount(): number {
    return this.#lossCount
  }

  /** Tells a producer whether this process is still in the group; see `lost`. */
  get right(): RightToWrite {
    return this.#membership
  }

  /** Takes part in the group until `signal` aborts. Rejects when the group refuses this process. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#membership.run(signal)
  }

  /** Follows who is in the group and what each has, until `signal` aborts. */
  async watch(signal: AbortSignal, standbyCount: number): Promise<void> {
    let seen:
      | { readonly epoch: number; readonly wanted: ReadonlySet<number> | undefined }
      | undefined
    let before: readonly DescribedMember[] = []
    let why = ''
    for (;;) {
      // Tasks that another member lets go of late come without a new epoch.
      const isNew = (): boolean => {
        const claim = this.#membership.claim()
        return (
          claim !== undefined && (claim.memberEpoch !== seen?.epoch || this.#wanted !== seen.wanted)
        )
      }
      if (!(await this.#membership.changed.until(isNew, { signal }))) return
      const epoch = this.#membership.claim()?.memberEpoch ?? 0
      const members = await this.#members(signal)
      if (members === undefined) return
      const left = before.filter(({ memberId }) => !has(members, memberId))
      if (left.length > 0) this.#told.left(left.map(({ memberId }) => memberId))
      if (!this.#isTold) this.#standbys = this.#inheritance(members, standbyCount)
      this.changed.ring()
      const wanted = this.#wanted
      const taken = [...(wanted ?? [])].filter((task) => seen?.wanted?.has(task) !== true)
      const given = [...(seen?.wanted ?? [])].filter((task) => wanted?.has(task) !== true)
      why = reasonOf(before, members, this.memberId) ?? why
      if (taken.length + given.length > 0) this.#told.moved({ taken, given, why })
      if (isSpare(members, this.memberId)) this.#told.spare()
      seen = { epoch, wanted }
      before = members
    }
  }

  /** Undefined when `signal` aborted. */
  async #members(signal: AbortSignal): Promise<readonly DescribedMember[] | undefined> {
    const request = { groupIds: [this.#calls.key] }
    try {
      const outcome = await this.#calls.ask('describe-groups', request, { atMs: Infinity, signal })
      if (!outcome.ok) throw new SluiceError(outcome.code, outcome.message)
      return outcome.value.groups[0]?.members ?? []
    } catch (cause) {
      if (signal.aborted) return undefined
      throw cause
    }
  }

  #inheritance(members: readonly DescribedMember[], depth: number): ReadonlySet<number> {
    const { id: topic, partitionCount } = this.#topic
    const input = members.map(({ memberId, target }) => ({
      id: memberId,
      topics: [topic],
      owned: new Map(target.map(({ topicId, partitions }) => [topicId, partitions])),
    }))
    const topics = new Map([[topic, partitionCount]])
    return heirsOf({ topics, members: input }, { topic, depth }).get(this.memberId) ?? new Set()
  }

  /** Says that tasks were let go of; the others take over. */
  async leave(): Promise<void> {
    this.#held.clear()
    this.#wanted = new Set()
    try {
      await this.#membership.leave(leaveTimeoutMs)
    } catch (cause) {
      this.#cluster.ports.telemetry.log('warn', 'group-not-left', { cause }) // the group will end this member's session
    }
  }

  /** Tells the coordinator at once how far the copies are. */
  reportSoon(): void {
    this.#membership.reportSoon()
  }

  /** Keeps a task for this process until `letGo`, even if the group wants it elsewhere. */
  hold(task: number): void {
    this.#held.add(task)
  }

  /** Gives a task up, so that another process may run it. */
  letGo(task: number): void {
    this.#held.delete(task)
    this.#membership.reportSoon()
  }

  /**
   * The committed offsets of a task. A transaction that is about to commit some of them is waited for: the previous
   * owner of the task may have begun it.
   */
  async committed(task: PlannedTask, signal: AbortSignal): Promise<readonly InputOffset[]> {
    const { clock } = this.#parts.ports
    const isAwaited = ({ topicId, partition }: FetchedOffset): boolean =>
      partition === task.partition && task.topics.some(({ id }) => id === topicId)
    const offsets = await readStableOffsets(this.#calls, { clock, signal, isAwaited })
    return inputOffsetsOf(offsets.filter(isAwaited), task.topics)
  }

  /**
   * Commits the positions of all partitions, with the open transaction if there are `transactions`. Resolves with
   * true when the group has taken offsets; with false when none were new, or the partitions belong to other processes.
   */
  async commit(transactions: TransactionalWriter | undefined): Promise<boolean> {
    if (transactions?.isOpen === true && this.forTransaction().isEmpty()) this.#repeatOffset()
    const hasOffsets = !this.forTransaction().isEmpty()
    await (transactions?.commit(this) ?? this.#commits.flush())
    return hasOffsets && !this.#isRobbed()
  }

  /**
   * Makes the transaction commit one offset again that has not moved. The group refuses a process that it has given
   * up only when that sends offsets, and processors that are called by the clock write without reading.
   */
  #repeatOffset(): void {
    const known = [...this.#parts.partitions()].find((each) => each.committable() !== undefined)
    if (known === undefined) {
      const cause = new SluiceError('LEADER_NOT_AVAILABLE', 'no input position is known yet')
      throw new TransactionUndone('a transaction without offsets cannot be fenced', { cause })
    }
    known.committed = undefined
  }

  /** Sends a heartbeat at once. True when the group answers it in time; `lossCount` tells if it had given this process up. */
  async confirm(): Promise<boolean> {
    const late = new AbortController()
    const timer = this.#cluster.ports.clock.after(confirmTimeoutMs, () => {
      late.abort()
    })
    this.#membership.reportAll() // the answer to a full report does not wait for news
    await this.#membership.confirm(late.signal)
    timer.cancel()
    return !late.signal.aborted
  }

  /** The positions of all partitions for a transaction, which commits them together with the written records. */
  forTransaction(): TransactionalOffsets {
    // Records of a task that was lost meanwhile must not be committed without their offsets.
    const isRobbed = this.#isRobbed()
    // If the transaction fails, all tasks begin anew, so no reader has to be moved.
    return new TransactionalOffsets({
      ...this.#parts,
      isRobbed,
      startAgain: () => undefined,
    })
  }

  #isRobbed(): boolean {
    return [...this.#parts.partitions()].some(({ phase }) => phase === 'lost')
  }

  owned(): ReadonlySet<number> {
    return new Set([...(this.#wanted ?? []), ...this.#held])
  }

  share({ active, copied, warming }: TaskShare, recoveryLagMax: number): void {
    this.#isTold = true
    this.#wanted = active
    this.#standbys = copied
    this.#warming = warming
    this.#recoveryLagMax = recoveryLagMax
    this.changed.ring()
  }

  heard(statuses: readonly StreamsStatus[]): void {
    const hindrance = statuses.map(({ detail }) => detail).join(' ')
    if (hindrance === this.#hindrance) return
    this.#hindrance = hindrance
    for (const status of statuses) this.#told.hindered(status)
  }

  /** In a consumer group tasks are partitions of the tasks topic. */
  #partitionHost(): MemberHost {
    return {
      owned: () => {
        const all = [...this.owned()].sort((one, two) => one - two)
        if (all.length === 0) return []
        return [{ topicId: this.#topic.id, partitions: all.map(partitionIndex) }]
      },
      assign: (lists) => {
        const own = lists.filter(({ topicId }) => topicId === this.#topic.id)
        this.#isTold = false
        this.#wanted = new Set(own.flatMap(({ partitions }) => partitions))
        this.#warming = new Set()
        this.changed.ring()
      },
      lost: () => {
        this.lost()
      },
    }
  }

  lost(): void {
    this.#wanted = new Set()
    this.#held.clear()
    this.#lossCount += 1
    for (const partition of this.#parts.partitions()) partition.lose()
    this.#told.lost()
    this.changed.ring()
  }
}

function has(members: readonly DescribedMember[], id: string): boolean {
  return members.some(({ memberId }) => memberId === id)
}

/** True when the tasks are shared out, and a member is to get none of them. */
function isSpare(members: readonly DescribedMember[], id: string): boolean {
  const getting = members.filter(({ target, streams }) => {
    const { active = [], warmup = [] } = streams?.targetTasks ?? {}
    return [...target, ...active, ...warmup].some(({ partitions }) => partitions.length > 0)
  })
  return getting.length > 0 && !has(getting, id)
}

/** A sentence on what changed in the group; undefined when nothing did that moves tasks. */
function reasonOf(
  before: readonly DescribedMember[],
  members: readonly DescribedMember[],
  ownId: string,
): string | undefined {
  const name = ({ clientId, host, memberId }: DescribedMember): string =>
    memberId === ownId ? 'this process' : `${clientId} at ${host}`
  const joined = members.filter(({ memberId }) => !has(before, memberId))
  const left = before.filter(({ memberId }) => !has(members, memberId))
  const parts = [
    ...(has(before, ownId) ? joined : joined.filter(({ memberId }) => memberId === ownId)).map(
      (member) => `${name(member)} joined`,
    ),
    ...left.map((member) => `${name(member)} left`),
    ...members.flatMap((member) => {
      const was = before.find(({ memberId }) => memberId === member.memberId)
      const tasks = namesOf(was?.streams?.targetTasks.warmup)
      const own = new Set(namesOf(member.streams?.targetTasks.active))
      const ready = tasks.filter((task) => own.has(task))
      return ready.length === 0 ? [] : [`${name(member)} has caught up with ${ready.join(', ')}`]
    }),
  ]
  return parts.length === 0 ? undefined : parts.join(', ')
}

function namesOf(lists: readonly TaskList[] = []): readonly string[] {
  return lists.flatMap(({ subtopologyId, partitions }) =>
    partitions.map((partition) => `${subtopologyId}_${partition}`),
  )
}
