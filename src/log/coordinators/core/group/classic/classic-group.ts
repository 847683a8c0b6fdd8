/**
 * The rebalance state machine of one classic group: members join, the leader computes the assignment, and all members
 * sync. It reads no clock, because every request and tick carries the time. A delayed request is identified by a
 * ticket, and `drain` returns the responses to send and the group metadata to persist.
 *
 * ```
 * empty ─join─▶ joining ─all joined, or timeout─▶ syncing ─assignment persisted─▶ stable
 *                  ▲─────────── a member joins, leaves or times out ───────────────┘
 * ```
 *
 * Invariants: no member learns of a generation before its membership is final, or of an assignment before it is
 * persisted. The generation never decreases.
 */
import { assert } from '../../../../../base/assert.ts'
import {
  type JoinGroupResponse,
  type LeaveGroupRequest,
  type LeaveGroupResponse,
  type SyncGroupRequest,
  type SyncGroupResponse,
} from '../../../../../protocol/core/api/classic-groups.ts'
import { type GroupState } from '../../../../../protocol/core/api/consumer-groups.ts'
import {
  type Outcome,
  reject,
  type Rejection,
} from '../../../../../protocol/core/api/error-code.ts'
import { type GroupMemberIdentity } from '../../../../../protocol/core/api/group-offsets.ts'
import {
  areSameProtocols,
  chooseProtocol,
  type ClassicMember,
  ClassicMembers,
  fencedInstanceId,
  type JoinContext,
  memberIdRequired,
  metadataFor,
  newMember,
  type Ticket,
} from './classic-members.ts'
import { type StoredClassicGroup } from '../records.ts'
import { type GroupSettings } from '../settings.ts'

/** Group metadata to write to the log. The caller must report the result through `onWritten`. */
export interface ClassicGroupWrite {
  readonly id: number
  readonly group: Omit<StoredClassicGroup, 'changedAtMs'>
}

/** The responses and writes that became ready since the last `drain`. */
export interface ClassicOutput {
  readonly joins: readonly (readonly [Ticket, Outcome<JoinGroupResponse>])[]
  readonly syncs: readonly (readonly [Ticket, Outcome<SyncGroupResponse>])[]
  readonly writes: readonly ClassicGroupWrite[]
}

type Phase = 'empty' | 'joining' | 'syncing' | 'stable'

const states: Readonly<Record<Phase, GroupState>> = {
  empty: 'Empty',
  joining: 'PreparingRebalance',
  syncing: 'CompletingRebalance',
  stable: 'Stable',
}

/** The counterpart of Kafka's `ClassicGroup`. */
export class ClassicGroup {
  readonly id: string
  /** The group exists even if it has no members and no records. */
  isListed = false
  readonly #settings: GroupSettings
  readonly #members: ClassicMembers
  #phase: Phase = 'empty'
  #generation = 0
  #protocolType = ''
  #protocol: string | undefined
  /** Deadline of the current phase: for JoinGroup requests in `joining`, and for SyncGroup requests afterwards. */
  #phaseDeadlineMs = Infinity
  /** The latest end of the initial rebalance delay. Set only during the first rebalance of an empty group. */
  #initialDelayDeadlineMs: number | undefined
  #hasNewMember = false
  /** The generation in which the group was downgraded. Its members may then be at older epochs. */
  #downgradeGeneration: number | undefined
  #writeCount = 0
  readonly #writeCallbacks = new Map<
    number,
    (rejection: Rejection | undefined, nowMs: number) => void
  >()
  #joins: [Ticket, Outcome<JoinGroupResponse>][] = []
  #syncs: [Ticket, Outcome<SyncGroupResponse>][] = []
  #writes: ClassicGroupWrite[] = []

  constructor(id: string, settings: GroupSettings) {
    this.id = id
    this.#settings = settings
    this.#members = new ClassicMembers(id)
  }

  /** Restores the latest persisted metadata, which an earlier coordinator may have written. */
  restore(stored: StoredClassicGroup, nowMs: number): void {
    this.#generation = stored.generation
    this.#protocolType = stored.protocolType
    this.#protocol = stored.protocol
    const chosen = { protocol: stored.protocol ?? '', leaderId: stored.leaderId }
    this.#members.restore(stored.members, chosen, nowMs)
    if (stored.members.length === 0) return
    this.#phase = 'stable'
    // Members of a downgraded consumer group have no assignment yet.
    if (stored.members.every(({ assignment }) => assignment.length > 0)) return
    this.#downgradeGeneration = stored.generation
    this.rebalance(nowMs)
  }

  /** Kafka's name for the phase. */
  state(): GroupState {
    return states[this.#phase]
  }

  /** Returns the current metadata in the form in which it is persisted. */
  snapshot(): ClassicGroupWrite['group'] {
    return {
      protocolType: this.#protocolType,
      generation: this.#generation,
      protocol: this.#protocol,
      leaderId: this.#members.leaderId,
      members: this.#members.all().map((member) => ({
        memberId: member.id,
        instanceId: member.instanceId,
        clientId: member.clientId,
        host: member.host,
        rebalanceTimeoutMs: member.rebalanceTimeoutMs,
        sessionTimeoutMs: member.sessionTimeoutMs,
        metadata: metadataFor(member, this.#protocol),
        assignment: member.assignment,
      })),
    }
  }

  /** Returns and clears the responses and writes that are ready. */
  drain(): ClassicOutput {
    const output = { joins: this.#joins, syncs: this.#syncs, writes: this.#writes }
    this.#joins = []
    this.#syncs = []
    this.#writes = []
    return output
  }

  /** The time at which `tick` must be called, unless a request arrives first. */
  wakeAtMs(): number {
    return Math.min(this.#phaseDeadlineMs, this.#members.wakeAtMs())
  }

  /** Handles JoinGroup. `newMemberId` is used if the request has no member ID. */
  join(joining: JoinContext, newMemberId: string, nowMs: number): void {
    const { request, ticket } = joining
    const { memberId, instanceId } = request
    const rejection = this.#validateJoin(joining)
    this.isListed ||= memberId === '' && rejection?.code !== 'INVALID_SESSION_TIMEOUT'
    const holder = this.#members.staticMember(instanceId)
    const member = this.#members.get(memberId)
    const denial = this.#members.rejectUnauthorized(joining)
    if (rejection !== undefined) this.#joins.push([ticket, rejection])
    else if (denial !== undefined) {
      this.#joins.push([ticket, denial])
      // Remove the denied member, so that the rebalance does not wait for it.
      if (member !== undefined) this.leave({ groupId: this.id, members: [{ memberId }] }, nowMs)
      else if (this.#members.removePendingMember(memberId)) this.tick(nowMs)
    } else if (member !== undefined) this.#handleRejoin(member, joining, nowMs)
    else if (holder !== undefined)
      this.#replace(holder, newMember(newMemberId, joining), request, nowMs)
    else if (memberId === '' && instanceId === undefined && request.isMemberIdRequired) {
      this.#members.addPendingMember(newMemberId, nowMs + request.sessionTimeoutMs)
      this.#joins.push([ticket, { ok: true, value: memberIdRequired(newMemberId) }])
    } else {
      if (this.#members.size === 0) this.#protocolType = request.protocolType
      this.#members.add(newMember(memberId === '' ? newMemberId : memberId, joining))
      this.#hasNewMember = true
      this.#membersChanged(nowMs)
    }
  }

  /** Handles SyncGroup. The leader's request carries the assignments of all members. */
  sync(request: SyncGroupRequest, ticket: Ticket, nowMs: number): void {
    const member = this.#members.get(request.memberId)
    const rejection = this.#validateSync(request)
    if (member === undefined || rejection !== undefined) {
      this.#syncs.push([ticket, rejection ?? this.#rebalanceInProgress()])
      return
    }
    this.#completeSync(member, this.#rebalanceInProgress(), nowMs)
    member.hasSynced = true
    member.sync = ticket
    if (this.#phase === 'stable') this.#completeSync(member, undefined, nowMs)
    else if (member.id === this.#members.leaderId) this.#persistAssignments(request)
  }

  /** Handles Heartbeat, which extends the member's session. */
  heartbeat(claim: GroupMemberIdentity, nowMs: number): Rejection | undefined {
    const memberError = this.#members.validateMember(claim)
    const member = this.#members.get(claim.memberId)
    if (memberError !== undefined || member === undefined) return memberError
    member.sessionExpiresAtMs = nowMs + member.sessionTimeoutMs
    const rejection = this.#validateGeneration(claim)
    if (this.#phase !== 'joining') return rejection
    const isDowngrading = this.#generation === this.#downgradeGeneration
    return (isDowngrading ? undefined : rejection) ?? this.#rebalanceInProgress()
  }

  /**
   * Validates an offset commit. It must come from a member of the current generation, unless the group is empty and the
   * request names no member.
   */
  validateCommit(
    claim: GroupMemberIdentity | undefined,
    isTransactional: boolean,
    nowMs: number,
  ): Rejection | undefined {
    if (claim === undefined) {
      if (this.#members.size === 0) return undefined
      return reject(
        'UNKNOWN_MEMBER_ID',
        `Group ${this.id} is active, so only its members can commit offsets. Stop them first.`,
      )
    }
    // During the join phase, a member may still commit what it processed in the generation that is ending.
    this.heartbeat(claim, nowMs)
    const rejection = this.#validateGeneration(claim)
    // Never return REBALANCE_IN_PROGRESS to a transactional producer, which would treat it as fatal.
    if (rejection !== undefined || isTransactional) return rejection
    return this.#phase === 'syncing' ? this.#rebalanceInProgress() : undefined
  }

  leave(request: LeaveGroupRequest, nowMs: number): LeaveGroupResponse {
    const members = request.members.map(({ memberId, instanceId }) => {
      const identity = { memberId, ...(instanceId !== undefined && { instanceId }) }
      if (this.#members.removePendingMember(memberId)) return identity
      // An administrator identifies a static member by its instance ID alone.
      const id = memberId === '' ? (this.#members.staticMember(instanceId)?.id ?? '') : memberId
      const rejection = this.#members.validateMember({ memberId: id, instanceId })
      if (rejection !== undefined)
        return { ...identity, error: { code: rejection.code, message: rejection.message } }
      this.#remove(id)
      return identity
    })
    if (members.some((member) => !('error' in member))) this.#membersChanged(nowMs)
    return { members }
  }

  /**
   * Tells all members with a delayed request to rejoin. Called when the group is upgraded to a consumer group, after
   * which this object is discarded.
   */
  abortPendingRequests(): void {
    for (const member of this.#members.all()) {
      if (member.join !== undefined) this.#joins.push([member.join, this.#rebalanceInProgress()])
      if (member.sync !== undefined) this.#syncs.push([member.sync, this.#rebalanceInProgress()])
    }
  }

  /** Reports the result of a write that `drain` returned. */
  onWritten(id: number, rejection: Rejection | undefined, nowMs: number): void {
    const onWritten = this.#writeCallbacks.get(id)
    this.#writeCallbacks.delete(id)
    onWritten?.(rejection, nowMs)
  }

  /** Removes members whose sessions have expired, and ends the current phase if its deadline has passed. */
  tick(nowMs: number): void {
    const expired = this.#members.collectExpired(nowMs)
    for (const { id } of expired) this.#remove(id)
    if (expired.length > 0 || this.#phase === 'joining') this.#membersChanged(nowMs)
    if (this.#phaseDeadlineMs > nowMs) return
    if (this.#phase === 'joining') this.#delayOrCompleteJoin(nowMs)
    else {
      this.#phaseDeadlineMs = Infinity
      const late = this.#members.all().filter((member) => !member.hasSynced)
      for (const { id } of late) this.#remove(id)
      if (late.length > 0) this.#membersChanged(nowMs)
    }
  }

  /** Starts a rebalance, in which all members must rejoin. */
  rebalance(nowMs: number): void {
    for (const member of this.#members.all())
      this.#completeSync(member, this.#rebalanceInProgress(), nowMs)
    const isFirst = this.#phase === 'empty'
    this.#phase = 'joining'
    this.#phaseDeadlineMs = nowMs + this.#members.rebalanceTimeoutMs()
    if (isFirst) {
      this.#initialDelayDeadlineMs = this.#phaseDeadlineMs
      this.#delayOrCompleteJoin(nowMs)
    } else this.#completeWhenAllJoined(nowMs)
  }

  #validateJoin({ request }: JoinContext): Rejection | undefined {
    const { sessionTimeoutMs, memberId } = request
    const { classicSessionTimeoutMinMs: minMs, classicSessionTimeoutMaxMs: maxMs } = this.#settings
    if (sessionTimeoutMs < minMs || sessionTimeoutMs > maxMs) {
      const message = `The session timeout must be from ${minMs} to ${maxMs} ms, not ${sessionTimeoutMs}.`
      return reject('INVALID_SESSION_TIMEOUT', message)
    }
    const rejection = this.#members.validateJoin(request, this.#protocolType)
    if (rejection !== undefined || this.#members.get(memberId) !== undefined) return rejection
    const isReplacing = this.#members.staticMember(request.instanceId) !== undefined
    if (isReplacing || this.#members.size < this.#settings.memberCountMax) return undefined
    return reject('GROUP_MAX_SIZE_REACHED', `Group ${this.id} has reached its maximum size.`)
  }

  #validateGeneration(claim: GroupMemberIdentity): Rejection | undefined {
    const memberError = this.#members.validateMember(claim)
    if (memberError !== undefined || claim.memberEpoch === this.#generation) return memberError
    const message = `Group ${this.id} is in generation ${this.#generation}, not ${claim.memberEpoch}. Rejoin the group.`
    return reject('ILLEGAL_GENERATION', message)
  }

  #validateSync(request: SyncGroupRequest): Rejection | undefined {
    const rejection = this.#validateGeneration({ ...request, memberEpoch: request.generation })
    if (rejection !== undefined) return rejection
    const { protocolType = this.#protocolType, protocol = this.#protocol } = request
    if (protocolType !== this.#protocolType || protocol !== this.#protocol) {
      const chosen = `${this.#protocolType} ${this.#protocol ?? ''}`
      const message = `Group ${this.id} uses the protocol ${chosen}, not ${protocolType} ${protocol ?? ''}.`
      return reject('INCONSISTENT_GROUP_PROTOCOL', message)
    }
    return this.#phase === 'joining' ? this.#rebalanceInProgress() : undefined
  }

  #rebalanceInProgress(): Rejection {
    return reject('REBALANCE_IN_PROGRESS', `Group ${this.id} is rebalancing. Rejoin the group.`)
  }

  #handleRejoin(member: ClassicMember, joining: JoinContext, nowMs: number): void {
    const { request, ticket } = joining
    member.principal = joining.principal
    // No rebalance is needed if the member only missed a response, or if a follower rejoins with unchanged protocols.
    const canSkipRebalance =
      this.#phase === 'syncing' ||
      (this.#phase === 'stable' && member.id !== this.#members.leaderId)
    if (canSkipRebalance && areSameProtocols(member.protocols, request.protocols)) {
      member.sessionExpiresAtMs = nowMs + member.sessionTimeoutMs
      this.#joins.push([ticket, { ok: true, value: this.#joinResponseFor(member.id) }])
      return
    }
    if (member.join !== undefined) this.#joins.push([member.join, this.#rebalanceInProgress()])
    member.join = ticket
    member.protocols = request.protocols
    member.sessionTimeoutMs = request.sessionTimeoutMs
    member.rebalanceTimeoutMs = request.rebalanceTimeoutMs
    this.#membersChanged(nowMs)
  }

  /**
   * Replaces a static member that rejoined with a new member ID. A stable group does not rebalance unless its protocol
   * changes (KIP-345).
   */
  #replace(
    holder: ClassicMember,
    member: ClassicMember,
    { canSkipAssignment }: JoinContext['request'],
    nowMs: number,
  ): void {
    const rejection = fencedInstanceId(holder.id, member)
    if (holder.join !== undefined) this.#joins.push([holder.join, rejection])
    this.#completeSync(holder, rejection, nowMs)
    this.#members.replace(holder, member)
    if (this.#phase !== 'stable' || chooseProtocol(this.#members.all()) !== this.#protocol) {
      this.#membersChanged(nowMs)
      return
    }
    this.#persistThen(this.snapshot(), (failure, storedAtMs) => {
      if (member.join === undefined || this.#phase !== 'stable') return
      // A leader whose protocol version cannot skip the assignment must not learn that it leads (KIP-814).
      const asLeader = canSkipAssignment
        ? { isAssignmentSkipped: true }
        : { leaderId: holder.id, members: [] }
      const value = {
        ...this.#joinResponseFor(member.id),
        ...(member.id === this.#members.leaderId && asLeader),
      }
      this.#joins.push([member.join, failure ?? { ok: true, value }])
      member.join = undefined
      member.sessionExpiresAtMs = storedAtMs + member.sessionTimeoutMs
    })
  }

  #remove(memberId: string): void {
    const member = this.#members.get(memberId)
    this.#members.remove(memberId)
    const unknownMemberError = this.#members.validateMember({ memberId })
    if (member === undefined || unknownMemberError === undefined) return
    if (member.join !== undefined) this.#joins.push([member.join, unknownMemberError])
    if (member.sync !== undefined) this.#syncs.push([member.sync, unknownMemberError])
  }

  #membersChanged(nowMs: number): void {
    if (this.#phase === 'joining') this.#completeWhenAllJoined(nowMs)
    else if (this.#phase !== 'empty' || this.#members.size > 0) this.rebalance(nowMs)
  }

  #completeWhenAllJoined(nowMs: number): void {
    const isInInitialDelay = this.#initialDelayDeadlineMs !== undefined && this.#members.size > 0
    if (!isInInitialDelay && this.#members.haveAllJoined()) this.#completeJoin(nowMs)
  }

  /** Applies the initial rebalance delay (KIP-134), and extends it for as long as new members keep joining. */
  #delayOrCompleteJoin(nowMs: number): void {
    const untilMs = this.#initialDelayDeadlineMs ?? nowMs
    const delayMs = this.#settings.initialRebalanceDelayMs
    if (!this.#hasNewMember || untilMs <= nowMs || delayMs === 0) {
      this.#completeJoin(nowMs)
      return
    }
    this.#hasNewMember = false
    this.#phaseDeadlineMs = Math.min(nowMs + delayMs, untilMs)
  }

  /** Starts a new generation with the members that joined and the static members whose sessions have not expired. */
  #completeJoin(nowMs: number): void {
    this.#initialDelayDeadlineMs = undefined
    for (const { id, join, instanceId } of this.#members.all()) {
      if (join === undefined && instanceId === undefined) this.#remove(id)
    }
    const members = this.#members.all()
    this.#phaseDeadlineMs = nowMs + this.#members.rebalanceTimeoutMs()
    if (members.length > 0 && members.every(({ join }) => join === undefined)) return
    this.#generation += 1
    this.#protocol = chooseProtocol(members)
    if (members.length === 0) {
      this.#phase = 'empty'
      this.#phaseDeadlineMs = Infinity
      this.#persistThen(this.snapshot(), () => undefined)
      return
    }
    this.#phase = 'syncing'
    this.#members.electLeader()
    for (const member of members) {
      if (member.join === undefined) continue
      this.#joins.push([member.join, { ok: true, value: this.#joinResponseFor(member.id) }])
      member.join = undefined
      member.hasSynced = false
      member.sessionExpiresAtMs = nowMs + member.sessionTimeoutMs
    }
  }

  #joinResponseFor(memberId: string): JoinGroupResponse {
    assert(this.#phase !== 'joining', 'a generation is announced before its members are final')
    const leaderId = this.#members.leaderId ?? ''
    return {
      memberId,
      generation: this.#generation,
      protocolType: this.#protocolType,
      protocol: this.#protocol ?? '',
      leaderId,
      isAssignmentSkipped: false,
      members: (memberId === leaderId ? this.#members.all() : []).map((member) => ({
        memberId: member.id,
        ...(member.instanceId !== undefined && { instanceId: member.instanceId }),
        metadata: metadataFor(member, this.#protocol),
      })),
    }
  }

  #persistAssignments({ assignments }: SyncGroupRequest): void {
    const byMember = new Map(assignments.map((item) => [item.memberId, item.assignment]))
    const assignmentOf = (memberId: string): Uint8Array =>
      byMember.get(memberId) ?? new Uint8Array()
    const group = this.snapshot()
    const generation = this.#generation
    const members = group.members.map((member) => {
      return { ...member, assignment: assignmentOf(member.memberId) }
    })
    this.#persistThen({ ...group, members }, (rejection, nowMs) => {
      if (this.#phase !== 'syncing' || this.#generation !== generation) return
      if (rejection !== undefined) {
        this.rebalance(nowMs)
        return
      }
      this.#phase = 'stable'
      for (const member of this.#members.all()) {
        member.assignment = assignmentOf(member.id)
        this.#completeSync(member, undefined, nowMs)
      }
    })
  }

  #completeSync(member: ClassicMember, rejection: Rejection | undefined, nowMs: number): void {
    if (member.sync === undefined) return
    assert(rejection !== undefined || this.#phase === 'stable', 'an assignment is not persisted')
    const { assignment } = member
    const value = { protocolType: this.#protocolType, protocol: this.#protocol ?? '', assignment }
    this.#syncs.push([member.sync, rejection ?? { ok: true, value }])
    member.sync = undefined
    member.sessionExpiresAtMs = nowMs + member.sessionTimeoutMs
  }

  #persistThen(
    group: ClassicGroupWrite['group'],
    onWritten: (rejection: Rejection | undefined, nowMs: number) => void,
  ): void {
    const id = this.#writeCount++
    this.#writeCallbacks.set(id, onWritten)
    this.#writes.push({ id, group })
  }
}
