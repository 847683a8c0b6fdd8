/**
 * Keeps the member sessions of one coordinator shard in step with its replicated groups, and removes the members whose
 * sessions end. No member may hold partitions without a session.
 */
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import { mustRejoin } from './core/group/classic/classic-bridge.ts'
import { decideRemoveMember } from './core/group/group-admin.ts'
import { type GroupStateMachine } from './core/group/group-state-machine.ts'
import { type GroupDecision, type GroupsView, type ShardKey } from './core/group/view.ts'
import { decided } from '../state-machine/core/state-machine.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type ClassicGroupService } from './classic-group-service.ts'
import { commitTimeoutMs, type GroupServiceDeps } from './group-service-deps.ts'
import { type HeartbeatHandler } from './heartbeat-handler.ts'
import { type SessionEnd, Sessions } from './sessions.ts'
import { isReconciled, type ModernGroup } from './core/group/group-format.ts'
import { noPartitions } from './core/group/topic-partitions.ts'

interface MemberTrackerDeps extends GroupServiceDeps {
  readonly shard: ShardKey
  readonly groups: GroupStateMachine
  readonly classic: ClassicGroupService
  /** A function, because the handler is created from this tracker's sessions. */
  readonly heartbeats: () => HeartbeatHandler
  /** Aborts when another coordinator takes over. */
  readonly signal: AbortSignal
  /** Runs a decision that may change a group. */
  readonly change: <T>(
    groupId: string,
    decide: (view: GroupsView) => GroupDecision<T>,
    deadlineAtMs: number,
  ) => Promise<Outcome<T>>
}

const removalReasons: Readonly<Record<SessionEnd, string>> = {
  silent: 'its session timed out: it crashed, was stopped, or lost its connection',
  late: 'it did not revoke its partitions or rejoin within its rebalance timeout',
}

export class MemberTracker {
  readonly sessions: Sessions
  readonly #deps: MemberTrackerDeps

  constructor(deps: MemberTrackerDeps) {
    this.#deps = deps
    this.sessions = new Sessions({
      clock: deps.ports.clock,
      wheel: deps.wheel,
      onExpired: (groupId, memberId, why) => {
        deps.background.spawn('end-session', async () => this.#removeMember(groupId, memberId, why))
      },
    })
  }

  /**
   * Updates the in-memory state after a decision about a member: wakes waiting heartbeats, drops the classic group if
   * it was converted, and renews or deletes the member's session.
   */
  afterMemberChange(groupId: string, memberId: string): void {
    this.#deps.heartbeats().notifyChanged(groupId)
    this.forgetUnlessMember(groupId, memberId)
    const group = this.#deps.groups.group(groupId)
    if (group === undefined || group.type === 'classic') {
      this.sessions.forget(groupId, memberId)
      if (group !== undefined) this.trackGroup(groupId)
      return
    }
    this.#deps.classic.deactivate(groupId)
    this.#trackMember(group, memberId)
  }

  /** Drops what group types keep in memory about a client that is not one of their members. */
  forgetUnlessMember(groupId: string, memberId: string): void {
    const { groups, groupTypes, shard } = this.#deps
    const group = groups.group(groupId)
    for (const rules of groupTypes)
      if (group?.type !== rules.type || !group.members.has(memberId))
        rules.forgetMember?.(shard, groupId, memberId)
  }

  /** Starts the sessions of a stored group's members. */
  trackGroup(groupId: string): void {
    const group = this.#deps.groups.group(groupId)
    if (group?.type === 'classic') {
      if (group.members.length > 0) this.#deps.classic.activate(groupId, group)
      return
    }
    if (group !== undefined) for (const id of group.members.keys()) this.#trackMember(group, id)
  }

  #trackMember(group: ModernGroup, memberId: string): void {
    const groupId = group.id
    if (!group.members.has(memberId)) {
      this.sessions.forget(groupId, memberId)
      return
    }
    const member = isReconciled(group) ? group.members.get(memberId) : undefined
    const consumer = group.type === 'consumer' ? group.members.get(memberId) : undefined
    const classic = consumer?.classic
    const mustReconcile =
      group.type === 'consumer' && consumer !== undefined && classic !== undefined
        ? mustRejoin(group, consumer)
        : member?.state === 'unrevoked'
    const { rulesOf, configOf } = this.#deps
    const sessionMsOfGroup = rulesOf(group).sessionTimeoutMs(configOf(groupId))
    this.sessions.renew({
      groupId,
      memberId,
      sessionTimeoutMs: classic?.sessionTimeoutMs ?? sessionMsOfGroup,
      pendingSinceEpoch: mustReconcile ? member?.epoch : undefined,
      revoking: member?.revoking ?? noPartitions,
      rebalanceTimeoutMs: member?.rebalanceTimeoutMs ?? 0,
    })
  }

  /** Removes a member, unless its session expired and it sends a heartbeat before the removal is decided. */
  async #removeMember(groupId: string, memberId: string, why: SessionEnd): Promise<void> {
    const { clock, telemetry } = this.#deps.ports
    const hasRecovered = (): boolean =>
      why === 'silent' && !this.sessions.isExpired(groupId, memberId)
    this.#deps.history.recordRemovalReason(groupId, memberId, removalReasons[why])
    while (!this.#deps.signal.aborted) {
      const deadlineAtMs = clock.nowMs() + commitTimeoutMs
      const outcome = await this.#deps.change(
        groupId,
        (view) =>
          hasRecovered()
            ? decided([], { isRemoved: false })
            : decideRemoveMember(view, groupId, memberId),
        deadlineAtMs,
      )
      if (outcome.ok) {
        if (outcome.value.isRemoved)
          telemetry.log('info', 'group-member-removed', { groupId, memberId, why })
        this.afterMemberChange(groupId, memberId)
        return
      }
      await sleep(clock, 1000, this.#deps.signal)
    }
  }
}
