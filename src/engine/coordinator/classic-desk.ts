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
} from '../../core/api/classic-groups.ts'
import { type Outcome, reject, type Rejection } from '../../core/api/error-code.ts'
import { stringBytesMax, truncateUtf8 } from '../../core/api/request-limits.ts'
import { type RequestContext } from '../../core/api/request-context.ts'
import { ClassicGroup, type ClassicStore } from '../../core/coordinator/group/classic-group.ts'
import { topicsNamedIn } from '../../core/coordinator/group/consumer-protocol.ts'
import { type StoredClassicGroup } from '../../core/coordinator/group/records.ts'
import { type GroupSettings } from '../../core/coordinator/group/settings.ts'
import { type Topics } from '../../core/coordinator/group/topics.ts'
import { type Ports } from '../ports/ports.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'
import { type TimerWheel, type WheelEntry } from '../runtime/timer-wheel.ts'
import { Parking } from './parking.ts'

/** A member ID is the client ID, a dash and a UUID, and must fit in a Kafka protocol string. */
const memberIdPrefixBytesMax = stringBytesMax - 64

export interface ClassicGroupServiceDeps {
  readonly ports: Pick<Ports, 'clock' | 'entropy'>
  readonly wheel: TimerWheel
  readonly background: Lifecycle
  readonly settings: GroupSettings
  /** Returns the topics of the latest metadata image. */
  readonly topics: () => Topics
  /** Persists a group's metadata. Resolves with undefined once it is committed, or with the error. */
  readonly store: (groupId: string, group: ClassicStore['group']) => Promise<Rejection | undefined>
}

export class ClassicGroupService {
  readonly #deps: ClassicGroupServiceDeps
  readonly #served = new Map<string, ClassicGroup>()
  readonly #wakes = new Map<string, { readonly atMs: number; readonly entry: WheelEntry }>()
  readonly #joins: Parking<JoinGroupResponse>
  readonly #syncs: Parking<SyncGroupResponse>

  constructor(deps: ClassicGroupServiceDeps) {
    this.#deps = deps
    this.#joins = new Parking(deps.wheel)
    this.#syncs = new Parking(deps.wheel)
  }

  /** The groups that are active in memory. */
  get served(): ReadonlyMap<string, ClassicGroup> {
    return this.#served
  }

  /** Returns the active group, first restoring it from its persisted state if necessary. */
  serve(groupId: string, stored: StoredClassicGroup | undefined): ClassicGroup {
    const before = this.#served.get(groupId)
    if (before !== undefined) return before
    const group = new ClassicGroup(groupId, this.#deps.settings)
    this.#served.set(groupId, group)
    if (stored !== undefined) group.restore(stored, this.#nowMs())
    this.#follow(group)
    return group
  }

  /** Drops a classic group that was upgraded or deleted. */
  end(groupId: string): void {
    const group = this.#served.get(groupId)
    if (group === undefined) return
    group.disband()
    this.#follow(group)
    this.#served.delete(groupId)
    this.#wakes.get(groupId)?.entry.cancel()
    this.#wakes.delete(groupId)
  }

  /** Resolves when the join phase completes. */
  async join(
    group: ClassicGroup,
    request: JoinGroupRequest,
    context: RequestContext,
  ): Promise<Outcome<JoinGroupResponse>> {
    const newMemberId = `${truncateUtf8(context.clientId, memberIdPrefixBytesMax)}-${this.#deps.ports.entropy.uuid()}`
    const { clientId, peer: host, principal } = context
    const lack = this.#deps.topics().authorizeNames({ principal, host }, topicsNamedIn(request))
    return this.#joins.park(context, (ticket) => {
      group.join({ request, clientId, host, principal, lack, ticket }, newMemberId, this.#nowMs())
      this.#follow(group)
    })
  }

  /** Resolves when the leader's assignment is persisted. */
  async sync(
    group: ClassicGroup,
    request: SyncGroupRequest,
    context: RequestContext,
  ): Promise<Outcome<SyncGroupResponse>> {
    return this.#syncs.park(context, (ticket) => {
      group.sync(request, ticket, this.#nowMs())
      this.#follow(group)
    })
  }

  heartbeat(group: ClassicGroup, request: HeartbeatRequest): Outcome<HeartbeatResponse> {
    const claim = { ...request, memberEpoch: request.generation }
    return group.heartbeat(claim, this.#nowMs()) ?? { ok: true, value: {} }
  }

  leave(group: ClassicGroup, request: LeaveGroupRequest): Outcome<LeaveGroupResponse> {
    const value = group.leave(request, this.#nowMs())
    this.#follow(group)
    return { ok: true, value }
  }

  /** Expires the group's overdue sessions now, because its timer may fire a few milliseconds late. */
  catchUp(groupId: string): void {
    const group = this.#served.get(groupId)
    if (group === undefined || group.wakeAtMs() > this.#nowMs()) return
    group.tick(this.#nowMs())
    this.#follow(group)
  }

  /** Rejects all delayed requests. */
  close(rejection: Rejection): void {
    for (const { entry } of this.#wakes.values()) entry.cancel()
    this.#wakes.clear()
    this.#served.clear()
    this.#joins.callAll(rejection)
    this.#syncs.callAll(rejection)
  }

  #nowMs(): number {
    return this.#deps.ports.clock.nowMs()
  }

  /** Sends the group's ready responses, starts its pending writes and schedules its next `tick`. */
  #follow(group: ClassicGroup): void {
    const { joins, syncs, stores } = group.take()
    for (const [ticket, outcome] of joins) this.#joins.call(ticket, outcome)
    for (const [ticket, outcome] of syncs) this.#syncs.call(ticket, outcome)
    for (const { id, group: state } of stores) {
      this.#deps.background.spawn('store-group', async () => {
        const rejection = await this.#deps.store(group.id, state)
        group.stored(id, rejection, this.#nowMs())
        this.#follow(group)
      })
    }
    if (this.#served.get(group.id) === group) this.#wakeInTime(group)
  }

  #wakeInTime(group: ClassicGroup): void {
    const atMs = group.wakeAtMs()
    const armed = this.#wakes.get(group.id)
    // An earlier timer can stay: if it fires too soon, `tick` does nothing and the timer is set again.
    if (atMs === Infinity || (armed !== undefined && armed.atMs <= atMs)) return
    armed?.entry.cancel()
    const entry = this.#deps.wheel.at(atMs, () => {
      this.#wakes.delete(group.id)
      group.tick(this.#nowMs())
      this.#follow(group)
    })
    this.#wakes.set(group.id, { atMs, entry })
  }
}

/** The response to all delayed requests when this broker stops being the coordinator. */
export const movedAway: Rejection = reject(
  'NOT_COORDINATOR',
  'The group coordinator has changed: find the new coordinator and retry.',
)
