/**
 * An application process's membership in its group: which tasks it owns, and their committed offsets.
 *
 * The processes form a streams group (KIP-1071), whose coordinator assigns the tasks. A task has one owner and moves only
 * after that owner has released it. The group's committed offsets are those of the tasks' source topics.
 */
import { type DescribedMember } from '../../../../protocol/core/api/consumer-groups.ts'
import { type FetchedOffset } from '../../../../protocol/core/api/group-offsets.ts'
import { type TaskList, type StreamsStatus } from '../../../../protocol/core/api/streams-tasks.ts'
import { type InputOffset } from '../../core/topology/offset-metadata.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type CommitDeps, OffsetCommitter } from '../../../../client/group/offset-committer.ts'
import { type GroupPartition } from '../../../../client/group/group-partition.ts'
import { Membership } from '../../../../client/group/membership.ts'
import { readStableOffsets } from '../../../../client/group/stable-offsets.ts'
import { TransactionalOffsets } from '../../../../client/group/transactional-offsets.ts'
import { type WriteGuard } from '../../../../client/producer/produce-sender.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { Semaphore } from '../../../../runtime/semaphore.ts'
import { inputOffsetsOf } from '../state/changelog-checks.ts'
import {
  type ProcessOptions,
  StreamsProtocol,
  type AssignmentListener,
  type TaskAssignment,
} from './streams-protocol.ts'
import { type PlannedTask } from '../plan/task-plan.ts'
import { type TransactionalWriter, TransactionUndone } from '../producer/transactional-writer.ts'

/** How long the group waits for a member to release a revoked task. */
const rebalanceTimeoutMs = 60_000
/** The application fails if a commit takes longer than this. Equal to the producer's delivery timeout. */
const commitTimeoutMs = 120_000
const leaveTimeoutMs = 10_000
/** How long the tasks wait for `confirm`. After a timeout, their stores skip this checkpoint. */
const confirmTimeoutMs = 1000

/** The callbacks that a `TaskGroup` invokes when the group changes. */
export interface TaskGroupListener {
  /** Returns the input partitions of this member's tasks. */
  readonly partitions: () => Iterable<GroupPartition>
  /** Called when tasks were assigned to or revoked from this member. */
  readonly onTasksMoved: (move: TaskMove) => void
  /** Called when other members have all the tasks, and none is about to move here. */
  readonly onNoTasks: () => void
  /** Called when this member was fenced. Its tasks may already be running elsewhere. */
  readonly lost: () => void
  /** Called when members have left. Their open transactions may block the remaining members. */
  readonly onMembersLeft: (memberIds: readonly string[]) => void
  /** Called with a coordinator status that explains why tasks cannot run. */
  readonly onStatus: (status: StreamsStatus) => void
}

/** Identifies the application and the process. */
export interface TaskGroupOptions extends Omit<ProcessOptions, 'rebalanceTimeoutMs'> {
  readonly applicationId: string
  readonly memberIdSuffix: string
}

/** The tasks that were assigned and revoked, as indexes in the plan, and the reason. */
export interface TaskMove {
  readonly assigned: readonly number[]
  readonly revoked: readonly number[]
  readonly reason: string
}

/** One member of the application's group. Tasks are identified by their index in the plan. */
export class TaskGroup implements AssignmentListener {
  /** Notified after each change of the assignment. */
  readonly changed = new Notifier()
  readonly #cluster: ClusterView
  readonly #calls: CoordinatorClient
  readonly #membership: Membership
  readonly #commits: OffsetCommitter
  readonly #deps: CommitDeps
  readonly #held = new Set<number>()
  readonly #listener: TaskGroupListener
  #assigned: ReadonlySet<number> | undefined
  #standbys: ReadonlySet<number> = new Set()
  #warmups: ReadonlySet<number> = new Set()
  #recoveryLagMax = 0
  #lastStatus = ''
  #lossCount = 0
  /** A member's commits are numbered, so they take turns. At most the thread and each starting task wait here. */
  readonly #committing = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  /** The partition of the `commitAlone` call that has the turn. */
  #alone: GroupPartition | undefined
  #described: readonly DescribedMember[] = []

  constructor(cluster: ClusterView, options: TaskGroupOptions, listener: TaskGroupListener) {
    const { applicationId } = options
    this.#cluster = cluster
    this.#listener = listener
    this.#calls = new CoordinatorClient(cluster, { type: 'group', key: applicationId })
    this.#membership = new Membership(
      cluster,
      new StreamsProtocol(this.#calls, this, { ...options, rebalanceTimeoutMs }),
      { groupId: applicationId, instanceId: undefined, memberIdSuffix: options.memberIdSuffix },
    )
    this.#deps = {
      ports: cluster.ports,
      calls: this.#calls,
      membership: () => this.#membership,
      partitions: listener.partitions,
      timeoutMs: commitTimeoutMs,
    }
    this.#commits = new OffsetCommitter({
      ...this.#deps,
      partitions: () => (this.#alone === undefined ? listener.partitions() : [this.#alone]),
    })
  }

  /** The active tasks assigned to this member. Undefined until the first assignment. */
  get assigned(): ReadonlySet<number> | undefined {
    return this.#assigned
  }

  /** The standby tasks, which this member would take over if their owners failed. */
  get standbys(): ReadonlySet<number> {
    return this.#standbys
  }

  /** The standby tasks that become active here once their lag is at most `recoveryLagMax`. */
  get warmups(): ReadonlySet<number> {
    return this.#warmups
  }

  /** The maximum lag at which a warm-up task has caught up, like `acceptable.recovery.lag` in Kafka Streams. */
  get recoveryLagMax(): number {
    return this.#recoveryLagMax
  }

  /** The group's members as of the last rebalance. Empty until this member has joined. */
  get members(): readonly DescribedMember[] {
    return this.#described
  }

  get memberId(): string {
    return this.#membership.id
  }

  /** Incremented each time this member is fenced. Its tasks may then be running elsewhere, and must not commit. */
  get lossCount(): number {
    return this.#lossCount
  }

  /** Lets a producer check that this member is still in the group before it writes. See `lost`. */
  get writePermit(): WriteGuard {
    return this.#membership
  }

  /** Sends heartbeats until `signal` aborts. Rejects if the coordinator rejects this member. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#membership.run(signal)
  }

  /** Describes the group after each rebalance and notifies the listener, until `signal` aborts. */
  async watch(signal: AbortSignal): Promise<void> {
    let previous:
      | { readonly epoch: number; readonly assigned: ReadonlySet<number> | undefined }
      | undefined
    let before: readonly DescribedMember[] = []
    let reason = ''
    for (;;) {
      // Tasks that another member releases late arrive without an epoch change.
      const isNew = (): boolean => {
        const claim = this.#membership.identity()
        return (
          claim !== undefined &&
          (claim.memberEpoch !== previous?.epoch || this.#assigned !== previous.assigned)
        )
      }
      if (!(await this.#membership.changed.until(isNew, { signal }))) return
      const epoch = this.#membership.identity()?.memberEpoch ?? 0
      const members = await this.#members(signal)
      if (members === undefined) return
      this.#described = members
      const left = before.filter(({ memberId }) => !hasMember(members, memberId))
      if (left.length > 0) this.#listener.onMembersLeft(left.map(({ memberId }) => memberId))
      this.changed.notify()
      const assigned = this.#assigned
      const added = [...(assigned ?? [])].filter((task) => previous?.assigned?.has(task) !== true)
      const revoked = [...(previous?.assigned ?? [])].filter((task) => assigned?.has(task) !== true)
      reason = rebalanceReason(before, members, this.memberId) ?? reason
      if (added.length + revoked.length > 0)
        this.#listener.onTasksMoved({ assigned: added, revoked, reason })
      if (hasNoTasks(members, this.memberId)) this.#listener.onNoTasks()
      previous = { epoch, assigned }
      before = members
    }
  }

  /** Returns undefined if `signal` aborts. */
  async #members(signal: AbortSignal): Promise<readonly DescribedMember[] | undefined> {
    const request = { groupIds: [this.#calls.key] }
    try {
      const outcome = await this.#calls.request('describe-groups', request, {
        atMs: Infinity,
        signal,
      })
      if (!outcome.ok) throw new SluiceError(outcome.code, outcome.message)
      return outcome.value.groups[0]?.members ?? []
    } catch (cause) {
      if (signal.aborted) return undefined
      throw cause
    }
  }

  /** Releases all tasks and leaves the group, so that the other members take over. */
  async leave(): Promise<void> {
    this.#held.clear()
    this.#assigned = new Set()
    try {
      await this.#membership.leave(leaveTimeoutMs)
    } catch (cause) {
      this.#cluster.ports.telemetry.log('warn', 'group-not-left', { cause }) // the session will expire instead
    }
  }

  /** Sends a heartbeat promptly, to report the progress of the standby tasks. */
  reportSoon(): void {
    this.#membership.heartbeatSoon()
  }

  /** Keeps ownership of a task until `release`, even if the task is revoked. */
  hold(task: number): void {
    this.#held.add(task)
  }

  /** Releases a task, so that another member can run it. */
  release(task: number): void {
    this.#held.delete(task)
    this.#membership.heartbeatSoon()
  }

  /**
   * Fetches a task's committed offsets. Waits for any pending transactional commit of those offsets, which the task's
   * previous owner may have started.
   */
  async committed(task: PlannedTask, signal: AbortSignal): Promise<readonly InputOffset[]> {
    const { clock } = this.#deps.ports
    const isAwaited = ({ topicId, partition }: FetchedOffset): boolean =>
      partition === task.partition && task.topics.some(({ id }) => id === topicId)
    const offsets = await readStableOffsets(this.#calls, { clock, signal, isAwaited })
    return inputOffsetsOf(offsets.filter(isAwaited), task.topics)
  }

  /** Fetches all committed offsets without waiting for open transactions. Returns none if `signal` aborts. */
  async offsets(signal: AbortSignal): Promise<readonly FetchedOffset[]> {
    const request = {
      groupId: this.#calls.key,
      partitions: 'all',
      isStableRequired: false,
    } as const
    try {
      const outcome = await this.#calls.request('fetch-offsets', request, {
        atMs: Infinity,
        signal,
      })
      if (!outcome.ok) throw new SluiceError(outcome.code, outcome.message)
      return outcome.value.partitions
    } catch (cause) {
      if (signal.aborted) return []
      throw cause
    }
  }

  /**
   * Commits the positions of all partitions, within the open transaction if `transactions` is set. Resolves to true if
   * the coordinator accepted offsets, and to false if there were none to commit or the partitions were lost.
   */
  async commit(transactions: TransactionalWriter | undefined): Promise<boolean> {
    if (transactions?.isOpen === true && this.forTransaction().isEmpty()) this.#repeatOffset()
    const hasOffsets = !this.forTransaction().isEmpty()
    await (transactions?.commit(this) ?? this.#flush(undefined))
    return hasOffsets && !this.#hasLostPartitions()
  }

  /** Commits one partition of a task that has not started yet. The caller marks it as lost if this member is fenced. */
  async commitAlone(
    partition: GroupPartition,
    transactions: TransactionalWriter | undefined,
  ): Promise<void> {
    const forTransaction = (): TransactionalOffsets =>
      new TransactionalOffsets({
        ...this.#deps,
        partitions: () => [partition],
        hasLostWork: partition.phase === 'lost',
        restartFromCommitted: () => undefined,
      })
    await (transactions?.commit({ forTransaction }) ?? this.#flush(partition))
  }

  async #flush(alone: GroupPartition | undefined): Promise<void> {
    await this.#committing.run(async () => {
      this.#alone = alone
      await this.#commits.flush()
    })
  }

  /**
   * Adds one unchanged offset to the transaction. The coordinator can fence a zombie only when it commits offsets, and
   * wall-clock punctuations write records without consuming any.
   */
  #repeatOffset(): void {
    const known = [...this.#deps.partitions()].find((each) => each.committable() !== undefined)
    if (known === undefined) {
      const cause = new SluiceError('LEADER_NOT_AVAILABLE', 'no input position is known yet')
      throw new TransactionUndone('a transaction without offsets cannot be fenced', { cause })
    }
    known.committed = undefined
  }

  /**
   * Sends a heartbeat immediately. Returns true if the coordinator responds in time. Check `lossCount` afterward to see
   * whether this member was fenced.
   */
  async confirm(): Promise<boolean> {
    const timeout = new AbortController()
    const timer = this.#cluster.ports.clock.after(confirmTimeoutMs, () => {
      timeout.abort()
    })
    this.#membership.sendFullHeartbeat() // the coordinator responds to a full heartbeat without long polling
    await this.#membership.confirm(timeout.signal)
    timer.cancel()
    return !timeout.signal.aborted
  }

  /** Returns the positions of all partitions, for a transaction to commit together with the output records. */
  forTransaction(): TransactionalOffsets {
    // The records of a task that was lost in the meantime must not be committed without their offsets.
    const hasLostWork = this.#hasLostPartitions()
    // If the transaction fails, all tasks restart, so no reader needs to be rewound.
    return new TransactionalOffsets({
      ...this.#deps,
      hasLostWork,
      restartFromCommitted: () => undefined,
    })
  }

  #hasLostPartitions(): boolean {
    return [...this.#deps.partitions()].some(({ phase }) => phase === 'lost')
  }

  owned(): ReadonlySet<number> {
    return new Set([...(this.#assigned ?? []), ...this.#held])
  }

  assign({ active, standby, warmup }: TaskAssignment, recoveryLagMax: number): void {
    this.#assigned = active
    this.#standbys = standby
    this.#warmups = warmup
    this.#recoveryLagMax = recoveryLagMax
    this.changed.notify()
  }

  onUnknownTasks(): void {
    this.#cluster.refreshSoon()
  }

  onStatuses(statuses: readonly StreamsStatus[]): void {
    const statusText = statuses.map(({ detail }) => detail).join(' ')
    if (statusText === this.#lastStatus) return
    this.#lastStatus = statusText
    for (const status of statuses) this.#listener.onStatus(status)
  }

  lost(): void {
    this.#assigned = new Set()
    this.#held.clear()
    this.#lossCount += 1
    for (const partition of this.#deps.partitions()) partition.lose()
    this.#listener.lost()
    this.changed.notify()
  }
}

function hasMember(members: readonly DescribedMember[], id: string): boolean {
  return members.some(({ memberId }) => memberId === id)
}

/** True if the tasks have been assigned and this member's target assignment is empty. */
function hasNoTasks(members: readonly DescribedMember[], id: string): boolean {
  const withTasks = members.filter(({ streams }) => {
    const { active = [], warmup = [] } = streams?.targetTasks ?? {}
    return [...active, ...warmup].some(({ partitions }) => partitions.length > 0)
  })
  return withTasks.length > 0 && !hasMember(withTasks, id)
}

/** Describes the group change that moved tasks. Returns undefined if there was no such change. */
function rebalanceReason(
  before: readonly DescribedMember[],
  members: readonly DescribedMember[],
  ownId: string,
): string | undefined {
  const name = ({ clientId, host: listener, memberId }: DescribedMember): string =>
    memberId === ownId ? 'this process' : `${clientId} at ${listener}`
  const joined = members.filter(({ memberId }) => !hasMember(before, memberId))
  const left = before.filter(({ memberId }) => !hasMember(members, memberId))
  const parts = [
    ...(hasMember(before, ownId)
      ? joined
      : joined.filter(({ memberId }) => memberId === ownId)
    ).map((member) => `${name(member)} joined`),
    ...left.map((member) => `${name(member)} left`),
    ...members.flatMap((member) => {
      const earlier = before.find(({ memberId }) => memberId === member.memberId)
      const tasks = namesOf(earlier?.streams?.targetTasks.warmup)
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
