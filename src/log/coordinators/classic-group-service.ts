/**
 * Runs the `ClassicGroup` state machines of one coordinator shard: it calls `tick` on time, persists their metadata and
 * completes their delayed requests. A group becomes active with its first request, or when the shard loads if it has
 * members.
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
import { type Outcome, reject, type Rejection } from '../../protocol/core/api/error-code.ts'
import { stringBytesMax, truncateUtf8 } from '../../protocol/core/api/request-limits.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { ClassicGroup, type ClassicGroupWrite } from './core/group/classic/classic-group.ts'
import { subscribedTopicsOf } from './core/group/classic/consumer-protocol.ts'
import { type StoredClassicGroup } from './core/group/records.ts'
import { type GroupSettings } from './core/group/settings.ts'
import { type SubscriptionResolver } from './core/group/subscription-resolver.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type TimerWheel, type WheelEntry } from '../../runtime/timer-wheel.ts'
import { type Ticket } from './core/group/classic/classic-members.ts'

/** A member ID is the instance ID or the client ID, a dash and a UUID, and must fit in a Kafka protocol string. */
const memberIdPrefixBytesMax = stringBytesMax - 64

export interface ClassicGroupServiceDeps {
  readonly ports: Pick<Ports, 'clock' | 'entropy'>
  readonly wheel: TimerWheel
  readonly background: Lifecycle
  readonly settings: GroupSettings
  /** Returns the topics of the latest metadata image. */
  readonly topics: () => SubscriptionResolver
  /** Persists a group's metadata. Resolves with undefined once it is committed, or with the error. */
  readonly store: (
    groupId: string,
    group: ClassicGroupWrite['group'],
  ) => Promise<Rejection | undefined>
}

export class ClassicGroupService {
  readonly #deps: ClassicGroupServiceDeps
  readonly #active = new Map<string, ClassicGroup>()
  readonly #timers = new Map<string, { readonly atMs: number; readonly entry: WheelEntry }>()
  readonly #joins: DelayedRequests<JoinGroupResponse>
  readonly #syncs: DelayedRequests<SyncGroupResponse>

  constructor(deps: ClassicGroupServiceDeps) {
    this.#deps = deps
    this.#joins = new DelayedRequests(deps.wheel)
    this.#syncs = new DelayedRequests(deps.wheel)
  }

  /** The groups that are active in memory. */
  get active(): ReadonlyMap<string, ClassicGroup> {
    return this.#active
  }

  /** Returns the active group, first restoring it from its persisted state if necessary. */
  activate(groupId: string, stored: StoredClassicGroup | undefined): ClassicGroup {
    const before = this.#active.get(groupId)
    if (before !== undefined) return before
    const group = new ClassicGroup(groupId, this.#deps.settings)
    this.#active.set(groupId, group)
    if (stored !== undefined) group.restore(stored, this.#nowMs())
    this.#flush(group)
    return group
  }

  /** Drops a classic group that was upgraded or deleted. */
  deactivate(groupId: string): void {
    const group = this.#active.get(groupId)
    if (group === undefined) return
    group.abortPendingRequests()
    this.#flush(group)
    this.#active.delete(groupId)
    this.#timers.get(groupId)?.entry.cancel()
    this.#timers.delete(groupId)
  }

  /** Resolves when the join phase completes. */
  async join(
    group: ClassicGroup,
    request: JoinGroupRequest,
    context: RequestContext,
  ): Promise<Outcome<JoinGroupResponse>> {
    const newMemberId = `${truncateUtf8(request.instanceId ?? context.clientId, memberIdPrefixBytesMax)}-${this.#deps.ports.entropy.uuid()}`
    const { clientId, peer: host, principal } = context
    const denial = this.#deps
      .topics()
      .authorizeNames({ principal, host }, subscribedTopicsOf(request))
    return this.#joins.delay(context, (ticket) => {
      group.join({ request, clientId, host, principal, denial, ticket }, newMemberId, this.#nowMs())
      this.#flush(group)
    })
  }

  /** Resolves when the leader's assignment is persisted. */
  async sync(
    group: ClassicGroup,
    request: SyncGroupRequest,
    context: RequestContext,
  ): Promise<Outcome<SyncGroupResponse>> {
    return this.#syncs.delay(context, (ticket) => {
      group.sync(request, ticket, this.#nowMs())
      this.#flush(group)
    })
  }

  heartbeat(group: ClassicGroup, request: HeartbeatRequest): Outcome<HeartbeatResponse> {
    const claim = { ...request, memberEpoch: request.generation }
    return group.heartbeat(claim, this.#nowMs()) ?? { ok: true, value: {} }
  }

  leave(group: ClassicGroup, request: LeaveGroupRequest): Outcome<LeaveGroupResponse> {
    const value = group.leave(request, this.#nowMs())
    this.#flush(group)
    return { ok: true, value }
  }

  /** Expires the group's overdue sessions now, because its timer may fire a few milliseconds late. */
  expireDueSessions(groupId: string): void {
    const group = this.#active.get(groupId)
    if (group === undefined || group.wakeAtMs() > this.#nowMs()) return
    group.tick(this.#nowMs())
    this.#flush(group)
  }

  /** Rejects all delayed requests. */
  close(rejection: Rejection): void {
    for (const { entry } of this.#timers.values()) entry.cancel()
    this.#timers.clear()
    this.#active.clear()
    this.#joins.completeAll(rejection)
    this.#syncs.completeAll(rejection)
  }

  #nowMs(): number {
    return this.#deps.ports.clock.nowMs()
  }

  /** Sends the group's ready responses, starts its pending writes and schedules its next `tick`. */
  #flush(group: ClassicGroup): void {
    const { joins, syncs, writes } = group.drain()
    for (const [ticket, outcome] of joins) this.#joins.complete(ticket, outcome)
    for (const [ticket, outcome] of syncs) this.#syncs.complete(ticket, outcome)
    for (const { id, group: state } of writes) {
      this.#deps.background.spawn('store-group', async () => {
        const rejection = await this.#deps.store(group.id, state)
        group.onWritten(id, rejection, this.#nowMs())
        this.#flush(group)
      })
    }
    if (this.#active.get(group.id) === group) this.#scheduleTick(group)
  }

  #scheduleTick(group: ClassicGroup): void {
    const atMs = group.wakeAtMs()
    const armed = this.#timers.get(group.id)
    // An earlier timer can stay: if it fires too soon, `tick` does nothing and the timer is set again.
    if (atMs === Infinity || (armed !== undefined && armed.atMs <= atMs)) return
    armed?.entry.cancel()
    const entry = this.#deps.wheel.at(atMs, () => {
      this.#timers.delete(group.id)
      group.tick(this.#nowMs())
      this.#flush(group)
    })
    this.#timers.set(group.id, { atMs, entry })
  }
}

/** The response to all delayed requests when this broker stops being the coordinator. */
export const coordinatorMoved: Rejection = reject(
  'NOT_COORDINATOR',
  'The group coordinator has changed: find the new coordinator and retry.',
)

/**
 * Holds JoinGroup and SyncGroup requests whose responses depend on other members, like Kafka's purgatory. Each request
 * completes exactly once: through its ticket, or at its deadline.
 */
class DelayedRequests<T> {
  readonly #wheel: TimerWheel
  readonly #waiting = new Map<Ticket, (outcome: Outcome<T>) => void>()
  #ticketCount = 0

  constructor(wheel: TimerWheel) {
    this.#wheel = wheel
  }

  /** Passes a new ticket to `begin`, and resolves when that ticket is completed. */
  async delay(
    { deadlineAtMs, signal }: Pick<RequestContext, 'deadlineAtMs' | 'signal'>,
    begin: (ticket: Ticket) => void,
  ): Promise<Outcome<T>> {
    const ticket = this.#ticketCount++
    return new Promise((resolve) => {
      const expire = (): void => {
        this.complete(
          ticket,
          reject('REQUEST_TIMED_OUT', 'Timed out waiting for the other members of the group.'),
        )
      }
      const timer = this.#wheel.at(deadlineAtMs, expire)
      signal?.addEventListener('abort', expire, { once: true })
      this.#waiting.set(ticket, (outcome) => {
        timer.cancel()
        signal?.removeEventListener('abort', expire)
        resolve(outcome)
      })
      begin(ticket)
    })
  }

  /** Completes the request with this ticket, unless it has already completed. */
  complete(ticket: Ticket, outcome: Outcome<T>): void {
    const respond = this.#waiting.get(ticket)
    this.#waiting.delete(ticket)
    respond?.(outcome)
  }

  completeAll(outcome: Outcome<never>): void {
    for (const ticket of [...this.#waiting.keys()]) this.complete(ticket, outcome)
  }
}
