/**
 * Serves the groups of one `__consumer_offsets` partition while this broker leads it, like Kafka's
 * `GroupCoordinatorShard`. `log/coordinators/core/group` makes the decisions. This class holds the state that ends with the
 * leadership: member sessions and the rebalances of classic groups.
 *
 * Invariants: no response reveals a record before it is committed. When the leadership ends, all delayed requests are
 * rejected with NOT_COORDINATOR.
 */
import {
  type HeartbeatRequest,
  type HeartbeatResponse,
  type JoinGroupRequest,
  type JoinGroupResponse,
  type LeaveGroupRequest,
  type LeaveGroupResponse,
  type SyncGroupRequest,
  type SyncGroupResponse,
} from '../../protocol/core/api/classic-groups.ts'
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
} from '../../protocol/core/api/consumer-groups.ts'
import { type Outcome, reject, type Rejection } from '../../protocol/core/api/error-code.ts'
import {
  type CommitOffsetsRequest,
  type CommitOffsetsResponse,
  type DeleteOffsetsRequest,
  type DeleteOffsetsResponse,
} from '../../protocol/core/api/group-offsets.ts'
import { type CoordinatorMarker } from '../../protocol/core/api/stale-marker.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import {
  decideHeartbeatConsumerGroup,
  decideJoinConsumerGroup,
  decideLeaveConsumerGroup,
  decideSyncConsumerGroup,
} from './core/group/classic/classic-bridge.ts'
import { type ClassicGroup, type ClassicGroupWrite } from './core/group/classic/classic-group.ts'
import { type ConsumerGroup } from './core/group/consumer/consumer-group.ts'
import { type Caller } from './core/group/consumer/consumer-heartbeat.ts'
import { type Group, type GroupStateMachine } from './core/group/group-state-machine.ts'
import {
  decideCommitOffsets,
  decideCompleteTransaction,
  decideDeleteOffsets,
  rejectStaleEnd,
  type TransactionEnd,
} from './core/group/offsets.ts'
import { decideExpireOffsets } from './core/group/offset-expiry.ts'
import { type GroupRecord } from './core/group/records.ts'
import {
  type GroupDecision,
  type GroupsView,
  hasMembers,
  rejectReservedId,
} from './core/group/view.ts'
import { decided } from '../state-machine/core/state-machine.ts'
import { type CoordinatorShard } from '../state-machine/coordinator-shard.ts'
import { ClassicGroupService, coordinatorMoved } from './classic-group-service.ts'
import { commitTimeoutMs, type GroupServiceDeps } from './group-service-deps.ts'
import { HeartbeatHandler } from './heartbeat-handler.ts'
import { MemberTracker } from './member-tracker.ts'
import { OffsetExpiryTracker } from './offset-expiry-tracker.ts'
import { isReconciled } from './core/group/group-format.ts'
import { entryBytes } from './core/state-budget.ts'
import { type Clock } from '../../ports/clock.ts'

/** Longer than any request can be in flight. */
const retentionMs = 120_000

export class GroupShardService {
  readonly groups: GroupStateMachine
  readonly heartbeats: HeartbeatHandler
  readonly #shard: CoordinatorShard<GroupStateMachine, GroupRecord>
  readonly #deps: GroupServiceDeps
  readonly #classic: ClassicGroupService
  readonly #members: MemberTracker
  readonly #endedTransactions: EndedTransactions
  readonly #expiry: OffsetExpiryTracker

  private constructor(
    shard: CoordinatorShard<GroupStateMachine, GroupRecord>,
    groups: GroupStateMachine,
    deps: GroupServiceDeps,
  ) {
    this.#shard = shard
    this.groups = groups
    this.#deps = deps
    this.#expiry = new OffsetExpiryTracker(() => groups.ids(), deps.settings)
    this.#endedTransactions = new EndedTransactions(deps.ports.clock)
    this.#classic = new ClassicGroupService({
      ...deps,
      store: async (groupId, group) => this.#persistClassicGroup(groupId, group),
    })
    this.#members = new MemberTracker({
      ...deps,
      shard: this,
      groups,
      classic: this.#classic,
      heartbeats: () => this.heartbeats,
      signal: shard.signal,
      change: async (groupId, decide, deadlineAtMs) => this.#change(groupId, decide, deadlineAtMs),
    })
    this.heartbeats = new HeartbeatHandler({
      ...deps,
      groups,
      sessions: this.#members.sessions,
      epoch: shard.epoch,
      signal: shard.signal,
      change: async (groupId, decide, { deadlineAtMs, principal }) =>
        this.#change(groupId, decide, deadlineAtMs, principal),
      afterMemberChange: (groupId, memberId) => {
        this.#members.afterMemberChange(groupId, memberId)
      },
    })
  }

  /** Starts serving a shard. Every member gets a full session timeout to contact the new coordinator. */
  static async open(
    shard: CoordinatorShard<GroupStateMachine, GroupRecord>,
    deps: GroupServiceDeps,
  ): Promise<Outcome<GroupShardService>> {
    const deadlineAtMs = deps.ports.clock.nowMs() + commitTimeoutMs
    const loaded = await shard.execute((groups) => decided([], groups), {
      deadlineAtMs,
      allowsStale: true,
    })
    if (!loaded.ok) return loaded
    const service = new GroupShardService(shard, loaded.value, deps)
    shard.signal.addEventListener(
      'abort',
      () => {
        service.#members.sessions.close()
        service.#classic.close(coordinatorMoved)
        service.heartbeats.close()
      },
      { once: true },
    )
    for (const groupId of loaded.value.ids()) service.#members.trackGroup(groupId)
    service.#members.sessions.inheritAll()
    return { ok: true, value: service }
  }

  /** The estimated memory of the state that is not in the log. A join creates a classic group before it has any record. */
  bytes(): number {
    let bytes = this.#classic.active.size * entryBytes.group
    for (const rules of this.#deps.groupTypes) bytes += rules.memoryBytes?.(this) ?? 0
    return bytes
  }

  /** See `MemberTracker.forgetUnlessMember`. A successful heartbeat needs no call. */
  forgetUnlessMember(groupId: string, memberId: string): void {
    this.#members.forgetUnlessMember(groupId, memberId)
  }

  /** Runs a decision and resolves once its records are committed. */
  execute<T>(
    decide: (view: GroupsView) => GroupDecision<T>,
    deadlineAtMs: number,
    principal?: string,
  ): PromiseLike<Outcome<T>> {
    return this.#shard.execute(() => this.#decide(decide), { deadlineAtMs, principal })
  }

  /**
   * Like `execute`, but a decision without records does not wait for the followers to confirm the leadership. Used for
   * membership requests, listings and metrics.
   */
  async executeUnconfirmed<T>(
    decide: (view: GroupsView) => GroupDecision<T>,
    deadlineAtMs: number,
    principal?: string,
  ): Promise<Outcome<T>> {
    return this.#shard.execute(() => this.#decide(decide), {
      deadlineAtMs,
      principal,
      allowsStale: true,
    })
  }

  /** Commits offsets. Transactional offsets stay pending until the transaction ends. */
  commitOffsets(
    request: CommitOffsetsRequest,
    { deadlineAtMs, principal }: RequestContext,
    coordinatorEpoch: number | undefined,
  ): PromiseLike<Outcome<CommitOffsetsResponse>> {
    const { transaction } = request
    return this.execute(
      (view) => {
        for (const rule of view.commitRules) {
          const fenced = rule.fence(view, request)
          if (fenced !== undefined) return decided([], fenced)
        }
        if (transaction === undefined) return decideCommitOffsets(view, request)
        const { producerId, producerEpoch, transactionalId } = transaction
        if (this.#endedTransactions.hasEnded(producerId, producerEpoch))
          return reject('INVALID_TXN_STATE', `The transaction of “${transactionalId}” has ended.`)
        const decision = decideCommitOffsets(view, request, coordinatorEpoch)
        if (decision.ok && request.predatesMemberEpochs) this.#keepListed(request.groupId)
        return decision
      },
      deadlineAtMs,
      principal,
    )
  }

  async deleteOffsets(
    request: DeleteOffsetsRequest,
    { deadlineAtMs, principal }: RequestContext,
  ): Promise<Outcome<DeleteOffsetsResponse>> {
    const decide = (view: GroupsView): GroupDecision<DeleteOffsetsResponse> => {
      const decision = decideDeleteOffsets(view, request)
      if (decision.ok && request.keepsGroup) this.#keepListed(request.groupId)
      return decision
    }
    return this.execute(decide, deadlineAtMs, principal)
  }

  /** Commits or discards a transaction's pending offsets. */
  async endTransaction(
    end: TransactionEnd & CoordinatorMarker,
    deadlineAtMs: number,
  ): Promise<Outcome<{ readonly hasNext: boolean }>> {
    return this.execute((view) => {
      this.#endedTransactions.markEnded(end)
      return rejectStaleEnd(view, end) ?? decideCompleteTransaction(view, end)
    }, deadlineAtMs)
  }

  async consumerGroupHeartbeat(
    request: ConsumerGroupHeartbeatRequest,
    context: RequestContext,
  ): Promise<Outcome<ConsumerGroupHeartbeatResponse>> {
    return this.heartbeats.handleConsumer(request, this.callerOf(context), context)
  }

  async join(
    request: JoinGroupRequest,
    context: RequestContext,
  ): Promise<Outcome<JoinGroupResponse>> {
    const { groupId } = request
    const { rulesOf } = this.#deps
    const nameConflict = rejectReservedId({ groups: this.groups, rulesOf }, groupId)
    if (nameConflict !== undefined) return nameConflict
    const consumerGroup = this.#consumerGroup(groupId)
    if (consumerGroup === undefined) {
      const group = this.groups.group(groupId)
      if (isReconciled(group) && group.members.size > 0) {
        const message = `Group ${groupId} belongs to ${rulesOf(group).usedBy}.`
        return reject('INCONSISTENT_GROUP_PROTOCOL', message)
      }
      const stored = group?.type === 'classic' ? group : undefined
      // A join that writes no record still leaves a group in memory, which the next check must drop.
      this.#expiry.markChanged(groupId)
      return this.#classic.join(this.#classic.activate(groupId, stored), request, context)
    }
    const caller = this.callerOf(context)
    const outcome = await this.#changeConsumerGroup(groupId, context, (view, group) =>
      decideJoinConsumerGroup(view, group, { ...caller, request }),
    )
    if (outcome.ok) this.#members.afterMemberChange(groupId, outcome.value.memberId)
    return outcome
  }

  async sync(
    request: SyncGroupRequest,
    context: RequestContext,
  ): Promise<Outcome<SyncGroupResponse>> {
    const { groupId, memberId } = request
    const inMemory = this.#activeClassicGroup(groupId)
    if (inMemory !== undefined) return this.#classic.sync(inMemory, request, context)
    const outcome = await this.#changeConsumerGroup(groupId, context, (view, group) =>
      decideSyncConsumerGroup(view, group, request),
    )
    this.#members.afterMemberChange(groupId, memberId)
    return outcome
  }

  async heartbeat(
    request: HeartbeatRequest,
    context: RequestContext,
  ): Promise<Outcome<HeartbeatResponse>> {
    const { groupId, memberId } = request
    const inMemory = this.#activeClassicGroup(groupId)
    if (inMemory !== undefined) return this.#classic.heartbeat(inMemory, request)
    const outcome = await this.#changeConsumerGroup(groupId, context, (_view, group) => {
      this.#members.sessions.extend(groupId, memberId)
      return decideHeartbeatConsumerGroup(group, request)
    })
    if (outcome.ok || outcome.code === 'REBALANCE_IN_PROGRESS')
      this.#members.afterMemberChange(groupId, memberId)
    return outcome
  }

  async leave(
    request: LeaveGroupRequest,
    context: RequestContext,
  ): Promise<Outcome<LeaveGroupResponse>> {
    const { groupId } = request
    for (const { memberId } of request.members)
      this.#deps.history.recordRemovalReason(groupId, memberId, 'it left')
    const inMemory = this.#activeClassicGroup(groupId)
    if (inMemory !== undefined) return this.#classic.leave(inMemory, request)
    const outcome = await this.#changeConsumerGroup(groupId, context, (view, group) =>
      decideLeaveConsumerGroup(view, group, request),
    )
    if (outcome.ok)
      for (const { memberId } of request.members) this.#members.afterMemberChange(groupId, memberId)
    return outcome
  }

  /**
   * Called before these groups are described or deleted, so that a caller who waited out a session timeout finds the
   * member gone.
   */
  expireDueSessions(groupIds: readonly string[]): void {
    for (const groupId of groupIds) this.#classic.expireDueSessions(groupId)
  }

  /** Deletes expired offsets, and drops deleted classic groups from memory. */
  async expireOffsets(isShortOfMemory: boolean): Promise<void> {
    const { ports, time, topics, history } = this.#deps
    this.#expiry.setShortOfMemory(isShortOfMemory)
    await this.#expiry.check(time.now(), topics(), async (groupId, ageOf) => {
      const outcome = await this.executeUnconfirmed(
        (view) => decideExpireOffsets(view, groupId, ageOf, isShortOfMemory),
        ports.clock.nowMs() + commitTimeoutMs,
      )
      if (!outcome.ok) return 'failed'
      if (!this.groups.has(groupId) && !hasMembers(this.#view(this.groups), groupId))
        this.#classic.deactivate(groupId)
      const { expiredCount, dueInMs } = outcome.value
      if (expiredCount > 0) {
        const why = 'it had no members for offsets.retention.minutes, or the topics were deleted'
        history.recordEvent(groupId, `${expiredCount} committed offsets expired`, why)
        ports.telemetry.log('info', 'group-offsets-expired', { groupId, expiredCount })
      }
      return dueInMs ?? 'active'
    })
  }

  /** For Kafka's clients, a group exists without members and offsets until the next check for expired offsets. */
  #keepListed(groupId: string): void {
    if (this.groups.group(groupId) !== undefined) return
    this.#classic.activate(groupId, undefined).isListed = true
    this.#expiry.markChanged(groupId)
  }

  #decide<T>(decide: (view: GroupsView) => GroupDecision<T>): GroupDecision<T> {
    const decision = decide(this.#view(this.groups))
    if (!decision.ok) return decision
    for (const { type, groupId, value } of decision.records) {
      this.#expiry.markChanged(groupId)
      // The next group with this ID starts at generation 1.
      const isDeleted = type === 'classic-group' && value === undefined
      if (isDeleted && this.#classic.active.get(groupId)?.state() === 'Empty')
        this.#classic.deactivate(groupId)
    }
    return decision
  }

  #view(groups: GroupStateMachine): GroupsView {
    const { ports, settings, topics, configOf, rulesOf, commitRules } = this.#deps
    return {
      groups,
      classic: this.#classic.active,
      shard: this,
      rulesOf,
      commitRules,
      topics: topics(),
      settings,
      configOf,
      nowMs: ports.clock.nowMs(),
      timeMs: ports.clock.wallMs(),
    }
  }

  /** The sender of a request, as a member records it. */
  callerOf({ clientId, peer, principal }: RequestContext): Caller {
    const { ports, authorizer } = this.#deps
    const caller = { clientId, host: peer, newMemberId: ports.entropy.uuid() }
    return authorizer === undefined ? caller : { ...caller, principal }
  }

  /**
   * Returns the group if all its members use the classic protocol, in which case it rebalances in memory
   * (`classic-group-service.ts`). Once one member uses the consumer protocol, all members are served from the
   * replicated state.
   */
  #activeClassicGroup(groupId: string): ClassicGroup | undefined {
    return this.#consumerGroup(groupId) === undefined
      ? this.#classic.active.get(groupId)
      : undefined
  }

  /** Returns the group if the replicated state has it as a non-empty consumer group. */
  #consumerGroup(groupId: string): ConsumerGroup | undefined {
    const group = this.groups.group(groupId)
    return group?.type === 'consumer' && group.members.size > 0 ? group : undefined
  }

  async #changeConsumerGroup<T>(
    groupId: string,
    { deadlineAtMs, principal }: RequestContext,
    decide: (view: GroupsView, group: ConsumerGroup) => GroupDecision<T>,
  ): Promise<Outcome<T>> {
    return this.#change(
      groupId,
      (view) => {
        const group = view.groups.group(groupId)
        if (group?.type === 'consumer') return decide(view, group)
        return reject('UNKNOWN_MEMBER_ID', `Group ${groupId} has no such member: join again.`)
      },
      deadlineAtMs,
      principal,
    )
  }

  /**
   * Runs a decision that may change a group's membership, and records the change in the group's history. A member whose
   * join timed out still gets a session, because no member may hold partitions without one.
   */
  async #change<T>(
    groupId: string,
    decide: (view: GroupsView) => GroupDecision<T>,
    deadlineAtMs: number,
    principal?: string,
  ): Promise<Outcome<T>> {
    let before: Group | undefined
    const outcome = await this.executeUnconfirmed(
      (view) => {
        before = view.groups.group(groupId)
        return decide(view)
      },
      deadlineAtMs,
      principal,
    )
    const after = this.groups.group(groupId)
    this.#deps.history.recordChange(groupId, before, after)
    if (!outcome.ok && outcome.code === 'REQUEST_TIMED_OUT' && after?.type !== 'classic')
      for (const id of after?.members.keys() ?? [])
        if (!this.#members.sessions.isKnown(groupId, id))
          this.#members.afterMemberChange(groupId, id)
    return outcome
  }

  async #persistClassicGroup(
    groupId: string,
    group: ClassicGroupWrite['group'],
  ): Promise<Rejection | undefined> {
    const { clock } = this.#deps.ports
    const decide = ({ groups, timeMs }: GroupsView): GroupDecision<undefined> => {
      const before = groups.group(groupId)
      const isOther = before !== undefined && before.type !== 'classic'
      // The group was classic when this write was requested, but has since been converted.
      if (isOther && (before.members.size > 0 || !isReconciled(before))) {
        return reject('REBALANCE_IN_PROGRESS', `Group ${groupId} is a ${before.type} group now.`)
      }
      const ended = isOther ? groups.tombstonesOf(before) : []
      const value = { ...group, changedAtMs: timeMs }
      return decided([...ended, { type: 'classic-group', groupId, value }], undefined)
    }
    const outcome = await this.#change(groupId, decide, clock.nowMs() + commitTimeoutMs)
    return outcome.ok ? undefined : outcome
  }
}

interface EndedTransaction {
  /** The producer epoch in which the transaction was written. */
  readonly epoch: number
  readonly atMs: number
}

/**
 * Remembers which transactions recently ended in a `__consumer_offsets` partition. An offset commit that was in flight
 * at the time must not add an offset to such a transaction, because no marker would ever follow. Memory is enough: a
 * new group coordinator verifies the request with the transaction coordinator again.
 */
export class EndedTransactions {
  readonly #clock: Clock
  /** By producer ID, ordered by the time of the producer's last marker. */
  readonly #ended = new Map<number, EndedTransaction>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Records a marker, after which the transaction accepts no more offsets. Producers that keep their epoch are not
   * tracked, because their next transaction reuses it.
   */
  markEnded({ producerId, producerEpoch, hasNewEpoch }: TransactionEnd): void {
    const epoch = producerEpoch - 1
    if (hasNewEpoch !== true || this.hasEnded(producerId, epoch)) return
    const atMs = this.#clock.nowMs()
    this.#ended.delete(producerId)
    this.#ended.set(producerId, { epoch, atMs })
    for (const [id, oldest] of this.#ended) {
      if (oldest.atMs > atMs - retentionMs) break
      this.#ended.delete(id)
    }
  }

  /** Whether the producer's transaction in this epoch has ended in this partition. */
  hasEnded(producerId: number, producerEpoch: number): boolean {
    return (this.#ended.get(producerId)?.epoch ?? -1) >= producerEpoch
  }
}
