/**
 * The working copy of a streams group during one decision. Each new record is applied immediately, so later steps see
 * the effects of earlier ones. After a membership change, `advance` bumps the group epoch, computes the target
 * assignment and reconciles one member.
 */
import { type TopologySpec } from '../../../../protocol/core/api/streams-tasks.ts'
import { type GroupConfig } from '../../../../config/settings/group-settings.ts'
import { type TopicPartitions } from '../../../../log/coordinators/core/assignor/assignor.ts'
import { joiningProgress } from '../../../../log/coordinators/core/group/consumer/consumer-group.ts'
import {
  assertSafeStep,
  isSameProgress,
  reconcile,
} from '../../../../log/coordinators/core/group/reconcile.ts'
import {
  type MemberProgress,
  nextGroupEpoch,
  withAssignmentEpochs,
} from '../../../../log/coordinators/core/group/member-progress.ts'
import {
  areSamePartitions,
  noPartitions,
} from '../../../../log/coordinators/core/group/topic-partitions.ts'
import { planTopology, type TopologyPlan } from './plan-topology.ts'
import { type StreamsMemberMetadata, type StreamsRecord } from './records.ts'
import {
  newStreamsGroup,
  replayStreams,
  streamsTarget,
  type StreamsGroup,
  streamsDelayMs,
} from './streams-group.ts'
import { assignTasks } from './task-assignor.ts'
import { taskName, tasksIn } from './tasks.ts'
import { type StreamsView } from './store-reports.ts'

/** A state store with at most this lag, in records, counts as caught up (Kafka's `acceptable.recovery.lag`). */
export const recoveryLagMax = 10_000

/** A streams group together with the records that the decision has produced so far. */
export class StreamsDraft {
  readonly config: GroupConfig
  readonly #view: StreamsView
  readonly #records: StreamsRecord[] = []
  #group: StreamsGroup
  #needsEpochBump = false
  #requestedStandbyCount: number

  constructor(group: StreamsGroup, view: StreamsView) {
    this.#group = group
    this.#view = view
    this.config = view.configOf(group.id)
    this.#requestedStandbyCount = group.requestedStandbyCount
  }

  /** The group with all of `records` applied. */
  get group(): StreamsGroup {
    return this.#group
  }

  get records(): readonly StreamsRecord[] {
    return this.#records
  }

  /** Returns the topology's tasks, or the problem that prevents them from running. */
  plan(): TopologyPlan {
    const topology = this.#group.topology ?? { epoch: 0, subtopologies: [] }
    return planTopology(topology, this.#view.topics)
  }

  /** Sets the topology that all members run. */
  setTopology(value: TopologySpec): void {
    if (JSON.stringify(value) === JSON.stringify(this.#group.topology)) return
    this.#needsEpochBump = true
    this.#add({ type: 'streams-topology', groupId: this.#group.id, value })
  }

  /** Sets the number of standby replicas per stateful task that the application requests. */
  requestStandbys(count: number): void {
    this.#needsEpochBump ||= count !== this.#requestedStandbyCount
    this.#requestedStandbyCount = count
  }

  /**
   * Starts the initial rebalance delay, if one is configured. Call before the first member joins. The empty assignment
   * records the start time, and gives members an epoch to wait in.
   */
  startInitialDelay(): void {
    if (this.config['streams.initial.rebalance.delay.ms'] === 0) return
    this.#recordAssignmentEpoch(Math.max(1, this.#group.assignmentEpoch))
  }

  /** Adds a member or updates its metadata. */
  setMember(memberId: string, value: StreamsMemberMetadata): void {
    const before = this.#group.members.get(memberId)
    if (before !== undefined && isSameMetadata(before, value)) return
    // The host includes the port, which changes with each connection.
    this.#needsEpochBump ||=
      before === undefined || !isSameMetadata({ ...before, host: value.host }, value)
    this.#add({ type: 'streams-member', groupId: this.#group.id, memberId, value })
  }

  /** Releases the tasks of a member that rejoins at epoch 0, since it no longer owns them. */
  resetMember(memberId: string, { reassigns }: { readonly reassigns: boolean }): void {
    this.#needsEpochBump ||= reassigns
    this.#setProgress(memberId, joiningProgress)
  }

  /** Removes a member, which releases its tasks immediately. */
  removeMember(memberId: string): void {
    const groupId = this.#group.id
    this.#needsEpochBump = true
    this.#add({ type: 'streams-member-progress', groupId, memberId })
    this.#add({ type: 'streams-member-target', groupId, memberId })
    this.#add({ type: 'streams-member', groupId, memberId })
  }

  /** Bumps the group epoch if tasks may have to move. The next heartbeat computes the new target assignment. */
  maybeBumpEpoch(plan: TopologyPlan): void {
    const { id: groupId, epoch, topology, members } = this.#group
    const { topicsHash, sources } = plan
    const validatedTopologyEpoch = sources.length > 0 ? (topology?.epoch ?? -1) : -1
    const requestedStandbyCount = this.#requestedStandbyCount
    const standbyCount = Math.max(
      requestedStandbyCount,
      this.config['streams.num.standby.replicas'],
    )
    const isUnchanged =
      standbyCount === this.#group.standbyCount &&
      topicsHash === this.#group.topicsHash &&
      validatedTopologyEpoch === this.#group.validatedTopologyEpoch
    if (isUnchanged && !this.#needsEpochBump && !this.#hasCaughtUpWarmup()) return
    const inputs = { topicsHash, validatedTopologyEpoch, standbyCount, requestedStandbyCount }
    this.#add({
      type: 'streams-group',
      groupId,
      value: { epoch: nextGroupEpoch(epoch), ...inputs },
    })
    this.#needsEpochBump = false
    // An empty group needs no assignment. Its offset retention period starts now.
    if (members.size === 0) this.#recordAssignmentEpoch(Math.max(1, this.#group.assignmentEpoch))
  }

  /** Bumps the group epoch and computes the target assignment if needed, then reconciles the member by one step. */
  advance(memberId: string, owned: TopicPartitions | undefined, plan: TopologyPlan): void {
    this.maybeBumpEpoch(plan)
    const isPending = this.#group.assignmentEpoch < this.#group.epoch
    const delayMs = streamsDelayMs(this.#group, this.config, this.#view.timeMs)
    if (isPending && delayMs === 0) this.#assign(plan)
    const member = this.#group.members.get(memberId)
    if (member === undefined) return
    const goal = streamsTarget(this.#group, member)
    const progress = reconcile(goal, member, owned)
    if (isSameProgress(progress, member)) return
    assertSafeStep(goal, { before: member, after: progress }, owned)
    this.#setProgress(memberId, withAssignmentEpochs(member, progress))
  }

  /** Whether a member has reported that one of its warm-up tasks has caught up. */
  #hasCaughtUpWarmup(): boolean {
    const { storeReports } = this.#view
    const { id, targets, epoch, assignmentEpoch } = this.#group
    // The pending assignment will promote it. Otherwise every heartbeat during a delay would bump the epoch.
    if (assignmentEpoch < epoch) return false
    const warming = [...targets.entries()].flatMap(([memberId, target]) =>
      Array.from(tasksIn(target), (task) => ({ memberId, task })).filter(
        ({ task }) => task.role === 'warmup',
      ),
    )
    if (warming.length === 0) return false
    const lagOf = storeReports.lagsIn(id)
    return warming.some(({ memberId, task }) => {
      const isKnown = storeReports.of(id, memberId).offsets.has(taskName(task))
      return isKnown && lagOf(memberId, task) <= recoveryLagMax
    })
  }

  #assign({ sources }: TopologyPlan): void {
    const { id, members, targets, standbyCount } = this.#group
    const assignment = assignTasks({
      sources,
      standbyCount,
      recoveryLagMax,
      lagOf: this.#view.storeReports.lagsIn(id),
      members: Array.from(members.values(), (member) => ({
        id: member.id,
        processId: member.processId,
        target: targets.get(member.id) ?? noPartitions,
      })),
    })
    for (const [memberId, value] of assignment) {
      const before = targets.get(memberId)
      if (before !== undefined && areSamePartitions(before, value)) continue
      this.#add({ type: 'streams-member-target', groupId: id, memberId, value })
    }
    this.#recordAssignmentEpoch()
  }

  #recordAssignmentEpoch(epoch = this.#group.epoch): void {
    const value = { epoch, assignedAtMs: this.#view.timeMs }
    this.#add({ type: 'streams-target', groupId: this.#group.id, value })
  }

  #setProgress(memberId: string, value: MemberProgress): void {
    const { epoch, previousEpoch, state, assigned, revoking, ownedSince } = value
    const progress = { epoch, previousEpoch, state, assigned, revoking, ownedSince }
    this.#add({
      type: 'streams-member-progress',
      groupId: this.#group.id,
      memberId,
      value: progress,
    })
  }

  #add(record: StreamsRecord): void {
    this.#records.push(record)
    this.#group = replayStreams(this.#group, record) ?? newStreamsGroup(this.#group.id)
  }
}

function isSameMetadata(left: StreamsMemberMetadata, right: StreamsMemberMetadata): boolean {
  return (
    left.instanceId === right.instanceId &&
    left.rackId === right.rackId &&
    left.clientId === right.clientId &&
    left.host === right.host &&
    left.rebalanceTimeoutMs === right.rebalanceTimeoutMs &&
    left.topologyEpoch === right.topologyEpoch &&
    left.processId === right.processId &&
    left.endpoint?.host === right.endpoint?.host &&
    left.endpoint?.port === right.endpoint?.port &&
    JSON.stringify(left.clientTags) === JSON.stringify(right.clientTags)
  )
}
