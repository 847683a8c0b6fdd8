/**
 * Runs the `ClassicGroup` of each classic group of one partition: calls its `tick` in time, writes the states
 * that it wants stored, and answers the requests that wait. A group is served from its first request on, or
 * from when its coordinator began if it had members then.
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
import { type Outcome, refuse, type Refusal } from '../../core/api/error-code.ts'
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

/** A member ID is the client ID, a dash and a UUID, and has to fit in a string of Kafka's protocol. */
const memberIdPrefixBytesMax = stringBytesMax - 64

export interface ClassicDeskParts {
  readonly ports: Pick<Ports, 'clock' | 'entropy'>
  readonly wheel: TimerWheel
  readonly background: Lifecycle
  readonly settings: GroupSettings
  /** The topics of the newest image. */
  readonly topics: () => Topics
  /** Writes a group's state. Undefined once it is committed, else why it is not. */
  readonly store: (groupId: string, group: ClassicStore['group']) => Promise<Refusal | undefined>
}

export class ClassicDesk {
  readonly #parts: ClassicDeskParts
  readonly #served = new Map<string, ClassicGroup>()
  readonly #wakes = new Map<string, { readonly atMs: number; readonly entry: WheelEntry }>()
  readonly #joins: Parking<JoinGroupResponse>
  readonly #syncs: Parking<SyncGroupResponse>

  constructor(parts: ClassicDeskParts) {
    this.#parts = parts
    this.#joins = new Parking(parts.wheel)
    this.#syncs = new Parking(parts.wheel)
  }

  /** The groups that are served. */
  get served(): ReadonlyMap<string, ClassicGroup> {
    return this.#served
  }

  /** Serves a group from now on, beginning with its newest stored state. */
  serve(groupId: string, stored: StoredClassicGroup | undefined): ClassicGroup {
    const before = this.#served.get(groupId)
    if (before !== undefined) return before
    const group = new ClassicGroup(groupId, this.#parts.settings)
    this.#served.set(groupId, group)
    if (stored !== undefined) group.restore(stored, this.#nowMs())
    this.#follow(group)
    return group
  }

  /** Ends a classic group that is a consumer group from now on. */
  end(groupId: string): void {
    const group = this.#served.get(groupId)
    if (group === undefined) return
    group.disband()
    this.#follow(group)
    this.#served.delete(groupId)
    this.#wakes.get(groupId)?.entry.cancel()
    this.#wakes.delete(groupId)
  }

  /** Resolves when all members have joined. */
  async join(
    group: ClassicGroup,
    request: JoinGroupRequest,
    context: RequestContext,
  ): Promise<Outcome<JoinGroupResponse>> {
    const newMemberId = `${truncateUtf8(context.clientId, memberIdPrefixBytesMax)}-${this.#parts.ports.entropy.uuid()}`
    const { clientId, peer: host, principal } = context
    const lack = this.#parts.topics().refuseNames({ principal, host }, topicsNamedIn(request))
    return this.#joins.park(context, (ticket) => {
      group.join({ request, clientId, host, principal, lack, ticket }, newMemberId, this.#nowMs())
      this.#follow(group)
    })
  }

  /** Resolves when the leader's assignment is stored. */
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

  /** Ends the sessions of a group that are over by now; its timer may fire a few ms later. */
  catchUp(groupId: string): void {
    const group = this.#served.get(groupId)
    if (group === undefined || group.wakeAtMs() > this.#nowMs()) return
    group.tick(this.#nowMs())
    this.#follow(group)
  }

  /** Refuses all requests that wait. */
  close(refusal: Refusal): void {
    for (const { entry } of this.#wakes.values()) entry.cancel()
    this.#wakes.clear()
    this.#served.clear()
    this.#joins.callAll(refusal)
    this.#syncs.callAll(refusal)
  }

  #nowMs(): number {
    return this.#parts.ports.clock.nowMs()
  }

  /** Sends the answers and stores the states that the group has ready, and sets the timer for its next `tick`. */
  #follow(group: ClassicGroup): void {
    const { joins, syncs, stores } = group.take()
    for (const [ticket, outcome] of joins) this.#joins.call(ticket, outcome)
    for (const [ticket, outcome] of syncs) this.#syncs.call(ticket, outcome)
    for (const { id, group: state } of stores) {
      this.#parts.background.spawn('store-group', async () => {
        const refusal = await this.#parts.store(group.id, state)
        group.stored(id, refusal, this.#nowMs())
        this.#follow(group)
      })
    }
    if (this.#served.get(group.id) === group) this.#wakeInTime(group)
  }

  #wakeInTime(group: ClassicGroup): void {
    const atMs = group.wakeAtMs()
    const armed = this.#wakes.get(group.id)
    // If the timer fires before a tick is due, `tick` does nothing and the timer is set again.
    if (atMs === Infinity || (armed !== undefined && armed.atMs <= atMs)) return
    armed?.entry.cancel()
    const entry = this.#parts.wheel.at(atMs, () => {
      this.#wakes.delete(group.id)
      group.tick(this.#nowMs())
      this.#follow(group)
    })
    this.#wakes.set(group.id, { atMs, entry })
  }
}

/** The answer to all requests that wait when the group's coordinator moves. */
export const movedAway: Refusal = refuse(
  'NOT_COORDINATOR',
  'The group coordinator has changed: find the new coordinator and retry.',
)
